package core

import (
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"
)

// Kinds of frames between members. Numbers are never changed or reused, because members of two releases run side by
// side. A member closes the stream at an unknown kind. So send a kind that the previous release lacks only to members whose Speaks
// has reached the kind's constant in package stateversion.
const (
	FrameRaft                uint8 = 1 + iota // a raftpb.Message
	_                                         // was FrameForward without deadlines
	FrameForwardProbe                         // asks for the last accepted frame: term, number
	FrameForwardAck                           // term, number of the frame or probe that it answers, number of the last accepted frame
	FrameKeepAlives                           // keep-alives for the leader: report, (session, milliseconds ago)*
	FrameKeepAlivesConfirmed                  // the keep-alives of a report that the leader confirms: report, session*
	FrameTimeLeft                             // asks how long a session has left: question, session
	FrameTimeLeftReply                        // question, milliseconds, whether the session exists
	FrameMemberState                          // a MemberState
	FrameSnapshot                             // header of a snapshot stream: a raftpb.Message; never sent as a frame
	FrameDigestRequest                        // asks for a digest: index
	FrameDigest                               // index, whether the digest is known, digest
	FrameSnapshotRequest                      // asks for a state from which the sender's log continues: index before its first entry
	FrameClock                                // from a leader: term, its clock
	FrameForward                              // requests for the leader: term, number, previous number, its clock, travel time, (time left, encoded request)*
	FrameUpgrade                              // asks the leader to raise the state version
	FrameMemory                               // bytes of state that the sender has memory for
	FrameTransfer                             // asks the leader to transfer leadership: term, member
	FrameWallRequest                          // a leader asks for the wall clock: term, its monotonic clock
	FrameWall                                 // the two values of the question, wall clock
	FrameLatency                              // clock, the receiver's last clock, time since that arrived, sync, cost
	FrameOptions                              // Config.SharedOptions: number, (name, value)*
	FrameConditionsRequest                    // empty. Package member handles this kind and the next, so a stuck core doesn't delay them
	FrameConditions                           // the sender's conditions, as JSON
	FrameHorizonRequest                       // asks how far back the journal reaches: question, path, recursive. Package member handles it too
	FrameHorizon                              // question, whether there is a journal, zxid, time
	_                                         // was a question about the turn to stop, without a notice
	_                                         // was its response
	FrameStopNotice                           // question or 0, a maystop.Notice. Package member handles this kind and the next
	FrameStopReport                           // question, a maystop.Report
	FrameUrgentKeepAlives                     // like FrameKeepAlives, but the leader doesn't wait for a tick to confirm them
)

// Message is a frame for another member, or with FrameSnapshot the order to send it the current checkpoint.
type Message struct {
	To      uint64
	Urgent  bool // use the stream that bulk data never delays
	Kind    uint8
	Payload []byte

	Index uint64 // with FrameSnapshot: index of the checkpoint to send
}

// firstNumber returns the first number for questions to other members. Numbers from before a restart are lower, so that
// late responses to them are ignored.
func (c *Core) firstNumber() uint64 { return c.cfg.Boot << 40 }

func (c *Core) send(to uint64, urgent bool, kind uint8, payload []byte) {
	if !c.contacts.of(to).tooOld && !c.CutOff() {
		c.out = append(c.out, Message{To: to, Urgent: urgent, Kind: kind, Payload: payload})
	}
}

func (c *Core) sendRaft(m *raftpb.Message) {
	switch t := m.GetType(); {
	case t == raftpb.MsgReadIndex && m.GetFrom() != c.cfg.Self:
		return // Raft forwards ReadIndex requests that reach the wrong member; the original member will ask again itself
	case (t == raftpb.MsgPreVote || t == raftpb.MsgVote) && !c.mayLead():
		return // Raft can't be told not to become a candidate, but it can't win if its messages aren't sent
	case t == raftpb.MsgAppResp && c.repeatsAck(m):
		return
	}
	c.trimProbe(m)
	payload, err := proto.Marshal(m)
	if err != nil {
		panic(fmt.Sprintf("replica: raft made a message that can't be encoded: %v", err))
	}
	if m.GetType() == raftpb.MsgSnap {
		c.snapshots.send(m, payload)
		return
	}
	// Heartbeats and votes have a stream of their own, so that large entries can't delay them and cause an election. Acknowledgements
	// use it too: behind a follower's forwarded uploads, they would hold up all commits. Members take any frame from either stream.
	c.send(m.GetTo(), m.GetType() != raftpb.MsgApp, FrameRaft, payload)
}

// ack is a follower's confirmation that its log matches the leader's up to an index.
type ack struct{ to, term, index uint64 }

// repeatsAck reports whether the same confirmation was already sent in this tick. Raft repeats it whenever the leader only
// announces a new commit index, which is every fourth message of a single write. If the first one was lost, the leader asks again
// after its next heartbeat.
func (c *Core) repeatsAck(m *raftpb.Message) bool {
	previous := c.lastAck
	c.lastAck = ack{m.GetTo(), m.GetTerm(), m.GetIndex()}
	if m.GetReject() {
		c.lastAck = ack{}
	}
	return c.lastAck == previous && !m.GetReject()
}

// Step takes a frame from another member. The stream has proved which member that is. If the frame is invalid, Step
// returns an error and ignores the frame, and the caller should close the stream.
func (c *Core) Step(from uint64, kind uint8, payload []byte) error {
	if c.fatal != nil || (c.contacts.of(from).tooOld && kind != FrameMemberState) {
		return nil
	}
	switch kind {
	case FrameRaft:
		return c.stepRaft(from, payload)
	case FrameForward:
		return c.requests.forward.received(from, payload)
	case FrameClock:
		return c.requests.forward.clock.receive(from, payload)
	case FrameForwardProbe:
		return c.requests.forward.probeFrame(from, payload)
	case FrameForwardAck:
		return c.requests.forward.replyFrame(from, payload)
	case FrameKeepAlives, FrameUrgentKeepAlives:
		return c.keepalives.reportFrame(from, payload, kind == FrameUrgentKeepAlives)
	case FrameKeepAlivesConfirmed:
		return c.keepalives.confirmFrame(payload)
	case FrameTimeLeft:
		return c.keepalives.timeLeftFrame(from, payload)
	case FrameTimeLeftReply:
		return c.keepalives.timeLeftReplyFrame(payload)
	case FrameMemberState:
		return c.contacts.receive(from, payload)
	case FrameLatency:
		return c.latency.receive(from, payload)
	case FrameDigestRequest:
		return c.digests.digestRequest(from, payload)
	case FrameDigest:
		return c.digests.digestReply(from, payload)
	case FrameSnapshotRequest:
		return c.quarantine.stateRequest(from, payload)
	case FrameUpgrade:
		return c.upgrade.upgradeRequest(payload)
	case FrameTransfer:
		return c.handover.request(payload)
	case FrameWallRequest:
		return c.wallClocks.request(from, payload)
	case FrameWall:
		return c.wallClocks.reply(from, payload)
	case FrameOptions:
		return c.options.receive(from, payload)
	case FrameMemory:
		return c.memory.receive(from, payload)
	}
	return fmt.Errorf("unknown kind of frame: %d", kind)
}

func (c *Core) stepRaft(from uint64, payload []byte) error {
	m := new(raftpb.Message)
	if err := proto.Unmarshal(payload, m); err != nil {
		return fmt.Errorf("couldn't decode a raft message: %w", err)
	}
	if m.GetType() == raftpb.MsgSnap {
		return fmt.Errorf("snapshot outside of a snapshot stream")
	}
	return c.stepChecked(from, m)
}

func (c *Core) stepChecked(from uint64, m *raftpb.Message) error {
	if err := c.check(from, m); err != nil {
		return fmt.Errorf("invalid %v message: %w", m.GetType(), err)
	}
	if (m.GetType() == raftpb.MsgTimeoutNow && !c.mayLead()) || c.truncatedLog.refuses(m) {
		return nil
	}
	if !c.fitsLog(m) {
		return nil // the leader will send them again
	}
	if (m.GetType() == raftpb.MsgPreVote && !c.election.preVote(m)) || c.reaper.holds(m) {
		return nil
	}
	if c.fatal == nil {
		c.election.heard(m)
		c.raft.Step(m) // the errors of Step concern only local messages and proposals
	}
	return nil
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
