package replica

import (
	"slices"
	"time"

	"github.com/coord-kv/coord/op"
)

// statusPatience is how long Status waits for an iteration to end. No iteration writes to the disk, but one may read from it.
const statusPatience = 500 * time.Millisecond

// Status returns the state of this member, and what it knows about the cluster. If the core is stuck, it returns the previous
// result, so that probes and metrics work when they are needed most.
func (r *Replica) Status() op.Status {
	select {
	case <-r.done:
		return op.Status{Reason: errStopped.Detail}
	default:
	}
	if r.driver.lockWithin(statusPatience) {
		r.core.SetClock(r.opt.Now())
		r.status.Store(new(coreStatus(r.core)))
		if r.release() {
			r.inbox.signal()
		}
	}
	s := *r.status.Load()
	s.Members, s.Plan.Members = slices.Clone(s.Members), slices.Clone(s.Plan.Members) // callers add to them
	if why, _ := r.Stale(); why == errStalled && s.Ready {
		s.Ready, s.Reason = false, why.Detail
	}
	h := r.history.Stats()
	s.History = op.HistoryStatus{Events: h.Events, Bytes: h.Bytes, Behind: h.Behind}
	return s
}

func coreStatus(c *Core) op.Status {
	s := c.Status()
	s.Plan = c.Plan()
	return s
}
