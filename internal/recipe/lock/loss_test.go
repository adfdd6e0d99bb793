package lock

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// TestOnlyLeaderIsAskedToResign: a transfer writes to the leader's node, which ends Term.Lost. A
// write ends no other wait, and neither does a gap in the events, after which the node is read.
func TestOnlyLeaderIsAskedToResign(t *testing.T) {
	for _, x := range []struct {
		method  string
		written bool
		want    error // context.Canceled if it waits until the test cancels it
	}{
		{"Term.Lost", true, ErrHandover},
		{"Term.Lost", false, context.Canceled},
		{"Term.Over", true, context.Canceled},
		{"Term.Over", false, context.Canceled},
		{"Grant.Lost", true, context.Canceled},
		{"Grant.Lost", false, context.Canceled},
	} {
		for _, gap := range []bool{false, true} {
			call := fmt.Sprintf("%s (node written: %t, events missed: %t)", x.method, x.written, gap)
			w := newWorld(t)

			holder := w.spawn("holder", func(ctx context.Context, task *task) {
				defer stopped()
				path, wait, err := holdFor(ctx, w.open().as(task), x.method)
				if err != nil {
					t.Errorf("%s: acquiring returns %v, want no error", call, err)
					return
				}

				if x.written {
					w.apply(&op.Request{Op: &op.Set{Path: path, If: op.Always}}, 0)
				}
				if gap {
					w.apply(&op.Request{Op: &op.Create{Path: "/other"}}, 0)
					w.history = watch.New(watch.Limits{}, nil, 0, w.machine.Zxid())
				}

				err = wait(ctx)
				if !errors.Is(err, x.want) {
					t.Errorf("%s = %v, want %v", call, err, x.want)
				}
			})

			w.run(nil, nil)
			if waits, want := !holder.done, x.want == context.Canceled; waits != want {
				t.Errorf("%s is waiting before the cancellation: %t, want %t", call, waits, want)
			}

			holder.cancel()
			w.run(nil, nil)
			if !holder.done {
				t.Errorf("%s is waiting after the cancellation, want %v", call, x.want)
			}
		}
	}
}

// holdFor acquires a lock or a term, and returns its node and the named method.
func holdFor(ctx context.Context, c *conn, method string) (path string, wait func(context.Context) error, _ error) {
	if method == "Grant.Lost" {
		l, err := NewLock(c, Spec{Name: "x", Rand: c.w})
		if err != nil {
			return "", nil, err
		}
		g, err := l.Acquire(ctx)
		if err != nil {
			return "", nil, err
		}
		return g.Path, g.Lost, nil
	}

	e, err := NewElection(c, Candidacy{Name: "x", ID: "ann", Rand: c.w})
	if err != nil {
		return "", nil, err
	}
	term, err := e.Campaign(ctx)
	if err != nil {
		return "", nil, err
	}

	if method == "Term.Over" {
		return term.Path, term.Over, nil
	}
	return term.Path, term.Lost, nil
}
