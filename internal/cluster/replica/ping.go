package replica

import (
	"context"
	"time"
)

// Ping waits until the core has processed an input and ended its current write, which needs no other member. It blocks
// while the core or the disk is stuck. It returns false if ctx or the loop ends first.
//
// A disk that refuses writes isn't stuck: a watchdog must not end a member whose memory may have the only copy of the data.
func (r *Replica) Ping(ctx context.Context) bool {
	answered := make(chan struct{})
	if !r.blocked.get().refusesWrites {
		r.enqueue(func(c *Core) { c.AfterWrite(func() { close(answered) }) })
	} else {
		close(answered)
	}
	for tick := time.Tick(time.Second); ; {
		select {
		case <-answered:
			return true
		case <-tick:
			if r.blocked.get().refusesWrites {
				return true
			}
		case <-r.done:
			return false
		case <-ctx.Done():
			return false
		}
	}
}
