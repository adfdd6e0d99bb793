package replica

import "context"

// Ping waits until the core has processed an input and ended its current write, which needs no other member. It blocks
// while the core or the disk is stuck. It returns false if ctx or the loop ends first.
func (r *Replica) Ping(ctx context.Context) bool {
	answered := make(chan struct{})
	r.enqueue(func(c *Core) { c.AfterWrite(func() { close(answered) }) })
	select {
	case <-answered:
		return true
	case <-r.done:
	case <-ctx.Done():
	}
	return false
}
