package core

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/cluster/replica/raftlog"
	"github.com/coord-kv/coord/watch"
)

// ReceivedSnapshot is a snapshot from another member. It is complete and checked, and is to replace this member's state.
type ReceivedSnapshot struct {
	Message *raftpb.Message
	// Machine is nil if the member has no memory for two states. The core then drops its own before the Write that installs the
	// snapshot, and that Write must set Machine.
	Machine *fsm.Machine
	Digest  fsm.Digest    // of the state; needed only if Machine is nil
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

func (in *ReceivedSnapshot) digest() fsm.Digest {
	if in.Machine == nil {
		return in.Digest
	}
	return in.Machine.Digest()
}

// snapshots sends checkpoints to other members, and installs theirs. The two directions share nothing.
//
// Sending: Raft or a quarantined member causes send, and the driver calls SnapshotSent after the transfer.
//
// Receiving: Receive has the snapshot checked, and admit adds it to incoming. The next Ready calls received, which moves at most one
// snapshot to installing. Once the driver has written that one, passBarrier calls installed, or quarantine.healed.
type snapshots struct {
	c *Core

	sending   map[uint64]uint64 // by member: index of the checkpoint that it receives
	newcomers []uint64          // members that need a checkpoint, but joined after the last one

	incoming   []*ReceivedSnapshot
	installing *ReceivedSnapshot // may be nil
}

// send sends the checkpoint that a message describes. Raft ignores a snapshot whose configuration lacks the receiver,
// so such a member waits for the next checkpoint. Other members must not wait: their votes may be needed to get there.
func (q *snapshots) send(m *raftpb.Message, payload []byte) {
	to, at := m.GetTo(), m.GetSnapshot().GetMetadata()
	if !inConf(at.GetConfState(), to) {
		q.newcomers = append(q.newcomers, to)
		return
	}
	q.sending[to] = at.GetIndex()
	q.c.out = append(q.c.out, Message{To: to, Kind: FrameSnapshot, Payload: payload, Index: at.GetIndex()})
}

// sendCheckpoint sends the current checkpoint in the same way as if Raft had asked for it.
func (c *Core) sendCheckpoint(to uint64) {
	index := c.checkpoints.last.index
	term, err := c.log.Term(index)
	if err != nil {
		return // Raft has installed a newer one
	}
	m := &raftpb.Message{
		Type: raftpb.MsgSnap.Enum(), From: &c.cfg.Self, To: &to, Term: &c.term, Snapshot: raftlog.SnapshotAt(index, term, c.checkpoints.last.conf),
	}
	payload, err := proto.Marshal(m)
	if err != nil {
		panic(fmt.Sprintf("replica: a snapshot's header can't be encoded: %v", err))
	}
	c.snapshots.send(m, payload)
}

// retryNewcomers makes Raft try again for each newcomer that need not wait any longer.
func (q *snapshots) retryNewcomers() {
	c := q.c
	q.newcomers = slices.DeleteFunc(q.newcomers, func(id uint64) bool {
		last, err := c.log.Snapshot()
		c.must(err)
		over := !c.isLeader() || !c.isMember(id) || inConf(last.GetMetadata().GetConfState(), id)
		if over {
			c.raft.ReportSnapshot(id, raft.SnapshotFailure)
		}
		return over
	})
}

// SnapshotSent reports the result of sending a checkpoint to another member. It must be called for every transfer:
// until then, Raft sends nothing else to that member.
func (c *Core) SnapshotSent(to uint64, err error) {
	delete(c.snapshots.sending, to)
	status := raft.SnapshotFinish
	if err != nil {
		status = raft.SnapshotFailure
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
	c.snapshots.incoming = append(c.snapshots.incoming, in)
}

// received returns the snapshot to install, if there is one, and those to discard. The snapshot that Raft has accepted
// takes precedence over one for a quarantined member. s may be nil or empty.
func (q *snapshots) received(s *raftpb.Snapshot) (install *ReceivedSnapshot, discard []*ReceivedSnapshot) {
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
	if install != nil && install.Machine == nil {
		q.c.dropState()
	}
	return install, discard
}

// dropState frees the memory of the state for a snapshot. The core pauses until that is installed, so it needs no data meanwhile,
// and a crash only loses what is on the disk too.
func (c *Core) dropState() {
	c.cfg.Log(Info, "dropping the old state to load a snapshot, because the memory can't hold both")
	c.checkpoints.hurry() // it has a view
	c.reads.halt()
	c.machine.DropData()
	c.viewReplaced = true
	c.publish()
}

// installed replaces the state with that of the snapshot.
func (q *snapshots) installed(s *raftpb.Snapshot) {
	c := q.c
	in := q.installing
	q.installing = nil
	c.quarantine.resume()
	c.replaceState(in, s.GetMetadata().GetIndex(), s.GetMetadata().GetTerm())
	c.committed = c.applied
	c.conf, c.confIndex = c.checkpoints.last.conf, c.applied
	c.requests.installed()
	c.keepalives.installed()
}

// replaceState replaces the state with a received one.
func (c *Core) replaceState(in *ReceivedSnapshot, index, term uint64) {
	c.machine, c.viewReplaced = in.Machine, true
	c.applied = index
	c.appliedTerm = term
	c.checkpoints.replaced(lastCheckpoint{index: index, size: in.Size, conf: in.Message.GetSnapshot().GetMetadata().GetConfState()})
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
