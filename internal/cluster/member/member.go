package member

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"golang.org/x/sync/errgroup"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/iolock"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/base/suspend"
	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Config is the configuration of a member. Name, Dir and Members are required.
type Config struct {
	Name     string
	Dir      string
	Memory   bool          // keep all data in memory, or in Disk.FS if that is set; Dir isn't used
	Members  []peer.Member // for the first start and for addresses; includes this member; ids are ignored
	Listener net.Listener  // for the other members; Run closes it; a single member needs none
	Dial     peer.Dial     // connects to other members; default: over TCP
	TLS      peer.TLS      // between members; default: none
	Logger   *slog.Logger
	Observe  Observer // may be nil

	// JoinOnly returns why this member may not create an empty cluster, or nil if it may. Open
	// calls it only if the directory has no cluster. It may be nil.
	JoinOnly func() error

	// AdminToken returns the hash of the first administrator's token. If it is set, a member that starts without rules
	// serves only after the cluster has this account, and a rule that admits nobody else. It may be nil.
	AdminToken func() (op.Hash, error)

	// Conditions is the member's list, if other parts of the process raise conditions too. It may be nil.
	Conditions *condition.List

	// ReplaceAfter is how long a member must have been silent until one with its name and an empty directory replaces
	// it automatically; 0 for never.
	ReplaceAfter time.Duration

	// AcceptCutTail makes a member with a truncated log vote without restrictions. Otherwise, such a member waits for
	// every voter. With it, acknowledged writes can be lost: those that all remaining voters have lost, and that only
	// missing voters still have.
	AcceptCutTail bool
	Replica       replica.Config  // times; ids and callbacks are set by Open
	Disk          storage.Options // FS and Manifest are for tests; the other fields are set by Open
	History       watch.Limits    // of the event history
	JournalBytes  int64           // limit of the journal; 0 for none, and negative for that of the directory

	// VerifyInterval is the pause between two readings of all files; a day by default.
	VerifyInterval time.Duration

	// OldStateBytes is the size up to which the member keeps its state while it loads a snapshot; 0 for no limit.
	OldStateBytes int64

	// Intercept may wrap the network and the clocks of the replica before it starts, to inject faults. It may be nil.
	Intercept func(*replica.Options)
}

// spaceMark is the default free space below which writes are refused. It covers the next files of the log, the growth
// of the manifest, and a reserve for the next checkpoint.
const spaceMark = 256 << 20

// lowestSafeMark leaves 5 MiB for the entries of workers and deletions until a checkpoint fits. The log never takes the other 3 MiB.
const lowestSafeMark = 8 << 20

// maxReserve is the part of spaceMark that a file really occupies: two log files, and one growth step of the manifest.
const maxReserve = 2*storage.DefaultSegmentBytes + 4<<20

// Member is an open or running member. Its methods are safe for concurrent use.
type Member struct {
	cfg       Config
	log       *slog.Logger
	store     *storage.Store
	recovered *storage.Recovered
	id        uint64
	boot      uint64 // grows by a random step, so that a copy of the directory gets another number
	starts    uint64
	restarts  restarts
	network   *peer.Network
	disk      *Disk
	files     files
	uptime    *suspend.Clock

	replica atomic.Pointer[replica.Replica] // nil until the member has a cluster
	loading atomic.Int32                    // snapshots that the replica is to load
	offered atomic.Pointer[replica.Replica] // the same for the front ends; nil until they may use it
	started chan struct{}                   // closed when offered is set
	stopped atomic.Bool                     // Run has returned
	intro   atomic.Pointer[peer.PeerInfo]
	waiting atomic.Pointer[peer.Wait] // what the first start waits for, until the cluster exists

	mu    sync.Mutex
	peers map[uint64]storage.Peer // all members, by id
	saved map[uint64]storage.Peer // as stored on disk

	saving chan struct{} // a lock that orders the writes of peers; in tests, virtual time passes while a goroutine waits for it
	usage  diskUsage
	told   map[uint64]string      // addresses from introductions
	copies map[uint64]op.Transfer // snapshots that are being sent, by receiver

	updating iolock.Mutex  // held by updatePeers
	changed  chan struct{} // has a token if the members may have changed
	removed  atomic.Bool   // this member has left the cluster for good
	former   []string      // addresses that this member had before; constant after Open
	erased   bool          // eraseForeignAddrs has succeeded; only followMembers uses it
	warned   bool          // the same for warnIfForeign

	conditions                           *condition.List
	serving, changing, expiring, standby condition.Slot // see addConditions
	survey                               survey
	turns                                turns

	acked     ackedIndexes
	overQuota atomic.Int64 // number of exceeded soft quotas

	joinOnly     error                  // the result of Config.JoinOnly
	restoreWaits atomic.Pointer[string] // what the first start after a restore waits for
	closeError   atomic.Pointer[error]  // of the last attempt to close the cluster
}

// Observer gets measurements, for metrics. Its methods must not block.
type Observer interface {
	replica.Observer
	CommitDone(d time.Duration)             // of a commit to the manifest
	RoundTrip(peer string, d time.Duration) // to another member
	FileRepaired()
}

// Open opens the data directory, or creates it. Call Run or Close afterwards.
func Open(cfg Config) (*Member, error) {
	m := &Member{
		cfg: cfg, log: cfg.Logger, uptime: suspend.NewClock(), started: make(chan struct{}),
		told: map[uint64]string{}, copies: map[uint64]op.Transfer{}, changed: make(chan struct{}, 1), saving: make(chan struct{}, 1),
	}
	m.conditions = cmp.Or(cfg.Conditions, condition.NewList(cfg.Logger))
	m.serving.List = m.conditions
	m.changing.List = m.conditions
	m.expiring.List = m.conditions
	m.standby.List = m.conditions
	m.survey.askers, m.survey.open = make(chan uint64, maxPeers), map[uint64]*inquiry{}
	m.turns.askers, m.turns.ledger.Current = make(chan turnAsker, maxPeers), noticesCurrent*m.noticeInterval()
	opt := cfg.Disk
	opt.Dir = cfg.Dir
	opt.Logger = cfg.Logger
	opt.RandomBoot = true
	opt.Summarize = true
	if cfg.Memory && opt.FS == nil {
		opt.FS, opt.Manifest = vfs.NewMem(), storage.NewMemManifest().Open
	}
	if cfg.Memory {
		opt.Dir = "/" + cfg.Name
	}
	if cfg.Observe != nil {
		opt.Now, opt.ObserveCommit = func() time.Duration { return m.uptime.At(time.Now()) }, cfg.Observe.CommitDone
	}
	store, found, err := storage.Open(opt)
	if err != nil {
		return nil, withNextStep(err)
	}
	m.store, m.recovered = store, found
	if err := m.prepare(); err != nil {
		store.Close()
		return nil, withNextStep(err)
	}
	return m, nil
}

// withNextStep adds what to do to the error of a start on a full disk.
func withNextStep(err error) error {
	if !errors.Is(err, storage.ErrNoSpace) {
		return err
	}
	return fmt.Errorf("%w; enlarge the volume, or delete files outside the data directory (never inside it), and start again", err)
}

func (m *Member) prepare() (err error) {
	if err := m.checkVolume(); err != nil {
		return err
	}
	if err := m.identify(); err != nil {
		return err
	}
	if err := m.chooseJournalBytes(); err != nil {
		return err
	}
	if m.cfg.JoinOnly != nil && m.recovered.Identity.ClusterID == 0 {
		m.joinOnly = m.cfg.JoinOnly()
	}
	m.recallAddrs()
	m.network, err = peer.New(peer.Config{
		Self:         peer.Identity{Member: m.id, Boot: m.boot, Name: m.cfg.Name},
		Boots:        m.boots(),
		Last:         m.store.LastIndex,
		Acked:        m.acked.of,
		LogTruncated: m.recovered.LogTruncated,
		Lost:         m.acked.lost,
		Handler:      handler{m},
		NameOf:       m.nameOf,
		Logger:       m.log,
		Conditions:   m.conditions,
		Dial:         m.cfg.Dial,
		TLS:          m.cfg.TLS,

		MaxLevel:      cmp.Or(m.cfg.Replica.MaxLevel, fsm.MaxLevel),
		SlowRoundTrip: m.electionTimeout() / 2,

		RoundTrip:    m.roundTrip,
		Introduction: m.introduction,
		Removed:      func() { m.removed.Store(true); m.membersChanged() },
	})
	m.announceKnown()
	return err
}

// identify checks that the directory belongs to this member, and counts the start.
func (m *Member) identify() error {
	id := m.recovered.Identity
	switch {
	case m.recovered.Fresh:
		id.MemberID, id.Name = randomID(), m.cfg.Name
		if err := m.store.Identify(id.MemberID, id.Name); err != nil {
			return err
		}
	case id.Name != m.cfg.Name:
		return m.refuse(fmt.Sprintf("it belongs to member %q, but this is member %q", id.Name, m.cfg.Name), "give each member a directory of its own")
	}
	boot, err := m.store.NextBoot()
	if err != nil {
		return err
	}
	m.id = id.MemberID
	m.boot = boot
	m.starts = m.store.Starts()
	m.noteOwnStart()
	m.peers = m.recovered.Peers
	m.disk = NewDisk(m.store, m.recovered)
	m.sizeReserve()
	if m.peers == nil {
		m.peers = map[uint64]storage.Peer{}
	}
	m.saved = maps.Clone(m.peers)
	m.usage.read(m.store)
	for id, p := range m.peers {
		m.acked.heard(id, p.Acked)
	}
	return m.checkList()
}

// spaceMark returns the free space below which writes are refused, or 0 without a disk.
func (m *Member) spaceMark() int64 {
	if m.cfg.Memory {
		return 0
	}
	return cmp.Or(m.cfg.Replica.MinFreeSpace, spaceMark)
}

// sizeReserve sets the size of the reserve: a third of a small volume, or 0 without a disk.
func (m *Member) sizeReserve() {
	total, err := m.store.Total()
	if err != nil || m.cfg.Memory {
		return
	}
	m.disk.Reserve = min(maxReserve, total/3)
	m.disk.Withheld = withheld(total, m.disk.Reserve, m.spaceMark(), cmp.Or(m.cfg.Disk.SegmentBytes, storage.DefaultSegmentBytes))
}

// withheld returns by how much a mark is too low to cover the reserve, the log's next file and the manifest. New work must stop that
// much earlier, or it would make the store give up the reserve. It takes at most half of what the volume has beyond the
// minimum of CheckVolume, so that every such volume accepts writes.
func withheld(total, reserve, mark, segmentBytes int64) int64 {
	const manifest = 4 << 20
	return max(0, min(reserve+segmentBytes+manifest-mark, (total-mark-segmentBytes)/2))
}

// CheckVolume returns an error if a volume of this size can't have the required free space beside the first log file. A member could
// never accept a write there.
func CheckVolume(total, spaceMark, segmentBytes int64) error {
	if spaceMark == 0 || total >= spaceMark+segmentBytes {
		return nil
	}
	return fmt.Errorf("the volume holds %d MiB, and writes require %d MiB of free space (--space-mark) besides %d MiB for the log",
		total>>20, spaceMark>>20, segmentBytes>>20)
}

// checkVolume refuses a new directory on a volume that is too small. If the directory is in use, there is only a warning, because the
// member still serves reads and votes.
func (m *Member) checkVolume() error {
	if mark := m.spaceMark(); mark > 0 && mark < lowestSafeMark {
		m.log.Warn("space-mark is too low: if the disk fills, even deletions may fail until you enlarge the volume",
			"space-mark", phrase.Mebibytes(mark), "repair", "set --space-mark to "+phrase.Mebibytes(lowestSafeMark)+" or more")
	}
	total, err := m.store.Total()
	if err != nil {
		return nil
	}
	switch err := CheckVolume(total, m.spaceMark(), cmp.Or(m.cfg.Disk.SegmentBytes, storage.DefaultSegmentBytes)); {
	case err == nil:
	case m.recovered.Identity.ClusterID == 0:
		return m.refuse(err.Error(), condition.SmallVolume.Repair)
	default:
		m.conditions.Raise(condition.SmallVolume, "", err.Error(), "dir", m.cfg.Dir)
	}
	return nil
}

func (m *Member) refuse(problem, remedy string) error {
	return fmt.Errorf("couldn't use the data directory: %w", &storage.RefusedError{Path: m.cfg.Dir, Problem: problem, Remedy: remedy})
}

// randomID returns an odd id; the even ones are for placeholders.
func randomID() uint64 {
	var b [8]byte
	rand.Read(b[:])
	return binary.BigEndian.Uint64(b[:]) | 1
}

// Close closes the data directory of a member that doesn't run.
func (m *Member) Close() error { return m.store.Close() }

// Run runs the member until stop ends, and then returns nil, or until an error. It closes the data directory.
func (m *Member) Run(stop context.Context) (err error) {
	defer m.stopped.Store(true)
	var loss error
	defer func() {
		if err == nil {
			err = unlessFileProblem(m.rememberPeers())
		}
		err = errors.Join(err, cmp.Or(loss, m.store.Close())) // after a loss, the error of Close has the same cause
	}()
	ctx, end := context.WithCancel(context.WithoutCancel(stop))
	defer end()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		defer end() // the last repair needs the replica
		loss = m.keepFiles(ctx, stop)
		return nil
	})
	if m.cfg.Listener != nil {
		g.Go(func() error { return m.network.Serve(ctx, m.cfg.Listener) })
	}
	g.Go(func() error { return m.start(ctx, g) })
	g.Go(func() error { return m.watchStatus(ctx) })
	if err := g.Wait(); err != nil && !errors.Is(err, context.Canceled) {
		m.log.Error("the member stops", "error", err) // now, because closing the files may wait for the disk
		return err
	}
	return nil
}

// start joins or creates the cluster, and starts everything that needs one.
func (m *Member) start(ctx context.Context, g *errgroup.Group) error {
	if err := m.foundRestored(ctx); err != nil {
		return err
	}
	first, err := m.join(ctx)
	if err != nil {
		return err
	}
	begin, err := Load(m.store, m.recovered, m.cfg.History)
	if err != nil {
		return err
	}
	cfg := m.cfg.Replica
	if cfg.LogTruncated, err = m.torn(); err != nil {
		return err
	}
	m.recovered = nil
	cfg.Self, cfg.Boot = m.id, m.boot
	cfg.OnPeerApplied = m.acked.heard
	cfg.MinFreeSpace, cfg.Name = m.spaceMark(), m.names()
	cfg.Addr = func(id uint64) string { return m.configuredAddr(cfg.Name(id)) }
	cfg.OnMembers, cfg.Awaited = m.membersChanged, m.awaited
	cfg.Raise, cfg.Clear = m.conditions.Raise, m.conditions.Clear
	m.disk.Pace = pace(ctx)
	m.disk.TwoStatesFit = m.twoStatesFit
	if err := m.disk.KeepReserve(); err != nil {
		return err
	}
	m.openJournal(begin.Machine)
	if m.disk.Journal != nil {
		begin.Journal = m.disk.Journal
		g.Go(func() error { return m.writeJournal(ctx) })
	}
	opt := replica.Options{
		Config: cfg, Start: begin, Disk: checkpointDisk{m.disk, m}, Network: m, Now: m.clock, Logger: m.log,
	}
	if m.cfg.Observe != nil {
		opt.Observe = m.cfg.Observe
	}
	if m.cfg.Intercept != nil {
		m.cfg.Intercept(&opt)
	}
	r, err := replica.NewReplica(opt)
	if err != nil {
		return err
	}
	m.files.history = begin.History
	m.replica.Store(r)
	if m.cfg.AdminToken == nil {
		m.offer(r)
	} else {
		g.Go(func() error {
			m.closeCluster(ctx, r)
			if ctx.Err() == nil {
				m.offer(r)
			}
			return nil
		})
	}
	g.Go(func() error { return r.Run(ctx) })
	g.Go(func() error { return m.watchQuotas(ctx) })
	voters := begin.ConfState.GetVoters()
	if (first || len(voters) == 1) && slices.Min(voters) == m.id {
		r.Campaign()
	}
	if m.cfg.Listener == nil {
		return nil
	}
	g.Go(func() error { return m.followMembers(ctx, r) })
	g.Go(func() error { return m.watchList(ctx) })
	g.Go(func() error { return m.sendNotices(ctx, r) })
	return m.network.Run(ctx)
}

// offer lets the front ends use the replica.
func (m *Member) offer(r *replica.Replica) {
	m.offered.Store(r)
	close(m.started)
}

func (m *Member) electionTimeout() time.Duration {
	return cmp.Or(m.cfg.Replica.Tick, replica.DefaultTick) * time.Duration(cmp.Or(m.cfg.Replica.ElectionTicks, replica.DefaultElectionTicks))
}

// torn reports whether the member has to vote with restrictions because its log was truncated.
func (m *Member) torn() (bool, error) {
	if !m.recovered.LogTruncated || !m.cfg.AcceptCutTail {
		return m.recovered.LogTruncated, nil
	}
	m.log.Warn("accepted the truncated log: acknowledged writes that no other member has are lost")
	return false, m.store.LogComplete()
}

// join joins the cluster. first is true if the member had none.
func (m *Member) join(ctx context.Context) (first bool, err error) {
	id := m.recovered.Identity
	first = id.ClusterID == 0
	if first {
		roster, err := peer.Bootstrap(ctx, peer.BootstrapConfig{
			Name: m.cfg.Name, ID: m.id, Members: m.cfg.Members, JoinOnly: m.joinOnly, Conditions: m.conditions, Dial: m.cfg.Dial, TLS: m.cfg.TLS,
			Announce: func(in peer.PeerInfo) { m.intro.Store(&in) },
			Waiting:  func(w peer.Wait) { m.waiting.Store(&w) },
		})
		if errors.Is(err, peer.ErrRemoved) {
			return false, m.removedError()
		}
		if err != nil {
			return false, err
		}
		if err := m.take(roster); err != nil {
			return false, err
		}
		id.ClusterID = roster.Cluster
		what := "joining the cluster"
		if slices.Contains(roster.Voters, m.id) {
			what = "cluster created"
		}
		m.log.Info(what, "cluster", fmt.Sprintf("%x", roster.Cluster), "members", len(roster.Members))
	}
	return first, m.network.Join(id.ClusterID, m.addrs())
}

// take stores the membership. The names come first, because a directory with a cluster must have them.
func (m *Member) take(r peer.Membership) error {
	m.mu.Lock()
	for _, p := range r.Members {
		m.peers[p.ID], m.told[p.ID] = storage.Peer{Name: p.Name}, p.Addr
	}
	m.mu.Unlock()
	if err := m.rememberPeers(); err != nil {
		return err
	}
	conf := &raftpb.ConfState{Voters: r.Voters}
	if err := m.store.SetCluster(r.Cluster, conf); err != nil {
		return err
	}
	m.recovered.ConfState, m.recovered.HardState = conf, &raftpb.HardState{}
	m.recovered.Identity.ClusterID, m.recovered.Identity.ConfState = r.Cluster, conf
	m.announceKnown()
	return nil
}

// announceKnown sets how this member describes itself to others.
func (m *Member) announceKnown() {
	in := peer.PeerInfo{Name: m.cfg.Name, Member: m.id, Fresh: true, Members: slices.Clone(m.cfg.Members)}
	for i := range in.Members {
		in.Members[i].ID = 0
		if in.Members[i].Name == m.cfg.Name {
			in.Members[i].ID = m.id
		}
	}
	if m.recovered.Identity.ClusterID != 0 {
		in.Fresh = false
		in.Cluster = m.recovered.Identity.ClusterID
		in.Voters = m.recovered.Identity.ConfState.GetVoters()
		in.Members = m.known(m.id)
	}
	m.intro.Store(&in)
}

func (m *Member) roundTrip(id uint64, d time.Duration) {
	if m.cfg.Observe == nil {
		return
	}
	m.cfg.Observe.RoundTrip(m.nameOf(id), d)
}

func (m *Member) nameOf(id uint64) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.peers[id].Name
}

// names returns a function that looks names up in a copy, so that its caller needs no lock.
func (m *Member) names() func(id uint64) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	peers := maps.Clone(m.peers)
	return func(id uint64) string { return peers[id].Name }
}

func (m *Member) boots() map[uint64]uint64 {
	boots := map[uint64]uint64{}
	for id, p := range m.peers {
		boots[id] = p.Boot
	}
	return boots
}

func (m *Member) clock() replica.Clock {
	now := time.Now()
	return replica.Clock{Wall: op.Time(now.UnixMilli()), Mono: uint64(m.uptime.At(now)/time.Millisecond) + 1}
}

// HandOver transfers leadership to another member, if this one is the leader and there is another, and waits until that
// is done or ctx ends.
func (m *Member) HandOver(ctx context.Context) error {
	if r := m.replica.Load(); r != nil && m.cfg.Listener != nil { // the only member needn't wait for a stalled core to say so
		return r.HandOver(ctx)
	}
	return nil
}
