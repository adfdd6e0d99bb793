package handler

import (
	"context"
	"errors"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/internal/recipe/barrier"
	"github.com/coord-kv/coord/op"
)

// The functions that answer requests about barriers and latches.
var (
	ListBarriers = listNames(barrier.Dir, func(n spec.Names) spec.Barriers { return spec.Barriers(n) })
	CloseBarrier = on(barrier.New, closeBarrier)
	LiftBarrier  = on(barrier.New, liftBarrier)

	ListLatches = listNames(barrier.LatchesDir, func(n spec.Names) spec.Latches { return spec.Latches(n) })
	SetLatch    = on(barrier.NewLatch, setLatch)
	CountDown   = on(barrier.NewLatch, countDown)
	DeleteLatch = on(barrier.NewLatch, deleteNamed[*barrier.Latch]("latch"))
)

// AwaitBarrier waits until a barrier is lifted.
func AwaitBarrier(ctx context.Context, x Request, in *spec.AwaitNamed) (lifted bool, err error) {
	b, err := barrier.New(x, in.Name)
	if err == nil {
		err = b.Wait(ctx)
	}
	return err == nil, err
}

// ReadBarrier answers spec.AwaitBarrier.
func ReadBarrier(ctx context.Context, x Request, in *spec.AwaitNamed, lifted bool) (*spec.Barrier, error) {
	b, err := barrier.New(x, in.Name)
	if err != nil {
		return nil, err
	}
	closed, _, err := b.Closed(ctx, op.ReadOptions{Level: op.Linearizable})
	closed = closed && !lifted
	if err == nil && closed && in.Wait != nil {
		return nil, stillClosed("the barrier %s is still closed", in.Name)
	}
	return &spec.Barrier{Barrier: in.Name, Closed: closed}, err
}

// stillClosed returns the error of a wait that has ended in vain. With a status of success, a
// script that checks only the status would pass.
func stillClosed(format string, args ...any) error {
	e := op.Errorf(op.StillClosed, format, args...)
	e.Outcome = op.Decided
	return e
}

func closeBarrier(ctx context.Context, x Request, b *barrier.Barrier, in *spec.Named) (*spec.Barrier, error) {
	return changedBarrier(x, in.Name, true, b.Close(ctx))
}

func liftBarrier(ctx context.Context, x Request, b *barrier.Barrier, in *spec.Named) (*spec.Barrier, error) {
	return changedBarrier(x, in.Name, false, b.Lift(ctx))
}

func changedBarrier(x Request, name string, closed bool, err error) (*spec.Barrier, error) {
	if err != nil {
		return nil, err
	}
	x.Saw(0) // also if there was nothing to do
	return &spec.Barrier{Barrier: name, Closed: closed}, nil
}

// ReadRound answers spec.ReadRound.
func ReadRound(ctx context.Context, x Request, in *spec.Named) (*spec.Round, error) {
	d, err := barrier.NewDouble(x, in.Name, 1)
	if err != nil {
		return nil, err
	}
	r, _, err := d.Read(ctx, op.ReadOptions{})
	return &spec.Round{Barrier: in.Name, Members: r.Members, Round: r.ID}, err
}

// EnterBarrier answers spec.EnterBarrier.
func EnterBarrier(ctx context.Context, x Acquirer, in *spec.Entering) (*spec.Entered, *Held, error) {
	d, err := barrier.NewDouble(x, in.Name, in.Count)
	if err == nil {
		err = d.EnterOrResume(ctx, func(path string, begun bool) error {
			if begun && !in.Hold { // the client may have got the first response, so this request must not withdraw the node
				return x.Adopt(ctx, path, true)
			}
			_, err := x.Do(x.Context(), &op.Adopt{Path: path})
			return err
		})
	}
	if ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		e := op.Errorf(op.Timeout, "%d were not there in time; this one isn't in any more", in.Count)
		e.Outcome, err = op.Decided, e
	}
	if err != nil {
		return nil, nil, err
	}
	token, err := d.Token(x.Context())
	if err != nil {
		return nil, nil, err
	}
	path := d.Paths()[0]
	lease, err := x.Grant(URLs{Token: token, Node: path, Release: spec.LeaveBarrier.URL(in.Name)})
	return &spec.Entered{Barrier: in.Name, Count: in.Count, Token: token, Lease: lease}, &Held{
		Path: path, Created: token, Lost: d.Lost, Release: d.Quit,
	}, err
}

// LeaveBarrier leaves a double barrier and waits until all members have left, or until ctx ends.
func LeaveBarrier(ctx context.Context, x Acquirer, in *spec.AwaitNamed) (*spec.Left, error) {
	d, err := barrier.NewDouble(x, in.Name, 1)
	if err != nil {
		return nil, err
	}

	r, err := release(x.Context(), x, &grantKind{
		dir: op.Join(barrier.DoublesDir, in.Name), nodes: d.Paths(),
		end: func(token op.Zxid) (released, error) {
			if token != 0 {
				if err := d.Expect(x.Context(), token); err != nil {
					return released{}, err
				}
			}

			err := d.Leave(ctx)
			if ctx.Err() != nil && errors.Is(err, ctx.Err()) { // the client may wait again
				return released{waiting: true}, d.Quit(x.Context())
			}
			return released{}, err
		},
	}, in.Token)
	switch {
	case err != nil:
		return nil, err
	case r.waiting:
		return nil, stillClosed("this participant has left the barrier %s, but others are still in it", in.Name)
	case r.givenUp:
		return nil, &op.Error{
			Code: op.Denied, Outcome: op.Decided, Path: op.Join(barrier.DoublesDir, in.Name),
			Detail: "this participant has left the barrier, but has no permission to wait for the others",
		}
	}
	return &spec.Left{Barrier: in.Name, Left: true, Over: true}, nil
}

// AwaitLatch waits until a latch is open.
func AwaitLatch(ctx context.Context, x Request, in *spec.AwaitNamed) (barrier.Count, error) {
	l, err := barrier.NewLatch(x, in.Name)
	if err != nil {
		return barrier.Count{}, err
	}
	return l.Wait(ctx)
}

// ReadLatch answers spec.AwaitLatch.
func ReadLatch(ctx context.Context, x Request, in *spec.AwaitNamed, awaited barrier.Count) (*spec.Latch, error) {
	l, err := barrier.NewLatch(x, in.Name)
	if err != nil {
		return nil, err
	}
	n, err := l.Get(ctx, op.ReadOptions{Level: op.Linearizable})
	if awaited.Open() && !n.Open() { // it has been deleted since
		return latchOf(in.Name, awaited), nil
	}
	if err != nil {
		return nil, notSet(err, in.Name)
	}
	if !n.Open() && in.Wait != nil {
		return nil, stillClosed("the latch %s is still closed, with %d of %d left", in.Name, n.Left(), n.Of)
	}

	out := latchOf(in.Name, n)
	out.Counted, _, err = l.Counted(ctx, "", op.ReadOptions{Level: op.Eventual, MinZxid: n.Zxid})
	return out, err
}

func latchOf(name string, n barrier.Count) *spec.Latch {
	return &spec.Latch{Latch: name, Count: n.Of, Left: n.Left(), Open: n.Open()}
}

func notSet(err error, name string) error {
	return errcode.Explain(err, op.NoNode, "the latch %s is not set", name)
}

func setLatch(ctx context.Context, x Request, l *barrier.Latch, in *spec.LatchCount) (*spec.Latch, error) {
	if err := l.Set(ctx, in.Count); err != nil {
		return nil, notSet(err, in.Name)
	}
	n, err := l.Get(ctx, op.ReadOptions{Level: op.Eventual})
	return changedLatch(x, in.Name, n, err)
}

// countDown counts for an ID, or without one for this request.
func countDown(ctx context.Context, x Request, l *barrier.Latch, in *spec.Countdown) (*spec.Latch, error) {
	n, err := l.CountDown(ctx, in.ID)
	return changedLatch(x, in.Name, n, err)
}

func changedLatch(x Request, name string, n barrier.Count, err error) (*spec.Latch, error) {
	if err != nil {
		return nil, notSet(err, name)
	}
	x.Saw(n.Zxid) // also if there was nothing to do
	return latchOf(name, n), nil
}
