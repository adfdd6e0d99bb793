package hold

import (
	"context"
	"time"

	"github.com/coord-kv/coord/coord/internal/background"
	"github.com/coord-kv/coord/internal/recipe"
)

// Watched is something that a session usually holds for a short time, such as an item. Unlike that of a Hold, its context lasts until
// it has been given up successfully.
type Watched struct {
	ctx   context.Context
	end   context.CancelCauseFunc
	start *time.Timer
	stop  context.CancelFunc // ends the watch
	turn  chan struct{}      // taken by GiveUp, so that its deletion doesn't count as a loss; has a capacity of 1

	report func(lost error) // see recipe.LossReporter
}

// watchAfter spares short jobs the requests of a watch. A loss before that time is noticed then.
const watchAfter = time.Second

// Watch returns a new Watched. lost must wait for the loss and return the reason, or return when its context ends.
// kind and name describe the Watched in the report of its loss.
func Watch(c recipe.Conn, kind recipe.Kind, name string, lost func(context.Context) error) *Watched {
	w := &Watched{turn: make(chan struct{}, 1), report: c.(recipe.LossReporter).Holding(kind, name)}
	w.ctx, w.end = context.WithCancelCause(c.Context())
	watching, stop := context.WithCancel(w.ctx)
	w.stop = stop
	background.CountGrant(watching)
	w.start = time.AfterFunc(watchAfter, func() {
		reason := lost(watching)
		w.turn <- struct{}{}
		defer func() { <-w.turn }()
		if watching.Err() == nil {
			w.end(reason)
			w.report(reason)
		}
	})
	return w
}

// Context returns a context that ends with the loss, the session or Close. Its cause is the reason, or context.Canceled after Close.
func (w *Watched) Context() context.Context { return w.ctx }

// GiveUp calls f, and stops watching if it succeeds.
func (w *Watched) GiveUp(f func() error) error {
	w.turn <- struct{}{}
	defer func() { <-w.turn }()
	err := f()
	if err == nil {
		w.start.Stop()
		w.stop()
	}
	if err == nil || lossIn(err) != nil {
		w.report(err)
	}
	return err
}

// Close stops watching, and ends the context.
func (w *Watched) Close() {
	w.start.Stop()
	w.end(context.Canceled)
	w.report(lossIn(context.Cause(w.ctx)))
}
