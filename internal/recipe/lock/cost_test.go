package lock

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// most is the maximum number of nodes that one participant may read, independent of the number of participants: the
// start of a long wait queue, and the history.
const most = fullListing + 5*keepRecords

// crowd has many participants of one lock or election.
type crowd struct {
	*world
	t     *testing.T
	conns []*conn
	got   []func(context.Context) error // releases what a participant has; nil while it waits
	errs  []error
}

func newCrowd(t *testing.T, n int, take func(context.Context, *conn, int) (func(context.Context) error, error)) *crowd {
	c := &crowd{newWorld(t), t, make([]*conn, n), make([]func(context.Context) error, n), make([]error, n)}
	for i := range n {
		own := c.open()
		c.spawn(fmt.Sprint(i), func(ctx context.Context, task *task) {
			defer stopped()
			c.conns[i] = own.as(task)
			c.got[i], c.errs[i] = take(ctx, c.conns[i], i)
			task.pause(func() bool { return c.got[i] == nil })
		})
		c.settle(i)
	}
	return c
}

// settle runs one participant until it waits.
func (c *crowd) settle(i int) {
	for c.tasks[i].runnable() {
		c.tasks[i].advance()
	}
}

// spent returns the highest number of nodes that a participant has read since the last call.
func (c *crowd) spent() (nodes int) {
	for _, x := range c.conns {
		nodes, x.nodes = max(nodes, x.nodes), 0
	}
	return nodes
}

func (c *crowd) check(what string) {
	c.t.Helper()
	if n := c.spent(); n > most {
		c.t.Errorf("%s: one of %d participants has read %d nodes", what, len(c.conns), n)
	}
}

// TestManyWaiters checks that no participant reads the whole wait queue when it arrives, leaves, fails to get the lock,
// gets it or releases it.
func TestManyWaiters(t *testing.T) {
	testenv.Long(t)
	const n = 1000
	for name, spec := range map[string]Spec{
		"exclusive": {}, "write": {Mode: Write}, "semaphore": {Mode: Slot, Slots: 3},
	} {
		t.Run(name, func(t *testing.T) {
			spec.Name = "x"
			var w *world
			c := newCrowd(t, n, func(ctx context.Context, conn *conn, _ int) (func(context.Context) error, error) {
				w = conn.w
				spec.Rand = w
				l, err := NewLock(conn, spec)
				if err != nil {
					return nil, err
				}
				g, err := l.Acquire(ctx)
				if err != nil {
					return nil, err
				}
				return func(ctx context.Context) error { // like a program that has stored only the token
					g, err := Held(ctx, conn, "x", g.Token)
					if err != nil {
						return err
					}
					return g.Release(ctx)
				}, nil
			})
			c.check("coming")
			for i := n - 200; i < n; i++ {
				c.tasks[i].cancel()
				c.settle(i)
				var busy *HeldError
				if !errors.As(c.errs[i], &busy) || busy.Info == nil || len(busy.Info.Holders) != 1 || busy.Info.Waiting() < n/2 {
					t.Fatalf("giving up: %v", c.errs[i])
				}
			}
			c.check("giving up")
			for i := range 200 {
				c.conns[i].task, c.steps = nil, 0
				if err := c.got[i](t.Context()); err != nil {
					t.Fatalf("participant %d: %v", i, err)
				}
				c.run(nil, nil)
				if i > 5 && c.steps > 20 {
					t.Fatalf("the end of one grant wakes many: %d steps", c.steps)
				}
			}
			c.check("passing the lock on")
		})
	}
}

// TestManyCandidates checks that no candidate reads all others when it arrives, leads or withdraws.
func TestManyCandidates(t *testing.T) {
	testenv.Long(t)
	const n = 1000
	c := newCrowd(t, n, func(ctx context.Context, conn *conn, i int) (func(context.Context) error, error) {
		e, err := NewElection(conn, Candidacy{Name: "x", Priority: min(i, 1) - 1, Rand: conn.w})
		if err != nil {
			return nil, err
		}
		if _, err := e.Campaign(ctx); err != nil {
			return nil, err
		}
		return func(ctx context.Context) error {
			t, err := InTerm(ctx, conn, "x", 0)
			if err != nil {
				return err
			}
			return t.Resign(ctx)
		}, nil
	})
	c.check("coming")
	for i := n - 200; i < n; i++ {
		c.tasks[i].cancel()
		c.settle(i)
		if !errors.Is(c.errs[i], &op.Error{Code: op.LockHeld}) {
			t.Fatalf("withdrawing: %v", c.errs[i])
		}
	}
	c.check("withdrawing")
	for i := range 200 {
		c.conns[i].task = nil
		if c.got[i] == nil {
			t.Fatalf("candidate %d doesn't lead: %v", i, c.errs[i])
		}
		if err := c.got[i](t.Context()); err != nil {
			t.Fatalf("candidate %d: %v", i, err)
		}
		c.run(nil, nil)
	}
	c.check("leading")
}

// TestHistoryOfExpiredHolders checks that the history is limited even if all sessions expire and many participants have
// waited.
func TestHistoryOfExpiredHolders(t *testing.T) {
	w := newWorld(t)
	for range 30 * keepRecords {
		c := w.open()
		l, err := NewLock(c, Spec{Name: "x", Rand: w})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := l.Acquire(t.Context()); err != nil {
			t.Fatal(err)
		}
		w.expire(c.id)
	}
	res := w.machine.View().Read(&op.Exists{Path: historyOf("/locks/x")}, nil)
	if n := res.Stat.NumChildren; n > 10*keepRecords {
		t.Errorf("%d records are kept of %d holders", n, 30*keepRecords)
	}
}
