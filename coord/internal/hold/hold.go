// Package hold has functions that the packages lock, election and group share.
package hold

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/background"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/op"
)

// Hold is something that a session holds, such as a lock, until the client gives it up or loses it. One goroutine waits
// for the loss.
type Hold struct {
	s     *coord.Session
	ctx   context.Context
	end   context.CancelCauseFunc
	ended sync.WaitGroup

	report    func(lost error) // see recipe.LossReporter
	releasing atomic.Bool
}

// Begin returns a new Hold. lost must wait for the loss and return the reason, or return when its context ends.
// kind and name describe the Hold in the report of its loss.
func Begin(s *coord.Session, kind recipe.Kind, name string, lost func(context.Context) error) *Hold {
	h := &Hold{s: s, report: s.Conn().(recipe.LossReporter).Holding(kind, name)}
	h.ctx, h.end = context.WithCancelCause(s.Context())
	h.ended.Go(func() {
		h.end(lock.ExplainAside(lost(h.ctx)))

		// A leader that is asked to resign still has its term. Release tells whether it came too
		// late.
		if why := context.Cause(h.ctx); why != context.Canceled && !errors.Is(why, lock.ErrHandover) {
			h.report(why)
		}
	})
	return h
}

// Context returns a context that ends with the Hold. Its cause is the reason for the loss, or context.Canceled after
// Release.
func (h *Hold) Context() context.Context { return h.ctx }

// Release ends the context and calls giveUp, as background.Finish does. If the Hold was already
// lost, the error is the reason.
func (h *Hold) Release(ctx context.Context, giveUp func(context.Context) error) error {
	h.end(context.Canceled)
	h.ended.Wait()
	if h.releasing.Swap(true) {
		h.report(nil) // one of two releases finds nothing, which is no loss
	}
	release := func(ctx context.Context) error {
		err := giveUp(ctx)
		h.report(lossIn(err))
		return err
	}

	lost := context.Cause(h.ctx)
	if lost == context.Canceled {
		return background.Finish(ctx, h.s.Conn(), release)
	}
	gone := errors.Is(lost, &op.Error{Code: op.NotHolder}) && !errors.Is(lost, lock.ErrHandover)
	if h.s.Context().Err() == nil && !gone {
		// A successor waits for the release, or only the watch has failed.
		recipe.CleanupFailed(h.s.Conn(), background.Finish(ctx, h.s.Conn(), release))
	}
	return lock.Explained(lost)
}

// lossIn returns the error of giving something up if it shows a loss, and otherwise nil.
func lossIn(err error) error {
	if errors.Is(err, &op.Error{Code: op.NotHolder}) {
		return err
	}
	return nil
}

// Within returns a context that ends with ctx or the Hold, whichever ends first, and has its cause.
func (h *Hold) Within(ctx context.Context) (context.Context, context.CancelFunc) {
	return Within(ctx, h.ctx)
}

// Within returns a context that ends with ctx or other, whichever ends first, and has its cause.
func Within(ctx, other context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(other, func() { cancel(context.Cause(other)) })
	return ctx, func() { stop(); cancel(nil) }
}
