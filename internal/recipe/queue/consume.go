package queue

import (
	"context"
	"slices"
	"sync"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/op"
)

// maxPipelined limits the receipts that a worker has in progress. Their stored results take a third of the default
// Limits.SessionResults at most.
const maxPipelined = 64

// Receiver receives an item on these terms. It returns the item as the worker's jobs need it, and its Delivery.
type Receiver[T any] func(context.Context, Terms) (T, *Delivery, error)

func (r Receiver[T]) receiver() Receiver[T] { return r }

// Source is a Receiver, or a type that embeds one. The Go client's Queue does, so that the commands can pass it to Consume although
// its exported methods have no Terms.
type Source[T any] interface{ receiver() Receiver[T] }

// Consume is the loop of a worker in one session. It receives an item whenever a slot is free, and passes it to process in a
// goroutine of its own. It ends with ctx or at the first error of a receipt or of process, waits for the calls of process, and
// returns the reason. After the first successful receipt, receipts may overlap.
//
// Each round takes a free slot for the main receipt, which runs in the loop. If the previous main receipt has left items behind, extra
// receipts for the other free slots run beside it. Only the main receipt waits for an item, so an idle worker has one place in the wait
// queue. Only it takes a last attempt, so two can't arrive at once.
//
// A failed job is no error of process, but an item that couldn't be acknowledged or returned is: only the end of the session
// frees it.
func Consume[T any](ctx context.Context, slots *Slots, from Source[T], process func(T, *Slot) error) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var jobs sync.WaitGroup
	defer jobs.Wait()
	receive := from.receiver()
	// work processes the result of a receipt, and frees its slot.
	work := func(slot *Slot, x T, err error) {
		defer slot.done()
		if err == nil {
			err = recipe.Unless(process(x, slot), op.NotHolder)
		}
		if err != nil && err != ErrEmpty { // errors.Is would match any no_node
			stop(err)
		}
	}
	for backlog := 0; ctx.Err() == nil; {
		slot, err := slots.take(ctx)
		if err != nil {
			stop(err)
			break
		}
		for _, extra := range slots.takeExtras(min(backlog, maxPipelined) - 1) {
			jobs.Go(func() {
				x, _, err := receive(ctx, Terms{NoLastUntil: context.Background()})
				work(extra, x, err)
			})
		}
		x, d, err := receive(ctx, Terms{Wait: true, NoLastUntil: slots.last})
		if err != nil {
			slot.done()
			stop(err)
			break
		}
		if queuenode.IsLast(d.Attempts, d.most) {
			slots.last, slot.endLast = context.WithCancel(context.Background())
		}
		backlog = d.left
		jobs.Go(func() { work(slot, x, nil) })
	}
	return context.Cause(ctx)
}

// Permanent reports whether a worker would get the same error in a new session.
func Permanent(err error) bool {
	return slices.ContainsFunc([]op.Code{op.Denied, op.Unauthenticated, op.BadPath, op.BadRequest}, func(c op.Code) bool { return is(err, c) })
}
