// Package background lets a call of a recipe return when its context ends, although its work can't be interrupted.
//
// A recipe must know the outcome of each write, or it would leave a lock or a run behind. In an outage, that takes until the
// session ends. The work therefore runs in a goroutine, which the caller can abandon. Abandoned work ends with the session at
// the latest.
//
// Later calls of the same session begin after the abandoned work has finished. Otherwise a retry would find what the first
// attempt has taken, or lose what it has taken itself when the first attempt is undone.
//
// The package also counts the program's own [Work] under the grants of a session.
package background

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
)

// grace is how long a call still waits after its context has ended. In a healthy cluster, a call thus has cleaned up when it
// returns, and the program may exit.
const grace = 500 * time.Millisecond

// Graced returns a context that ends a grace period after ctx, with the same cause.
func Graced(ctx context.Context) (context.Context, context.CancelFunc) { return After(ctx, grace) }

// AlmostGraced is like Graced, but ends early enough that the caller still gets the result.
func AlmostGraced(ctx context.Context) (context.Context, context.CancelFunc) {
	return After(ctx, grace-grace/10)
}

// After returns a context that ends d after ctx, with the same cause.
func After(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	late, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		select {
		case <-time.After(d):
			cancel(context.Cause(ctx))
		case <-late.Done():
		}
	})
	return late, func() { stop(); cancel(nil) }
}

// Obtain calls get, and returns its result or the error of ctx. If get succeeds after Obtain has returned or panicked, undo
// is called with its result. undo may be nil. get must stop waiting for other clients when its context ends.
func Obtain[T any](
	ctx context.Context, c recipe.Conn, get func(context.Context) (T, error), undo func(context.Context, T) error,
) (T, error) {
	c = recipe.ForCall(ctx, c)
	return run(ctx, c, func(ctx context.Context) (none T, _ error) {
		if err := Wait(ctx, c); err != nil {
			return none, fmt.Errorf("%w: %w", op.Errorf(op.Timeout, "not done, because an earlier call is still in progress"), err)
		}
		if undo == nil { // it acquires nothing
			return get(recipe.WantedUntil(ctx, ctx))
		}
		return unlessWithdrawn(ctx, c, get, undo)
	}, undo)
}

// Finish calls end, which gives something up, and returns its error or that of ctx. The context of end doesn't end.
// If end fails after Finish has returned, the error is logged.
func Finish(ctx context.Context, c recipe.Conn, end func(context.Context) error) error {
	earlier := abandonedOf(c).all()
	type ending struct{ err error } // a result, so that run passes it to undo if no caller gets it
	got, err := run(ctx, c, func(ctx context.Context) (ending, error) {
		if earlier != nil {
			<-earlier
		}
		return ending{end(context.WithoutCancel(ctx))}, nil
	}, func(_ context.Context, got ending) error { return got.err })
	return cmp.Or(err, got.err)
}

func run[T any](
	ctx context.Context, c recipe.Conn, work func(context.Context) (T, error), undo func(context.Context, T) error,
) (T, error) {
	late, stop := Graced(ctx)
	defer stop()
	callbacks := make(chan func())
	inner, cancel := context.WithCancel(context.WithValue(ctx, callerKey{}, callbacks))
	defer cancel()

	var got T
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		got, err = work(inner)
	}()
	delivered := false
	defer func() {
		if delivered {
			return
		}
		abandonedOf(c).add(func() {
			<-done
			if err == nil && undo != nil {
				recipe.CleanupFailed(c, undo(c.Context(), got))
			}
		})
	}()
	for {
		select {
		case <-done:
			delivered = true
			return got, err
		case f := <-callbacks:
			f()
		case <-late.Done():
			var none T
			unknown := &op.Error{Code: op.OutcomeUnknown, Outcome: op.Unknown, Detail: "no response yet; the client cleans up in the background"}
			return none, fmt.Errorf("%w: %w", unknown, context.Cause(ctx))
		}
	}
}

type callerKey struct{}

// InCaller returns a function that runs f in the goroutine that has called Obtain, so that a panic of f reaches the caller,
// and f never runs after Obtain has returned. ctx is the context of get. If f is nil, so is the result.
func InCaller(ctx context.Context, f func(int)) func(int) {
	if f == nil {
		return nil
	}
	callbacks := ctx.Value(callerKey{}).(chan func())
	return func(n int) {
		done := make(chan struct{})
		select {
		case callbacks <- func() { defer close(done); f(n) }:
			<-done
		case <-ctx.Done():
		}
	}
}

// Steady returns a Conn that begins no write after the end of its context, but waits for the response to one that it has
// begun. It is for a get whose recipe doesn't do that itself.
func Steady(c recipe.Conn) recipe.Conn { return steady{c} }

type steady struct{ recipe.Conn }

func (c steady) Do(ctx context.Context, o op.Op) (*op.Result, error) {
	if ctx.Err() == nil {
		ctx = context.WithoutCancel(ctx)
	}
	return c.Conn.Do(ctx, o)
}

// abandoned is the work of one Client or Session for which no caller waits.
type abandoned struct {
	mu   sync.Mutex
	last chan struct{} // closed when all work so far has finished; nil if there is none
}

type abandonedKey struct{}

// Track returns the context for a new Client or Session. The Context of its Conn must be derived from it.
func Track(ctx context.Context) context.Context {
	w := &Work{kept: make(chan struct{})}
	w.wanted, w.withdraw = context.WithCancel(context.Background())
	ctx = context.WithValue(ctx, workKey{}, w)
	return context.WithValue(ctx, abandonedKey{}, new(abandoned))
}

func abandonedOf(c recipe.Conn) *abandoned { return c.Context().Value(abandonedKey{}).(*abandoned) }

func (a *abandoned) all() <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.last
}

func (a *abandoned) add(work func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	earlier, mine := a.last, make(chan struct{})
	a.last = mine
	go func() {
		defer close(mine)
		work()
		if earlier != nil {
			<-earlier
		}
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.last == mine {
			a.last = nil
		}
	}()
}

// Wait waits until the work that was abandoned so far has finished. The error is the cause of ctx.
func Wait(ctx context.Context, c recipe.Conn) error {
	all := abandonedOf(c).all()
	if all == nil {
		return nil
	}
	select {
	case <-all:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
