package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path"
	"slices"

	"github.com/coord-kv/coord/internal/base/vfs"
)

// Loss is what Repair couldn't repair.
type Loss struct {
	Unwritable error // why the store takes no writes; nil if it does
	Err        error // which file the next start would miss; nil if none

	// Failure is the failed write that Repair has met, whether or not the store takes writes again; nil if there was none.
	// If the repair wasn't allowed to write, Failure also wraps that error.
	Failure error

	// The store can't write these files again. They become unnecessary through a new checkpoint, and then DropLog.
	Log             bool   // a file of the log is lost
	LogUpTo         uint64 // the highest index in that file or an earlier one
	NeedsCheckpoint bool   // the current checkpoint is lost, or ends before LogUpTo
}

// Faults returns a channel that has a value when a problem with a file was found, so that Repair should run.
func (s *Store) Faults() <-chan struct{} { return s.wake }

// Repair acts on all reported problems, and on those that show in names, sizes and the small files. Verify finds the others. What Repair
// does depends on what a file holds:
//
//	lock, watermark     It creates the file again.
//	manifest            It writes a new one from memory, without damaged history.
//	open log file       It has the vote, and entries that may not be applied. If it is deleted, or a write has failed, Repair copies it
//	                    to a new file. If it is damaged, the log continues in the next file, whose header has the vote.
//	other log files,    The result names them, and the caller writes a new checkpoint. Until then, a start refuses the directory, so
//	checkpoint          no entry is forgotten in silence.
//
// Each step is atomic, so a crash during a repair leaves the directory no worse than it was.
func (s *Store) Repair() Loss {
	s.mu.Lock() // no file becomes unnecessary meanwhile
	defer s.mu.Unlock()
	if s.isClosed() || s.wal == nil {
		return Loss{}
	}
	defer s.noteDisplaced()
	if err := s.claimDirectoryLocked(); err != nil {
		return Loss{Unwritable: err, Err: err}
	}
	if err := probeWriting(s.fs, s.dir); err != nil { // an idle member has no write that would fail
		_ = s.writeFailed(err)
	}
	failed := s.failed.Load()
	err := s.repairOpenFilesLocked(failed != nil)
	if moved, ok := errors.AsType[*MovedError](err); ok {
		return Loss{Unwritable: moved, Err: moved}
	}
	if err == nil && failed != nil {
		s.failed.CompareAndSwap(failed, nil)
		s.log.Warn("a write to the disk has failed; the member has replaced its open files, and accepts writes again: check the disk", "error", *failed)
		s.noteRepair(s.dir, *failed)
	}
	if s.check() == nil {
		err = errors.Join(err, s.withLog(s.leaveDamagedFileLocked))
	}
	files := s.logFiles()
	loss := s.findLossLocked(files)
	loss.Unwritable = s.writable()
	if failed != nil {
		loss.Failure = *failed
		if isWriteProtected(err) || errors.Is(err, fs.ErrPermission) {
			loss.Failure = errors.Join(*failed, err)
		}
	}
	switch {
	case failed == nil || s.moved.Load():
		loss.Err = errors.Join(err, loss.Err)
	case err != nil: // a failed write alone loses nothing that was acknowledged
		loss.Err = cmp.Or(loss.Err, s.findOpenLoss())
	}
	if err == nil && loss.Unwritable == nil {
		s.removeStraysLocked(files)
	}
	return loss
}

// claimDirectoryLocked returns an error unless the store may write to its directory. If the open files were moved away, they may come back. If
// other files have taken their place, these may belong to another member by now. Only if the open files are deleted, and the directory is
// empty or gone, does the store begin again there; see Recreated.
func (s *Store) claimDirectoryLocked() error {
	s.walMu.Lock()
	defer s.walMu.Unlock()
	w := s.wal
	s.noteMovedLocked()
	if !s.lockPin.Moved() {
		return nil
	}
	if w.pin.Moved() && w.mark.pin.Moved() {
		infos, err := s.fs.List(s.dir)
		taken := slices.ContainsFunc(infos, func(i vfs.Info) bool { return i.Name == lockName || i.Name == markName })
		if taken || !w.f.Deleted() || (err != nil && !errors.Is(err, fs.ErrNotExist)) {
			return &MovedError{s.dir, s.movedToLocked()}
		}
		s.deleted.Store(true)
		if err := s.fs.MkdirAll(s.dir); err != nil {
			return notRecreated(s.dir, err)
		}
	}
	lock, err := s.fs.Lock(s.path(lockName))
	if err != nil && !s.moved.Load() {
		return nil // writes go on, and the next call tries again
	}
	if err != nil && s.deleted.Load() {
		return notRecreated(s.dir, err)
	}
	if err != nil {
		return fmt.Errorf("couldn't lock %s again: %w", s.dir, err)
	}
	s.lock.Close()
	s.lock, s.lockPin = lock, vfs.NewPin(s.fs, s.path(lockName))
	s.logRewritten(s.path(lockName), fmt.Errorf("%s was deleted", s.path(lockName)))
	return nil
}

// checkClaimLocked returns an error if the directory has changed since claimDirectoryLocked. Call it after a file has turned out lost, and
// before the repair: a move in between would otherwise look like the loss of single files.
func (s *Store) checkClaimLocked() error {
	if s.lockPin.Moved() {
		return &MovedError{s.dir, s.movedToLocked()}
	}
	return nil
}

// Whereabouts reports whether the data directory is the one that the store has locked. If not, movedTo is as in MovedError.
func (s *Store) Whereabouts() (inPlace bool, movedTo string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.lockPin.Moved() {
		return true, ""
	}
	return false, s.movedToLocked()
}

func (s *Store) movedToLocked() string {
	if name := s.lockPin.Find(s.lock); name != "" {
		return path.Dir(name)
	}
	return ""
}

// repairOpenFilesLocked replaces the open files that are lost, and those of the log if a write has failed.
func (s *Store) repairOpenFilesLocked(failed bool) error {
	if err := s.repairLogLocked(failed); err != nil {
		return err
	}
	s.values.mu.Lock()
	damage := s.values.checkFileLocked()
	s.values.mu.Unlock()
	if damage == nil {
		return nil
	}
	if err := s.checkClaimLocked(); err != nil {
		return err
	}
	if err := s.rebuildManifest(math.MaxInt64); err != nil {
		return fmt.Errorf("%w; couldn't write it again: %w", damage, err)
	}
	s.logRewritten(s.values.name, damage)
	return nil
}

func (s *Store) repairLogLocked(failed bool) error {
	s.walMu.Lock()
	defer s.walMu.Unlock()
	defer s.noteMovedLocked()
	w := s.wal
	damage, moved := w.mark.verify(s.path(markName)), w.pin.Moved()
	if err := s.checkClaimLocked(); err != nil && (damage != nil || moved) {
		return err
	}
	// The watermark comes first. It is small, so a disk that still fails costs little.
	if damage != nil || failed {
		if err := w.rewriteMark(); err != nil {
			return errors.Join(damage, fmt.Errorf("couldn't write %s again: %w", s.path(markName), err))
		}
		if !failed {
			s.logRewritten(s.path(markName), damage)
		}
	}
	if failed || moved {
		if err := w.rewriteCurrent(); err != nil {
			return fmt.Errorf("couldn't write %s again: %w", w.current(), err)
		}
		if !failed {
			s.logRewritten(w.current(), fmt.Errorf("%s was deleted or replaced", w.current()))
		}
	}
	return nil
}

func (s *Store) logRewritten(name string, why error) {
	s.log.Warn("wrote a lost or damaged file again", "file", name, "error", why)
	s.noteRepair(name, why)
}

func (w *wal) rewriteMark() error {
	name := path.Join(w.dir, markName)
	if err := w.orReserve(func() error { return createMark(w.fs, name, w.mark.last) }); err != nil {
		return err
	}
	if err := w.fs.SyncDir(w.dir); err != nil {
		return w.writeFailed(err)
	}
	mark, err := openMark(w.fs, name)
	if err != nil {
		return err
	}
	w.mark.f.Close()
	w.mark = mark
	return nil
}

// rewriteCurrent replaces the current file by a copy. The records that weren't synced come from memory, so nothing relies on a
// failed sync, and the old file is never synced again.
func (w *wal) rewriteCurrent() error {
	name := w.current()
	// A failed attempt to start the next file may have left it behind.
	if err := w.fs.Remove(path.Join(w.dir, segmentFile(w.seq()+1))); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	var size int64
	err := w.withSize(w.synced+int64(len(w.buf)), func(n int64) error {
		size = n
		return createFile(w.fs, name, func(f vfs.File) error { return w.copyCurrent(f, size) })
	})
	if err != nil {
		return err
	}
	// From here on, the name leads to the copy, so the old file must take no more records.
	if err := w.fs.SyncDir(w.dir); err != nil {
		return w.writeFailed(err)
	}
	f, err := w.fs.Open(name)
	if err != nil {
		return w.writeFailed(err)
	}
	w.f.Close()
	w.f, w.pin = vfs.Appending(f, w.off), vfs.NewPin(w.fs, name)
	w.size = size
	w.files[len(w.files)-1].size = size
	w.markSynced()
	w.replaced(name)
	if err := verifySegment(f, name, w.ids, walFile{seq: w.seq(), end: w.off}); err != nil {
		_ = w.damage(name, err) // leaveDamagedFileLocked follows
	}
	return nil
}

// copyCurrent writes the records of the current file to f. What the file has lost becomes zeros.
func (w *wal) copyCurrent(f vfs.File, size int64) error {
	if err := f.Preallocate(size); err != nil {
		return err
	}
	out := &pacedFile{f: f}
	_, err := io.Copy(out, io.NewSectionReader(w.f, 0, w.synced))
	if out.err != nil {
		return out.err
	}
	if err != nil && w.damageOf(w.current()) == nil {
		return w.damage(w.current(), err) // the file may be intact, so only a second attempt gives it up
	}
	if _, err := f.WriteAt(w.buf[:w.sent], w.synced); err != nil {
		return err
	}
	return out.sync()
}

// leaveDamagedFileLocked continues the log in a new file if the current one is damaged, so that a checkpoint can replace that one.
func (s *Store) leaveDamagedFileLocked(w *wal) error {
	if s.findDamage(w.current(), w.size) == nil {
		return nil
	}
	defer s.noteMovedLocked()
	if err := s.checkClaimLocked(); err != nil {
		return err
	}
	return w.roll(0)
}

// rebuildManifest replaces the manifest. It keeps no more history than fits on the disk beside the old file.
func (s *Store) rebuildManifest(keep int64) error {
	free, err := s.Free()
	if err == nil && free < manifestSpace && s.releaseReserve() {
		free, err = s.Free()
	}
	if err != nil {
		return err
	}
	return s.values.rebuild(min(keep, (free-manifestSpace)/2)) // bbolt doesn't fill its pages
}

// findDamage returns an error if a file was reported, is missing or is too short.
func (s *Store) findDamage(name string, size int64) error {
	switch info, err := s.fs.Stat(name); {
	case errors.Is(err, fs.ErrNotExist):
		return s.damage(name, fmt.Errorf("%s is missing", name))
	case err == nil && info.Size < size:
		return s.damage(name, fmt.Errorf("%s has %d bytes instead of %d", name, info.Size, size))
	}
	return s.damageOf(name) // other errors say nothing about the file
}

// logFiles returns the files of the log. The end of the current one is that of its synced records.
func (s *Store) logFiles() []walFile {
	s.walMu.Lock()
	defer s.walMu.Unlock()
	if s.wal == nil {
		return nil
	}
	files := slices.Clone(s.wal.files)
	files[len(files)-1].end = s.wal.synced
	return files
}

// findLossLocked looks for the files of the log and the checkpoint. Its error names only the first one.
func (s *Store) findLossLocked(files []walFile) (loss Loss) {
	var all []error
	var highest, checkpoint uint64
	for _, f := range files {
		highest = max(highest, f.max)
		if err := s.findDamage(s.path(segmentFile(f.seq)), f.size); err != nil {
			all = append(all, err)
			loss.Log, loss.LogUpTo = true, highest
		}
	}
	if c := s.current; c != nil {
		checkpoint = c.Index
		if err := s.findDamage(s.path(c.File), c.Size); err != nil {
			all = append(all, err)
			loss.NeedsCheckpoint = true
		}
	}
	loss.NeedsCheckpoint = loss.NeedsCheckpoint || checkpoint < loss.LogUpTo
	if len(all) == 1 {
		loss.Err = all[0]
	} else if len(all) > 1 {
		loss.Err = fmt.Errorf("%w (and %d more)", all[0], len(all)-1)
	}
	return loss
}

// findOpenLoss looks for damage to the watermark and the manifest while they can't be replaced.
func (s *Store) findOpenLoss() error {
	s.walMu.Lock()
	mark := s.wal.mark.verify(s.path(markName))
	s.walMu.Unlock()
	s.values.mu.Lock()
	defer s.values.mu.Unlock()
	if err := s.values.checkFileLocked(); !errors.Is(err, ErrDisk) { // a commit that fails leaves the old or the new content
		return cmp.Or(mark, err)
	}
	return mark
}

// removeStraysLocked deletes the log files and checkpoints that the store no longer uses: a deletion has failed, or somebody has put an older
// copy back. A start would read such a log file, and find it damaged. It also notices a lost reserve.
func (s *Store) removeStraysLocked(log []walFile) {
	reserved := s.Reserved()
	infos, err := s.fs.List(s.dir)
	if err != nil || s.checkClaimLocked() != nil {
		return // the checks of the next start report that
	}
	found := listingOf(infos)
	for _, name := range found.segments {
		if name < segmentFile(log[0].seq) {
			s.remove(s.path(name))
		}
	}
	for _, name := range s.unnamed(found.checkpoints) {
		if !slices.ContainsFunc(s.pending, func(p *Info) bool { return p.File == name }) {
			s.remove(s.path(name))
		}
	}
	if found.reserve < reserved {
		s.remove(s.path(reserveName))
		s.reserved.Store(0)
	}
}

// DropLog deletes the files of the log that have no entry above index, nor above the checkpoint. Nobody may ask for these entries any more.
func (s *Store) DropLog(index uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current == nil {
		return s.dropLogLocked(0)
	}
	return s.dropLogLocked(min(index, s.current.Index))
}

func (s *Store) dropLogLocked(index uint64) error {
	var old []string
	err := s.withLog(func(w *wal) error {
		if s.noteMovedLocked() {
			return ErrMoved // the files with these names may be another member's
		}
		old = w.drop(index)
		return nil
	})
	s.remove(old...) // without walMu, because deleting a large file takes time
	return err
}
