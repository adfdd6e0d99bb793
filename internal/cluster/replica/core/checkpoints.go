package core

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/condition"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Defaults for how often a checkpoint is written, and how much of the log before it is kept.
const (
	minCheckpointBytes = 64 << 20 // bytes of log that cause a checkpoint of a small state
	maxTailBytes       = 32 << 20 // bytes of log before the checkpoint, for members that are a little behind
	maxTailCount       = 20_000
	cachedPart         = 64 // applied entries stay in memory up to this fraction of minCheckpointBytes

	// A start takes about ten times as long to replay a small change as to load a node. So a large tree also gets a checkpoint after a
	// number of changes. By the bytes alone, the replay would take ten times as long as the load.
	minCheckpointChanges = 1 << 20
	nodesPerChange       = 6

	intervalSteps      = 16 // the intervals of two voters differ by at least this fraction
	differentIntervals = 5
)

// Limits of the log that is kept for members that are catching up.
const (
	maxCatchUpBytes   = 1 << 30 // besides twice the checkpoint; a snapshot also has up to 512 MiB of event history
	heldEntryCost     = 256     // is added for each entry, to limit the memory of the log's index
	checkpointsToFree = 2       // until the files of that log are deleted
)

const (
	raftSnapshotOK     = raft.SnapshotFinish
	raftSnapshotFailed = raft.SnapshotFailure
)

// EntryCost is the number of bytes that an entry costs in the log besides its data.
const EntryCost = 64

// Checkpoint is a state that is to be written as a checkpoint.
type Checkpoint struct {
	Index, Term uint64
	Conf        *raftpb.ConfState
	View        *fsm.View
	Zxid        op.Zxid
	Digest      fsm.Digest
	Within      int64 // bytes of log that are expected until the next checkpoint, with EntryCost for each entry

	// Awaited says that more than the deletion of the log depends on this checkpoint, so it is written at full speed. The core may
	// set it at any time. At the usual pace, a large state takes minutes.
	Awaited atomic.Bool
}

// ReceivedSnapshot is a snapshot from another member. It is complete, checked and loaded, and is to replace this
// member's state.
type ReceivedSnapshot struct {
	Message *raftpb.Message
	Machine *fsm.Machine
	History []watch.Chunk // event history from the sender
	Size    int64         // of its checkpoint in bytes
	Content any           // data of the receiver, such as the file; the core doesn't use it

	// Decided is called when the snapshot has been installed (nil) or discarded (the reason). May be nil.
	Decided func(error)

	refused error // why it must not be installed
	Keep    bool  // set by the core: keep the log, which continues from the snapshot; the current checkpoint may be newer
}

var errUnwanted = errors.New("this member has no need of the snapshot any more")

// decide reports the fate of a snapshot after the work of this iteration is done.
func (c *Core) decide(in *ReceivedSnapshot, refused error) {
	if in.Decided != nil {
		c.answer(func() { in.Decided(refused) })
	}
}

func (in *ReceivedSnapshot) index() uint64 { return in.Message.GetSnapshot().GetMetadata().GetIndex() }

// checkpoints decides when to write a checkpoint and when to delete the log before it.
type checkpoints struct {
	c          *Core
	min        int
	tailMax    int                 // bytes of log to keep before a checkpoint
	catchUpMax int64               // see maxCatchUpBytes
	gap        int                 // bytes of log applied since the last index at which a checkpoint was possible
	gapMax     int                 // at which the leader makes the next one possible
	surplus    int                 // checkpoints until the disk has no log that was kept for catching up
	since      int                 // bytes of log applied since the last checkpoint
	changes    int                 // of nodes since the last checkpoint
	minChanges int                 // see minCheckpointChanges
	size       int64               // bytes of the last checkpoint
	index      uint64              // index of the last checkpoint
	writing    *Checkpoint         // nil if none is being written
	wanted     bool                // write a checkpoint at the next possible index
	conf       *raftpb.ConfState   // as of the last checkpoint
	sending    map[uint64]uint64   // by member: index of the checkpoint that it receives
	newcomers  []uint64            // members that need a checkpoint, but joined after the last one
	pause      int                 // ticks until another checkpoint is requested
	next       *Checkpoint         // writing, until it is handed to the disk
	installing *ReceivedSnapshot   // the snapshot that is being installed, between Ready and Persisted
	incoming   []*ReceivedSnapshot // received since the last iteration; Raft accepts at most one of them
}

func (q *checkpoints) init(c *Core, s Start) {
	q.c = c
	q.min = minCheckpointBytes
	q.minChanges = minCheckpointChanges
	q.tailMax = maxTailBytes
	q.index = s.Index
	q.size = s.Size
	q.conf = s.ConfState
	q.sending = map[uint64]uint64{}
	q.catchUpMax = maxCatchUpBytes
	q.gapMax = minCheckpointBytes
}

// SetCheckpointBytes sets how many bytes of log cause a checkpoint of a small state. A quarter of that is kept before a checkpoint.
// Simulations use small values.
func (c *Core) SetCheckpointBytes(n int) { c.checkpoints.min, c.checkpoints.tailMax = n, n/4 }

// applied counts an entry of n bytes. Checkpoints are made only at indexes whose digest every member remembers.
func (q *checkpoints) applied(n int) {
	q.since += n + EntryCost
	q.gap += n
	if q.c.applied%CheckpointEvery == 0 {
		q.gap = 0
	}
	if q.writing != nil || q.c.quarantine.halted() || q.c.applied%CheckpointEvery != 0 || (!q.wanted && !q.due()) {
		return
	}
	if q.c.applied < q.c.confIndex {
		return // the state was frozen, and the configuration is ahead of it
	}
	if q.c.applied+CheckpointEvery <= q.c.replayEnd {
		return // the rest of the replay would replace the nodes of this state long before they are written, and both would be in memory
	}
	q.c.history.Cut()
	if q.c.journal != nil {
		q.c.journal.Cut(q.c.machine.State)
	}
	// The view is immutable, so the core goes on while the checkpoint is written.
	q.next = &Checkpoint{
		Index: q.c.applied, Term: q.c.appliedTerm, Conf: q.c.conf,
		View: q.c.machine.View(), Zxid: q.c.machine.Zxid(), Digest: q.c.machine.Digest(),
		Within: int64(q.expected()),
	}
	q.next.Awaited.Store(q.wanted)
	q.writing = q.next
	q.wanted = false
	q.since, q.changes = 0, 0
}

// await reports whether a checkpoint is being written. If so, the caller has to wait for it, and it is written at full speed.
func (q *checkpoints) await() bool {
	if q.writing != nil {
		q.writing.Awaited.Store(true)
	}
	return q.writing != nil
}

// send sends the checkpoint that a message describes. Raft ignores a snapshot whose configuration lacks the receiver,
// so such a member waits for the next checkpoint. Other members must not wait: their votes may be needed to get there.
func (q *checkpoints) send(m *raftpb.Message, payload []byte) {
	to, at := m.GetTo(), m.GetSnapshot().GetMetadata()
	if !inConf(at.GetConfState(), to) {
		q.newcomers = append(q.newcomers, to)
		return
	}
	q.sending[to] = at.GetIndex()
	q.c.out = append(q.c.out, Message{To: to, Kind: FrameSnapshot, Payload: payload, Index: at.GetIndex()})
}

// tick requests a checkpoint for new members until there is one, and then makes Raft try again. It also requests one to free the
// log that was kept for catching up, if the disk fills: without writes, no checkpoint would come.
func (q *checkpoints) tick() {
	c := q.c
	// The largest entries would add 1 GiB before a checkpoint is possible, which takes that much of the disk and slows down a restart.
	if q.gap >= q.gapMax && c.isLeader() && c.padFrom(c.applied) {
		q.gap = 0
	}
	q.pause = max(0, q.pause-1)
	frees := q.surplus > 0 && !q.roomy()
	if (len(q.newcomers) == 0 && !frees) || q.await() {
		return
	}
	last, err := c.log.Snapshot()
	c.must(err)
	q.newcomers = slices.DeleteFunc(q.newcomers, func(id uint64) bool {
		over := !c.isLeader() || !c.isMember(id) || inConf(last.GetMetadata().GetConfState(), id)
		if over {
			c.raft.ReportSnapshot(id, raftSnapshotFailed)
		}
		return over
	})
	if (len(q.newcomers) > 0 || frees) && q.pause == 0 && !c.quarantine.halted() {
		q.wanted, q.pause = true, c.cfg.ElectionTicks
		if c.isLeader() {
			c.pad()
		}
	}
}

// maxProbeBytes is the most data in a message that only looks for the end of a member's log.
const maxProbeBytes = 16 << 10

// trimProbe removes the entries from a large probe. Raft repeats a probe after every heartbeat until it is answered. On a narrow
// link, the copies would delay the entries behind them by minutes, overflow the stream, and so cause the next probe.
//
// A member without disk space gets the entries: it would accept the empty probe, and then be sent much more in vain.
func (c *Core) trimProbe(m *raftpb.Message) {
	size := 0
	for _, e := range m.GetEntries() {
		size += len(e.GetData())
	}
	if m.GetType() != raftpb.MsgApp || size <= maxProbeBytes || !c.space.enough(m.GetTo()) {
		return
	}
	c.raft.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		if id == m.GetTo() && pr.State == tracker.StateProbe {
			m.Entries = nil
		}
	})
}

// due reports whether the log since the last checkpoint has enough bytes or changes for the next one.
func (q *checkpoints) due() bool {
	if q.since >= q.within() {
		return true
	}
	if q.changes < q.stagger(q.minChanges) {
		return false
	}
	nodes := int64(0)
	for _, n := range q.c.machine.Counts().Nodes {
		nodes += n
	}
	return q.changes >= q.stagger(int(nodes/nodesPerChange))
}

// expected returns the bytes of log that the next interval will have, if it is like this one. Deleted subtrees have many changes in
// few bytes. Counting only those, the next few writes would end all pacing.
func (q *checkpoints) expected() int { return min(max(q.since, q.changes*EntryCost), q.within()) }

// within returns the most bytes of log between two checkpoints.
func (q *checkpoints) within() int { return q.stagger(max(q.min, int(q.size/4*3))) }

// stagger gives each voter an interval of its own, so that a majority isn't slow at once. Different offsets wouldn't last: a member
// that installs a snapshot counts from the index of the sender's checkpoint.
func (q *checkpoints) stagger(longest int) int {
	place := 0
	for _, id := range q.c.conf.GetVoters() {
		if id < q.c.cfg.Self {
			place++
		}
	}
	return longest - longest/intervalSteps*(place%differentIntervals)
}

// take returns the checkpoint to write, once the log has reached it on the disk: a start needs the log to continue from there.
func (q *checkpoints) take() *Checkpoint {
	cut := q.next
	if cut == nil || cut.Index > q.c.writes.durable() {
		return nil
	}
	q.next = nil
	return cut
}

// CheckpointDone says that the checkpoint at that index is durable and current, or that writing it failed without
// damage because of a full disk. In that case the next attempt follows after the usual amount of log.
func (c *Core) CheckpointDone(index uint64, size int64, err error) {
	conf := c.checkpoints.writing.Conf // the members may have changed while the checkpoint was written
	c.checkpoints.writing = nil
	c.checkpoints.surplus = max(0, c.checkpoints.surplus-1)
	if err != nil {
		c.cfg.Raise(condition.CheckpointPostponed, "", err.Error())
		return
	}
	c.cfg.Clear(condition.CheckpointPostponed, "")
	if err := c.log.CreateSnapshot(index, conf); err != nil {
		return // a snapshot from the leader has replaced it
	}
	c.checkpoints.size = size
	c.checkpoints.index = index
	c.checkpoints.conf = conf
	tail := c.checkpoints.tail(index)
	keep := c.checkpoints.catchUpFrom(tail)
	if keep < tail {
		c.checkpoints.surplus = checkpointsToFree
	}
	if keep > 0 {
		c.log.Compact(keep)
	}
}

// catchUpFrom returns the index up to which the log can be deleted, at most tail, so that it continues the log of each member that is
// catching up. Without that, a member would need the next snapshot as soon as it has read the first, for as long as clients write.
//
// If the member's link is faster than the writes, the log grows by less than one snapshot during the transfer, and the member's
// lag shrinks from then on. A member that exceeds the limit is therefore too slow to catch up in any way.
func (q *checkpoints) catchUpFrom(tail uint64) uint64 {
	c := q.c
	if !q.roomy() {
		return tail
	}
	needs := slices.Collect(maps.Values(q.sending))
	if c.isLeader() {
		c.raft.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
			switch {
			case id == c.cfg.Self || !c.contacts.up(id):
			case pr.State == tracker.StateProbe: // as after a snapshot, which Match doesn't include yet
				needs = append(needs, pr.Next-1)
			case pr.State == tracker.StateReplicate:
				needs = append(needs, pr.Match)
			}
		})
	}
	limit := q.catchUpMax + 2*q.size
	base := c.FirstIndex() - 1
	if most := uint64(c.cfg.MaxData / heldEntryCost); most > 0 && tail > most {
		base = max(base, tail-most) // the index of the log is in memory
	}
	keep := tail
	at := tail
	slices.Sort(needs)
	for _, need := range slices.Backward(needs) {
		for ; need >= base && at > need && limit >= 0; at-- {
			limit -= int64(c.log.Size(at)) + heldEntryCost
		}
		if need >= base && limit >= 0 {
			keep = min(keep, need)
		}
	}
	return keep
}

// roomy reports whether the disk has space for more log than usual. Log files that a checkpoint gives up are deleted only by the
// next one, and the log grows meanwhile.
func (q *checkpoints) roomy() bool {
	cfg := &q.c.cfg
	return cfg.MinFreeSpace == 0 || q.c.space.free-cfg.MinFreeSpace >= (checkpointsToFree+1)*int64(q.within())
}

// tail returns the index up to which the log can be deleted. Some of the log before the checkpoint is kept, so that a
// member that is a little behind receives entries instead of a snapshot.
func (q *checkpoints) tail(index uint64) uint64 {
	first, err := q.c.log.FirstIndex()
	q.c.must(err)
	kept, count := 0, 0
	for i := index; i >= first; i-- {
		kept += q.c.log.Size(i) + EntryCost
		count++
		if kept > q.tailMax || count > maxTailCount {
			return i
		}
	}
	return 0
}

// FirstIndex returns the index of the first log entry that this member keeps for others.
func (c *Core) FirstIndex() uint64 {
	first, err := c.log.FirstIndex()
	c.must(err)
	return first
}

// SnapshotSent reports the result of sending a checkpoint to another member. It must be called for every transfer:
// until then, Raft sends nothing else to that member.
func (c *Core) SnapshotSent(to uint64, err error) {
	delete(c.checkpoints.sending, to)
	status := raftSnapshotOK
	if err != nil {
		status = raftSnapshotFailed
	}
	c.raft.ReportSnapshot(to, status)
}

// Receive takes a snapshot from the leader that is complete and checked. A later Write contains it in
// Install, or in Discard if it isn't needed or has the wrong state. Then in.Decided is called. If Receive returns an
// error, the caller must discard the snapshot.
func (c *Core) Receive(from uint64, in *ReceivedSnapshot) error {
	if in.Message.GetType() != raftpb.MsgSnap {
		return fmt.Errorf("the snapshot stream begins with a %v message", in.Message.GetType())
	}
	if err := c.check(from, in.Message); err != nil {
		return fmt.Errorf("invalid snapshot: %w", err)
	}
	c.snapshotCheck.begin(from, in)
	return nil
}

// admit accepts a snapshot with the right state, for this member if it is quarantined, otherwise for Raft.
func (c *Core) admit(from uint64, in *ReceivedSnapshot) {
	if c.quarantine.health == Quarantined && c.quarantine.healing == nil && c.quarantine.reachable(in.Message.GetSnapshot()) {
		c.quarantine.healing = in
		return
	}
	if err := c.stepChecked(from, in.Message); err != nil {
		c.cfg.Log(Warn, "refused a snapshot", "peer", c.Name(from), "error", err)
	}
	// Also if Raft didn't take it: received then discards its file.
	c.checkpoints.incoming = append(c.checkpoints.incoming, in)
}

// received returns the snapshot to install, if there is one, and those to discard. The snapshot that Raft has accepted
// takes precedence over one for a quarantined member. s may be nil or empty.
func (q *checkpoints) received(s *raftpb.Snapshot) (install *ReceivedSnapshot, discard []*ReceivedSnapshot) {
	for _, in := range q.incoming {
		if install == nil && !raft.IsEmptySnap(s) && in.index() == s.GetMetadata().GetIndex() {
			install = in
		} else {
			discard = append(discard, in)
		}
	}
	switch own := q.c.quarantine.take(); {
	case own == nil:
	case install == nil && raft.IsEmptySnap(s):
		install = own
	default:
		q.c.quarantine.healing = nil
		discard = append(discard, own)
	}
	if install == nil && !raft.IsEmptySnap(s) {
		panic("replica: raft wants to install a snapshot that has not been received")
	}
	for _, in := range discard {
		q.c.decide(in, cmp.Or(in.refused, errUnwanted))
	}
	q.incoming, q.installing = nil, install
	return install, discard
}

// installed replaces the state with that of the snapshot.
func (q *checkpoints) installed(s *raftpb.Snapshot) {
	c := q.c
	in := q.installing
	q.installing = nil
	c.quarantine.resume()
	c.replaceState(in, s.GetMetadata().GetIndex(), s.GetMetadata().GetTerm())
	c.committed = c.applied
	c.conf, c.confIndex = q.conf, c.applied
	c.requests.installed()
	c.keepalives.installed()
}

// replaceState replaces the state with a received one.
func (c *Core) replaceState(in *ReceivedSnapshot, index, term uint64) {
	c.machine = in.Machine
	c.applied = index
	c.appliedTerm = term
	if c.checkpoints.next != nil {
		c.checkpoints.writing = nil // one that hasn't begun is dropped
	}
	c.checkpoints.since, c.checkpoints.changes = 0, 0
	c.checkpoints.size = in.Size
	c.checkpoints.next = nil
	c.checkpoints.index = index
	c.checkpoints.conf = in.Message.GetSnapshot().GetMetadata().GetConfState()
	c.digests.reset()
	c.replaceHistory(in.History)
	if c.journal != nil {
		c.journal.Reset(c.machine.State, c.now.Wall)
	}
	c.decide(in, nil)
}

// replaceHistory replaces the event history with the one that came with a snapshot. If that isn't usable, the history
// begins at the snapshot, and streams that need older events end with an error.
func (c *Core) replaceHistory(stored []watch.Chunk) {
	floor, zxid := c.machine.Floor(), c.machine.Zxid()
	c.history.SetRules(c.machine.Access())
	if err := c.history.Replace(floor, stored, zxid); err != nil {
		c.cfg.Log(Warn, "the event history of a snapshot is unusable", "error", err)
		c.must(c.history.Replace(floor, nil, zxid))
	}
}
