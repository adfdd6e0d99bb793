package server

import (
	"context"
	"fmt"
	"time"

	"github.com/coord-kv/coord/internal/base/memory"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/limits/budget"
	"github.com/coord-kv/coord/op"
)

const (
	// borrowInterval is how long max-data may lag behind the clients. What the budget never lends covers the writes of that time.
	borrowInterval = time.Second
	// roomInterval is the time between two updates of the conditions of this file.
	roomInterval = 5 * time.Second
)

// watchRoom closes idle connections of a full member, lowers its max-data by what its clients have
// borrowed, and reports a lack of room, until ctx ends.
func (r *running) watchRoom(ctx context.Context, b budget.Budget, conditions *condition.List) {
	for borrow, report := time.Tick(borrowInterval), time.Tick(roomInterval); ; {
		select {
		case <-ctx.Done():
			return
		case <-borrow:
			r.frontend.CloseIdle()
			r.member.SetBorrowed(b.Borrowed(r.frontend.Memory.Usage().Used))
		case <-report:
			conditions.Set(condition.NoRoomForFailover, "", checkFailover(r.frontend, r.member.Status().Members))
			conditions.Set(condition.MemoryShrunk, "", checkShrunk(b.Memory, memory.Enforced(), memory.EnforcedNow()))
		}
	}
}

// checkFailover returns an error if a bare majority couldn't take the clients, were all voters as busy as this one. If the clients
// of equal members don't fit, at least one member is that busy, so the members needn't exchange their loads.
func checkFailover(f *frontend.Frontend, members []op.MemberStatus) error {
	voters := 0
	for _, m := range members {
		if !m.Learner {
			voters++
		}
	}
	pool, load := f.Fullest()
	majority := voters/2 + 1
	if majority >= voters || load*float64(voters) <= float64(majority) {
		return nil
	}
	limit := pool.Unit
	if pool.Option != "" {
		limit += " (option " + pool.Option + ")"
	}
	return fmt.Errorf("its clients need more than %d %% of the possible %s", 100*majority/voters, limit)
}

// checkShrunk returns an error if the enforced limit has fallen since the start, and no longer leaves room for a budget of that size.
func checkShrunk(divided int64, atStart, now memory.Limit) error {
	needed := atStart.Bytes
	if divided < budget.Of(needed).CollectorLimit() { // GOMEMLIMIT is the collector's limit, for which 80 % are meant
		needed = divided + divided/4
	}
	if now.Bytes >= needed-needed/64 { // the memory of a virtual machine varies a little
		return nil
	}
	return fmt.Errorf("the limit is %s now (%s), and the member has divided %s", phrase.Mebibytes(now.Bytes), now.Source, phrase.Mebibytes(divided))
}
