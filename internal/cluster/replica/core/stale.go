package core

import (
	"math"
	"time"

	"github.com/coord-kv/coord/op"
)

// A member is stale if it can't serve current data. Its front ends then send their clients to other members.
//
// The proof of being current is a ReadIndex round whose index the member has applied. Heartbeats would prove less: they
// also reach a member that gets no entries, or whose messages the leader doesn't get.
//
// A cluster that can't commit (see commits) makes no member stale: its data is current, and no other member is better.

// roundsPerLimit is how many ReadIndex rounds an idle member begins within staleLimit.
const roundsPerLimit = 5

// staleLimit returns for how long a round proves that this member is current. It outlasts an election with split votes,
// so that a change of the leader disconnects no client.
func (c *Core) staleLimit() time.Duration {
	return max(5*time.Second, 10*c.electionTimeout())
}

// wantsProof reports whether a ReadIndex round is due although no read waits for one.
func (q *reads) wantsProof() bool {
	return q.c.now.Mono >= q.began+millis(q.c.staleLimit())/roundsPerLimit
}

// currentUntil returns the value of Clock.Mono after which this member is stale unless another round succeeds.
func (c *Core) currentUntil() uint64 {
	if c.reads.serving && c.isLeader() && len(c.conf.GetVoters()) == 1 {
		return math.MaxUint64 // nothing is committed without this member
	}
	return max(c.contacts.started, c.reads.provedAt) + millis(c.staleLimit())
}

// stale returns why this member can't serve current data, or nil. While the reason stays, it returns the same value.
func (c *Core) stale() *op.Error {
	if c.suspended && !c.OnlyVoter() {
		return errSuspended
	}
	stalled := c.writes.stalled() && len(c.conf.GetVoters()) > 1
	if c.missing() == nil && !stalled && c.now.Mono <= c.currentUntil() {
		return nil
	}
	code := op.Starting
	if c.lead == 0 {
		code = op.NoLeader
	}
	_, why := c.serves()
	if old := c.pub.Stale; old != nil && old.Code == code && old.Detail == why {
		return old
	}
	return &op.Error{Code: code, Detail: why}
}
