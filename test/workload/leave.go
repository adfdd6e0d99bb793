package workload

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
)

// takenLock is held for the whole round. With a lock that changes hands, a client could hang up just as it gets the lock, and nobody
// would be at fault. Here, a waiter that stays in the queue would get a lock that no client believes it holds.
const takenLock = "taken"

// endlessTTL keeps the end of a session from cleaning up what a member or the Go client has forgotten.
const endlessTTL = 24 * time.Hour

func (r *Round) takeLock() {
	r.Await("the lock for waiters is taken", func() bool {
		var l spec.Lock
		r.Members()[0].Request("POST", fmt.Sprint("/v1/locks/", takenLock, "?ttl=", endlessTTL), "")
		r.Members()[0].get("/v1/locks/"+takenLock, &l)
		return len(l.Holders) > 0
	})
}

// giveUp waits for the lock until it loses its patience or is sent away. It keeps its session until it has left the wait queue.
func (a *actor) giveUp() {
	r := a.r
	ended := a.r.Ended.Load()
	ctx, cancel := context.WithTimeout(r.ctx, a.r.UpTo(8*time.Second))
	defer cancel()
	a.client.(waiter).wait(ctx)
	r.note(func(*check.History) { r.leaving[a.session] = a.protocol })
	defer r.note(func(*check.History) { delete(r.leaving, a.session) })
	observer := newHTTPClient(r)
	defer observer.close(false)
	// The waiters of a member that has ended stay, unless the client runs the recipe itself.
	for a.goesOn() && (r.Ended.Load() == ended || a.protocol == Go) {
		r.Sleep(time.Second)
		var l spec.Lock
		res, _ := observer.ask(&l, "GET", "/v1/locks/"+takenLock, "")
		if res != nil && res.Err == nil && !slices.ContainsFunc(l.Waiters, func(p spec.Participant) bool { return p.Session == a.session }) {
			r.note(func(*check.History) { r.Left++ })
			return
		}
	}
}

// AwaitLeft waits until the clients that have given up so far have left the wait queue.
func (r *Round) AwaitLeft() {
	var leaving map[op.SessionID]Protocol
	r.note(func(*check.History) { leaving = maps.Clone(r.leaving) })
	for id, p := range leaving {
		r.Await(fmt.Sprintf("a client of %s that has given up, with session %v, leaves the wait queue of a lock", p, id), func() (left bool) {
			r.note(func(*check.History) { left = r.leaving[id] == "" })
			return left
		})
	}
}

// interrupt cancels calls of the Go client at random moments, and closes the session or the client while others are in progress.
func (a *actor) interrupt() {
	c, start := a.client.(*goClient), a.r.Now()
	c.hasty = true
	var closed atomic.Bool
	var closer sync.WaitGroup
	closer.Go(func() {
		defer closed.Store(true)
		defer c.client.Close()
		a.r.Sleep(2 * time.Second)
		ctx, cancel := context.WithTimeout(context.Background(), longTTL) // a member refuses the request before that
		defer cancel()
		if a.r.Rand.IntN(4) > 0 && c.worked(c.session.Close(ctx)) {
			a.succeeded(start)
		}
	})
	a.inParallel(2, func(b *actor) {
		for ; b.goesOn() && !closed.Load(); a.rest(50 * time.Millisecond) {
			b.call(&op.Set{Path: b.hot(), Data: b.unique(), If: op.Always}, nil)
			b.read(b.hot())
		}
	})
	closer.Wait()
}
