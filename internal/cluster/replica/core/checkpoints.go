package core

import (
	"errors"
	"slices"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
)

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

	// Outdated says that a new member waits for the next checkpoint, and nothing for this one. The core may set it at any time. The
	// driver should then stop writing, and report ErrOutdated.
	Outdated atomic.Bool
}

// ErrOutdated is the result of a checkpoint that was given up for the next one. It isn't a failure.
var ErrOutdated = errors.New("the checkpoint lacks a new member")

// checkpointState says how far the next checkpoint is.
type checkpointState uint8

const (
	noCheckpoint      checkpointState = iota // none is in progress
	checkpointQueued                         // it waits until the log on the disk has reached its index
	checkpointWriting                        // the driver writes it
)

// urgency says how soon the next checkpoint is wanted. It is independent of the checkpoint in progress.
//
//	request     whenDue → requested; so does a checkpoint that was given up
//	demand      whenDue, requested → demanded
//	tick        demanded → requested, if no checkpoint was possible at the deadline
//	beginIfDue  any → whenDue, if a checkpoint begins
type urgency uint8

const (
	whenDue   urgency = iota // the schedule alone decides
	requested                // at the next index that other members can check
	demanded                 // like requested, but at any index once the deadline has passed
)

// retryState says what has followed from the last attempt to write a checkpoint.
//
//	CheckpointDone  any → noRetry or retryWhenDue, by its result, unless that is ErrOutdated
//	tick            retryWhenDue → retryWithRoom, if no checkpoint fits on the disk
type retryState uint8

const (
	noRetry       retryState = iota // it has succeeded, or there was none
	retryWhenDue                    // it has failed, and the next one follows for the usual reasons
	retryWithRoom                   // the next one also follows when it fits, so that the condition ends in an idle cluster too
)

// checkpoints takes one checkpoint at a time through its states. schedule decides when one is due, retention how much of the log
// stays, and snapshots sends checkpoints to other members. The calls come in this order, and share state and current:
//
//	applied         after each entry       noCheckpoint → checkpointQueued, if one is possible and due
//	tick            on each tick           noCheckpoint → checkpointQueued, if a demand has waited long enough
//	take            in each Ready          checkpointQueued → checkpointWriting
//	CheckpointDone  from the driver        checkpointWriting → noCheckpoint
//	replaced        after a snapshot       checkpointQueued → noCheckpoint
//
// Other parts may make these calls at any time. None of them changes the state:
//
//	hurry    the caller waits for the end of the checkpoint in progress, if there is one
//	request  it needs a newer checkpoint that other members can check
//	demand   it needs a newer checkpoint for this member's disk, also without a quorum
type checkpoints struct {
	c       *Core
	state   checkpointState
	current *Checkpoint // nil in noCheckpoint
	last    lastCheckpoint

	shortest, since interval // see schedule

	urgency  urgency
	deadline int // ticks that are left while the urgency is demanded
	retry    retryState
	failures int // in a row; each doubles the pause
	pause    int // ticks until tick or demand may request another checkpoint

	reclaimable reclaimable // that the next checkpoint would remove
	before      reclaimable // that current removes, if it succeeds

	gap    int // bytes of log applied since the last index at which a checkpoint was possible
	maxGap int // at which the leader makes the next one possible
}

// lastCheckpoint describes the checkpoint that is on the disk. Its index is 0 if there is none.
type lastCheckpoint struct {
	index uint64
	size  int64 // in bytes
	conf  *raftpb.ConfState
}

func (q *checkpoints) init(c *Core, s Start) {
	q.c = c
	q.last = lastCheckpoint{index: s.Index, size: s.Size, conf: s.ConfState}
	q.shortest = interval{bytes: minCheckpointBytes, changes: minCheckpointChanges}
	q.maxGap = minCheckpointBytes
	q.reclaimable = reclaimable{peak: s.Machine.Size(), logged: c.logBytesUpTo(s.Index)}
}

// SetCheckpointBytes sets how many bytes of log cause a checkpoint of a small state. A quarter of that is kept before a checkpoint.
// Simulations use small values.
func (c *Core) SetCheckpointBytes(n int) { c.checkpoints.shortest.bytes, c.retention.maxTail = n, n/4 }

func (q *checkpoints) schedule() schedule {
	s := schedule{since: q.since, shortest: q.shortest, size: q.last.size, requested: q.urgency != whenDue}
	s.replayed = q.c.applied <= q.c.replayEnd
	s.live = q.c.machine.Size()
	if q.pause == 0 { // or a checkpoint that has failed would be due again at once
		s.reclaimable = q.reclaimable
	}
	s.lowDisk = q.c.retention.lowDisk()
	counts := q.c.machine.Counts()
	for _, n := range counts.Nodes {
		s.nodes += n
	}
	s.paths = counts.PathBytes
	for _, id := range q.c.conf.GetVoters() {
		if id < q.c.cfg.Self {
			s.place++
		}
	}
	return s
}

// busy reports whether a checkpoint is in progress.
func (q *checkpoints) busy() bool { return q.state != noCheckpoint }

// hurry lets the checkpoint in progress be written at full speed. Call it if something has to wait for that checkpoint.
func (q *checkpoints) hurry() {
	if q.busy() {
		q.current.Awaited.Store(true)
	}
}

// giveUpIfOutdated ends the checkpoint in progress if a new member can't use it. One that is awaited goes on: it may free the disk or
// replace a lost file, and the next one needs a quorum and room in the log. That next one is awaited, so it is never given up too.
func (q *checkpoints) giveUpIfOutdated() {
	lacks := func(id uint64) bool { return !inConf(q.current.Conf, id) }
	if !q.current.Awaited.Load() && !q.c.retention.fillsDisk() && slices.ContainsFunc(q.c.snapshots.newcomers, lacks) {
		q.current.Outdated.Store(true)
	}
}

// request asks for a new checkpoint at the next possible index, at full speed. Only a leader can make an idle log reach that index.
func (q *checkpoints) request() {
	q.urgency = max(q.urgency, requested)
	if q.c.isLeader() {
		q.c.pad()
	}
}

// demand is like request, but needs neither a quorum nor a leader that adds entries: after an election timeout, the checkpoint begins at
// whatever index the member has reached. Other members may be unable to check such a snapshot. Repeat the call until the need has ended.
func (q *checkpoints) demand() {
	q.hurry()
	if !q.busy() && q.urgency != demanded && !q.paused() {
		q.request()
		q.urgency, q.deadline = demanded, q.c.cfg.ElectionTicks
	}
}

// paused reports whether tick and demand must request no checkpoint now.
func (q *checkpoints) paused() bool { return q.pause > 0 || q.c.quarantine.halted() }

// applied counts an entry of n bytes, and begins a checkpoint if one is possible and due.
func (q *checkpoints) applied(n int) {
	c := q.c
	q.since.bytes += n + EntryCost
	q.gap += n
	q.reclaimable.logged += int64(n + EntryCost)
	q.reclaimable.peak = max(q.reclaimable.peak, c.machine.Size())
	if c.applied%CheckpointEvery != 0 {
		return // other members can check a snapshot only at an index whose digest they remember
	}
	q.gap = 0
	q.beginIfDue()
}

// possible reports whether the state can become a checkpoint now.
func (q *checkpoints) possible() bool {
	switch c := q.c; {
	case q.busy(), c.quarantine.halted(), c.applied == 0:
		return false
	case c.applied < c.confIndex:
		return false // the state was frozen, and the configuration is ahead of it
	case c.applied+CheckpointEvery <= c.replayEnd:
		return false // the rest of the replay would replace the nodes of this state long before they are written, and both would be in memory
	}
	return true
}

func (q *checkpoints) beginIfDue() {
	c, p := q.c, q.schedule().plan()
	if !p.due || !q.possible() {
		return
	}
	c.history.Cut()
	if c.journal != nil {
		c.journal.Cut(c.machine.State)
	}
	// The view is immutable, so the core goes on while the checkpoint is written.
	q.current = &Checkpoint{
		Index: c.applied, Term: c.appliedTerm, Conf: c.conf,
		View: c.machine.View(), Zxid: c.machine.Zxid(), Digest: c.machine.Digest(),
		Within: int64(p.within),
	}
	q.current.Awaited.Store(p.awaited)
	q.state = checkpointQueued
	q.since = interval{}
	q.urgency = whenDue
	q.before, q.reclaimable = q.reclaimable, reclaimable{peak: c.machine.Size()}
}

// take returns the checkpoint to write, once the log has reached it on the disk: a start needs the log to continue from there.
func (q *checkpoints) take() *Checkpoint {
	if q.state != checkpointQueued || q.current.Index > q.c.writes.durable() {
		return nil
	}
	q.state = checkpointWriting
	return q.current
}

// maxDoublings limits the pause after failed checkpoints, to 8 seconds by default.
const maxDoublings = 4

// CheckpointDone says that the checkpoint at that index is durable and current, or that writing it has failed. In that case the next
// attempt follows after the usual amount of log, or after a pause if it is needed sooner.
func (c *Core) CheckpointDone(index uint64, size int64, err error) {
	q := &c.checkpoints
	conf := q.current.Conf // the members may have changed while the checkpoint was written
	q.state, q.current = noCheckpoint, nil
	if err != nil {
		q.reclaimable = reclaimable{peak: max(q.reclaimable.peak, q.before.peak), logged: q.reclaimable.logged + q.before.logged}
	}
	if errors.Is(err, ErrOutdated) {
		// The abandoned checkpoint has restarted the interval, so another one must follow even if the new member has left.
		q.urgency = max(q.urgency, requested)
		return
	}
	c.retention.surplus = false
	if err != nil {
		q.retry = retryWhenDue
		q.failures = min(q.failures+1, maxDoublings)
		q.pause = c.cfg.ElectionTicks << q.failures
		c.cfg.Raise(condition.CheckpointPostponed, "", err.Error())
		return
	}
	c.cfg.Clear(condition.CheckpointPostponed, "")
	q.retry, q.failures = noRetry, 0
	again := index == q.last.index // it replaces a lost file
	if err := c.log.CreateSnapshot(index, conf); err != nil && !again {
		return // a snapshot from the leader has replaced it
	}
	q.last = lastCheckpoint{index: index, size: size, conf: conf}
	c.retention.compact(index)
	if !c.retention.lowDisk() { // otherwise the rest of the log is needed, and another checkpoint wouldn't free it
		q.reclaimable.logged += c.logBytesUpTo(index)
	}
}

// replaced says that a snapshot has replaced the state and the last checkpoint. A checkpoint that the driver is writing goes on.
func (q *checkpoints) replaced(by lastCheckpoint) {
	if q.state == checkpointQueued {
		q.state, q.current = noCheckpoint, nil // one that hasn't begun is dropped
	}
	q.last, q.since = by, interval{}
	q.reclaimable = reclaimable{peak: q.c.machine.Size()}
}

// tick brings about the checkpoints that the writes of clients wouldn't cause in time.
func (q *checkpoints) tick() {
	c := q.c
	// The largest entries would add 1 GiB before a checkpoint is possible, which takes that much of the disk and slows down a restart.
	if q.gap >= q.maxGap && c.isLeader() && c.padFrom(c.applied) {
		q.gap = 0
	}
	q.pause = max(0, q.pause-1)
	if q.urgency == demanded {
		q.deadline--
		if q.deadline == 0 {
			q.urgency = requested
			q.beginIfDue()
		}
	}
	if !q.busy() {
		c.snapshots.retryNewcomers()
	}
	p := q.schedule().onTick(tickFacts{
		retry: q.retry, fits: q.fits(), busy: q.busy(), paused: q.paused(),
		needed: len(c.snapshots.newcomers) > 0 || c.retention.fillsDisk(),
	})
	q.retry = p.retry
	if p.demand {
		q.demand()
	}
	if p.hurry {
		q.giveUpIfOutdated()
		q.hurry()
	}
	if p.request {
		q.request()
		q.pause = c.cfg.ElectionTicks
	}
}

// fits reports whether the disk has room for a checkpoint. The free space already leaves out the size of the last one.
func (q *checkpoints) fits() bool {
	return !q.c.retention.lowDisk() && q.c.space.free >= q.c.machine.Size()-q.last.size
}

// pad adds empty entries to an idle log until an index is reached at which a checkpoint is possible.
func (c *Core) pad() {
	if c.applied == c.lastIndex() {
		c.padFrom(c.applied)
	}
}

// padFrom adds as many empty entries as are between an index and the next one at which a checkpoint is possible.
func (c *Core) padFrom(index uint64) (ok bool) {
	if c.membership.holdsProposals() || c.logRoom < CheckpointEvery*entryOverhead {
		return false
	}
	for range CheckpointEvery - index%CheckpointEvery {
		if err := c.raft.Propose(nil); err != nil {
			return false // leadership is being transferred
		}
		c.logRoom -= entryOverhead
	}
	return true
}
