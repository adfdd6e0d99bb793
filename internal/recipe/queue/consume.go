package queue

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/coord-kv/coord/op"
)

// Consume is the loop of a worker in one session. It calls receive whenever a slot is free, and passes each item to process in a
// goroutine of its own. It ends with ctx or at the first error of either function, waits for the calls of process, and returns
// the reason. receive must pass its context on to Receive or TryReceive.
//
// A failed job is no error of process, but an item that couldn't be acknowledged or returned is: only the end of the session
// frees it.
func Consume[T any](ctx context.Context, slots *Slots, receive func(context.Context) (T, error), process func(T, *Slot) error) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var jobs sync.WaitGroup
	defer jobs.Wait()
	for ctx.Err() == nil {
		slot, err := slots.take(ctx)
		if err != nil {
			stop(err)
			break
		}
		x, err := receive(context.WithValue(ctx, slotKey{}, slot))
		switch {
		case errors.Is(err, errSecondLast):
			slot.done()
			slots.awaitLast(ctx)
		case err != nil:
			slot.done()
			stop(err)
		default:
			jobs.Go(func() {
				defer slot.done()
				if err := process(x, slot); err != nil && !is(err, op.NotHolder) {
					stop(err)
				}
			})
		}
	}
	return context.Cause(ctx)
}

// Permanent reports whether a worker would get the same error in a new session.
func Permanent(err error) bool {
	return slices.ContainsFunc([]op.Code{op.Denied, op.Unauthenticated, op.BadPath, op.BadRequest}, func(c op.Code) bool { return is(err, c) })
}
