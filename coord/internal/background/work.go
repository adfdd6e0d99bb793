package background

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/internal/recipe"
)

// Work counts what a program does under the locks, terms, runs and items of one session. That work
// needs time to stop before the session ends.
type Work struct {
	grants atomic.Int32

	mu        sync.Mutex
	functions int             // that a recipe has called under a grant
	idle      chan struct{}   // closed when the last of them has returned
	closed    <-chan struct{} // closed when the session's Close returns; nil before it is called
}

type workKey struct{}

// WorkOf returns the work of the session with this context.
func WorkOf(session context.Context) *Work { return session.Value(workKey{}).(*Work) }

// CountGrant counts a grant until held ends, which must be derived from its session's context.
func CountGrant(held context.Context) {
	w := WorkOf(held)
	w.grants.Add(1)
	context.AfterFunc(held, func() { w.grants.Add(-1) })
}

// HasGrants reports whether the program may be working under a grant.
func (w *Work) HasGrants() bool { return w.grants.Load() > 0 }

// CountFunction counts a function that runs under a grant, until returned is called. After an error,
// the function must not begin: the session was closed while its grant was on the way.
func CountFunction(c recipe.Conn) (returned func(), _ error) {
	w := WorkOf(c.Context())
	w.mu.Lock()
	if w.closed != nil {
		w.mu.Unlock()
		<-c.Context().Done() // or the caller would record a failed job
		return nil, context.Cause(c.Context())
	}
	defer w.mu.Unlock()

	w.functions++
	if w.functions == 1 {
		w.idle = make(chan struct{})
	}
	return func() { w.returned(c.Context()) }, nil
}

// returned waits briefly for a Close in progress: until the session refuses requests, so that a job
// which was cut short isn't acknowledged. The last function waits for the whole Close. Otherwise
// its caller could end the process first, and the grants would stay until the session expires.
func (w *Work) returned(session context.Context) {
	w.mu.Lock()
	w.functions--
	closing, until := w.closed != nil, session.Done()
	if w.functions == 0 {
		close(w.idle)
		until = w.closed
	}
	w.mu.Unlock()

	if closing {
		select {
		case <-until:
		case <-time.After(grace):
		}
	}
}

// Closing announces a Close, which closes the channel when it returns. The result is nil if no
// function runs. Otherwise it waits until all have returned, for a limited time.
func (w *Work) Closing(closed <-chan struct{}) (await func(limit time.Duration) bool) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.closed = closed
	if w.functions == 0 {
		return nil
	}

	idle := w.idle
	return func(limit time.Duration) bool {
		select {
		case <-idle:
			return true
		case <-time.After(limit):
			return false
		}
	}
}
