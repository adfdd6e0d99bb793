package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/coord-kv/coord/internal/cluster/vfs"
)

// Loss describes the files that another program has deleted or shortened while the store was open.
type Loss struct {
	Err error // why the next start would fail; nil if nothing is lost

	// The store can't write these files again. They become unnecessary through a new checkpoint, and then DropLog.
	Log             bool   // a file of the log is lost
	LogUpTo         uint64 // the highest index in that file or an earlier one
	NeedsCheckpoint bool   // the current checkpoint is lost, or ends before LogUpTo
}

// Repair looks for each file that the next start needs. It writes the watermark and the manifest again, continues the log in a new
// file, and returns what is still lost. It compares names and sizes, and doesn't read the data.
//
// If none of the open files is in the directory, somebody has moved, replaced or emptied it. It may belong to another member by now, so
// Repair leaves it alone.
func (s *Store) Repair() Loss {
	s.mu.Lock() // no file becomes unnecessary meanwhile
	defer s.mu.Unlock()
	bolt, _ := s.values.m.(*boltManifest) // other manifests aren't files
	var files []walFile
	err := s.withLog(func(w *wal) error {
		if w.pin.Moved() && w.mark.pin.Moved() && (bolt == nil || bolt.moved()) {
			return fmt.Errorf("%s no longer has the member's log, watermark and %s", s.dir, manifestName)
		}
		err := errors.Join(s.repairMark(w), s.leaveLostFile(w))
		files = slices.Clone(w.files)
		return err
	})
	switch {
	case errors.Is(err, errNoCluster), errors.Is(err, ErrClosed):
		return Loss{}
	case files == nil:
		return Loss{Err: err}
	}
	loss := s.findLoss(files)
	loss.Err = errors.Join(err, s.repairManifest(bolt), loss.Err)
	return loss
}

// checkSize returns ErrLost if a file is missing or too short. Other errors say nothing about the file.
func checkSize(fsys vfs.FS, name string, size int64) error {
	switch info, err := fsys.Stat(name); {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: %s is missing", ErrLost, name)
	case err != nil:
		return err
	case info.Size < size:
		return fmt.Errorf("%w: %s has %d bytes instead of %d", ErrLost, name, info.Size, size)
	}
	return nil
}

func (s *Store) repairMark(w *wal) error {
	name := s.path(markName)
	if err := checkSize(s.fs, name, markStride+markSize); !errors.Is(err, ErrLost) && !w.mark.pin.Moved() {
		return err
	}
	err := createMark(s.fs, name, w.mark.last)
	if err == nil {
		err = s.fs.SyncDir(s.dir)
	}
	var mark *markFile
	if err == nil {
		mark, err = openMark(s.fs, name)
	}
	if err != nil {
		return fmt.Errorf("%s is lost, and couldn't be written again: %w", name, err)
	}
	w.mark.f.Close()
	w.mark = mark
	s.logRewritten(name)
	return nil
}

func (s *Store) logRewritten(name string) {
	s.log.Warn("wrote a file again that another program has deleted or changed", "file", name)
}

// leaveLostFile continues the log in a new file if the current one is lost. A checkpoint needs entries, so the log must take them first.
func (s *Store) leaveLostFile(w *wal) error {
	if !w.pin.Moved() && !errors.Is(checkSize(s.fs, w.current(), w.size), ErrLost) {
		return nil
	}
	w.files[len(w.files)-1].lost = true
	defer s.noteMoved()
	return w.roll(0)
}

// repairManifest needs mu. m may be nil.
func (s *Store) repairManifest(m *boltManifest) error {
	if m == nil {
		return nil
	}
	s.values.mu.Lock() // a commit would miss the copy
	defer s.values.mu.Unlock()
	if !m.moved() {
		if err := cmp.Or(checkSize(vfs.OS(), m.name, m.size), checkMetas(m.name)); err != nil {
			return fmt.Errorf("%w; the member can't repair that: take a backup, and replace the member", err)
		}
		return nil
	}
	if err := m.rewrite(); err != nil {
		return fmt.Errorf("%s is lost, and couldn't be written again: %w", m.name, err)
	}
	s.logRewritten(m.name)
	return nil
}

// findLoss looks for the files of the log and the checkpoint. Its error names only the first one. It needs mu.
func (s *Store) findLoss(files []walFile) (loss Loss) {
	var all []error
	note := func(err error) (lost bool) {
		if err != nil {
			all = append(all, err)
		}
		return errors.Is(err, ErrLost)
	}
	var highest, checkpoint uint64
	for _, f := range files {
		highest = max(highest, f.max)
		name := s.path(segmentFile(f.seq))
		err := checkSize(s.fs, name, f.size)
		if err == nil && f.lost {
			err = fmt.Errorf("%w: %s was replaced or shortened", ErrLost, name)
		}
		if note(err) {
			loss.Log, loss.LogUpTo = true, highest
		}
	}
	if c := s.current; c != nil {
		checkpoint = c.Index
		loss.NeedsCheckpoint = note(checkSize(s.fs, s.path(c.File), c.Size))
	}
	loss.NeedsCheckpoint = loss.NeedsCheckpoint || checkpoint < loss.LogUpTo
	if len(all) == 1 {
		loss.Err = all[0]
	} else if len(all) > 1 {
		loss.Err = fmt.Errorf("%w (and %d more)", all[0], len(all)-1)
	}
	return loss
}

// DropLog deletes the files of the log that have no entry above index, nor above the checkpoint. Nobody may ask for these entries any more.
func (s *Store) DropLog(index uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current == nil {
		return s.dropLog(0)
	}
	return s.dropLog(min(index, s.current.Index))
}

// dropLog needs mu.
func (s *Store) dropLog(index uint64) error {
	var old []string
	err := s.withLog(func(w *wal) error {
		old = w.drop(index)
		return nil
	})
	s.remove(old...) // without walMu, because deleting a large file takes time
	return err
}
