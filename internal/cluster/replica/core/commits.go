package core

import (
	"fmt"

	"github.com/coord-kv/coord/internal/health/condition"
)

// commits notices when the leader's entries are committed late, or not at all. Heartbeats and ReadIndex rounds don't show
// that: they are small, and need no disk. So they succeed although a link is narrow or loses large packets, and although
// the disks of a majority have stopped.
type commits struct {
	c *Core

	// On a leader. One entry at a time is timed: the last one in the log when the previous one was committed. That shows a link that is
	// too narrow. The wait for any commit shows one that has stopped, however long the backlog is.
	timed    uint64 // its index; 0 if there is none
	forTimed wait
	forAny   wait
	late     uint64 // the latest delay that was too long, in milliseconds
	lateAt   uint64 // Clock.Mono

	// On every member.
	seen   uint64 // the commit index in the previous tick
	stood  int    // ticks for which it has been standing still before the end of the leader's log
	raised bool
}

// wait is a leader's wait for a commit.
type wait struct {
	since uint64 // Clock.Mono
	bytes int    // that have to pass a link before the commit is possible
}

// delay returns how much longer the wait has been than the bytes explain. Any leader would have to wait for these.
func (w wait) delay(now uint64) uint64 { return minus(now, w.since+uint64(w.bytes)/leastRate) }

const (
	// leastRate is the bytes per millisecond of the narrowest link that still counts as healthy.
	leastRate = 512

	// smallBacklog is the bytes that don't fill a network's queues. Many small writes have that much in flight to a distant member.
	smallBacklog = 256 << 10

	// lateMemory is for how many milliseconds a late commit counts in a member's cost. As a follower, it can't find out whether
	// the fault is over.
	lateMemory = 60_000
)

func (m *commits) leaderChanged() { m.timed, m.stood = 0, 0 }

func (m *commits) tick() {
	m.timeEntry()
	m.watchIndex()
}

// timeEntry comes before watchIndex, which updates seen.
func (m *commits) timeEntry() {
	c, now := m.c, m.c.now.Mono
	if !c.isLeader() {
		return
	}
	if c.lastIndex() > c.committed && (c.committed != m.seen || m.timed == 0) {
		// Raft may send the next entry in one message with later ones.
		m.forAny = wait{now, min(c.requests.uncommitted, max(c.log.Size(c.committed+1), maxMessageBytes))}
	}
	if m.timed > c.committed {
		allowed := millis(c.electionTimeout()) + 3*c.latency.replication()
		if delay := max(m.forTimed.delay(now), m.forAny.delay(now)); delay > allowed {
			m.late, m.lateAt = max(delay, m.delay()), now
		}
		return
	}
	if inTime := m.timed == 0 || m.lateAt <= m.forTimed.since; inTime && !c.handover.active() {
		m.late = 0
	}
	m.timed, m.forTimed = 0, wait{now, c.requests.uncommitted}
	if c.lastIndex() > c.committed {
		m.timed = c.lastIndex()
	}
}

// queueing returns for how long this leader's backlog may delay its small frames. They have their own streams, but share the queues of
// the network. The limit keeps a backlog from hiding a link that is very slow.
func (m *commits) queueing() uint64 {
	if !m.c.isLeader() {
		return 0
	}
	bytes := max(0, m.forTimed.bytes-smallBacklog)
	return min(uint64(bytes)/leastRate, 3*millis(m.c.electionTimeout()))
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
	// The advice of the condition is about the other members.
	switch stuck := m.stuck() && c.isLeader() && !c.OnlyVoter() && !c.writes.running.refused; {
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
