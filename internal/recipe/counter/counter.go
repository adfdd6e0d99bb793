// Package counter is a number that many clients can change: a node whose data is the number in decimal.
//
// Guarantees: each Add takes effect once, or not at all if its error says so. None is lost when others add at the same
// time. The result of an Add is never outside of its bounds. A read has the requested consistency level.
//
// Limitations: many clients at once are slow. Each change is based on the previous one, so concurrent changes have to
// be retried, and after several attempts the clients wait for each other. All clients together then make one change in
// each round trip.
package counter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/attempt"
	"github.com/coord-kv/coord/internal/recipe/follow"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Dir is the directory of all counters.
const Dir = "/counters"

// Limit is the highest value, and -Limit the lowest. All JSON parsers can represent the numbers in between exactly.
const Limit = 1<<53 - 1

// Counter is a counter. It can be used by several goroutines.
type Counter struct {
	conn   recipe.Conn
	path   string
	fences []op.Op
}

// New returns the counter with this name, which is one path segment. It needs no session. The error is bad_path.
func New(c recipe.Conn, name string) (*Counter, error) {
	if err := recipe.CheckName(name); err != nil {
		return nil, err
	}
	return &Counter{conn: c, path: op.Join(Dir, name)}, nil
}

// Fenced returns the same counter, whose changes fail unless the check holds.
func (c *Counter) Fenced(check op.Op) *Counter {
	return &Counter{c.conn, c.path, append(slices.Clip(c.fences), check)}
}

// Bounds limit the result of an Add.
type Bounds struct{ Min, Max int64 }

// Any allows all values.
var Any = Bounds{-Limit, Limit}

// Value is the value of a counter.
type Value struct {
	N    int64
	Zxid op.Zxid // of the state that was read
	Stat op.Stat // of the counter's node; zero if the node doesn't exist, which means the value 0
}

// Get reads the value. It is 0 if the counter doesn't exist. If the node's data isn't a number, the error is
// bad_request.
func (c *Counter) Get(ctx context.Context, o op.ReadOptions) (Value, error) {
	res, err := c.conn.Read(ctx, &op.Get{Path: c.path}, o)
	if e, ok := errors.AsType[*op.Error](err); ok && e.Code == op.NoNode {
		return Value{Zxid: e.Zxid}, nil
	}
	if err != nil {
		return Value{}, err
	}
	return c.value(res.Data, res.Stat, res.Zxid)
}

func (c *Counter) value(data []byte, stat *op.Stat, at op.Zxid) (Value, error) {
	n, err := strconv.ParseInt(string(data), 10, 64)
	if err != nil || n < -Limit || n > Limit {
		return Value{}, op.Errorf(op.BadRequest, "%s isn't a counter: its data is %.32q", c.path, data)
	}
	return Value{n, at, *stat}, nil
}

// Add adds delta and returns the new value. If that is outside of the bounds, nothing changes and the error is
// precondition_failed.
func (c *Counter) Add(ctx context.Context, delta int64, b Bounds) (Value, error) {
	b.Min, b.Max = max(b.Min, -Limit), min(b.Max, Limit)
	delta = max(min(delta, 4*Limit), -4*Limit) // far outside of all bounds, but without an overflow
	return c.change(ctx, func(n int64) (int64, error) {
		if n+delta > b.Max || n+delta < b.Min {
			return n, c.outOfBounds(n, delta, b)
		}
		return n + delta, nil
	})
}

// outOfBounds returns the refusal to add delta to n.
func (c *Counter) outOfBounds(n, delta int64, b Bounds) error {
	detail := fmt.Sprintf("the value is %d, and adding %d would leave the range from %d to %d", n, delta, b.Min, b.Max)

	// After a limit has changed, even a step towards the range is refused, so waiting doesn't help.
	const outside = "the value is %d, and after adding %d it would still be %s of %d; add without that bound, or set the counter"
	switch {
	case delta < 0 && n+delta > b.Max:
		detail = fmt.Sprintf(outside, n, delta, "above the maximum", b.Max)
	case delta > 0 && n+delta < b.Min:
		detail = fmt.Sprintf(outside, n, delta, "below the minimum", b.Min)
	}
	return &op.Error{Code: op.PreconditionFailed, Outcome: op.Refused, Path: c.path, Detail: detail}
}

// Set sets the value to n.
func (c *Counter) Set(ctx context.Context, n int64) (Value, error) {
	if n < -Limit || n > Limit {
		return Value{}, op.Errorf(op.BadRequest, "a counter must be within ±(2^53-1), not %d", n)
	}
	return c.change(ctx, func(int64) (int64, error) { return n, nil })
}

func (c *Counter) change(ctx context.Context, f func(int64) (int64, error)) (Value, error) {
	res, err := attempt.InTurn(ctx, c.conn, c.path, func() ([]op.Op, error) {
		was, err := c.Get(ctx, op.ReadOptions{Level: op.Linearizable})
		if err != nil {
			return nil, err
		}
		n, err := f(was.N)
		if err != nil {
			return nil, attempt.Refuse(err)
		}
		return append(slices.Clip(c.fences), c.put(was, n), &op.Get{Path: c.path}), nil
	})
	if err != nil {
		return Value{}, err
	}
	now := &res.Results[len(c.fences)+1]
	return c.value(now.Data, now.Stat, res.Zxid)
}

func (c *Counter) put(was Value, n int64) op.Op {
	// Recognised by treefile/recognise.go.
	data := strconv.AppendInt(nil, n, 10)
	if was.Stat.Czxid == 0 {
		return &op.Create{Path: c.path, Data: data, Parents: true}
	}
	return &op.Set{Path: c.path, Data: data, If: op.Cond{Version: was.Stat.Version, Mzxid: was.Stat.Mzxid}}
}

// Delete deletes the counter, so that its value is 0. The error is no_node if it doesn't exist.
func (c *Counter) Delete(ctx context.Context) error {
	var o op.Op = &op.Delete{Path: c.path, If: op.Always}
	if c.fences != nil {
		o = &op.Txn{If: c.fences, Then: []op.Op{o}}
	}
	_, err := c.conn.Do(recipe.Finishing(ctx), o)
	return err
}

// Watch returns a Follower of the value.
func (c *Counter) Watch() *follow.Follower[Value] {
	return follow.New(c.conn, c.Filter(), func(ctx context.Context, o op.ReadOptions) (Value, op.Zxid, error) {
		v, err := c.Get(ctx, o)
		return v, v.Zxid, err
	})
}

// Filter matches all changes of the counter.
func (c *Counter) Filter() watch.Filter { return watch.Filter{Path: c.path, Scope: watch.Exact} }
