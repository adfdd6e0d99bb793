package lock_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/recipe/barrier"
	"github.com/coord-kv/coord/internal/recipe/counter"
	"github.com/coord-kv/coord/internal/recipe/group"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/internal/recipe/once"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/internal/recipe/recipetest"
)

// BenchmarkParticipants measures one step of a recipe with different numbers of participants: the number of writes, of
// nodes read, and of times that a participant wakes up. These don't depend on the machine. The time does, and includes
// the test's own scheduler, whose part grows with the participants.
//
//	go test ./internal/recipe -run - -bench Participants -benchtime 20x
func BenchmarkParticipants(b *testing.B) {
	for _, s := range scales {
		for _, n := range []int{10, 100, 1000, 10_000} {
			b.Run(fmt.Sprintf("%s/%d", s.name, n), func(b *testing.B) {
				w := recipetest.New(1)
				step := s.begin(b, w, n)
				w.Settle()
				writes := 0
				woken := 0
				read := w.Read
				w.Applied = func(*fsm.View) { writes++ }
				for i := 0; b.Loop(); i++ {
					step(i)
					woken += w.Settle()
				}
				b.ReportMetric(float64(writes)/float64(b.N), "writes/op")
				b.ReportMetric(float64(w.Read-read)/float64(b.N), "nodes/op")
				b.ReportMetric(float64(woken)/float64(b.N), "steps/op")
			})
		}
	}
}

// scale starts n participants, and returns a function for one step.
type scale struct {
	name  string
	begin func(b *testing.B, w *recipetest.World, n int) func(i int)
}

var ctx = context.Background()

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// passing is a lock or election with n participants, each of which comes back after it had the lock.
func passing(take func(c *recipetest.Conn) (release func() error, err error)) func(*testing.B, *recipetest.World, int) func(int) {
	return func(b *testing.B, w *recipetest.World, n int) func(int) {
		var held []func() error
		come := func(c *recipetest.Conn) {
			w.Go(func() { held = append(held, must(take(c))) })
			w.Settle()
		}
		var conns []*recipetest.Conn
		for range n {
			conns = append(conns, w.Open())
			come(conns[len(conns)-1])
		}
		return func(i int) {
			if err := held[0](); err != nil {
				b.Fatal(err)
			}
			held = held[1:]
			c := conns[i%n]
			w.Go(func() { held = append(held, must(take(c))) })
		}
	}
}

func takeLock(mode lock.Mode, slots int) func(c *recipetest.Conn) (func() error, error) {
	return func(c *recipetest.Conn) (func() error, error) {
		l, err := lock.NewLock(c, lock.Spec{Name: "x", Mode: mode, Slots: slots})
		if err != nil {
			return nil, err
		}
		g, err := l.Acquire(ctx)
		if err != nil {
			return nil, err
		}
		return func() error { return g.Release(ctx) }, nil
	}
}

var scales = []scale{
	{"lock passed on", passing(takeLock(lock.Write, 0))},
	{"slot of 3 passed on", passing(takeLock(lock.Slot, 3))},
	{"lock asked for in vain", func(_ *testing.B, w *recipetest.World, n int) func(int) {
		passing(takeLock(lock.Write, 0))(nil, w, n)
		l := must(lock.NewLock(w.Open(), lock.Spec{Name: "x", Mode: lock.Write}))
		return func(int) { l.Try(ctx) }
	}},
	{"leader replaced", passing(func(c *recipetest.Conn) (func() error, error) {
		e, err := lock.NewElection(c, lock.Candidacy{Name: "x"})
		if err != nil {
			return nil, err
		}
		t, err := e.Campaign(ctx)
		if err != nil {
			return nil, err
		}
		return func() error { return t.Resign(ctx) }, nil
	})},
	{"leader observed by all", func(b *testing.B, w *recipetest.World, n int) func(int) {
		for range n {
			o := must(lock.Observe(w.Open(), "x"))
			w.Go(func() {
				for {
					if _, err := o.Next(ctx); err != nil {
						return
					}
				}
			})
		}
		w.Settle()
		c := w.Open()
		return func(int) { // a candidate arrives behind the leader and leaves again
			e := must(lock.NewElection(c, lock.Candidacy{Name: "x"}))
			if err := must(e.Campaign(ctx)).Resign(ctx); err != nil {
				b.Fatal(err)
			}
		}
	}},
	{"item, all wait", func(b *testing.B, w *recipetest.World, n int) func(int) {
		for range n {
			q := must(queue.New(w.Open(), "x"))
			w.Go(func() {
				for {
					d := must(q.Receive(ctx))
					q.Ack(ctx, d.ID, d.Claim)
				}
			})
		}
		q := must(queue.New(w.Guest(), "x"))
		if err := q.Configure(ctx, queue.Limits{Items: 1, Bytes: 1}); err != nil {
			panic(err)
		}
		return func(int) { must(q.Push(ctx, nil, 0)) }
	}},
	{"item, all work", func(b *testing.B, w *recipetest.World, n int) func(int) {
		c := w.Open()
		q := must(queue.New(w.Open(), "x"))
		if err := q.Configure(ctx, queue.Limits{Items: 2 * int64(n), Bytes: 1 << 20}); err != nil {
			panic(err)
		}
		for range n {
			must(q.Push(ctx, nil, 0))
			must(q.Over(c).TryReceive(ctx))
		}
		return func(int) {
			must(q.Push(ctx, nil, 0))
			d := must(q.TryReceive(ctx))
			q.Ack(ctx, d.ID, d.Claim)
		}
	}},
	{"item, all receive", func(_ *testing.B, w *recipetest.World, n int) func(int) {
		producer := must(queue.New(w.Guest(), "x"))
		if err := producer.Configure(ctx, queue.Limits{Items: int64(n), Bytes: 1}); err != nil {
			panic(err)
		}
		var consumers []*queue.Queue
		for range n {
			consumers = append(consumers, producer.Over(w.Open()))
		}
		return func(int) {
			for _, q := range consumers {
				must(producer.Push(ctx, nil, 0))
				w.Go(func() {
					d := must(q.Receive(ctx))
					q.Ack(ctx, d.ID, d.Claim)
				})
			}
		}
	}},
	{"barrier lifted", func(_ *testing.B, w *recipetest.World, n int) func(int) {
		var waits []func()
		for range n {
			x := must(barrier.New(w.Open(), "x"))
			waits = append(waits, func() { x.Wait(ctx) })
		}
		x := must(barrier.New(w.Guest(), "x"))
		return func(int) {
			x.Close(ctx)
			for _, wait := range waits {
				w.Go(wait)
			}
			w.Settle()
			x.Lift(ctx)
		}
	}},
	{"double barrier, a round", func(_ *testing.B, w *recipetest.World, n int) func(int) {
		var rounds []func()
		for range n {
			d := must(barrier.NewDouble(w.Open(), "x", n))
			rounds = append(rounds, func() {
				if d.Enter(ctx) == nil {
					d.Leave(ctx)
				}
			})
		}
		return func(int) {
			for _, round := range rounds {
				w.Go(round)
			}
		}
	}},
	{"latch counted", func(_ *testing.B, w *recipetest.World, n int) func(int) {
		l := must(barrier.NewLatch(w.Guest(), "x"))
		l.Set(ctx, barrier.MaxCount)
		for range n {
			x := must(barrier.NewLatch(w.Open(), "x"))
			w.Go(func() { x.Wait(ctx) })
		}
		return func(int) { must(l.CountDown(ctx, "")) }
	}},
	{"counter, all add", func(_ *testing.B, w *recipetest.World, n int) func(int) {
		var adds []func()
		for range n {
			c := must(counter.New(w.Open(), "x"))
			adds = append(adds, func() { c.Add(ctx, 1, counter.Any) })
		}
		return func(int) {
			for _, add := range adds {
				w.Go(add)
			}
		}
	}},
	{"member joins", func(_ *testing.B, w *recipetest.World, n int) func(int) {
		for i := range n {
			must(must(group.New(w.Open(), "x")).Join(ctx, fmt.Sprint(i), nil, false))
		}
		g := must(group.New(w.Open(), "x"))
		return func(int) { g.Quit(ctx, must(g.Join(ctx, "me", nil, false))) }
	}},
	{"member joins, one watches", func(_ *testing.B, w *recipetest.World, n int) func(int) {
		for i := range n {
			must(must(group.New(w.Open(), "x")).Join(ctx, fmt.Sprint(i), nil, false))
		}
		f := must(group.New(w.Guest(), "x")).Watch()
		w.Go(func() {
			for {
				f.Next(ctx)
			}
		})
		g := must(group.New(w.Open(), "x"))
		return func(i int) { must(g.Join(ctx, fmt.Sprint("new", i), nil, false)) }
	}},
	{"once, asked in vain", func(_ *testing.B, w *recipetest.World, n int) func(int) {
		must(must(once.New(w.Open(), "x")).Begin(ctx, "a", 1e9, false))
		o := must(once.New(w.Open(), "x"))
		return func(int) { o.Begin(ctx, "b", 1e9, false) }
	}},
}
