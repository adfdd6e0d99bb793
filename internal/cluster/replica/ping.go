package replica

import "context"

// Ping waits until the core has processed an input, which needs no other member. It blocks while the core is stuck, for
// example in a disk write. It returns false if ctx or the loop ends first.
func (r *Replica) Ping(ctx context.Context) bool {
	answered := make(chan struct{})
	r.enqueue(func(*Core) { close(answered) })
	select {
	case <-answered:
		return true
	case <-r.done:
	case <-ctx.Done():
	}
	return false
}
