package lock

import (
	"context"
	"errors"
	"fmt"
	"slices"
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

// TestManyHolders checks that no holder reads the others, or all of their records, when it arrives,
// renews or releases, and that the releases leave a short history.
func TestManyHolders(t *testing.T) {
	const n = 2 * most
	for name, c := range map[string]struct {
		spec       Spec
		oneSession bool
		byToken    bool // as over HTTP; the Go client keeps its Grant
	}{
		"readers":                {spec: Spec{Mode: Read}, byToken: true},
		"readers of one session": {spec: Spec{Mode: Read}, byToken: true, oneSession: true},
		"readers in Go":          {spec: Spec{Mode: Read}},
		"semaphore":              {spec: Spec{Mode: Slot, Slots: n}, byToken: true},
	} {
		t.Run(name, func(t *testing.T) {
			w, ctx := newWorld(t), t.Context()
			conns, grants := slices.Repeat([]*conn{w.open()}, n), make([]*Grant, n)
			each := func(what string, f func(i int) error) {
				for i := range n {
					conns[i].nodes = 0
					if err := f(i); err != nil || conns[i].nodes > 2*most {
						t.Fatalf("%s: holder %d of %d has read %d nodes, and got the error %v", what, i, n, conns[i].nodes, err)
					}
				}
			}

			each("acquiring", func(i int) error {
				if !c.oneSession {
					conns[i] = w.open()
				}
				c.spec.Name, c.spec.Owner = "x", fmt.Sprint(i)
				l, err := NewLock(conns[i], c.spec)
				if err == nil {
					grants[i], err = l.Try(ctx)
				}
				return err
			})
			acquired := op.Time(w.machine.Zxid()) // the world's wall clock is its zxid
			each("renewing", func(i int) error {
				_, err := AllHeld(ctx, conns[i], "x", grants[i].Token)
				return err
			})
			each("releasing", func(i int) error {
				if !c.byToken {
					return grants[i].Release(ctx)
				}
				_, err := Release(ctx, conns[i], "x", grants[i].Token)
				return err
			})

			if res := w.machine.View().Read(&op.Exists{Path: historyOf("/locks/x")}, nil); res.Stat.NumChildren > 4*keepRecords {
				t.Errorf("%d records are kept of %d holders", res.Stat.NumChildren, n)
			}
			info, err := Inspect(ctx, conns[0], "x")
			if err != nil || len(info.History) == 0 {
				t.Fatalf("Inspect returns %+v, %v; want past holders", info, err)
			}
			for _, h := range info.History {
				if h.Since > acquired || h.Until < acquired {
					t.Fatalf("past holder %s: from %d until %d, want a time around %d", h.Owner, h.Since, h.Until, acquired)
				}
			}
		})
	}
}

// TestLongHistory: wherever the numbers of a history have gaps, its latest records are found
// without reading all others.
func TestLongHistory(t *testing.T) {
	for _, runs := range [][]int{ // the numbers of records and of gaps, in turns
		{3000}, {3000, 100_000}, {3000, 100_000, 1}, {3000, 500, 30, 5000, 30}, {300, 2_100_000_000, 3000},
	} {
		w, history := newWorld(t), historyOf("/locks/x")
		c := w.open()
		var want []string
		for i, n := range runs {
			if i%2 == 1 {
				next := w.machine.View().NextSequence(history) + uint64(n)
				w.apply(&op.Request{Op: &op.RaiseSequence{Path: history, Next: next}}, 0)
				continue
			}
			for range n {
				want = append(want, w.apply(&op.Request{Op: (&waitQueue{dir: "/locks/x"}).recordOp(nil)}, 0).Path)
			}
		}

		records, err := latestRecords(t.Context(), c, "/locks/x")
		found := slices.EqualFunc(records, want[len(want)-keepRecords:], func(n op.Node, path string) bool { return n.Path == path })
		if err != nil || !found || c.nodes > 3*most {
			t.Errorf("%v: found the latest records: %t, %v; read %d nodes", runs, found, err, c.nodes)
		}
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
