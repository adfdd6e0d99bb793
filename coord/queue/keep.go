package queue

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/background"
	"github.com/coord-kv/coord/coord/internal/hold"
	"github.com/coord-kv/coord/internal/base/wakeup"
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

// Drain lets running jobs continue for d after the context of Keep has ended. Keep takes no new item in that time, and returns as
// soon as the jobs have. By default, their contexts end at once.
func Drain(d time.Duration) KeepOption { return func(w *worker) { w.drain = d } }

type worker struct {
	name     string
	job      func(context.Context, *Item) error
	parallel int
	timeout  time.Duration
	drain    time.Duration

	slots *queue.Slots
	jobs  context.Context // ends when the worker has stopped and drained
}

// jobGrace is the time that a job has to return after its time limit or the loss of its item. A job that heeds its context thus
// has ended before its item is tried again.
const jobGrace = 5 * time.Second

// restartPause keeps a worker from opening one session after the other while a fault lasts.
const restartPause = time.Second

// Keep is a worker: it calls job for each item of a queue until ctx ends, in one session after the other. If job returns nil,
// Keep acknowledges the item. An error or a panic is a failed attempt, as with Item.Fail, and Keep continues.
//
// The context of job ends with ctx (but see Drain), when the item or the session is lost, and after JobTimeout. If job returns an
// error after ctx has ended its context, the item is available again at once, and the attempt doesn't count. Keep waits for all jobs
// that aren't overdue, and returns the cause of ctx.
//
// A job that still runs 5 s after its JobTimeout or the loss of its item is overdue. Its attempt fails, the client logs an error,
// and its result is ignored. It counts for Parallel until it returns. If all jobs are overdue, k reports a gap.
//
// Only one job at a time has an item in its last attempt, so that a job that crashes the process doesn't make other items fail.
// Meanwhile, the other slots pass over such items.
//
// Keep returns earlier if it may not use the queue, or for the reasons of coord.Keeper.Run. k reports other faults as gaps.
func Keep(ctx context.Context, k *coord.Keeper, name string, job func(ctx context.Context, item *Item) error, opts ...KeepOption) error {
	w := &worker{name: name, job: job, parallel: 1}
	for _, o := range opts {
		o(w)
	}
	if w.parallel < 1 || w.timeout < 0 || w.drain < 0 {
		return op.Errorf(op.BadRequest, "Parallel must be at least 1, and JobTimeout and Drain at least 0")
	}
	if err := recipe.CheckName(name); err != nil {
		return err
	}
	w.slots, w.jobs = queue.NewSlots(w.parallel), ctx
	if w.drain > 0 {
		drained, cancel := background.After(ctx, w.drain)
		defer cancel()
		w.jobs = drained
	}
	return k.Run(ctx, w.work)
}

func (w *worker) work(ctx context.Context, s *coord.Session, ready func()) error {
	q, working := New(s, w.name), false
	var receive queue.Receiver[*Item] = func(ctx context.Context, t queue.Terms) (*Item, *queue.Delivery, error) {
		if working { // calls overlap only after the first success, so none of those writes it
			return q.receive(ctx, t)
		}
		// The first try doesn't wait, so that an idle worker reports that it is ready.
		atOnce := t
		atOnce.Wait = false
		x, d, err := q.receive(ctx, atOnce)
		if err == nil || errors.Is(err, ErrEmpty) {
			working = true
			ready()
		}
		if errors.Is(err, ErrEmpty) {
			return q.receive(ctx, t)
		}
		return x, d, err
	}
	err := queue.Consume(ctx, w.slots, receive, w.process)
	if ctx.Err() != nil || queue.Permanent(err) {
		return err
	}
	_ = s.Close(ctx) // Run begins again, and the next session ends this one if necessary
	wakeup.Sleep(ctx, restartPause)
	return err
}

// process runs the job of an item, and ends its receipt.
func (w *worker) process(x *Item, slot *queue.Slot) error {
	log := recipe.Log(x.q.via.Conn()).With("queue", w.name, "item", x.ID, "attempt", x.Attempts)
	held, cancel := w.limit(x)
	defer cancel()
	late, stop := background.After(held, jobGrace)
	defer stop()
	result := make(chan error, 1)
	ended, err := background.CountJob(x.q.via.Conn())
	if err != nil {
		return err
	}
	go w.run(x, result)
	var failure error
	stopping := false
	select {
	case failure = <-result:
		stopping = w.jobs.Err() != nil
	case <-late.Done():
		failure = fmt.Errorf("%w; the job ignores its context, and still runs", context.Cause(late))
		log.Error("a job is overdue; it loses its item, and keeps its slot until it returns", "error", failure)
		returned := slot.Overdue()
		go func() {
			log.Warn("an overdue job has returned", "error", <-result)
			returned()
		}()
	}
	ended()
	if x.settled() {
		return nil
	}
	err = x.finish(w.jobs, failure, stopping)
	switch {
	case errors.Is(err, ErrNotHeld): // the log has the loss already
	case err != nil:
		log.Warn("couldn't acknowledge or return an item, which may be processed again", "error", err)
	case failure != nil && !stopping:
		log.Warn("a job has failed", "error", failure)
	}
	return err
}

// limit returns a context that ends when the job must no longer run: after the time limit, or when the item or the session is lost.
func (w *worker) limit(x *Item) (context.Context, context.CancelFunc) {
	ctx, end := context.WithCancelCause(x.q.via.Conn().Context())
	stop := context.AfterFunc(x.Context(), func() {
		if !x.settled() {
			end(context.Cause(x.Context()))
		}
	})
	cancel := context.CancelFunc(func() {})
	if w.timeout > 0 {
		ctx, cancel = context.WithTimeoutCause(ctx, w.timeout, fmt.Errorf("not finished within %s", w.timeout))
	}
	return ctx, func() {
		stop()
		cancel()
		end(nil)
	}
}

// run calls the job, and sends its result.
func (w *worker) run(x *Item, result chan<- error) {
	err := errors.New("the job has called runtime.Goexit")
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
		result <- err
	}()
	ctx, cancel := hold.Within(w.jobs, x.Context())
	defer cancel()
	if w.timeout > 0 {
		ctx, cancel = context.WithTimeout(ctx, w.timeout)
		defer cancel()
	}
	err = w.job(ctx, x)
	if err != nil && w.timeout > 0 && ctx.Err() == context.DeadlineExceeded {
		err = fmt.Errorf("not finished within %s: %w", w.timeout, err)
	}
}
