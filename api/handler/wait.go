package handler

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// The time that a client is willing to wait ends only a wait for events. A read or write that is in progress then goes on, and has its
// own timeout. If it were interrupted, nothing would show whether the cluster is healthy: an error would be wrong for an idle queue,
// and "no item" would be wrong during an outage.

var errWaitOver = fmt.Errorf("the time to wait is over: %w", context.DeadlineExceeded)

// waitKey marks the contexts of Within.
type waitKey struct{}

// Within returns the context of a recipe that may wait for that long, or AsLongAsConnected.
func Within(ctx context.Context, wait time.Duration) (context.Context, context.CancelFunc) {
	if wait == AsLongAsConnected {
		return context.WithCancel(ctx)
	}
	return context.WithTimeoutCause(context.WithValue(ctx, waitKey{}, true), wait, errWaitOver)
}

func waitIsOver(ctx context.Context) bool { return context.Cause(ctx) == errWaitOver }

// unlessOver returns err, or nil if it only says that ctx has ended.
func unlessOver(ctx context.Context, err error) error {
	if ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		return nil
	}
	return err
}

// step returns the context of one read or write.
func (c *Conn) step(ctx context.Context) (context.Context, context.CancelFunc) {
	if ctx.Value(waitKey{}) == nil || (ctx.Err() != nil && !waitIsOver(ctx)) {
		return context.WithTimeout(ctx, c.Timeout)
	}
	step, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.Timeout)
	stop := context.AfterFunc(ctx, func() {
		if !waitIsOver(ctx) {
			cancel()
		}
	})
	return step, func() {
		stop()
		cancel()
	}
}
