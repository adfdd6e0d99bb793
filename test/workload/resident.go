package workload

import (
	"context"
	"time"

	"github.com/coord-kv/coord/op"
)

// Stay is what a client with the shortest timeout has experienced.
type Stay struct {
	Lost    bool          // for a moment, it couldn't rely on its session
	Longest time.Duration // that it took to renew the session and to make one call, with all attempts
}

// Reside opens a session with the shortest timeout. The returned function keeps it alive and makes calls until ctx ends: writes, or else
// linearizable reads. After a failure, it tries again almost at once.
func (r *Round) Reside(p Protocol, writes bool) func(ctx context.Context) Stay {
	a := r.newActor(p, p.newClient(r))
	var validUntil time.Time
	r.Await("a client has a session", func() bool {
		if a.session == 0 {
			a.session = a.open(shortTTL)
		}
		if a.session != 0 {
			validUntil = a.keepAlive()
		}
		return !validUntil.IsZero()
	})
	call := func() bool {
		if writes {
			return a.call(&op.Set{Path: a.hot(), Data: a.unique(), If: op.Always}, nil) != nil
		}
		return a.call(&op.Get{Path: a.hot()}, &op.ReadOptions{Level: op.Linearizable}) != nil
	}
	return func(ctx context.Context) (s Stay) {
		defer a.close(false)
		for began := time.Now(); ctx.Err() == nil && !s.Lost; r.Sleep(50 * time.Millisecond) {
			renewed := a.keepAlive()
			s.Lost = time.Now().After(validUntil)
			if !renewed.IsZero() {
				validUntil = renewed
			}
			done := !renewed.IsZero() && call()
			s.Longest = max(s.Longest, time.Since(began))
			if done {
				r.Sleep(400 * time.Millisecond)
				began = time.Now()
			}
		}
		return s
	}
}
