// Package counter has numbers that many clients can change, such as free seats or running jobs.
//
//	seats := counter.New(session, "seats")
//	left, err := seats.AddWithin(ctx, -1, 0, 100)
//
// # Guarantees
//
//   - Each Add takes effect once, or not at all if its error says so. None is lost when others add at the same time.
//     This holds for a coord.Session even if connections or members fail. With a coord.Client, an Add whose answer was
//     lost returns coord.ErrOutcomeUnknown, and may have taken effect.
//   - The result of AddWithin is never outside of its bounds.
//   - Get is linearizable: it returns every change that was acknowledged before.
//
// # Limitations
//
// Each change is based on the previous one, so concurrent changes have to be retried. All clients together can make one
// change in each round trip, which is some hundred per second. To count more frequent events, sum them up in the
// program and add the sum from time to time.
//
// The same counters are available with curl below /v1/counters, and with the command coord counters.
package counter

import (
	"context"
	"iter"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/background"
	"github.com/coord-kv/coord/coord/internal/following"
	"github.com/coord-kv/coord/internal/recipe/counter"
	"github.com/coord-kv/coord/op"
)

// Limit is the highest value, and -Limit the lowest. It is 2^53-1, which JavaScript can represent exactly.
const Limit = counter.Limit

// ErrOutOfBounds is the error if the result would be outside of the bounds or beyond Limit. The counter hasn't changed
// then.
var ErrOutOfBounds = coord.ErrPreconditionFailed

// Via is a *coord.Client or a *coord.Session.
type Via = following.Via

// Counter is a counter. It needs no closing, and is safe for concurrent use.
type Counter struct {
	via Via
	c   *counter.Counter
	err error
}

// New returns the counter with this name, which is one path segment. The value of a counter that doesn't exist is 0. An
// invalid name is reported by the methods.
func New(via Via, name string) *Counter {
	c, err := counter.New(via.Conn(), name)
	return &Counter{via, c, err}
}

// Fenced returns the same counter, whose changes fail with coord.ErrStaleToken if the token is stale. See coord.Fenced.
func (c *Counter) Fenced(t coord.Token) *Counter {
	if c.err != nil {
		return c
	}
	return &Counter{via: c.via, c: c.c.Fenced(t.Check())}
}

// Get returns the value.
func (c *Counter) Get(ctx context.Context) (int64, error) {
	if c.err != nil {
		return 0, c.err
	}
	v, err := c.c.Get(ctx, op.ReadOptions{Level: op.Linearizable})
	return v.N, err
}

// Add adds delta, which may be negative, and returns the new value.
func (c *Counter) Add(ctx context.Context, delta int64) (int64, error) {
	return c.AddWithin(ctx, delta, -Limit, Limit)
}

// AddWithin adds delta and returns the new value. If that would be lower than low or higher than high, nothing changes
// and the error is ErrOutOfBounds. That also holds for a step towards the range, such as from 8 to
// 7 after high was lowered to 5. To allow such a step, pass Limit as high, or -Limit as low.
func (c *Counter) AddWithin(ctx context.Context, delta, low, high int64) (int64, error) {
	return c.change(ctx, func(ctx context.Context) (counter.Value, error) {
		return c.c.Add(ctx, delta, counter.Bounds{Min: low, Max: high})
	})
}

// Set sets the value to n.
func (c *Counter) Set(ctx context.Context, n int64) error {
	_, err := c.change(ctx, func(ctx context.Context) (counter.Value, error) { return c.c.Set(ctx, n) })
	return err
}

// change makes a change. Under contention, f enters and leaves a wait queue, which ctx can't interrupt.
func (c *Counter) change(ctx context.Context, f func(context.Context) (counter.Value, error)) (int64, error) {
	if c.err != nil {
		return 0, c.err
	}
	v, err := background.Obtain(ctx, c.via.Conn(), f, nil)
	return v.N, err
}

// Delete deletes the counter, so that its value is 0. The error is coord.ErrNoNode if it doesn't exist.
func (c *Counter) Delete(ctx context.Context) error {
	if c.err != nil {
		return c.err
	}
	return c.c.Delete(ctx)
}

// Watch yields the current value, and then the new one after each change. If the value changes quickly, it may skip
// values, but always yields the latest one in the end. If it yields an error, that is the last element: ctx's error, or
// the reason why the Client or Session has ended.
func (c *Counter) Watch(ctx context.Context) iter.Seq2[int64, error] {
	if c.err != nil {
		return following.None[int64](c.err)
	}
	return following.Seq(ctx, c.via.Conn(), c.c.Watch(), func(v counter.Value) int64 { return v.N })
}
