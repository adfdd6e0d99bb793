package member

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
	"github.com/coord-kv/coord/watch"
)

// A snapshot is sent as a checkpoint file, followed by the event history up to it: packed chunks, oldest first, each
// after its length in four bytes. The header has this format, in the encoding of op/wire:
//
//	message  bytes, from Raft
//	info     bytes, storage.Info of the checkpoint
//	count    uint, number of chunks
//	bytes    uint, their total size including the lengths
const lengthBytes = 4

// Limits for the history that comes with a snapshot. They don't depend on the sender's configuration. A sender with
// more history leaves out the oldest part.
const (
	maxHistoryChunks = 1 << 16
	maxHistoryBytes  = 512 << 20
	maxChunkBytes    = op.MaxEventBytes + 4<<20 // one request can add that much to a chunk, and ACLs
	stageBytes       = 4 << 20                  // size of the chunks in one commit
)

// Snapshot is a checkpoint with its event history, as bytes to send. Only one goroutine may use it, until Close.
type Snapshot struct {
	Info *storage.Info
	Size int64

	d      *Disk
	file   *storage.CheckpointFile
	chunks []storage.ChunkInfo
	ends   []int64 // end offset of each chunk
	last   int     // index of the chunk in packed
	packed []byte  // a chunk with its length; nil if none was read yet

	begun, unreadable bool // the checkpoint was read; that has failed
}

// OpenSnapshot opens the current checkpoint, which must be at this index. No history is deleted until Close.
func (d *Disk) OpenSnapshot(index uint64) (*Snapshot, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f, err := d.Store.OpenCheckpoint()
	if err != nil {
		return nil, err
	}
	if f.Info.Index != index {
		f.Close()
		return nil, fmt.Errorf("the checkpoint is already at entry %d instead of %d", f.Info.Index, index)
	}
	s := &Snapshot{Info: f.Info, Size: f.Info.Size, d: d, file: f, chunks: d.historyUpTo(f.Info.Zxid)}
	for _, c := range s.chunks {
		s.Size += lengthBytes + int64(c.Size)
		s.ends = append(s.ends, s.Size)
	}
	d.sending++
	return s, nil
}

// historyUpTo returns the chunks in the manifest that end at a zxid and have no gap, oldest first.
func (d *Disk) historyUpTo(zxid uint64) (run []storage.ChunkInfo) {
	all := slices.SortedFunc(maps.Values(d.stored), func(a, b storage.ChunkInfo) int { return cmp.Compare(b.Seq, a.Seq) })
	bytes := 0
	for _, c := range all {
		if c.Last != zxid || !d.Store.HasChunk(c.Seq) {
			continue
		}
		bytes += lengthBytes + c.Size
		if bytes > maxHistoryBytes || len(run) == maxHistoryChunks {
			break
		}
		run, zxid = append(run, c), c.First-1
	}
	slices.Reverse(run)
	return run
}

// Header returns the header of the snapshot, which includes the message from Raft.
func (s *Snapshot) Header(message []byte) []byte {
	b := wire.Bytes(wire.Bytes(nil, message), s.Info.Append(nil))
	return wire.Uint(wire.Uint(b, uint64(len(s.chunks))), uint64(s.Size-s.Info.Size))
}

// Chunks returns the number of history chunks in the snapshot.
func (s *Snapshot) Chunks() int { return len(s.chunks) }

// ReadAt reads bytes of the snapshot. Reading from start to end is fastest, because each chunk is then read once.
func (s *Snapshot) ReadAt(p []byte, off int64) (int, error) {
	done := 0
	for done < len(p) {
		n, err := s.read(p[done:], off+int64(done))
		done += n
		if err != nil {
			return done, err
		}
	}
	return done, nil
}

// read reads from the checkpoint file or from one chunk.
func (s *Snapshot) read(p []byte, off int64) (int, error) {
	if off < s.Info.Size {
		n, err := s.file.ReadAt(p[:min(int64(len(p)), s.Info.Size-off)], off)
		s.begun, s.unreadable = true, err != nil
		return n, err
	}
	i, _ := slices.BinarySearch(s.ends, off+1)
	if i == len(s.ends) {
		return 0, io.EOF
	}
	if s.packed == nil || s.last != i {
		if err := s.load(i); err != nil {
			return 0, err
		}
	}
	return copy(p, s.packed[off-(s.ends[i]-int64(len(s.packed))):]), nil
}

func (s *Snapshot) load(i int) error {
	c := s.chunks[i]
	packed, err := s.d.Store.Chunk(c.Seq)
	if err == nil && len(packed) != c.Size {
		err = errors.New("a snapshot has replaced it")
	}
	if err != nil {
		return fmt.Errorf("couldn't read history chunk %d: %w", c.Seq, err)
	}
	s.packed = append(binary.BigEndian.AppendUint32(nil, uint32(c.Size)), packed...)
	s.last = i
	return nil
}

// Close closes the snapshot.
func (s *Snapshot) Close() error {
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	s.d.sending--
	return s.file.Close()
}

// Arrival is a snapshot that is being received. A peer.Transfer implements it.
type Arrival interface {
	// ResumeAt sets the offset at which the transfer starts. Call it before the first Read.
	ResumeAt(offset int64) error
	// Read returns io.EOF at the end of the snapshot. Any other error means that the connection broke.
	Read(p []byte) (int, error)
}

// header is the decoded header of a snapshot.
type header struct {
	message *raftpb.Message
	info    *storage.Info
	count   uint64 // number of chunks
	bytes   uint64 // size of the history
}

func parseHeader(b []byte, size int64) (h header, err error) {
	r := wire.NewReader(b)
	msg, info := r.Bytes(), r.Bytes()
	h.count, h.bytes = r.Uint(), r.Uint()
	if err = r.Done(); err != nil {
		return h, err
	}
	h.message = new(raftpb.Message)
	if err = proto.Unmarshal(msg, h.message); err != nil {
		return h, err
	}
	if h.info, err = storage.ParseInfo(info); err != nil {
		return h, err
	}
	h.info.File = h.info.Name() // for errors
	switch {
	case h.info.Index != h.message.GetSnapshot().GetMetadata().GetIndex():
		return h, errors.New("it has two different indexes")
	case h.count > maxHistoryChunks || h.bytes > maxHistoryBytes:
		return h, fmt.Errorf("the history has %d chunks and %d bytes (limits %d and %d)",
			h.count, h.bytes, maxHistoryChunks, maxHistoryBytes)
	case size != h.info.Size+int64(h.bytes):
		return h, fmt.Errorf("the snapshot has %d bytes instead of %d", size, h.info.Size+int64(h.bytes))
	}
	return h, nil
}

// received is the part of a ReceivedSnapshot for the disk: a complete checkpoint file, and its staged history.
type received struct {
	info    *storage.Info
	history []storage.ChunkInfo
}

// Receive receives a snapshot of size bytes, verifies it, and returns it durable, and loaded if TwoStatesFit. Install makes
// it current, or Discard deletes it. If the connection breaks, the received part of the checkpoint is kept while the
// process runs, and the next transfer of the same checkpoint continues there. Only one snapshot can be received at a
// time.
func (d *Disk) Receive(head []byte, size int64, from Arrival) (*replica.ReceivedSnapshot, error) {
	h, err := parseHeader(head, size)
	if err != nil {
		return nil, fmt.Errorf("couldn't read a snapshot's header: %w", err)
	}
	a := &arriving{header: h, disk: d, from: from, loads: d.TwoStatesFit == nil || d.TwoStatesFit()}
	if a.in, err = d.beginReceiving(h.info); err != nil {
		return nil, err
	}
	in, err := a.receive()
	if err == nil {
		return in, nil
	}
	if a.broke {
		d.keepPartial(a.in)
	} else {
		a.in.Abort()
	}
	return nil, err
}

// beginReceiving continues an interrupted transfer if it was the same checkpoint.
func (d *Disk) beginReceiving(info *storage.Info) (*storage.Incoming, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if in := d.partial; in != nil && in.Is(info) {
		d.partial = nil
		return in, nil
	}
	d.dropPartial(math.MaxUint64) // the next leader may have an older checkpoint, but never the interrupted one
	return d.Store.Receive(info)
}

func (d *Disk) keepPartial(in *storage.Incoming) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if in.Offset() == 0 || in.Unstage() != nil {
		in.Abort()
		return
	}
	d.partial = in
}

// dropPartial deletes an interrupted transfer if its index is below index. The caller must hold d.mu.
func (d *Disk) dropPartial(index uint64) {
	if d.partial != nil && d.partial.Index() < index {
		d.partial.Abort()
		d.partial = nil
	}
}

// arriving is the receiver's side of a transfer. It reads the part of the checkpoint that hasn't been received yet.
type arriving struct {
	header
	disk  *Disk
	in    *storage.Incoming
	from  Arrival
	loads bool // the state is loaded while it arrives
	asked bool // the start offset was sent
	broke bool // the connection broke
}

func (a *arriving) receive() (*replica.ReceivedSnapshot, error) {
	machine, err := a.state()
	if err != nil {
		return nil, err
	}
	chunks, err := a.history()
	if err != nil {
		return nil, err
	}
	file, err := a.in.Finish()
	if err != nil {
		return nil, err
	}
	staged := a.in.Staged()
	for i := range chunks {
		chunks[i].Seq = staged[i].Seq
	}
	return &replica.ReceivedSnapshot{
		Message: a.message, Machine: machine, Digest: fsm.Digest(file.Digest), History: chunks, Size: file.Size, Content: &received{file, staged},
	}, nil
}

// state loads the state while the rest of it arrives. It also verifies the part from an earlier transfer. If that is
// damaged, the transfer starts again at 0.
func (a *arriving) state() (*fsm.Machine, error) {
	had := a.in.Offset() > 0
	m, err := a.read(io.MultiReader(a.in.Reader(), a))
	if err == nil || a.asked || !had {
		return m, err
	}
	a.in.Abort()
	if a.in, err = a.disk.Store.Receive(a.info); err != nil {
		return nil, err
	}
	return a.read(a)
}

// read verifies a checkpoint, and returns its state if that is to be loaded now.
func (a *arriving) read(r io.Reader) (*fsm.Machine, error) {
	if a.loads {
		return readState(r, a.info)
	}
	c, err := storage.NewCheckpointReader(r, a.info.File)
	if err == nil {
		_, err = io.Copy(io.Discard, c)
	}
	return nil, err
}

// ErrNoState ends a member that has dropped its state for a snapshot, and then can't load that. Its directory still has the old state,
// so it can be opened again, and then gets another snapshot.
var ErrNoState = errors.New("the member has dropped its old state, and couldn't load the new one")

// loadReceived loads the state of a snapshot, unless Receive has.
func (d *Disk) loadReceived(in *replica.ReceivedSnapshot) error {
	if in.Machine != nil {
		return nil
	}
	f, err := d.Store.OpenReceived(in.Content.(*received).info)
	if err == nil {
		defer f.Close()
		in.Machine, err = readState(io.NewSectionReader(f, 0, f.Info.Size), f.Info)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNoState, err)
	}
	return nil
}

// Read reads the next bytes of the checkpoint from the connection, and stores them.
func (a *arriving) Read(p []byte) (int, error) {
	left := a.info.Size - a.in.Offset()
	if left == 0 {
		return 0, io.EOF
	}
	n, err := a.next(p[:min(int64(len(p)), left)])
	if n > 0 {
		if _, err := a.in.Write(p[:n]); err != nil {
			return 0, err
		}
	}
	return n, err
}

// next reads from the connection.
func (a *arriving) next(p []byte) (n int, err error) {
	if !a.asked {
		a.asked = true
		err = a.from.ResumeAt(a.in.Offset())
	}
	if err == nil {
		n, err = a.from.Read(p)
	}
	a.broke = a.broke || (err != nil && err != io.EOF)
	return n, err
}

func (a *arriving) fill(p []byte) error {
	for len(p) > 0 {
		n, err := a.next(p)
		p = p[n:]
		if err != nil && len(p) > 0 {
			return err
		}
	}
	return nil
}

// history stages the chunks that follow the checkpoint. Only the latest ones stay in memory.
func (a *arriving) history() ([]watch.Chunk, error) {
	var chunks []watch.Chunk
	var batch []storage.Chunk
	left, batched := a.bytes, 0
	first, inMemory := 0, 0 // index of the first chunk that is in memory
	for range a.count {
		c, err := a.chunk(&left)
		if err != nil {
			return nil, err
		}
		if n := len(chunks); n > 0 && c.First != chunks[n-1].Last+1 {
			return nil, fmt.Errorf("its history continues at %d after %d", c.First, chunks[n-1].Last)
		}
		chunks, batch = append(chunks, c), append(batch, toStored(c))
		batched += c.Size
		if batched >= stageBytes {
			if err := a.in.Stage(batch); err != nil {
				return nil, err
			}
			batch, batched = nil, 0
		}
		for inMemory += c.Size; inMemory > (watch.Limits{}).CacheBytes() && first < len(chunks); first++ {
			inMemory -= chunks[first].Size
			chunks[first].Bytes = nil
		}
	}
	if n := len(chunks); left > 0 || (n > 0 && chunks[n-1].Last != op.Zxid(a.info.Zxid)) {
		return nil, errors.New("its history doesn't end at the zxid of its state")
	}
	return chunks, a.in.Stage(batch)
}

func (a *arriving) chunk(left *uint64) (watch.Chunk, error) {
	var length [lengthBytes]byte
	if err := a.fill(length[:]); err != nil {
		return watch.Chunk{}, err
	}
	n := uint64(binary.BigEndian.Uint32(length[:]))
	if n > maxChunkBytes || n+lengthBytes > *left {
		return watch.Chunk{}, fmt.Errorf("a history chunk has the invalid length %d", n)
	}
	*left -= n + lengthBytes
	packed := make([]byte, n)
	if err := a.fill(packed); err != nil {
		return watch.Chunk{}, err
	}
	return watch.CheckChunk(packed)
}

// Discard deletes a received snapshot that isn't needed.
func (d *Disk) Discard(in *replica.ReceivedSnapshot) error {
	r := in.Content.(*received)
	return d.asRefusal(d.Store.Discard(r.info, r.history))
}
