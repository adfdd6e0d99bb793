package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"path"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/internal/base/iolock"
	"github.com/coord-kv/coord/internal/base/vfs"
)

// DefaultSegmentBytes is the default size of a log file.
const DefaultSegmentBytes = 64 << 20

// Options are the options of a store.
type Options struct {
	FS           vfs.FS         // default: the real file system
	Dir          string         // created if it doesn't exist
	Manifest     ManifestOpener // default: OpenBolt
	SegmentBytes int64          // size of a log file, at least 1 KiB; default: DefaultSegmentBytes
	Logger       *slog.Logger   // may be nil

	// Summarize makes Open return the committed entries without their data, so that a start needs no memory for the log.
	Summarize bool

	// RandomBoot makes NextBoot add a random step instead of 1, so that a directory and its copy are unlikely to start
	// with the same boot number.
	RandomBoot bool

	// ObserveCommit is called with the duration of each commit to the manifest. It may be nil, and needs Now, a monotonic clock.
	Now           func() time.Duration
	ObserveCommit func(time.Duration)
}

func (o Options) measureCommit() (done func()) {
	if o.ObserveCommit == nil || o.Now == nil {
		return func() {}
	}
	begin := o.Now()
	return func() { o.ObserveCommit(o.Now() - begin) }
}

func (o Options) withDefaults() Options {
	if o.FS == nil {
		o.FS = vfs.OS()
	}
	if o.Manifest == nil {
		o.Manifest = OpenBolt
	}
	if o.SegmentBytes == 0 {
		o.SegmentBytes = DefaultSegmentBytes
	}
	o.SegmentBytes = max(o.SegmentBytes, 1<<10)
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return o
}

// Store is the data directory of a member. Append, Flush and InstallSnapshot may be called only by one goroutine
// at a time; all other methods by any goroutine. The mutexes must be locked in the order of their declaration.
type Store struct {
	fs  vfs.FS
	dir string
	log *slog.Logger
	opt Options
	faults
	values *values

	// mu guards the values from the manifest.
	mu       iolock.Mutex
	identity Identity
	boot     uint64
	skipped  uint64  // boot numbers
	journal  *int64  // size limit of the journal; nil if the directory has none on record
	current  *Info   // the checkpoint
	pending  []*Info // complete checkpoints that are neither current nor discarded yet
	lock     io.Closer
	lockPin  vfs.Pin

	last atomic.Uint64 // see LastIndex

	walMu iolock.Mutex
	wal   *wal // nil if the member has no cluster yet

	statsMu  sync.Mutex
	logStats LogStats // from before the operation that holds walMu, so that Stats needn't wait for a sync

	reserved  atomic.Int64 // size in bytes
	lastFree  atomic.Int64 // the latest result of Free
	receiving atomic.Bool
	topChunk  uint64 // see noteChunks; only for Open, and then for the receiver of a snapshot

	// With faults.failed, these decide the State. The first two change only under walMu.
	moved     atomic.Bool // the directory lacks the open log file
	displaced atomic.Bool // Repair has left it so
	deleted   atomic.Bool // all open files were deleted at once
}

var errNoCluster = errors.New("the member has no cluster yet")

// Identify assigns a new directory to a member. The id must be random and not 0.
func (s *Store) Identify(memberID uint64, name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.identity.MemberID != 0 {
		return fmt.Errorf("couldn't use %s for member %s: it belongs to member %s", s.dir, name, s.identity.Name)
	}
	if err := s.setJournalBytes(DefaultJournalBytes); err != nil { // first, so that a crash can't leave it out
		return err
	}
	next := Identity{MemberID: memberID, Name: name, ConfState: &pb.ConfState{}}
	return s.setIdentity(next)
}

// SetCluster stores the member's cluster and first configuration, and creates the log. If a crash interrupts it, the
// next start deletes the log again.
func (s *Store) SetCluster(clusterID uint64, cs *pb.ConfState) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.identity.MemberID == 0 || s.identity.ClusterID != 0 || clusterID == 0 {
		return fmt.Errorf("couldn't join cluster %016x: the member is %016x of cluster %016x", clusterID, s.identity.MemberID, s.identity.ClusterID)
	}
	if err := s.check(); err != nil {
		return err
	}
	next := s.identity
	next.ClusterID, next.ConfState = clusterID, cloneConf(cs)
	w := s.newWAL(next)
	if err := w.start(1, Position{}, hardState(0, 0, 0)); err != nil {
		w.closeFiles()
		return s.classify(fmt.Errorf("couldn't create the log: %w", err))
	}
	// After the log exists: a start treats a cluster without a log as damage.
	if err := s.setIdentity(next); err != nil {
		w.closeFiles()
		return err
	}
	s.walMu.Lock()
	defer s.walMu.Unlock()
	s.wal = w
	s.last.Store(w.last.Index)
	return nil
}

func (s *Store) newWAL(i Identity) *wal {
	return &wal{
		fs: s.fs, dir: s.dir, faults: &s.faults,
		ids: ids{i.ClusterID, i.MemberID}, capacity: s.opt.SegmentBytes,
		release: s.releaseReserve, spare: s.spare, room: s.room,
	}
}

func (s *Store) setIdentity(next Identity) error {
	if err := s.put(identityKey, next.encode()); err != nil {
		return err
	}
	s.identity = next
	return nil
}

func (s *Store) put(key string, value []byte) error {
	if err := s.room(manifestSpace); err != nil {
		return err
	}
	return s.values.commit(map[string][]byte{key: value}, nil)
}

// NextBoot returns the number of this start of the member, which is higher than the previous one. It is durable
// when the method returns.
func (s *Store) NextBoot() (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	set, skip := map[string][]byte{}, uint64(0)
	if s.opt.RandomBoot && s.boot < 1<<23 { // replicas use 24 bits, and a crash loop must not use them up
		skip = rand.Uint64N(1 << 10)
		set[skippedKey] = encodeNumber(s.skipped + skip)
	}
	next := s.boot + 1 + skip
	set[bootKey] = encodeNumber(next)
	if err := s.room(manifestSpace); err != nil {
		return 0, err
	}
	if err := s.values.commit(set, nil); err != nil {
		return 0, err
	}
	s.boot, s.skipped = next, s.skipped+skip
	return s.boot, nil
}

// Starts returns how often NextBoot has succeeded in this directory.
func (s *Store) Starts() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.boot - s.skipped
}

// LogComplete records that the log has all entries again after a truncation; see Recovered.LogTruncated.
func (s *Store) LogComplete() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.values.commit(nil, []string{truncatedKey})
}

// SavePeers stores the given information about the other members, and replaces all that was stored before.
func (s *Store) SavePeers(peers map[uint64]Peer) error { return s.put(peersKey, encodePeers(peers)) }

// Chunk returns the data of a history chunk, or nil if it doesn't exist. For a damaged one, the error is ErrLost.
func (s *Store) Chunk(seq uint64) ([]byte, error) {
	if s.isClosed() {
		return nil, ErrClosed
	}
	return s.values.get(chunkKey(seq))
}

// HasChunk reports whether a chunk exists. Repair and ShrinkHistory can delete chunks.
func (s *Store) HasChunk(seq uint64) bool {
	_, ok := s.values.sum(chunkKey(seq))
	return ok
}

// CommitChunks adds and deletes history chunks in one durable step.
func (s *Store) CommitChunks(c ChunkChange) error {
	if err := s.room(manifestSpace + c.Bytes()); err != nil {
		return err
	}
	set := make(map[string][]byte)
	return s.values.commit(set, c.put(set))
}

// Append writes entries and a HardState to the log, and makes them durable if sync is set. Both are optional. The
// entries must be consecutive, and continue the log or replace its end; otherwise Append panics. If it returns
// an error, some of the entries may have been written. The call can then be repeated, but no other Append may come first.
func (s *Store) Append(hs *pb.HardState, entries []*pb.Entry, sync bool) error {
	return s.withLog(func(w *wal) error {
		if len(entries) > 0 || sync { // a new commit index alone promises nothing
			if s.noteMovedLocked() {
				return ErrMoved
			}
		}
		return w.append(hs, entries, sync)
	})
}

// LastIndex returns the index of the last entry in the log, or that of the checkpoint if no entry follows it. It doesn't
// wait for an Append that is in progress, and doesn't count its entries.
func (s *Store) LastIndex() uint64 { return s.last.Load() }

// Flush makes all written data durable, including the watermark. Call it in each tick without an Append.
func (s *Store) Flush() error {
	return s.withLog((*wal).syncAll)
}

func (s *Store) withLog(f func(*wal) error) error {
	s.walMu.Lock()
	defer s.walMu.Unlock()
	if err := s.check(); err != nil {
		return err
	}
	if s.wal == nil {
		return errNoCluster
	}
	s.statsMu.Lock()
	s.logStats = s.wal.snapshotStats()
	s.statsMu.Unlock()
	defer func() { s.last.Store(s.wal.last.Index) }()
	return f(s.wal)
}

// Stats are the sizes and counters of a store.
type Stats struct {
	Log        LogStats
	Checkpoint int64 // size of the current one in bytes
	Manifest   int64 // size in bytes
}

// Stats returns the current statistics.
func (s *Store) Stats() Stats {
	st := Stats{Manifest: s.values.m.Size()}
	s.mu.Lock()
	if s.current != nil {
		st.Checkpoint = s.current.Size
	}
	s.mu.Unlock()
	s.statsMu.Lock()
	defer s.statsMu.Unlock()
	// This is against the order of the mutexes, which is safe only because it doesn't wait.
	if s.walMu.TryLock() {
		if s.wal != nil {
			s.logStats = s.wal.snapshotStats()
		}
		s.walMu.Unlock()
	}
	st.Log = s.logStats
	return st
}

// Close makes everything durable and unlocks the directory. All later calls return ErrClosed.
func (s *Store) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.walMu.Lock()
	defer s.walMu.Unlock()
	if s.isClosed() {
		return nil
	}
	var err error
	if s.wal != nil {
		err = s.wal.close()
	}
	// After the log, whose last sync would be refused otherwise.
	s.faults.close()
	return errors.Join(err, s.values.m.Close(), s.lock.Close())
}

func (s *Store) path(name string) string { return path.Join(s.dir, name) }

// remove deletes files that aren't needed any more. If that fails, Repair or the next start tries again.
func (s *Store) remove(names ...string) {
	for _, name := range names {
		s.replaced(name)
		if err := s.fs.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.log.Warn("couldn't delete a file that is no longer needed", "file", name, "error", err)
		}
	}
}
