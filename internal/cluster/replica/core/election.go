package core

import (
	"cmp"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// election drives Raft's clock, and arranges the first attempt to replace a leader.
//
// A follower gives up its leader when the connection breaks, or when the leader has been silent for too long. The operating
// system closes the connections of a dead process at once; only a machine that vanishes needs the timeout. If the leader is
// still alive, nothing changes: because of pre-vote, members with a connection to the leader refuse.
//
// The followers then become candidates one after the other, in the order of their ids and one in each tick, so that they
// don't split the vote. They stop when a candidate has raised the term: another attempt would discard the votes that are on
// their way. If that attempt fails, Raft's random timeouts take over. They alone would be slower: the first candidate has to
// wait until the others have given up the leader too, and on a slow network two candidates often meet.
type election struct {
	c       *Core
	silent  int // ticks since the leader's last message
	skipped int // ticks since Raft's last tick

	armed bool
	ticks int
	term  uint64 // when it was armed
	place int    // position of this member among the possible candidates
	of    int
	now   bool

	ignored *raftpb.Message // a pre-vote that Raft has ignored because there was a leader; it is kept for one or two ticks
	old     bool            // a tick has passed since
}

// PeerDown says that the last stream to or from a member has broken.
func (c *Core) PeerDown(id uint64) {
	c.lastAck = ack{}
	c.raft.ReportUnreachable(id)
	c.contacts.down(id)
	if id == c.lead && !c.isLeader() {
		c.election.giveUp(id)
	}
}

// heard takes note of a message that Raft is about to get.
func (t *election) heard(m *raftpb.Message) {
	switch m.GetType() {
	case raftpb.MsgApp, raftpb.MsgHeartbeat, raftpb.MsgSnap:
		if m.GetTerm() >= t.c.term {
			t.silent = 0
		}
	}
}

// giveUp forgets the leader, and begins to elect another one.
func (t *election) giveUp(leader uint64) {
	c := t.c
	c.raft.ForgetLeader()
	t.arm(leader)
	if m := t.ignored; m != nil { // its sender has noticed the failure first
		t.ignored = nil
		t.now = t.now && (m.GetTerm() <= c.term || c.isAheadOf(m)) // two candidates would split the vote
		c.stepChecked(m.GetFrom(), m)
	}
}

// preVote takes note of another member's request for a pre-vote, so that the election needn't wait for the next tick. It
// reports whether Raft should answer the request.
func (t *election) preVote(m *raftpb.Message) bool {
	st := t.c.raft.BasicStatus()
	switch {
	case st.Lead != 0:
		t.ignored, t.old = m, false
	case t.armed && t.ticks == 0 && t.place == 1 && t.c.isAheadOf(m):
		t.now = true // this member refuses the first candidate, and would be the next
	case t.armed && st.RaftState == raft.StatePreCandidate && m.GetFrom() > t.c.cfg.Self && m.GetTerm() == t.term+1 && t.c.mayLead():
		// On a slow network the requests cross. If both members agreed, they would split the vote.
		return t.c.lastEntry() != logEnd{m.GetLogTerm(), m.GetIndex()}
	}
	return true
}

// isAheadOf reports whether this member's log is more complete than that of a candidate.
func (c *Core) isAheadOf(vote *raftpb.Message) bool {
	last := c.lastEntry()
	return cmp.Or(cmp.Compare(last.term, vote.GetLogTerm()), cmp.Compare(last.index, vote.GetIndex())) > 0
}

// Campaign starts an election now. The only member of a cluster uses it, and the first leader of a new cluster.
func (c *Core) Campaign() { c.election.arm(0) }

func (t *election) arm(dead uint64) {
	others := slices.DeleteFunc(slices.Clone(t.c.conf.GetVoters()), func(id uint64) bool { return id == dead })
	slices.Sort(others)
	t.armed = true
	t.ticks = 0
	t.term = t.c.raft.BasicStatus().GetTerm()
	t.place, t.of = slices.Index(others, t.c.cfg.Self), max(1, len(others))
	t.now = t.place == 0
}

func (t *election) tick() {
	c := t.c
	stretch := c.latency.stretch()
	timeout := stretch * c.cfg.ElectionTicks
	if t.armed {
		t.ticks++
		t.now = t.now || t.ticks%t.of == t.place
		t.armed = t.ticks <= timeout
	}
	if lead := c.raft.BasicStatus().Lead; lead != 0 && lead != c.cfg.Self {
		// Raft gets no tick, so it refuses other candidates until giveUp. With Raft's own timeouts, the first of two followers
		// would give up after 4/3 of the election timeout on average. A leader gets that long here too.
		t.silent++
		if t.silent >= timeout+c.cfg.ElectionTicks/3 {
			t.giveUp(lead)
		}
	} else {
		t.skipped++
		if t.skipped >= stretch {
			t.skipped = 0
			c.raft.Tick()
		}
	}
	if t.old {
		t.ignored = nil
	}
	t.old = true
}

func (t *election) iterate() {
	// There is a leader again, or a candidate has raised the term.
	if t.c.lead != 0 || t.c.term != t.term {
		t.armed = false
	}
	if t.armed && t.now && t.c.mayLead() {
		t.now = false
		t.c.raft.Campaign()
	}
}
