package queue

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/hold"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/op"
)

// KeepOption is an option of Keep.
type KeepOption func(*worker)

// Parallel lets Keep run up to n jobs at once. The default is 1.
func Parallel(n int) KeepOption { return func(w *worker) { w.parallel = n } }

// JobTimeout ends the context of a job after d. By default, and with 0, there is no limit.
func JobTimeout(d time.Duration) KeepOption { return func(w *worker) { w.timeout = d } }

type worker struct {
	name     string
	job      func(context.Context, *Item) error
	parallel int
	timeout  time.Duration
}

// restartPause keeps a worker from opening one session after the other while a fault lasts.
const restartPause = time.Second

// Keep is a worker: it calls job for each item of a queue until ctx ends, in one session after the other. If job returns nil,
// Keep acknowledges the item. An error or a panic is a failed attempt, as with Item.Fail, and Keep continues.
//
// The context of job ends with ctx, with the session, and after JobTimeout. If job returns an error after ctx has ended, the item
// is available again at once, and the attempt doesn't count. Keep waits for all jobs, and returns the cause of ctx.
//
// Keep returns earlier if it may not use the queue, or for the reasons of coord.Keeper.Run. k reports other faults as gaps.
func Keep(ctx context.Context, k *coord.Keeper, name string, job func(ctx context.Context, item *Item) error, opts ...KeepOption) error {
	w := &worker{name: name, job: job, parallel: 1}
	for _, o := range opts {
		o(w)
	}
	if w.parallel < 1 || w.timeout < 0 {
		return op.Errorf(op.BadRequest, "Parallel must be at least 1, and JobTimeout at least 0")
	}
	if err := recipe.CheckName(name); err != nil {
		return err
	}
	return k.Run(ctx, w.work)
}

func (w *worker) work(ctx context.Context, s *coord.Session, ready func()) error {
	q, working := New(s, w.name), false
	receive := func(ctx context.Context) (*Item, error) {
		if working {
			return q.Receive(ctx)
		}
		x, err := q.TryReceive(ctx)
		if err == nil || errors.Is(err, ErrEmpty) {
			working = true
			ready()
		}
		if errors.Is(err, ErrEmpty) {
			return q.Receive(ctx)
		}
		return x, err
	}
	err := queue.Consume(ctx, w.parallel, receive, func(x *Item) error { return w.process(ctx, x) })
	if ctx.Err() != nil || queue.Permanent(err) {
		return err
	}
	_ = s.Close(ctx) // Run begins again, and the next session ends this one if necessary
	select {
	case <-time.After(restartPause):
	case <-ctx.Done():
	}
	return err
}

// process runs the job of an item, and ends its receipt.
func (w *worker) process(ctx context.Context, x *Item) error {
	failure := w.run(ctx, x)
	if x.settled() {
		return nil
	}
	err := x.finish(ctx, failure, ctx.Err() != nil)
	log := recipe.Log(x.q.via.Conn()).With("queue", w.name, "item", x.ID, "attempt", x.Attempts)
	switch {
	case err != nil:
		log.Warn("couldn't end the receipt of an item, which may be processed again", "error", err)
	case failure != nil && ctx.Err() == nil:
		log.Warn("a job has failed", "error", failure)
	}
	return err
}

func (w *worker) run(ctx context.Context, x *Item) (err error) {
	ctx, cancel := hold.Within(ctx, x.ctx)
	defer cancel()
	if w.timeout > 0 {
		ctx, cancel = context.WithTimeout(ctx, w.timeout)
		defer cancel()
	}
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	err = w.job(ctx, x)
	if err != nil && w.timeout > 0 && ctx.Err() == context.DeadlineExceeded {
		return fmt.Errorf("not finished within %s: %w", w.timeout, err)
	}
	return err
}
