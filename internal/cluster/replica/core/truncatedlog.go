package core

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/internal/health/condition"
)

// truncatedLog restricts the votes of a member whose log has lost its end in a power failure.
//
// A disk may have lost entries that it had reported as synced. Two members that have both lost an acknowledged write
// could elect a leader without it, although the third member has it. Therefore a member with a truncated log votes only
// for a candidate whose log is at least as complete as that of every voter. It becomes a candidate only if its own log
// is. It must have heard from every voter since it started. The restriction ends when the member has caught up with a
// leader. If a voter is gone for good, an operator has to accept the possible loss.
type truncatedLog struct {
	c          *Core
	restricted bool
	ends       map[uint64]logEnd // the last entry of each other voter, as heard since the start
	goal       logEnd            // the last entry of the current leader when this member first heard from it; zero if it hasn't yet
}

// logEnd is the last entry of a log.
type logEnd struct{ term, index uint64 }

func (e logEnd) below(o logEnd) bool {
	return e.term < o.term || (e.term == o.term && e.index < o.index)
}

func (t *truncatedLog) init(c *Core) {
	t.c, t.restricted = c, c.cfg.LogTruncated
	t.ends = map[uint64]logEnd{}
	if t.restricted {
		c.cfg.Raise(condition.TruncatedLog, "", "")
	}
}

// receive takes the last entry of another member's log.
func (t *truncatedLog) receive(from uint64, b *MemberState) {
	if !t.restricted {
		return
	}
	t.ends[from] = b.End
	if b.Leads && from == t.c.lead && b.Term == t.c.term && t.goal == (logEnd{}) {
		t.goal = b.End
	}
}

func (t *truncatedLog) leaderChanged() { t.goal = logEnd{} }

// iterate ends the restriction when this member has caught up with the leader, or leads itself.
func (t *truncatedLog) iterate() {
	if !t.restricted || (!t.c.leading && !t.reached()) {
		return
	}
	t.restricted, t.c.writes.next.LogComplete = false, true
	t.c.cfg.Clear(condition.TruncatedLog, "")
}

func (t *truncatedLog) reached() bool {
	if t.goal == (logEnd{}) {
		return false
	}
	term, err := t.c.log.Term(t.goal.index)
	return t.c.committed >= t.goal.index || (err == nil && term == t.goal.term)
}

// permits reports whether this member may vote for a candidate whose log ends there.
func (t *truncatedLog) permits(id uint64, end logEnd) bool {
	if !t.restricted {
		return true
	}
	for _, voter := range t.c.conf.GetVoters() {
		if voter == id || voter == t.c.cfg.Self {
			continue
		}
		// A voter that hasn't reported may have the only copy of a committed entry.
		if other, heard := t.ends[voter]; !heard || end.below(other) {
			return false
		}
	}
	return true
}

// refuses reports whether a message asks for a vote that this member must not give.
func (t *truncatedLog) refuses(m *raftpb.Message) bool {
	asks := m.GetType() == raftpb.MsgVote || m.GetType() == raftpb.MsgPreVote
	return asks && !t.permits(m.GetFrom(), logEnd{m.GetLogTerm(), m.GetIndex()})
}

// reason explains that a cluster without a leader waits for other members because of the restriction. It returns "" if
// that isn't the reason.
func (t *truncatedLog) reason() string {
	if !t.restricted {
		return ""
	}
	var missing []string
	for _, voter := range t.c.conf.GetVoters() {
		if _, heard := t.ends[voter]; !heard && voter != t.c.cfg.Self {
			missing = append(missing, t.c.Name(voter))
		}
	}
	if missing == nil {
		return ""
	}
	return fmt.Sprintf("there is no leader: the end of this member's log is lost, so it can vote only when it has heard from "+
		"all others; start members %v or, if they are gone for good, restart this one with --accept-cut-tail", missing)
}

func (c *Core) lastEntry() logEnd {
	last := c.lastIndex()
	term, err := c.log.Term(last)
	c.must(err)
	return logEnd{term, last}
}
