package queue

import (
	"context"
	"slices"
	"sync"

	"github.com/coord-kv/coord/op"
)

// Consume is the loop of a worker in one session. It calls receive whenever fewer than n jobs are running, and passes each item
// to process in a goroutine of its own. It ends with ctx or at the first error of either function, waits for the running jobs,
// and returns the reason.
//
// A failed job is no error of process, but an item that couldn't be acknowledged or returned is: only the end of the session
// frees it.
func Consume[T any](ctx context.Context, n int, receive func(context.Context) (T, error), process func(T) error) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var jobs sync.WaitGroup
	defer jobs.Wait()
	running := make(chan struct{}, n)
	for {
		select {
		case running <- struct{}{}:
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		x, err := receive(ctx)
		if err != nil {
			stop(err)
			continue
		}
		jobs.Go(func() {
			if err := process(x); err != nil && !is(err, op.NotHolder) {
				stop(err)
			}
			<-running
		})
	}
}

// Permanent reports whether a worker would get the same error in a new session.
func Permanent(err error) bool {
	return slices.ContainsFunc([]op.Code{op.Denied, op.Unauthenticated, op.BadPath, op.BadRequest}, func(c op.Code) bool { return is(err, c) })
}
