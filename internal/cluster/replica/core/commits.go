package core

import (
	"fmt"

	"github.com/coord-kv/coord/internal/protocol/condition"
)

// commits notices when the leader's entries are committed late, or not at all. Heartbeats and ReadIndex rounds don't show
// that: they are small, and need no disk. So they succeed although a link is narrow or loses large packets, and although
// the disks of a majority have stopped.
type commits struct {
	c *Core

	// On a leader. One entry at a time is timed: the last one in the log when the previous one was committed.
	timed   uint64 // its index; 0 if there is none
	timedAt uint64 // Clock.Mono when that began
	late    uint64 // the latest wait that was too long, in milliseconds
	lateAt  uint64 // Clock.Mono

	// On every member.
	seen   uint64 // the commit index in the previous tick
	stood  int    // ticks for which it has been standing still before the end of the leader's log
	raised bool
}

const (
	// leastRate is the bytes per millisecond of the narrowest link that still counts as healthy. Without it, a leader
	// would give up its office in the middle of a large entry, and its successor would have to begin again.
	leastRate = 512

	// lateMemory is for how many milliseconds a late commit counts in a member's cost. If the links of all members are too
	// narrow, or the load is too high for any leader, leadership then goes round once in this time, and not every few seconds.
	lateMemory = 60_000
)

func (m *commits) leaderChanged() { m.timed, m.stood = 0, 0 }

func (m *commits) tick() {
	m.timeEntry()
	m.watchIndex()
}

func (m *commits) timeEntry() {
	c := m.c
	if !c.isLeader() {
		return
	}
	if m.timed > c.committed {
		allowed := millis(c.electionTimeout()) + 3*c.latency.estimate() + uint64(c.log.Size(c.committed+1))/leastRate
		if wait := c.now.Mono - m.timedAt; wait > allowed {
			m.late, m.lateAt = max(wait, m.delay()), c.now.Mono
		}
		return
	}
	if inTime := m.timed == 0 || m.lateAt <= m.timedAt; inTime && !c.handover.active() {
		m.late = 0
	}
	m.timed, m.timedAt = 0, c.now.Mono
	if c.lastIndex() > c.committed {
		m.timed = c.lastIndex()
	}
}

// delay returns how long this member has waited for a commit, if that was too long and is recent; otherwise 0.
func (m *commits) delay() uint64 {
	if m.c.now.Mono-m.lateAt > lateMemory {
		return 0
	}
	return m.late
}

// watchIndex counts in ticks, so that a member that was paused doesn't blame the leader.
func (m *commits) watchIndex() {
	c := m.c
	end := c.lastIndex()
	if x := c.contacts.of(c.lead); !c.isLeader() {
		// The leader's own progress counts. Whether this member keeps up with it is the question of stale.
		end = 0
		if x.Leads && x.Term == c.term && x.Index <= c.committed {
			end = x.End.index
		}
	}
	m.stood++
	if c.committed != m.seen || c.committed >= end {
		m.seen, m.stood = c.committed, 0
	}
	switch stuck := m.stuck() && c.isLeader(); {
	case stuck && !m.raised:
		c.cfg.Raise(condition.NoCommit, "", "")
		m.raised = true
	case !stuck && m.raised:
		c.cfg.Clear(condition.NoCommit, "")
		m.raised = false
	}
}

// stuck reports whether the cluster has entries to commit, and has committed none for staleLimit.
func (m *commits) stuck() bool { return m.stood > int(m.c.staleLimit()/m.c.cfg.Tick) }

func (m *commits) reason() string {
	return fmt.Sprintf("for %s, the leader %s hasn't been able to commit a write", m.c.staleLimit(), m.c.Name(m.c.lead))
}
