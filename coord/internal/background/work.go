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
	delays atomic.Int32 // see CountDelay

	mu        sync.Mutex
	functions int             // that a recipe has called under a grant
	idle      chan struct{}   // closed when the last of them has returned
	closed    <-chan struct{} // closed when the session's Close returns; nil before it is called

	holders int           // those of the functions that don't work on an item
	kept    chan struct{} // closed when Keep has postponed the session's end
	end     func()        // the postponed end

	wanted       context.Context // ends with Withdraw
	withdraw     context.CancelFunc
	acquisitions sync.WaitGroup // in progress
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

// CountDelay counts a lock with a delay until held ends, or for ever if the session ends first.
func CountDelay(session, held context.Context) {
	w := WorkOf(held)
	w.delays.Add(1)
	context.AfterFunc(held, func() {
		if session.Err() == nil {
			w.delays.Add(-1)
		}
	})
}

// HasDelays reports whether the session has, or has ended with, a lock with a delay.
func (w *Work) HasDelays() bool { return w.delays.Load() > 0 }

// CountFunction counts a function that runs under a lock, term, run or barrier, until returned is
// called. After an error, the function must not begin: the session was closed while its grant was
// on the way.
func CountFunction(c recipe.Conn) (returned func(), _ error) { return count(c, 1) }

// CountJob is CountFunction for the job of an item. Such a job doesn't make [Work.Keep] keep the
// session, because the session's expiry after an exit would cost the item an attempt.
func CountJob(c recipe.Conn) (returned func(), _ error) { return count(c, 0) }

func count(c recipe.Conn, holders int) (returned func(), _ error) {
	w := WorkOf(c.Context())
	w.mu.Lock()
	if w.closed != nil {
		w.mu.Unlock()
		<-c.Context().Done() // or the caller would record a failed job
		return nil, context.Cause(c.Context())
	}
	defer w.mu.Unlock()

	w.holders += holders
	w.functions++
	if w.functions == 1 {
		w.idle = make(chan struct{})
	}
	return func() { w.returned(holders) }, nil
}

// returned lets the last function wait briefly for a Close in progress. Otherwise its caller could
// end the process first, and the grants would stay until the session expires.
func (w *Work) returned(holders int) {
	w.mu.Lock()
	w.holders -= holders
	w.functions--
	last, closed := w.functions == 0, w.closed
	if last {
		close(w.idle)
	}
	if end := w.end; end != nil && w.holders == 0 {
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			end()
		}()
		w.end = nil
		last, closed = true, ended
	}
	w.mu.Unlock()

	if last && closed != nil {
		select {
		case <-closed:
		case <-time.After(grace):
		}
	}
}

// Closing announces a Close, which closes the channel when it returns. The result is nil if no
// function runs, or if the session is kept. Otherwise it is closed when all have returned.
func (w *Work) Closing(closed <-chan struct{}) (idle <-chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.closed = closed
	if w.functions == 0 || w.isKept() {
		return nil
	}
	return w.idle
}

// Keep reports whether the session must stay, because a function of [CountFunction] still runs. The
// last of these functions then calls the end of the first Keep. No function begins after Keep.
func (w *Work) Keep(end func()) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.closed == nil {
		closed := make(chan struct{})
		close(closed)
		w.closed = closed
	}
	if w.holders > 0 && !w.isKept() {
		w.end = end
		close(w.kept)
	}
	return w.isKept()
}

// Kept returns a channel that is closed when Keep has postponed the session's end.
func (w *Work) Kept() <-chan struct{} { return w.kept }

func (w *Work) isKept() bool {
	select {
	case <-w.kept:
		return true
	default:
		return false
	}
}
