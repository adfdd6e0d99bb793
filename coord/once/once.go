// Package once runs a job once in a period, on the first machine that tries, such as a nightly cron job that starts on
// several machines.
//
//	job := once.New(session, "backup", 24*time.Hour)
//	err := job.Do(ctx, backup) // ErrDone or ErrRunning: another client has run it, or is running it
//
// # Guarantees
//
//   - At most one client at a time runs the job, and its session was alive at the start.
//   - A job that has finished isn't started again in the same period. A period ends three
//     quarters of the interval after its run began, or 23/24 of it after the previous period,
//     whichever is later. The cluster measures it, including the time in which the cluster is off.
//   - If the session of a running client ends, the next client starts the job again, so it is done at least once. With
//     AtMostOnce, nobody starts it again before the end of the period.
//   - The record of the last finished run is stored: who ran it, when, and with which result.
//
// # Limitations
//
// The package can't stop a process. The context of a run ends when the run is lost, but a suspended process may
// continue after another client has started the job. Protect important writes with the fencing token of a lock.
//
// A job that hangs keeps its run, so later starts get ErrRunning, and after 23/24 of the interval
// ErrOverdue. Report that one as a failure.
//
// The records stay below /once. The same is available with the command coord once.
package once

import (
	"context"
	"errors"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/background"
	"github.com/coord-kv/coord/coord/internal/following"
	"github.com/coord-kv/coord/coord/internal/hold"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/once"
	"github.com/coord-kv/coord/op"
)

// Errors if the job must not be started now. The error that wraps them describes the run.
var (
	ErrDone    = errors.New("once: already run in this period")
	ErrRunning = errors.New("once: already running")
	ErrOverdue = errors.New("once: an earlier run is overdue") // it may hang; this isn't ErrRunning
)

// notNow wraps one of these errors, and describes the run.
type notNow struct {
	is error
	t  *once.Taken
}

func (e *notNow) Error() string {
	if e.t.Overdue {
		return "once: " + e.t.Error() + "; if it hangs, coord once ls says how to stop it"
	}
	return "once: " + e.t.Error()
}

func (e *notNow) Unwrap() error { return e.is }

// As lets the command read the run. A second wrapped error would break errors.Unwrap.
func (e *notNow) As(target any) bool { return errors.As(e.t, target) }

// Once is a job that runs once in a period. It needs no closing, and is safe for concurrent use.
type Once struct {
	s     *coord.Session
	name  string
	o     *once.Once
	err   error
	every time.Duration
	conf  options
}

type options struct {
	owner      string
	atMostOnce bool
}

// Option is an option of a job.
type Option func(*options)

// Owner names the client that runs the job, for the record. The default is the session's ID.
func Owner(name string) Option { return func(o *options) { o.owner = name } }

// AtMostOnce prevents that the job is started again in the same period after a run that was cut short: by the end of its session,
// or in Do by a panic or the end of the function's context.
func AtMostOnce() Option { return func(o *options) { o.atMostOnce = true } }

// New returns the job with this name, which is one path segment. every is the interval of its
// schedule, or the shortest gap of an uneven one: at least 1 ms, in whole milliseconds. An invalid
// name or interval is reported by the methods.
func New(s *coord.Session, name string, every time.Duration, opts ...Option) *Once {
	o := &Once{s: s, name: name, every: every, conf: options{owner: s.ID()}}
	for _, opt := range opts {
		opt(&o.conf)
	}
	o.o, o.err = once.New(background.Steady(s.Conn()), name)
	return o
}

// Run is a run that this client has started.
type Run struct {
	s    *coord.Session
	r    *once.Run
	held *hold.Watched
}

// Begin starts a run. Call End or Fail to finish it. The error is ErrDone, ErrRunning or ErrOverdue
// if the job must not be started now. If ctx ends first, a run that begins nevertheless is undone,
// and doesn't count.
func (o *Once) Begin(ctx context.Context) (_ *Run, err error) {
	if o.err != nil {
		return nil, o.err
	}
	ctx, end := recipe.Trace(ctx, o.s.Conn(), "once", o.name)
	defer func() { end(err) }()

	run, err := background.Obtain(ctx, o.s.Conn(), func(ctx context.Context) (*once.Run, error) {
		r, err := o.o.Begin(ctx, o.conf.owner, o.every, o.conf.atMostOnce)
		if err == nil && ctx.Err() != nil {
			recipe.CleanupFailed(o.s.Conn(), r.Undo(recipe.ForCall(ctx, o.s.Conn()).Context()))
			return nil, ctx.Err()
		}
		return r, err
	}, func(ctx context.Context, r *once.Run) error { return r.Undo(ctx) })
	if t, ok := errors.AsType[*once.Taken](err); ok {
		is := ErrDone
		switch {
		case t.Overdue:
			is = ErrOverdue
		case t.Running:
			is = ErrRunning
		}
		return nil, &notNow{is, t}
	}
	if err != nil {
		return nil, err
	}
	return &Run{o.s, run, hold.Watch(o.s.Conn(), recipe.KindRun, o.name, run.Lost)}, nil
}

// Context returns a context that ends with the session, and if another client deletes the run before End or Fail.
func (r *Run) Context() context.Context { return r.held.Context() }

// End finishes the run and stores the status, of up to 512 bytes. The job isn't started again in this period. If ctx
// ends before the response arrives, the client goes on trying. After coord.ErrDenied, the run has ended as unfinished.
func (r *Run) End(ctx context.Context, status string) error { return r.end(ctx, status, false) }

// Fail is like End, but the next client starts the job again, also in this period.
func (r *Run) Fail(ctx context.Context, status string) error { return r.end(ctx, status, true) }

func (r *Run) end(ctx context.Context, status string, failed bool) error {
	return background.Finish(ctx, r.s.Conn(), func(ctx context.Context) error {
		err := r.held.GiveUp(func() error { return r.r.End(ctx, status, failed) })
		if errors.Is(err, coord.ErrDenied) { // the run would keep the others out until the session ends
			recipe.CleanupFailed(r.s.Conn(), r.r.Abandon(ctx))
			r.held.Close()
		}
		return err
	})
}

// abandon ends the run as unfinished, without a record.
func (r *Run) abandon(ctx context.Context) error {
	return background.Finish(ctx, r.s.Conn(), func(ctx context.Context) error {
		return r.held.GiveUp(func() error { return r.r.Abandon(ctx) })
	})
}

// Do starts a run and calls f. f's context ends with ctx, and when the run is lost. If f returns an error, so does
// Do, and the next client starts the job again, also in this period. Except with AtMostOnce, the same holds if f panics,
// or returns an error after its context has ended. With AtMostOnce, such an error leaves the run
// unfinished, as the end of the session does, so Last doesn't report it.
//
// The error is ErrDone, ErrRunning or ErrOverdue if the job must not be started now.
func (o *Once) Do(ctx context.Context, f func(context.Context) error) (err error) {
	run, err := o.Begin(ctx)
	if err != nil {
		return err
	}
	defer run.held.Close()
	within, cancel := hold.Within(ctx, run.Context())
	defer cancel()

	status, failed := "panic", !o.conf.atMostOnce
	stopped := false
	defer func() {
		// A record would either let the job start again, or show it as done.
		if stopped && o.conf.atMostOnce {
			err = errors.Join(err, run.abandon(ctx))
			return
		}
		err = errors.Join(err, run.end(ctx, status, failed))
	}()

	if ended, err := background.CountFunction(o.s.Conn()); err == nil {
		defer ended()
	} else if !o.conf.atMostOnce { // otherwise no other client runs the job in this period
		return err
	}

	if err := f(within); err != nil {
		status, failed = err.Error(), true
		stopped = within.Err() != nil
		return err
	}
	status, failed = "ok", false
	return nil
}

// Record is the record of a finished run.
type Record struct {
	Owner        string
	Status       string // after Do: "ok", "panic", or the error
	Failed       bool   // the job could be started again in the same period
	Began, Ended time.Time
	Token        coord.Zxid // zxid of the start
}

// Via is a *coord.Client or a *coord.Session.
type Via = following.Via

// Last returns the record of the last finished run. The error is coord.ErrNoNode if there is none.
func Last(ctx context.Context, via Via, name string) (Record, error) {
	o, err := once.New(via.Conn(), name)
	if err != nil {
		return Record{}, err
	}
	r, err := o.Last(ctx)
	if err != nil {
		return Record{}, err
	}
	return Record{r.Owner, r.Status, r.Failed, r.Began.Std(), r.Ended.Std(), op.Zxid(r.Token)}, nil
}
