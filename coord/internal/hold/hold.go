// Package hold has functions that the packages lock, election and group share.
package hold

import (
	"context"
	"errors"
	"sync"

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
}

// Begin returns a new Hold. lost must wait for the loss and return the reason, or return when its context ends.
func Begin(s *coord.Session, lost func(context.Context) error) *Hold {
	h := &Hold{s: s}
	h.ctx, h.end = context.WithCancelCause(s.Context())
	h.ended.Go(func() { h.end(lock.ExplainAside(lost(h.ctx))) })
	return h
}

// Context returns a context that ends with the Hold. Its cause is the reason for the loss, or context.Canceled after
// Release.
func (h *Hold) Context() context.Context { return h.ctx }

// Release ends the context and calls release, as background.Finish does. If the Hold was already lost, the error is the
// reason.
func (h *Hold) Release(ctx context.Context, release func(context.Context) error) error {
	h.end(context.Canceled)
	h.ended.Wait()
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
