package core

import (
	"errors"
	"fmt"
	"math"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/cluster/replica/raftlog"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/protocol/support"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/session"
	"github.com/coord-kv/coord/watch"
)

// Clock is the time of one iteration. The driver of the core sets it.
type Clock struct {
	Wall op.Time // for ctime and mtime, and for the time in which the cluster was off
	Mono uint64  // milliseconds of a monotonic clock with an arbitrary start; it continues while the machine sleeps
}

// Config has the settings of a core. 0 stands for the default.
type Config struct {
	Self          uint64        // id of this member, never 0
	Boot          uint64        // number of starts of this member, including this one; it must be durable already
	Tick          time.Duration // unit of election and session timeouts; 50 ms by default
	ElectionTicks int           // ticks without a leader before an election; 10 by default
	MinFreeSpace  int64         // bytes; with less, a disk counts as nearly full; 0 to disable
	MaxData       int64         // bytes of state that this member has memory for; 0 for no limit
	LogTruncated  bool          // the end of the log was lost in a power failure, and this member hasn't caught up since

	// PreferredLeaders has the names of the members that should lead when they can. If it is empty, any voter will do.
	PreferredLeaders []string

	// SharedOptions has the values of the options that must be the same on all members, by name.
	SharedOptions map[string]string

	// RequestTimeout is how long clients wait for the result of Submit; 0 for no limit.
	RequestTimeout time.Duration
	MaxLevel       uint32        // highest state version that this member supports; fsm.MaxLevel by default
	MinLevel       uint32        // lowest state version that it serves, and that others must support; support.OldestVersion by default
	RaiseAfter     time.Duration // how long all members must have supported a higher state version before it is used; 24 h by default

	Name func(id uint64) string // returns the name of a member that isn't in the state; nil to use ids
	// Addr returns the peer address of an initial member. If it is nil, this member doesn't record the initial members in
	// the state, and without that record the membership can't change.
	Addr func(id uint64) string
	// OnMembers is called after a new membership or a new list of removed members was published. May be nil. It must not
	// block.
	OnMembers func()
	// Awaited returns what a member that is up has to do before a change of the voters may rely on it, or "". May be nil. It must
	// not block.
	Awaited func(id uint64) string

	CheckpointBytes int // size of the log that causes a checkpoint of a small state; 64 MiB by default

	// ReadLog returns stored entries, from lo to before hi. If it is nil, all entries stay in memory.
	ReadLog func(lo, hi uint64) ([]*raftpb.Entry, error)

	// OnReplayed is called after each entry of Start.Stored was applied. It may use the disk, because the member doesn't serve yet.
	// An error stops the member. May be nil.
	OnReplayed func() error

	// OnPeerApplied is called when another member reports the index up to which it has applied the log. May be nil. It
	// must not block.
	OnPeerApplied func(id, index uint64)
	OnApply       func(z op.Zxid)                              // called before the events of a batch up to z are published; may be nil
	OnLockEvent   func(t fsm.LockEvent, at op.Time, mine bool) // called for each lock event that was applied; may be nil
	OnKeepAlive   func(left time.Duration)                     // called on a leader with the time that a session had left when its keep-alive arrived; may be nil
	Publish       func(Published)                              // called when the state has changed, before any response
	Log           func(level LogLevel, what string, kv ...any) // logs an event; may be nil

	// OnExpiry is called on the member that has proposed the expiry of these sessions, with a state
	// from before it and one from after it. May be nil.
	OnExpiry func(ids []op.SessionID, before, after *fsm.View)

	// Raise and Clear change the member's conditions; see condition.List. If they are nil, conditions are only logged.
	Raise func(k *condition.Kind, subject, cause string, kv ...any)
	Clear func(k *condition.Kind, subject string)
}

// LogLevel is the severity of a log message. The values are those of slog.
type LogLevel int8

const (
	Debug LogLevel = -4
	Info  LogLevel = 0
	Warn  LogLevel = 4
)

// Start is the state from which a core begins. It was read from the disk.
type Start struct {
	HardState *raftpb.HardState
	ConfState *raftpb.ConfState
	Index     uint64            // of the last entry that Machine has applied
	Term      uint64            // of that entry
	Base      uint64            // index before the first entry of the log, at most Index
	BaseTerm  uint64            // of the entry at Base
	Stored    []raftlog.Summary // committed entries after Base, which Config.ReadLog reads
	Entries   []*raftpb.Entry   // the rest of the log, which reaches at least up to Index
	Size      int64             // bytes of the checkpoint that Machine comes from
	Machine   *fsm.Machine
	History   *watch.History
	Journal   Journal // may be nil
}

// Journal keeps what the changes of nodes have replaced. Its methods must not block.
type Journal interface {
	Add(batch *op.Batch, changes []fsm.Replaced, after fsm.State)
	Cut(s fsm.State)                // s will be written as a checkpoint
	Reset(s fsm.State, now op.Time) // s has replaced the state
}

// Published is what other goroutines can read of a core. It is immutable: a change publishes a new value.
type Published struct {
	View    *fsm.View
	Serving bool   // the member has caught up with a leader since it started
	FreshAt uint64 // Clock.Mono at the start of the last ReadIndex round that View reflects; 0 if there was none

	// Stale is why the member can't serve current data, or nil. Without a later value, it is stale after CurrentUntil.
	Stale        *op.Error
	CurrentUntil uint64 // Clock.Mono

	// Removed has the ids whose removal a majority of the voters has applied. Only these members may be refused and told
	// to stop. After a start, the list is empty until a majority has reported.
	Removed []uint64
}

// Core is a member without I/O: Raft, the state machine, the session tracker, and the requests in progress. It takes
// inputs (Tick, Step, Submit and others) and returns work (Ready). It uses no clock, files, network or goroutines, so
// that the same code runs in production and in the simulator. It is not safe for concurrent use.
type Core struct {
	cfg     Config
	now     Clock
	raft    *raft.RawNode
	log     *raftlog.Log
	machine *fsm.Machine
	history *watch.History
	journal Journal // may be nil
	fatal   error   // why the member must stop; nil if it needn't

	suspended bool // see SetSuspended
	gathering bool // see SetGathering

	// The leader as of the last call of noticeLeader.
	lead    uint64
	term    uint64
	leading bool // this member leads and has applied an entry of its own term
	changes uint64

	committed   uint64 // index of the last committed entry
	replayEnd   uint64 // index of the last entry of Start.Stored
	applied     uint64 // index of the last entry in the state; behind committed only while the member is quarantined or suspect
	appliedTerm uint64
	conf        *raftpb.ConfState // as of committed
	confIndex   uint64            // of the entry or checkpoint that conf comes from
	pub         Published
	answers     []reply // callbacks for clients; settle runs them after it has published the view
	spare       []reply // the previous array of c.answers, to be reused

	requests         requests
	reads            reads
	keepalives       keepalives
	reaper           reaper
	wallClocks       wallClocks
	sessionCounts    sessionCounts
	sequenceWarnings sequenceWarnings
	digests          digests
	upgrade          upgrade
	memory           memory
	options          options
	membership       membership
	contacts         contacts
	quarantine       quarantine
	snapshotCheck    snapshotCheck
	truncatedLog     truncatedLog
	checkpoints      checkpoints
	retention        retention
	snapshots        snapshots
	election         election
	handover         handover
	latency          latency
	pauses           pauses
	slowness         slowness
	speed            speed
	commits          commits
	space            space
	writes           writes

	ready        raft.Ready // Raft's latest, until its committed entries are applied
	logRoom      int64      // bytes of entries that the log can take
	refusedEntry uint64     // index of an entry of the leader for which the log had no space; 0 once it takes entries again
	logReads     int        // in this iteration
	noFiles      bool       // the last read of the log returned ErrNoFiles
	out          []Message
	lastAck      ack  // of this tick, unless it may be lost
	viewReplaced bool // the published view has other data than the machine, whatever their zxids are
	ticked       bool // a tick has passed since the last iteration
}

// New returns a core that begins from start. It fails if start is inconsistent.
func New(cfg Config, start Start) (*Core, error) {
	if cfg.Tick == 0 {
		cfg.Tick = DefaultTick
	}
	if cfg.ElectionTicks == 0 {
		cfg.ElectionTicks = DefaultElectionTicks
	}
	if cfg.MaxLevel == 0 {
		cfg.MaxLevel = fsm.MaxLevel
	}
	if cfg.MinLevel == 0 {
		cfg.MinLevel = support.OldestVersion
	}
	if cfg.RaiseAfter == 0 {
		cfg.RaiseAfter = DefaultRaiseAfter
	}
	if cfg.Log == nil {
		cfg.Log = func(LogLevel, string, ...any) {}
	}
	if cfg.Raise == nil {
		cfg.Raise = func(k *condition.Kind, _, _ string, kv ...any) { cfg.Log(Warn, k.Problem, kv...) }
		cfg.Clear = func(*condition.Kind, string) {}
	}
	if cfg.OnPeerApplied == nil {
		cfg.OnPeerApplied = func(uint64, uint64) {}
	}
	if cfg.Publish == nil {
		cfg.Publish = func(Published) {}
	}
	c := &Core{
		cfg: cfg, machine: start.Machine, history: start.History, journal: start.Journal,
		committed: start.Index, applied: start.Index, appliedTerm: start.Term, conf: start.ConfState,
		confIndex: start.Index, logRoom: math.MaxInt64,
	}
	if !c.checkLevel(start.Index) {
		return nil, c.fatal
	}
	if err := c.loadLog(start); err != nil {
		return nil, err
	}
	node, err := raft.NewRawNode(c.raftConfig())
	if err != nil {
		return nil, fmt.Errorf("couldn't start raft: %w", err)
	}
	c.raft = node
	c.contacts = contacts{c: c, all: map[uint64]*contact{}}
	c.space = space{c: c, free: UnknownSpace}
	c.writes = writes{c: c, dirty: true, term: start.HardState.GetTerm(), vote: start.HardState.GetVote()}
	c.requests.init(c)
	c.reads.init(c)
	c.keepalives.init(c, session.NewTracker(cfg.Tick))
	c.digests.init(c)
	// A member that joins has an empty log too; upgrade.tick corrects newCluster for it.
	c.upgrade = upgrade{c: c, newCluster: start.Index == 0 && len(start.Stored)+len(start.Entries) == 0}
	c.memory.init(c)
	c.options.c = c
	c.membership.c = c
	c.membership.stored(start.Entries, nil) // the changes in start.Stored are committed
	c.quarantine.c, c.snapshotCheck.c = c, c
	c.truncatedLog.init(c)
	c.checkpoints.init(c, start)
	c.retention = retention{c: c, maxTail: maxTailBytes, maxCatchUp: maxCatchUpBytes}
	c.snapshots = snapshots{c: c, sending: map[uint64]uint64{}}
	if cfg.CheckpointBytes > 0 {
		c.SetCheckpointBytes(cfg.CheckpointBytes)
	}
	c.election.c = c
	c.handover.c = c
	c.latency = latency{c: c, waits: newWindow(cfg.ElectionTicks)}
	c.pauses.c = c
	c.slowness.init(c)
	c.speed.c = c
	c.commits.c = c
	c.reaper.c, c.wallClocks.c = c, c
	c.history.SetRules(c.machine.Access())
	c.pub.View = c.machine.View()
	c.cfg.Publish(c.pub)
	return c, nil
}

// With DefaultTick and DefaultElectionTicks, an election timeout is between half a second and a second: at most a
// quarter of the shortest session timeout that is allowed by default.
const (
	DefaultTick          = 50 * time.Millisecond
	DefaultElectionTicks = 10
)

func (c *Core) electionTimeout() time.Duration {
	return time.Duration(c.cfg.ElectionTicks) * c.cfg.Tick
}

// Limits of one message, of the entries applied in one iteration, and of the messages in flight to a member.
const (
	maxMessageBytes  = 1 << 20
	maxApplyBytes    = 4 << 20
	maxInflight      = 256
	maxInflightBytes = 16 << 20
)

func (c *Core) raftConfig() *raft.Config {
	return &raft.Config{
		ID: c.cfg.Self, ElectionTick: c.cfg.ElectionTicks, HeartbeatTick: 1,
		Storage: c.log, Applied: c.applied,
		MaxSizePerMsg: maxMessageBytes, MaxCommittedSizePerReady: maxApplyBytes,
		MaxInflightMsgs: maxInflight, MaxInflightBytes: maxInflightBytes,
		// Raft would forward proposals without order or deadlines, and drop them silently. forwarder does it instead.
		CheckQuorum: true, PreVote: true, DisableProposalForwarding: true, StepDownOnRemoval: true,
		// There is no Advance: Raft learns of finished writes through messages, see writes.add.
		AsyncStorageWrites: true,
		Logger:             raftLogger{c},
	}
}

func (c *Core) loadLog(s Start) error {
	c.log = raftlog.New(s.HardState, s.ConfState)
	if c.cfg.ReadLog != nil {
		c.log.Read = c.readLog
	}
	c.replayEnd = s.Base + uint64(len(s.Stored))
	last := c.replayEnd + uint64(len(s.Entries))
	if s.HardState.GetCommit() < s.Index || s.Base > s.Index || last < s.Index {
		return fmt.Errorf("the state contains entry %d, but the log has entries %d to %d, and entry %d is the last committed one",
			s.Index, s.Base+1, last, s.HardState.GetCommit())
	}
	if s.Base > 0 {
		if err := c.log.ApplySnapshot(raftlog.SnapshotAt(s.Base, s.BaseTerm, s.ConfState)); err != nil {
			return fmt.Errorf("couldn't start the log after entry %d: %w", s.Base, err)
		}
	}
	c.log.AppendStored(s.Stored)
	if err := c.log.Append(s.Entries); err != nil {
		return fmt.Errorf("couldn't load the log: %w", err)
	}
	// The log reaches back before the checkpoint. Raft must offer the checkpoint, not Base, to a member that is behind.
	if s.Index > s.Base {
		if err := c.log.CreateSnapshot(s.Index, s.ConfState); err != nil {
			return fmt.Errorf("couldn't set the start of the log: %w", err)
		}
	}
	return nil
}

// Replaying reports whether entries of Start.Stored have yet to be applied. Until then, the driver must call Ready before any input.
// Otherwise Raft would read them all once more to begin an election, and panic if that failed.
func (c *Core) Replaying() bool { return c.committed < c.replayEnd }

// maxLogReads is how many reads from the disk an iteration may make. Raft would fill a member's whole window at once, and on a slow
// disk the leader would send no heartbeat for seconds.
const maxLogReads = 2

// ErrNoFiles is the error of Config.ReadLog if the entries can't be read at the moment: the process can't open a file, or a file is
// lost and FilesLost will follow.
var ErrNoFiles = errors.New("the log can't be read now")

// readLog stops the member after any other error. Raft panics on every error but ErrCompacted. After ErrNoFiles or too many
// reads it gets no entries, and asks again after the next acknowledgement or heartbeat. Only catchUp and the replay can't wait for that.
func (c *Core) readLog(lo, hi uint64) ([]*raftpb.Entry, error) {
	if lo <= c.applied { // the entries are for another member
		c.logReads++
		if c.logReads > maxLogReads {
			return nil, nil
		}
	}
	c.pauses.readLog = true
	entries, err := c.cfg.ReadLog(lo, hi)
	if err != nil && c.Replaying() {
		// Raft panics on ErrCompacted too for entries to apply. And after ErrNoFiles it would ask again at once, without end.
		c.fail("couldn't read the log: %w", err)
		return nil, nil
	}
	logged := c.noFiles
	c.noFiles = errors.Is(err, ErrNoFiles)
	if c.noFiles {
		if !logged {
			c.cfg.Log(Warn, "couldn't read entries for a member that is behind; trying again", "error", err)
		}
		return nil, nil
	}
	if err != nil {
		c.fail("couldn't read the log: %w", err)
		return nil, raft.ErrCompacted
	}
	return entries, nil
}

// Work is what the driver must do for a core at once. What the disk must do comes from TakeWrite.
type Work struct {
	Messages   []Message
	Checkpoint *Checkpoint     // start writing this checkpoint in the background, then call CheckpointDone
	Accepted   []*raftpb.Entry // new entries of the log, which a later Write contains; only for the simulator
}

// SetClock sets the time. Call it before the inputs of an iteration, and again before Persisted, because writing takes
// time.
func (c *Core) SetClock(now Clock) {
	if c.now.Mono == 0 {
		c.requests.lastBatch = now.Mono // the time since the last batch before the start is unknown
		c.contacts.started = now.Mono
	}
	c.now, c.logReads = now, 0
}

// SetGathering says whether a leader waits for more requests before it proposes those that it has.
func (c *Core) SetGathering(gathering bool) { c.gathering = gathering }

// Unproposed returns the number of requests that wait for this member to propose them.
func (c *Core) Unproposed() int {
	if !c.isLeader() {
		return 0
	}
	return len(c.requests.unsent) + len(c.requests.queue)
}

// Ready processes the inputs as far as possible without I/O, and returns the work that has to be done next. Call it until it
// returns false, before the next input. The package comment explains the order of its steps.
func (c *Core) Ready(now Clock) (Work, bool) {
	c.now = now
	if c.fatal != nil {
		return Work{}, false
	}
	if c.Paused() {
		// Raft must not run. But a member whose disk has stalled has to publish that it is stale.
		c.publish()
		return Work{}, false
	}
	if len(c.ready.CommittedEntries) > 0 || len(c.ready.ReadStates) > 0 {
		// These are from the previous call, which returned first so that its messages didn't wait for the state machine.
		c.applyCommitted()
		c.settle()
	}
	// From the inputs to Raft: the parts propose entries, begin a ReadIndex round, and add their frames to c.out.
	c.noticeLeader()
	c.election.iterate()
	c.truncatedLog.iterate()
	c.keepalives.iterate()
	c.reaper.iterate()
	c.upgrade.iterate()
	c.membership.iterate()
	if !c.gathering || !c.isLeader() {
		c.requests.iterate()
	}
	c.handover.iterate()
	c.reads.iterate()
	c.ticked = false

	// From Raft to the driver. c.ready stays until the next call applies its committed entries, or passBarrier does.
	c.ready = raft.Ready{}
	hasReady := c.raft.HasReady()
	if hasReady {
		c.ready = c.raft.Ready()
	}
	// Also without a Ready: Raft may have ignored a received snapshot, which must be discarded then.
	c.writes.addSnapshots(c.snapshots.received(c.ready.Snapshot))
	if hasReady {
		c.requests.stored(c.ready.Entries, c.ready.Snapshot)
		c.membership.stored(c.ready.Entries, c.ready.Snapshot)
		c.writes.add(c.ready)
	}
	w := Work{Messages: c.out, Checkpoint: c.checkpoints.take(), Accepted: c.ready.Entries}
	c.out = nil
	if hasReady || len(w.Messages) > 0 || w.Checkpoint != nil {
		return w, true
	}
	// Results that need no entry, such as refusals, are delivered here. A pause leaves them for after the write.
	if !c.Paused() {
		c.settle()
	}
	return w, false
}

func (c *Core) must(err error) {
	if err != nil {
		panic(fmt.Sprintf("replica: the log in memory refused what raft had made: %v", err))
	}
}

// publish makes the current state visible to other goroutines. Events are published before the view, so that a client that
// has seen a zxid can also read the events up to it.
func (c *Core) publish() {
	c.reads.settle()
	members := c.pub.View.Membership() != c.machine.Membership() || len(c.pub.Removed) != len(c.contacts.removed)
	stale, until := c.stale(), c.currentUntil()
	// Errors are compared by pointer: stale returns the same one while the reason stays.
	fresh := c.pub.Serving != c.reads.serving || c.pub.FreshAt != c.reads.freshAt || c.pub.Stale != stale || c.pub.CurrentUntil != until
	changed := c.viewReplaced || c.pub.View.Zxid() != c.machine.Zxid() || c.pub.View.Level() != c.machine.Level()
	if members || fresh || changed {
		c.viewReplaced = false
		c.pub = Published{
			View: c.machine.View(), Serving: c.reads.serving, FreshAt: c.reads.freshAt, Stale: stale, CurrentUntil: until,
			Removed: c.contacts.removed,
		}
		c.cfg.Publish(c.pub)
	}
	if members && c.cfg.OnMembers != nil {
		c.cfg.OnMembers()
	}
}

// settle publishes the current state, then sends the responses that depend on it.
func (c *Core) settle() {
	c.publish()
	c.reads.answer()
	// After reads.answer, which adds to the list.
	answers := c.answers
	c.answers = c.spare[:0]
	for i := range answers {
		answers[i].deliver()
	}
	clear(answers)
	c.spare = answers
}

// Tick says that a tick has passed. Call it at most once in an iteration, after all inputs that arrived before, and
// don't make up for missed ticks. Otherwise a stalled disk would expire all sessions at once.
func (c *Core) Tick() {
	// Before the check: a stalled disk pauses the core, and is what operators most need to be told.
	skipped := int(c.pauses.lateness() / max(1, millis(c.cfg.Tick)))
	c.latency.measure(skipped)
	c.slowness.tick(skipped)
	c.pauses.tick()
	if c.Paused() {
		return
	}
	c.ticked, c.lastAck = true, ack{}
	c.election.tick()
	c.writes.tick()
	c.keepalives.tick()
	c.wallClocks.ask()
	c.requests.tick()
	c.reads.tick()
	c.digests.tick()
	c.contacts.tick()
	c.commits.tick()
	c.latency.tick()
	c.quarantine.tick()
	c.snapshotCheck.tick()
	c.upgrade.tick()
	c.memory.tick()
	c.options.tick()
	c.handover.tick()
	c.membership.tick()
	c.checkpoints.tick()
}

// Fatal returns why the member must stop, or nil.
func (c *Core) Fatal() error { return c.fatal }

func (c *Core) fail(format string, args ...any) {
	if c.fatal == nil {
		c.fatal = fmt.Errorf(format, args...)
	}
}

// reportCause raises a condition if its cause differs from the last one, or clears it if the cause has become empty.
func (c *Core) reportCause(k *condition.Kind, last *string, cause string) {
	switch {
	case cause == *last:
	case cause == "":
		c.cfg.Clear(k, "")
	default:
		c.cfg.Raise(k, "", cause)
	}
	*last = cause
}

// noticeLeader reacts to a change of the leader or its term.
func (c *Core) noticeLeader() {
	st := c.raft.BasicStatus()
	lead, term := st.Lead, st.GetTerm()
	if lead == c.lead && term == c.term {
		return
	}
	was := c.lead
	// Even a new leader isn't leading yet. Its state may lack committed entries until it has applied one of its own term.
	c.lead = lead
	c.term = term
	c.leading = false
	c.upgrade.proposed = 0
	if lead != 0 && lead != was {
		c.changes++
	}
	c.cfg.Log(Info, "leader changed", "leader", c.Name(lead), "term", term, "self", lead == c.cfg.Self)
	c.handover.leaderChanged()
	c.speed.leaderChanged()
	c.commits.leaderChanged()
	c.requests.leaderChanged()
	c.reads.leaderChanged()
	c.keepalives.leaderChanged()
	c.reaper.leaderChanged()
	c.wallClocks.leaderChanged()
	c.truncatedLog.leaderChanged()
}

// Name returns the name of a member, or its id if the name is unknown; "" for id 0.
func (c *Core) Name(id uint64) string {
	if id == 0 {
		return ""
	}
	if m := c.machine.Membership().ByID(id); m != nil {
		return m.Name
	}
	if c.cfg.Name != nil {
		if name := c.cfg.Name(id); name != "" {
			return name
		}
	}
	return fmt.Sprintf("%x", id)
}

// isLeader reports whether this member may propose entries. What depends on the state being complete needs Core.leading.
func (c *Core) isLeader() bool { return c.lead == c.cfg.Self }

// reply is the result of a call, or any other callback.
type reply struct {
	call     *Call
	res      *op.Result
	callback func() // used if call is nil
}

func (t *reply) deliver() {
	if t.call != nil {
		t.call.answer(t.res)
		return
	}
	t.callback()
}

// answer and answerCall only queue a response. settle delivers it, so that no client is ahead of the published view.
func (c *Core) answer(tell func()) { c.answers = append(c.answers, reply{callback: tell}) }

func (c *Core) answerCall(k *Call, r *op.Result) {
	c.answers = append(c.answers, reply{call: k, res: r})
}

// Config returns the settings, with defaults in the place of 0.
func (c *Core) Config() Config { return c.cfg }

// Leader returns the id of the leader, 0 if there is none.
func (c *Core) Leader() uint64 { return c.lead }

// OnlyVoter reports whether no other member votes, so that nothing is committed without this member's disk.
func (c *Core) OnlyVoter() bool { return len(c.conf.GetVoters()) == 1 && c.isVoter(c.cfg.Self) }

// Applied returns the index of the last applied entry.
func (c *Core) Applied() uint64 { return c.applied }

// Machine returns the state machine. It belongs to the core.
func (c *Core) Machine() *fsm.Machine { return c.machine }

// History returns the event history, which is safe for concurrent use.
func (c *Core) History() *watch.History { return c.history }
