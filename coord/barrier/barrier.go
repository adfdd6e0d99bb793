package barrier

import (
	"context"
	"errors"
	"fmt"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/background"
	"github.com/coord-kv/coord/coord/internal/following"
	"github.com/coord-kv/coord/coord/internal/hold"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/barrier"
	"github.com/coord-kv/coord/op"
)

// Via is a *coord.Client or a *coord.Session.
type Via = following.Via

// ErrNotSet is the error if the latch doesn't exist.
var ErrNotSet = coord.ErrNoNode

var linearizable = op.ReadOptions{Level: op.Linearizable}

// Barrier makes clients wait while it is closed. It doesn't depend on the client that has closed it, and needs no
// session. It is safe for concurrent use.
type Barrier struct {
	via  Via
	name string
	b    *barrier.Barrier
	err  error
}

// New returns the barrier with this name, which is one path segment. An invalid name is reported by the methods.
func New(via Via, name string) *Barrier {
	b, err := barrier.New(via.Conn(), name)
	return &Barrier{via, name, b, err}
}

// Close closes the barrier. It does nothing if the barrier is already closed.
func (b *Barrier) Close(ctx context.Context) error {
	return b.do(func() error { return b.b.Close(ctx) })
}

// Lift opens the barrier for all waiting clients. It does nothing if the barrier isn't closed.
func (b *Barrier) Lift(ctx context.Context) error {
	return b.do(func() error { return b.b.Lift(ctx) })
}

// Closed reports whether the barrier is closed.
func (b *Barrier) Closed(ctx context.Context) (closed bool, err error) {
	err = b.do(func() error { closed, _, err = b.b.Closed(ctx, linearizable); return err })
	return closed, err
}

// Wait waits until the barrier is lifted, even if it is closed again at once. It returns at once if the barrier isn't closed. The
// error is ctx's, or the reason why the Client or Session has ended.
func (b *Barrier) Wait(ctx context.Context) error {
	return b.do(func() error { return traceWait(ctx, b.via, "barrier", b.name, b.b.Wait) })
}

// traceWait calls wait, and reports it to the client's Trace.
func traceWait(ctx context.Context, via Via, operation, name string, wait func(context.Context) error) error {
	ctx, end := recipe.Trace(ctx, via.Conn(), operation, name)
	err := following.Why(via.Conn(), wait(ctx))
	end(err)
	return err
}

func (b *Barrier) do(f func() error) error {
	if b.err != nil {
		return b.err
	}
	return f()
}

// MaxCount is the highest number for a latch.
const MaxCount = barrier.MaxCount

// Latch opens when it has been counted down to zero, and stays open. It is safe for concurrent use.
type Latch struct {
	via  Via
	name string
	l    *barrier.Latch
	err  error
}

// NewLatch returns the latch with this name, which is one path segment. An invalid name is reported by the methods.
func NewLatch(via Via, name string) *Latch {
	l, err := barrier.NewLatch(via.Conn(), name)
	return &Latch{via, name, l, err}
}

// Set creates the latch with the number n, from 1 to MaxCount. If the latch already exists with this number, nothing
// changes, so all participants may call Set. If it exists with another number, the error is coord.ErrNodeExists.
func (l *Latch) Set(ctx context.Context, n int) error {
	if l.err != nil {
		return l.err
	}
	return l.l.Set(ctx, int64(n))
}

// CountDown counts for this id, and returns the number of counts that are still missing. Nothing changes if the id has
// already counted or the latch is open. With the id "", each call counts; if such a call through a coord.Client fails
// because the response was lost, it may have counted. The error is ErrNotSet if the latch doesn't exist.
func (l *Latch) CountDown(ctx context.Context, id string) (left int, err error) {
	if l.err != nil {
		return 0, l.err
	}
	c, err := l.l.CountDown(ctx, id)
	return int(c.Left()), err
}

// Left returns the number of counts that are still missing, and 0 if the latch is open. The error is ErrNotSet if the
// latch doesn't exist.
func (l *Latch) Left(ctx context.Context) (int, error) {
	if l.err != nil {
		return 0, l.err
	}
	c, err := l.l.Get(ctx, linearizable)
	return int(c.Left()), err
}

// Wait waits until the latch exists and is open. The error is ctx's, or the reason why the Client or Session has ended.
func (l *Latch) Wait(ctx context.Context) error {
	if l.err != nil {
		return l.err
	}
	return traceWait(ctx, l.via, "latch", l.name, func(ctx context.Context) error {
		_, err := l.l.Wait(ctx)
		return err
	})
}

// Delete deletes the latch, so that it can be set again. The error is ErrNotSet if it doesn't exist, or coord.ErrTooLarge
// if it has more counts than one transaction may delete.
func (l *Latch) Delete(ctx context.Context) error {
	if l.err != nil {
		return l.err
	}
	return l.l.Delete(ctx)
}

// ErrNotIn is the error if the session hasn't entered the double barrier, or is no longer in it.
var ErrNotIn error = &coord.Error{Code: op.NotHolder}

// Double is a double barrier for a fixed number of participants, each with its own session. Only one goroutine at a
// time may use it.
type Double struct {
	s    *coord.Session
	name string
	d    *barrier.Double
	err  error
}

// NewDouble returns the double barrier with this name, which is one path segment, for n participants. All must pass the
// same n, which is at least 1. An invalid name or number is reported by Enter.
func NewDouble(s *coord.Session, name string, n int) *Double {
	d, err := barrier.NewDouble(s.Conn(), name, n)
	return &Double{s, name, d, err}
}

// Enter waits until n participants have entered. More than n can enter before the round begins. A participant that
// arrives during a round waits for the next one. If ctx ends first, this one leaves again, in the background if
// need be. The error is coord.ErrNodeExists if the session has already entered, or if the other participants have
// another n. It is ErrNotIn if another client removes the participant.
func (d *Double) Enter(ctx context.Context) error {
	if d.err != nil {
		return d.err
	}
	return traceWait(ctx, d.s, "barrier_enter", d.name, d.enter)
}

func (d *Double) enter(ctx context.Context) error {
	_, err := background.Obtain(ctx, d.s.Conn(), func(ctx context.Context) (*barrier.Double, error) {
		return d.d, d.d.Enter(ctx)
	}, func(ctx context.Context, d *barrier.Double) error { return d.Quit(ctx) })
	return err
}

// Leave waits until all participants have left or their sessions have ended. Call it after Enter has returned nil;
// otherwise, or if another client has removed the participant, the error is ErrNotIn. If ctx ends first, this participant still
// leaves, as soon as the client reaches a member of the cluster. A second call waits again for the same round.
func (d *Double) Leave(ctx context.Context) error {
	if d.err != nil {
		return d.err
	}
	return traceWait(ctx, d.s, "barrier_leave", d.name, d.leave)
}

func (d *Double) leave(ctx context.Context) error {
	return background.Finish(ctx, d.s.Conn(), func(endless context.Context) error {
		err := d.d.Leave(ctx)
		if err != nil && ctx.Err() != nil {
			err = errors.Join(err, d.d.Quit(endless))
		}
		return err
	})
}

// Do enters the barrier, calls f, and leaves. f's context ends with ctx, and when the session is lost or removed from the
// barrier, because the others may then continue without this participant. Do returns the errors of f and of leaving,
// joined.
func (d *Double) Do(ctx context.Context, f func(context.Context) error) (err error) {
	if err := d.Enter(ctx); err != nil {
		return err
	}
	in := hold.Watch(d.s.Conn(), recipe.KindBarrier, d.name, d.d.Lost)
	within, cancel := hold.Within(ctx, in.Context())
	defer cancel()
	defer func() {
		in.Close()
		if left := d.Leave(ctx); left != nil {
			err = errors.Join(err, fmt.Errorf("couldn't wait until the others have left: %w", left))
		}
	}()

	ended, err := background.CountFunction(d.s.Conn())
	if err != nil {
		return err
	}
	defer ended()
	return f(within)
}
