package member

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/iolock"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/internal/cluster/replica/raftlog"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/history/journal"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Disk implements replica.Disk with a data directory. No problem with a file ends the replica: the store has recorded it, and the replica
// repeats its write until Member.RepairFiles has made that possible.
type Disk struct {
	Store *storage.Store
	Pace  func(now func() Progress) error // called before each write of a checkpoint, and may wait; may be nil

	// Reserve is the size of the space that is reserved for the log and the manifest, for when the file system is full;
	// 0 for none.
	Reserve int64
	// Withheld is how many bytes don't count as free while the reserve exists, because the mark is too low to protect it.
	Withheld int64

	// TwoStatesFit reports whether a snapshot may be loaded while the member still has its own state. If it is nil, it may.
	TwoStatesFit func() bool

	Journal *journal.Journal // may be nil; see OpenJournal

	size   atomic.Int64 // bytes of the current checkpoint
	logged atomic.Int64 // bytes of entries appended since the start

	refused    atomic.Bool // see checkpointDisk.Append
	cramped    atomic.Bool // the file system has refused a write since the journal last gave way
	installing atomic.Bool // between Install and Installed

	mu       iolock.Mutex
	stored   map[uint64]storage.ChunkInfo // history chunks in the manifest, by number
	archived uint64                       // number of the last chunk that was reported as durable
	old      uint64                       // the log isn't needed up to this index
	sending  int                          // number of open snapshots
	partial  *storage.Incoming            // an interrupted transfer of a checkpoint; may be nil
}

// NewDisk returns the Disk of a store that was just opened.
func NewDisk(s *storage.Store, r *storage.Recovered) *Disk {
	d := &Disk{Store: s, stored: map[uint64]storage.ChunkInfo{}}
	for _, c := range r.Chunks {
		d.stored[c.Seq] = c
	}
	if r.Checkpoint != nil {
		d.size.Store(r.Checkpoint.Size)
	}
	return d
}

// Append appends to the log.
func (d *Disk) Append(hs *raftpb.HardState, entries []*raftpb.Entry, sync bool) error {
	bytes := 0
	for _, e := range entries {
		bytes += len(e.GetData()) + replica.EntryCost
	}
	d.logged.Add(int64(bytes))
	return d.asRefusal(d.Store.Append(hs, entries, sync))
}

// asRefusal returns the error of a write as the replica expects it.
func (d *Disk) asRefusal(err error) error {
	if errors.Is(err, storage.ErrNoSpace) {
		d.cramped.Store(true)
	}
	if isFileProblem(err) {
		return fmt.Errorf("%w: %w", replica.ErrRefused, err)
	}
	return err
}

// isFileProblem reports whether an error of the store ends when there is space again, or when the files are repaired.
func isFileProblem(err error) bool {
	problems := []error{storage.ErrNoSpace, storage.ErrNoFiles, storage.ErrMoved, storage.ErrLost, storage.ErrDisk}
	return slices.ContainsFunc(problems, func(problem error) bool { return errors.Is(err, problem) })
}

// unlessFileProblem is for a write that will be tried again anyway.
func unlessFileProblem(err error) error {
	if isFileProblem(err) {
		return nil
	}
	return err
}

// Entries reads from the log.
func (d *Disk) Entries(lo, hi uint64) ([]*raftpb.Entry, error) {
	entries, err := d.Store.Entries(lo, hi)
	if errors.Is(err, storage.ErrNoFiles) || errors.Is(err, storage.ErrLost) { // the latter until RepairFiles is done
		return nil, errors.Join(replica.ErrNoFiles, err)
	}
	return entries, err
}

// Flush makes the log durable in a tick without appends.
func (d *Disk) Flush() error { return d.asRefusal(d.Store.Flush()) }

// LogComplete records that a truncated log has all entries again.
func (d *Disk) LogComplete() error { return d.asRefusal(d.Store.LogComplete()) }

// lastBytes is less than the store leaves free while it has a reserve.
const lastBytes = 512 << 10

// Free returns the free space for the member in bytes. The reserve counts as free as far as the mark covers it, unless nothing else is:
// the member's own files never take the last bytes, so another program has filled the disk. The size of the next checkpoint doesn't
// count, because the current one can be deleted only after the next one is complete. The journal counts as free, because it gives way.
func (d *Disk) Free() int64 {
	n, err := d.Store.Free()
	if err != nil {
		return replica.UnknownSpace
	}
	if d.Store.LacksInodes() { // what is left of the log's current file is for deletions
		return 0
	}
	if reserved := d.Store.Reserved(); reserved > 0 && n >= lastBytes {
		n += min(reserved-d.Withheld, math.MaxInt64-n)
	}
	n += d.journalBytes(n)
	size := d.size.Load()
	return n - size - size/4
}

// LogRoom returns the size of the entries that the log can still store, even if the file system is full.
func (d *Disk) LogRoom() int64 { return d.Store.LogRoom() }

// Suspended reports whether the member must acknowledge nothing. A log file that is merely being written again doesn't count: writes
// wait for that, and clients stay.
func (d *Disk) Suspended() bool {
	state := d.Store.State()
	return state != storage.Writable && state != storage.Unlinked
}

// KeepReserve creates the reserve when twice its size is free, also after it was used. The store deletes the reserve
// when there is no other space.
func (d *Disk) KeepReserve() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.Reserve == 0 || d.Store.Reserved() > 0 || d.Free() < 2*d.Reserve {
		return nil
	}
	return unlessFileProblem(d.Store.Reserve(d.Reserve))
}

// WriteCheckpoint writes a checkpoint and makes it current, together with the event history up to it. It takes the view out
// of cut.
func (d *Disk) WriteCheckpoint(cut *replica.Checkpoint, h *watch.History) (size int64, err error) {
	if err := d.makeRoom(cut); err != nil {
		return 0, err
	}
	size, err = d.writeCheckpoint(cut, h)
	// If not even the file could be created, the inodes are used up. The reserve has one.
	if errors.Is(err, storage.ErrNoSpace) && cut.View != nil && cut.Awaited.Load() && d.Store.ReleaseReserve() == nil {
		size, err = d.writeCheckpoint(cut, h)
	}
	if errors.Is(err, storage.ErrNoSpace) {
		d.cramped.Store(true)
	}
	if err != nil {
		return 0, err
	}
	return size, d.KeepReserve()
}

// makeRoom gives the reserve to a checkpoint that is awaited, because only a checkpoint frees a full disk. It returns an error if the
// checkpoint can't fit: the attempt would only take the last space from the log.
func (d *Disk) makeRoom(cut *replica.Checkpoint) error {
	free, err := d.Store.Free()
	if err != nil || free >= cut.View.Size()+historySpace {
		return nil // the write reports a disk that fails
	}
	if c := cut.View.Counts(); free+d.Store.Reserved() < c.DataBytes {
		return fmt.Errorf("%w: a checkpoint takes more than %s, and %s is free", storage.ErrNoSpace, phrase.Mebibytes(c.DataBytes), phrase.Mebibytes(free))
	}
	if cut.Awaited.Load() {
		return d.Store.ReleaseReserve()
	}
	return nil
}

func (d *Disk) writeCheckpoint(cut *replica.Checkpoint, h *watch.History) (int64, error) {
	wrote, now := d.progress(cut)
	info, err := d.Store.WriteCheckpoint(storage.Header{
		Index: cut.Index, Term: cut.Term, Zxid: uint64(cut.Zxid), Digest: cut.Digest, ConfState: cut.Conf,
	}, func(bytes int) error {
		if cut.Outdated.Load() {
			return replica.ErrOutdated
		}
		wrote(bytes)
		if d.Pace == nil {
			return nil
		}
		return d.Pace(now)
	}, func(w io.Writer) error {
		view := cut.View
		cut.View = nil // see View.WriteTo
		_, err := view.WriteTo(w)
		return err
	})
	if err != nil {
		return 0, err
	}
	commit := func() error { return d.commit(info, cut.Zxid, h) }
	if d.Journal == nil {
		return info.Size, commit()
	}
	return info.Size, d.Journal.Checkpoint(cut.Digest, commit)
}

// commit makes a checkpoint current.
func (d *Disk) commit(info *storage.Info, zxid op.Zxid, h *watch.History) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	change, last := d.history(h, zxid, math.MaxInt)
	err := d.Store.CommitCheckpoint(info, d.old, change)
	if errors.Is(err, storage.ErrNoSpace) && len(change.Add) > 0 { // the checkpoint may free the disk, which matters more than old events
		change.Add = nil
		if err = d.Store.CommitCheckpoint(info, d.old, change); err == nil {
			h.Lost(last)
		}
	}
	if err != nil {
		return errors.Join(err, d.Store.Discard(info, nil))
	}
	d.changed(change)
	d.size.Store(info.Size)
	d.dropPartial(info.Index + 1)
	d.archived = last
	h.Durable(last)
	return nil
}

// Compact deletes the log before index. If that fails, the next checkpoint does it.
func (d *Disk) Compact(index uint64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.old = index - 1
	return unlessFileProblem(d.Store.DropLog(d.old))
}

// Install makes a received snapshot and its history current. It replaces the log, or only the checkpoint if the log is
// kept.
func (d *Disk) Install(in *replica.ReceivedSnapshot) error {
	// First, so that a state which can't be loaded doesn't replace the member's own on the disk.
	if err := d.loadReceived(in); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	r := in.Content.(*received)
	r.history = slices.DeleteFunc(r.history, func(c storage.ChunkInfo) bool { return !d.Store.HasChunk(c.Seq) }) // after a repair
	if err := d.install(r, in.Keep); err != nil {
		return d.asRefusal(err)
	}
	d.installing.Store(true)
	clear(d.stored)
	d.changed(storage.ChunkChange{Staged: r.history})
	d.size.Store(r.info.Size)
	d.dropPartial(r.info.Index + 1)
	return nil
}

func (d *Disk) install(r *received, keepLog bool) error {
	if !keepLog {
		return d.Store.InstallSnapshot(r.info, r.history)
	}
	return d.Store.CommitCheckpoint(r.info, d.old, storage.ChunkChange{
		Staged: r.history, Drop: slices.Collect(maps.Keys(d.stored)),
	})
}

// Load converts the content of a data directory into the initial state of a replica. history limits its event history.
func Load(s *storage.Store, r *storage.Recovered, history watch.Limits) (replica.Start, error) {
	start := replica.Start{
		HardState: r.HardState, ConfState: r.ConfState, Base: r.Base.Index, BaseTerm: r.Base.Term,
		Stored: make([]raftlog.Summary, len(r.Stored)), Entries: r.Entries, Machine: fsm.New(),
	}
	for i, summary := range r.Stored {
		start.Stored[i] = raftlog.Summary(summary)
	}
	if r.Checkpoint != nil {
		m, err := loadState(s)
		if err != nil {
			return start, fmt.Errorf("couldn't load the checkpoint %s: %w", r.Checkpoint.File, err)
		}
		start.Machine = m
		start.Index = r.Checkpoint.Index
		start.Term = r.Checkpoint.Term
		start.Size = r.Checkpoint.Size
	}
	stored, err := loadHistory(s, r.Chunks, history.CacheBytes())
	if err != nil {
		return start, fmt.Errorf("couldn't load the event history: %w", err)
	}
	a := &archive{store: s}
	a.history, err = watch.Restore(history, a, start.Machine.Floor(), stored, start.Machine.Zxid())
	if err != nil {
		return start, fmt.Errorf("couldn't load the event history: %w", err)
	}
	start.History = a.history
	return start, nil
}

func loadState(s *storage.Store) (*fsm.Machine, error) {
	f, err := s.OpenCheckpoint()
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return readState(io.NewSectionReader(f, 0, f.Info.Size), f.Info)
}

// readState reads a complete checkpoint file, which must match info. These checks cover it:
//
//   - The chain of CRCs finds changed bytes, and blocks that are missing, repeated or moved.
//   - The size and the stored SHA-256 find an intact file of another checkpoint.
//   - The digest, which is computed from all loaded records, finds damage that a CRC has missed.
//
// Computing the SHA-256 too would find no more damage to the state, and can triple the time of a
// start. Store.Verify does it, while the member serves.
func readState(r io.Reader, info *storage.Info) (*fsm.Machine, error) {
	c, err := storage.NewCheckpointReader(r, info.File)
	if err != nil {
		return nil, err
	}
	c.Expect(info)

	m, err := fsm.RestoreWith(c, new(sync.WaitGroup))
	if err != nil {
		return nil, err
	}
	if _, err := io.Copy(io.Discard, c); err != nil { // verifies the rest of the file
		return nil, err
	}
	if m.Digest() != fsm.Digest(info.Digest) {
		return nil, errors.New("the state doesn't have the digest in the header")
	}
	return m, nil
}
