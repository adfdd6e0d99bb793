package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/coord-kv/coord/internal/base/vfs"
)

// Incoming is a checkpoint that is being received from another member. Only one goroutine at a time may use it. A
// transfer can be interrupted and continued from Offset while the process runs; the next start deletes incomplete
// files. Call Finish or Abort at the end.
type Incoming struct {
	s      *Store
	f      vfs.File
	info   Info
	off    int64
	staged []ChunkInfo
	ended  bool
}

var (
	errReceiving = errors.New("another checkpoint is being received")
	errEnded     = errors.New("the transfer of the checkpoint has ended")
)

// Receive starts to receive the checkpoint that info describes. Only one can be received at a time. After ErrNoSpace,
// no file is left.
func (s *Store) Receive(info *Info) (*Incoming, error) {
	s.mu.Lock()
	cluster := s.identity.ClusterID
	s.mu.Unlock()
	if info.ClusterID != cluster {
		return nil, fmt.Errorf("couldn't receive a checkpoint of cluster %016x in a member of cluster %016x", info.ClusterID, cluster)
	}
	if err := s.room(info.Size); err != nil {
		return nil, err
	}
	if !s.receiving.CompareAndSwap(false, true) {
		return nil, errReceiving
	}
	in := &Incoming{s: s, info: *info}
	f, err := createTemp(s.fs, in.name())
	if err != nil {
		s.receiving.Store(false)
		return nil, s.tempFailed(fmt.Errorf("couldn't create %s: %w", in.name(), err))
	}
	in.f = f
	return in, nil
}

func (in *Incoming) name() string { return in.s.path(receiveName + tempSuffix) }

func (in *Incoming) check() error {
	if in.ended {
		return errEnded
	}
	return in.s.check()
}

// Is reports whether this is the checkpoint that info describes.
func (in *Incoming) Is(info *Info) bool { return bytes.Equal(in.info.Append(nil), info.Append(nil)) }

// Index returns the index of the checkpoint.
func (in *Incoming) Index() uint64 { return in.info.Index }

// Offset returns the number of received bytes, which is where the transfer continues.
func (in *Incoming) Offset() int64 { return in.off }

// Reader returns a reader of the received bytes. It doesn't verify them.
func (in *Incoming) Reader() io.Reader { return io.NewSectionReader(in.f, 0, in.off) }

// Write appends bytes at Offset. If there are more than announced, it returns an error and ignores them. After
// ErrNoSpace, it can be called again from Offset.
func (in *Incoming) Write(p []byte) (int, error) {
	if err := in.check(); err != nil {
		return 0, err
	}
	if int64(len(p)) > in.info.Size-in.off {
		return 0, fmt.Errorf("couldn't receive %d bytes at offset %d of a checkpoint of %d", len(p), in.off, in.info.Size)
	}
	n, err := in.f.WriteAt(p, in.off)
	in.off += int64(n)
	if err != nil {
		return n, in.s.tempFailed(fmt.Errorf("couldn't write a received checkpoint: %w", err))
	}

	if in.off/syncStride != (in.off-int64(n))/syncStride {
		in.f.StartWriteback() // so that the sync in Finish has little left to do
	}
	return n, nil
}

// stagedGap separates the numbers of received chunks from those of the member's own history, which continues to grow.
const stagedGap = 1 << 32

// Stage stores chunks of the event history that belongs to the checkpoint, oldest first. They become part of the
// member's history only by InstallSnapshot, and are deleted after a crash. A history of any size can therefore be
// installed by one small commit.
func (in *Incoming) Stage(chunks []Chunk) error {
	if err := in.check(); err != nil {
		return err
	}
	change := ChunkChange{Add: chunks}
	if err := in.s.room(manifestSpace + change.Bytes()); err != nil {
		return err
	}
	var next uint64
	if n := len(in.staged); n > 0 {
		next = in.staged[n-1].Seq + 1
	} else {
		next = in.s.nextStaged()
	}
	set, infos := make(map[string][]byte), in.staged
	for i, c := range chunks {
		c.Seq, c.Size = next+uint64(i), len(c.Data)
		// Only the data. A chunk belongs to the history once it has a description, which InstallSnapshot adds.
		set[chunkKey(c.Seq)] = c.Data
		infos = append(infos, c.ChunkInfo)
	}
	if err := in.s.values.commit(set, nil); err != nil {
		return err
	}
	in.staged = infos
	return nil
}

// Staged describes the chunks that Stage has stored, for InstallSnapshot and Discard.
func (in *Incoming) Staged() []ChunkInfo { return in.staged }

// Unstage deletes the chunks that Stage has stored, so that the history can be received again.
func (in *Incoming) Unstage() error {
	err := in.s.unstage(in.staged)
	in.staged = nil
	return err
}

// nextStaged returns the first number for a received history. No earlier one has had it: the member's own chunks continue the numbers
// of an installed history, also if the manifest has none of its chunks any more.
func (s *Store) nextStaged() uint64 {
	s.noteChunks()
	s.topChunk = (s.topChunk/stagedGap + 1) * stagedGap
	return s.topChunk
}

// noteChunks raises topChunk to the highest number in the manifest.
func (s *Store) noteChunks() {
	for _, key := range s.values.keys(chunkPrefix) {
		s.topChunk = max(s.topChunk, chunkNumber(key, chunkPrefix))
	}
}

// unstage deletes the data of those chunks that aren't part of the history.
func (s *Store) unstage(staged []ChunkInfo) error {
	var drop []string
	for _, c := range staged {
		if _, counts := s.values.sum(chunkInfoKey(c.Seq)); !counts {
			drop = append(drop, chunkKey(c.Seq))
		}
	}
	if drop == nil {
		return nil
	}
	return s.values.commit(nil, drop)
}

// Finish verifies the file against its description and makes it durable, for InstallSnapshot or CommitCheckpoint. If
// the file is incomplete, it returns an error, and the transfer can continue. If the file is damaged, it returns a
// CorruptError and deletes the file. Finish relies on the CRCs, so the caller must have checked
// the SHA-256, or the digest of the state.
func (in *Incoming) Finish() (*Info, error) {
	if err := in.check(); err != nil {
		return nil, err
	}
	if in.off != in.info.Size {
		return nil, fmt.Errorf("couldn't finish a checkpoint: only %d of %d bytes have arrived", in.off, in.info.Size)
	}
	// Write checks nothing, and the bytes may come from several transfers. So the whole file is read back.
	if err := readBack(in.f, in.name(), &in.info); err != nil {
		in.Abort()
		return nil, fmt.Errorf("couldn't accept a checkpoint: %w", err)
	}
	defer in.end()
	if err := in.f.Sync(); err != nil {
		in.s.remove(in.name())
		return nil, in.s.writeFailed(fmt.Errorf("couldn't sync a received checkpoint: %w", err))
	}
	return in.s.nameCheckpoint(in.name(), &in.info)
}

// Abort deletes the received data. After Finish it does nothing.
func (in *Incoming) Abort() {
	if !in.ended {
		in.s.remove(in.name())
		_ = in.Unstage() // if this fails, the next start deletes the chunks
		in.end()
	}
}

func (in *Incoming) end() {
	in.ended = true
	in.f.Close()
	in.s.receiving.Store(false)
}
