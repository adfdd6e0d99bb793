// Package deadline limits how long a request may wait.
//
// A context of the standard library with a timeout does the same, but creating and cancelling it takes longer than most
// reads, because it is registered with its parent. A [Context] has no timer until its Done channel is used. Code that
// waits with [Ends] never starts it.
package deadline

import (
	"context"
	"sync"
	"time"
)

// Context is a context that ends with its parent, or when the limit has passed since it was first used for waiting. It
// is safe for concurrent use.
type Context struct {
	parent context.Context
	limit  time.Duration

	first sync.Once
	until time.Time // set by first

	begin sync.Once
	timed context.Context // set by begin, like stop
	stop  context.CancelFunc
}

var _ context.Context = (*Context)(nil)

// New returns a context that ends with parent or after limit. Call End when it is no longer needed.
func New(parent context.Context, limit time.Duration) *Context {
	return &Context{parent: parent, limit: limit}
}

// Ends returns channels for a select that waits until ctx ends: it ends when either of them is ready. late may be nil.
// They are valid until ctx.End is called.
func Ends(ctx context.Context) (done <-chan struct{}, late <-chan time.Time) {
	if c, ok := ctx.(*Context); ok {
		return c.parent.Done(), time.After(time.Until(c.end()))
	}
	return ctx.Done(), nil
}

// Deadline returns the latest time when ctx ends, if there is one. For a [Context], it doesn't start a timer.
func Deadline(ctx context.Context) (end time.Time, known bool) {
	c, ok := ctx.(*Context)
	if !ok {
		return ctx.Deadline()
	}
	if parent, ok := c.parent.Deadline(); ok && parent.Before(c.end()) {
		return parent, true
	}
	return c.end(), true
}

// end returns the time when the limit is reached.
func (c *Context) end() time.Time {
	c.first.Do(func() { c.until = time.Now().Add(c.limit) })
	return c.until
}

func (c *Context) running() context.Context {
	c.begin.Do(func() { c.timed, c.stop = context.WithDeadline(c.parent, c.end()) })
	return c.timed
}

// over is a context that has already ended.
var over = func() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}()

// End ends the context and stops its timer.
func (c *Context) End() {
	c.begin.Do(func() { c.timed, c.stop = over, func() {} })
	c.stop()
}

// Deadline returns the time when the context ends.
func (c *Context) Deadline() (time.Time, bool) { return c.running().Deadline() }

// Done returns a channel that is closed when the context ends.
func (c *Context) Done() <-chan struct{} { return c.running().Done() }

// Err returns why the context has ended, or nil.
func (c *Context) Err() error { return c.running().Err() }

// Value returns the parent's value for key.
func (c *Context) Value(key any) any { return c.running().Value(key) }
