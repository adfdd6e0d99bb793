package queue

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/coord-kv/coord/op"
)

// maxPipelined limits the receipts that a worker has in progress. Their stored results take a third of the default
// Limits.SessionResults at most.
const maxPipelined = 64

// Consume is the loop of a worker in one session. It calls receive whenever a slot is free, and passes each item to process in a
// goroutine of its own. It ends with ctx or at the first error of either function, waits for the calls of process, and returns
// the reason. receive must pass its context on to Receive or TryReceive. After its first success, calls of receive may overlap.
//
// One main receipt runs at a time. If the previous one has left items behind, extra receipts for the other free slots run beside it.
// Only the main receipt waits for an item, so an idle worker has one place in the wait queue. Only it takes a last attempt, so two
// can't arrive at once.
//
// A failed job is no error of process, but an item that couldn't be acknowledged or returned is: only the end of the session
// frees it.
func Consume[T any](ctx context.Context, slots *Slots, receive func(context.Context) (T, error), process func(T, *Slot) error) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var jobs sync.WaitGroup
	defer jobs.Wait()
	// fill receives an item for a slot, and starts its job.
	fill := func(slot *Slot) error {
		x, err := receive(context.WithValue(ctx, slotKey{}, slot))
		if err != nil {
			slot.done()
			return err
		}
		jobs.Go(func() {
			defer slot.done()
			if err := process(x, slot); err != nil && !is(err, op.NotHolder) {
				stop(err)
			}
		})
		return nil
	}
	for backlog := 0; ctx.Err() == nil; {
		slot, err := slots.take(ctx)
		if err != nil {
			stop(err)
			break
		}
		for _, extra := range slots.takeExtras(min(backlog, maxPipelined) - 1) {
			jobs.Go(func() {
				if err := fill(extra); err != nil && !errors.Is(err, ErrEmpty) && !errors.Is(err, errSecondLast) {
					stop(err)
				}
			})
		}
		switch err := fill(slot); {
		case errors.Is(err, errSecondLast):
			slots.awaitLast(ctx)
		case err != nil:
			stop(err)
		}
		backlog = slot.backlog()
	}
	return context.Cause(ctx)
}

// Permanent reports whether a worker would get the same error in a new session.
func Permanent(err error) bool {
	return slices.ContainsFunc([]op.Code{op.Denied, op.Unauthenticated, op.BadPath, op.BadRequest}, func(c op.Code) bool { return is(err, c) })
}
