package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/coord-kv/coord/internal/base/vfs"
)

// ErrNoCheckpoint is the error if there is no checkpoint yet.
var ErrNoCheckpoint = errors.New("there is no checkpoint yet")

// syncStride is the number of bytes of a checkpoint between two syncs. A sync of the log may have to wait for all
// unwritten data of the file system, so there must never be a whole checkpoint.
const syncStride = 1 << 20

// pacedFile writes a file at a limited rate. It stores an error of the disk separately from others.
type pacedFile struct {
	f        vfs.File
	throttle func(bytes int) error
	off      int64
	unsynced int64
	err      error
}

func (p *pacedFile) Write(b []byte) (int, error) {
	if p.throttle != nil {
		if err := p.throttle(len(b)); err != nil {
			return 0, err
		}
	}
	n, err := p.f.WriteAt(b, p.off)
	p.off, p.unsynced = p.off+int64(n), p.unsynced+int64(n)
	if err == nil && p.unsynced >= syncStride {
		err = p.sync()
	}
	p.err = err
	return n, err
}

func (p *pacedFile) sync() error {
	p.unsynced = 0
	p.err = syncFailed(p.f.Sync())
	return p.err
}

// WriteCheckpoint writes a checkpoint file durably, with the content that fill writes. The file becomes current by
// CommitCheckpoint; otherwise the next start deletes it. WriteCheckpoint sets the cluster id in the header.
//
// If throttle isn't nil, it is called with the size before each write, and may wait. An error from it or from fill ends
// the writing and is returned. Two checkpoints with the same index must not be written at the same time.
func (s *Store) WriteCheckpoint(h Header, throttle func(bytes int) error, fill func(io.Writer) error) (*Info, error) {
	if err := s.writable(); err != nil {
		return nil, err
	}
	s.mu.Lock()
	h.ClusterID = s.identity.ClusterID
	s.mu.Unlock()
	temp := s.path(checkpointFile(h.Index, [32]byte{}) + tempSuffix)
	f, err := createTemp(s.fs, temp)
	if err != nil {
		return nil, s.tempFailed(fmt.Errorf("couldn't create %s: %w", temp, err))
	}
	p := &pacedFile{f: f, throttle: throttle}
	info, err := writeCheckpoint(p, &h, fill)
	if err == nil {
		err = p.sync()
	}
	if err == nil {
		// This file is about to replace the previous checkpoint and the log, which may be the only intact copy.
		err = readBack(f, temp, info)
		p.err = err
	}
	f.Close()
	if err == nil {
		return s.nameCheckpoint(temp, info)
	}
	s.remove(temp)
	err = fmt.Errorf("couldn't write the checkpoint of entry %d: %w", h.Index, err)
	if p.err != nil { // otherwise it is an error of fill or throttle
		return nil, s.tempFailed(err)
	}
	return nil, err
}

func writeCheckpoint(w io.Writer, h *Header, fill func(io.Writer) error) (*Info, error) {
	c, err := NewCheckpointWriter(w, h)
	if err != nil {
		return nil, err
	}
	if err := fill(c); err != nil {
		return nil, err
	}
	if err := c.Close(); err != nil {
		return nil, err
	}
	return &Info{Header: *h, Size: c.Size(), Sum: c.Sum()}, nil
}

// nameCheckpoint renames a complete and synced file to its final name, and returns info with that name.
func (s *Store) nameCheckpoint(temp string, info *Info) (*Info, error) {
	named := *info
	named.File = info.Name()
	s.mu.Lock()
	// Before the rename: otherwise release could delete the file for an equal checkpoint that has the same name.
	s.pending = append(s.pending, &named)
	s.mu.Unlock()
	if err := s.fs.Rename(temp, s.path(named.File)); err != nil {
		s.remove(temp)
		return nil, errors.Join(s.tempFailed(fmt.Errorf("couldn't rename %s: %w", temp, err)), s.Discard(&named, nil))
	}
	s.replaced(s.path(named.File)) // a repair may have written the current checkpoint again
	// The name must be durable before the manifest refers to it.
	if err := s.fs.SyncDir(s.dir); err != nil {
		return nil, errors.Join(s.writeFailed(fmt.Errorf("couldn't sync %s: %w", s.dir, err)), s.Discard(&named, nil))
	}
	return &named, nil
}

// CommitCheckpoint makes a checkpoint from WriteCheckpoint or Receive the current one, and changes the event history in
// the same step. It then deletes the previous checkpoint, and the log files without an entry above both keep and the
// checkpoint. If the log doesn't continue from the checkpoint, the error is ErrUnreachable.
func (s *Store) CommitCheckpoint(info *Info, keep uint64, change ChunkChange) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	// A failed commit stops all writes, so a full disk has to be noticed before it.
	if err := s.room(manifestSpace + change.Bytes()); err != nil {
		return err
	}
	if err := s.withLog(func(w *wal) error { return w.checkReaches(info.Index) }); err != nil {
		return err
	}
	if err := s.makeCurrent(info, change); err != nil {
		return err
	}
	// Only now may log files go. Until the commit, a start would need them after the old checkpoint.
	return s.dropLogLocked(min(keep, info.Index))
}

// makeCurrent commits the new checkpoint to the manifest and deletes the old one.
func (s *Store) makeCurrent(info *Info, change ChunkChange) error {
	set := map[string][]byte{checkpointKey: encodeCheckpoint(info)}
	if err := s.values.commit(set, change.put(set)); err != nil {
		return err
	}
	old := s.current
	s.current = info
	s.release(info)
	if old != nil {
		s.release(old)
	}
	return nil
}

// release deletes the file of a checkpoint, unless the current or another pending checkpoint has the same file. That
// happens when a checkpoint is received twice, or both received and written. The caller must hold s.mu.
func (s *Store) release(info *Info) {
	s.pending = slices.DeleteFunc(s.pending, func(p *Info) bool { return p == info })
	same := func(p *Info) bool { return p != nil && p.File == info.File }
	// After a failed commit, the manifest on the disk may name the file. Repair deletes it later.
	if s.writable() == nil && !same(s.current) && !slices.ContainsFunc(s.pending, same) {
		s.remove(s.path(info.File))
	}
}

// Discard deletes a checkpoint file that won't become current, and the staged history that belongs to it.
func (s *Store) Discard(info *Info, history []ChunkInfo) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.release(info)
	return s.unstage(history)
}

// CheckpointFile is an open checkpoint. It stays readable after a newer one has replaced it.
type CheckpointFile struct {
	Info *Info
	s    *Store
	f    vfs.File
	name string
}

// OpenCheckpoint opens the current checkpoint. If the file is known to be damaged, the error is ErrLost.
func (s *Store) OpenCheckpoint() (*CheckpointFile, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosed() {
		return nil, ErrClosed
	}
	if s.current == nil {
		return nil, ErrNoCheckpoint
	}
	name := s.path(s.current.File)
	if err := s.damageOf(name); err != nil {
		return nil, err
	}
	// With mu held, so that makeCurrent can't delete the file first.
	f, err := s.fs.Open(name)
	if err != nil {
		return nil, s.readFailed(s.fs, name, fmt.Errorf("couldn't open the checkpoint: %w", err))
	}
	return &CheckpointFile{s.current, s, f, name}, nil
}

// OpenReceived opens a checkpoint that Incoming.Finish has returned, and that isn't installed or discarded yet.
func (s *Store) OpenReceived(info *Info) (*CheckpointFile, error) {
	name := s.path(info.File)
	f, err := s.fs.Open(name)
	if err != nil {
		return nil, fmt.Errorf("couldn't open the received checkpoint: %w", err)
	}
	return &CheckpointFile{info, s, f, name}, nil
}

// ReadAt reads bytes of the file without verifying them, to send them to another member. The receiver verifies them.
func (c *CheckpointFile) ReadAt(p []byte, off int64) (int, error) { return c.f.ReadAt(p, off) }

// Verify reads the whole file, and reports damage to the store.
func (c *CheckpointFile) Verify() {
	if err := verifyCheckpoint(c.f, c.name, c.Info); err != nil {
		_ = c.s.readFailed(c.s.fs, c.name, err) // Repair returns it
	}
}

// Close closes the file.
func (c *CheckpointFile) Close() error { return c.f.Close() }

// Reader returns a reader of the verified content.
func (c *CheckpointFile) Reader() (*CheckpointReader, error) {
	return readCheckpoint(c.f, c.name, c.Info)
}

func verifyCheckpoint(f vfs.File, name string, want *Info) error {
	r, err := readCheckpoint(f, name, want)
	if err == nil {
		_, err = io.Copy(io.Discard, r)
	}
	return err
}

// readBack checks that a new file has the bytes from which this process has just computed the SHA-256 in want. The chain of CRCs covers
// all of them, and is much cheaper than computing the SHA-256 again.
func readBack(f vfs.File, name string, want *Info) error {
	r, err := readCheckpoint(f, name, want)
	if err == nil {
		r.Expect(want)
		_, err = io.Copy(io.Discard, r)
	}
	return err
}

// readCheckpoint returns a reader of a checkpoint file that must match want.
func readCheckpoint(f vfs.File, name string, want *Info) (*CheckpointReader, error) {
	size, err := f.Size()
	if err != nil {
		return nil, fmt.Errorf("couldn't read %s: %w", name, err)
	}
	if size != want.Size {
		return nil, &CorruptError{name, min(size, want.Size), fmt.Sprintf("it has %d bytes instead of %d", size, want.Size)}
	}
	r, err := NewCheckpointReader(io.NewSectionReader(f, 0, math.MaxInt64), name)
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(r.header.appendTo(nil), want.Header.appendTo(nil)) {
		return nil, &CorruptError{name, 0, "its header isn't that of the expected checkpoint"}
	}
	r.want = want
	return r, nil
}

// InstallSnapshot replaces the log by a received checkpoint, and the event history by the staged one. Everything is
// durable when it returns. The old log may have had entries after the snapshot, which were never committed. Term and
// vote stay, and the commit index becomes at least that of the snapshot.
//
// The log gets a record about the snapshot before the manifest changes. If the manifest is ahead of the log after a
// crash, the last record therefore explains it. Without such a record, the directory is damaged.
//
// After an error, the call can be repeated, but no Append may come first.
func (s *Store) InstallSnapshot(info *Info, history []ChunkInfo) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	resumed := s.current == info && s.wal.installing // an earlier call has failed after its commit
	if s.current != nil && !resumed && info.Index <= s.current.Index {
		return fmt.Errorf("couldn't install the snapshot of entry %d: the checkpoint already includes entry %d", info.Index, s.current.Index)
	}
	change := ChunkChange{Staged: history, Drop: s.chunkSeqs()}
	for _, c := range history {
		if !s.HasChunk(c.Seq) {
			return fmt.Errorf("%w: couldn't install the snapshot of entry %d: chunk %d of its history is not staged", ErrLost, info.Index, c.Seq)
		}
	}
	if err := s.room(manifestSpace); err != nil {
		return err
	}
	var old []string
	// walMu is held for all three steps: no other record may follow the install record before the manifest has changed.
	err := s.withLog(func(w *wal) (err error) {
		if err := w.install(info.Position); err != nil {
			return err
		}
		if !resumed {
			if err := s.makeCurrent(info, change); err != nil {
				return err
			}
		}
		old, err = w.continueAfter(info.Position)
		return err
	})
	s.remove(old...)
	return err
}

func (s *Store) chunkSeqs() (seqs []uint64) {
	for _, key := range s.values.keys(chunkInfoPrefix) {
		seqs = append(seqs, chunkNumber(key, chunkInfoPrefix))
	}
	return seqs
}
