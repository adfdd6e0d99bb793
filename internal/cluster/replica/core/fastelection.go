package core

import (
	"cmp"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

const (
	raftSnapshotOK     = raft.SnapshotFinish
	raftSnapshotFailed = raft.SnapshotFailure
)

// fastElection starts an election when the connection to the leader breaks. The operating system closes the connections
// of a dead process at once, so there is no need to wait for the election timeout. If the leader is still alive,
// nothing changes: because of pre-vote, members with a connection to the leader refuse. The members start one after the
// other, in the order of their ids and one in each tick, so that they don't split the vote. They stop when a candidate has
// raised the term: another attempt would discard the votes that are on their way.
type fastElection struct {
	c     *Core
	armed bool
	ticks int
	term  uint64 // when it was armed
	place int    // position of this member among the possible candidates
	of    int
	now   bool

	ignored *raftpb.Message // a pre-vote that arrived since the last but one tick, while there was a leader
	old     bool            // a tick has passed since
}

// PeerDown says that the last stream to or from a member has broken.
func (c *Core) PeerDown(id uint64) {
	c.lastAck = ack{}
	c.raft.ReportUnreachable(id)
	c.digests.memberDown(id)
	if id != c.lead || c.isLeader() {
		return
	}
	c.raft.ForgetLeader()
	c.fastElection.arm(id)
	if m := c.fastElection.ignored; m != nil { // its sender has noticed the failure first
		c.fastElection.ignored = nil
		c.fastElection.now = c.fastElection.now && (m.GetTerm() <= c.term || c.isAheadOf(m)) // two candidates would split the vote
		c.stepChecked(m.GetFrom(), m)
	}
}

// preVote takes note of another member's request for a pre-vote, so that the election needn't wait for the next tick. It
// reports whether Raft should answer the request.
func (t *fastElection) preVote(m *raftpb.Message) bool {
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
	last := c.lastIndex()
	term, err := c.log.Term(last)
	c.must(err)
	return cmp.Or(cmp.Compare(term, vote.GetLogTerm()), cmp.Compare(last, vote.GetIndex())) > 0
}

// Campaign starts an election now. The only member of a cluster uses it, and the first leader of a new cluster.
func (c *Core) Campaign() { c.fastElection.arm(0) }

func (t *fastElection) arm(dead uint64) {
	others := slices.DeleteFunc(slices.Clone(t.c.conf.GetVoters()), func(id uint64) bool { return id == dead })
	slices.Sort(others)
	t.armed, t.ticks, t.term = true, 0, t.c.raft.BasicStatus().GetTerm()
	t.place, t.of = slices.Index(others, t.c.cfg.Self), max(1, len(others))
	t.now = t.place == 0
}

func (t *fastElection) tick() {
	if t.old {
		t.ignored = nil
	}
	t.old = true
	if !t.armed {
		return
	}
	t.ticks++
	t.now = t.now || t.ticks%t.of == t.place
	t.armed = t.ticks <= t.c.cfg.ElectionTicks
}

func (t *fastElection) iterate() {
	if t.c.lead != 0 || t.c.term != t.term {
		t.armed = false
	}
	if t.armed && t.now && t.c.mayLead() {
		t.now = false
		t.c.raft.Campaign()
	}
}

// HandOver transfers leadership to the member with the most complete log. It returns false if this member doesn't lead
// or no other member can. From now on, this member proposes nothing until the leader has changed or the transfer has
// failed; waiting requests go to the next leader. The transfer begins when everything proposed is committed.
func (c *Core) HandOver() bool {
	if !c.isLeader() || c.successor() == 0 {
		return false
	}
	c.requests.transferTicks, c.requests.transferTo = 2*c.cfg.ElectionTicks, 0
	return true
}

func (c *Core) transfer() {
	if c.raft.BasicStatus().LeadTransferee == 0 && c.isLeader() {
		c.raft.TransferLeader(cmp.Or(c.requests.transferTo, c.successor()))
	}
}

// successor returns the voter with the most complete log among those that are connected and may lead, 0 if there is
// none. It prefers those that have caught up and have free space.
//
// Raft's RecentActive doesn't tell who is connected: it is cleared at each quorum check, and stays set for a stopped member.
func (c *Core) successor() uint64 {
	return cmp.Or(c.mostComplete(func(id uint64) bool { return c.contacts.unfit(id) == "" }), c.mostComplete(func(uint64) bool { return true }))
}

func (c *Core) mostComplete(among func(id uint64) bool) uint64 {
	var best, match uint64
	c.raft.WithProgress(func(id uint64, typ raft.ProgressType, pr tracker.Progress) {
		fits := id != c.cfg.Self && typ == raft.ProgressTypePeer && c.contacts.up(id) && c.couldLead(id)
		if fits && among(id) && (best == 0 || pr.Match > match) {
			best, match = id, pr.Match
		}
	})
	return best
}
