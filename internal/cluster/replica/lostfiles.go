package replica

import "context"

// FilesLost calls [Core.FilesLost]. It returns false if ctx or the loop ends first.
func (r *Replica) FilesLost(ctx context.Context, upTo uint64, needsCheckpoint bool) (forgotten bool) {
	answer := make(chan bool, 1)
	r.enqueue(func(c *Core) { answer <- c.FilesLost(upTo, needsCheckpoint) })
	select {
	case forgotten = <-answer:
	case <-r.done:
	case <-ctx.Done():
	}
	return forgotten
}
