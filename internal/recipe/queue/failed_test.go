package queue_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/internal/recipe/recipetest"
	"github.com/coord-kv/coord/op"
)

func push(t *testing.T, q *queue.Queue, data string) string {
	t.Helper()
	id, err := q.Push(context.Background(), []byte(data), 0)
	if err != nil {
		t.Fatal(err)
	}
	return id
}

func receive(t *testing.T, q *queue.Queue) *queue.Delivery {
	t.Helper()
	d, err := q.TryReceive(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// TestFailedItems checks that an item that is never acknowledged becomes a failed one, whether its consumers return it
// or die, and that the next item follows. Failed items can be listed, retried and deleted.
func TestFailedItems(t *testing.T) {
	for name, fail := range map[string]func(w *recipetest.World, c *recipetest.Conn, q *queue.Queue, d *queue.Delivery) error{
		"returned": func(_ *recipetest.World, _ *recipetest.Conn, q *queue.Queue, d *queue.Delivery) error {
			return q.Return(context.Background(), d.ID, d.Claim)
		},
		"failed": func(w *recipetest.World, _ *recipetest.Conn, q *queue.Queue, d *queue.Delivery) error {
			defer w.Pass(time.Minute)
			return q.Fail(context.Background(), d.ID, d.Claim, strings.Repeat("<", 1000))
		},
		"died": func(w *recipetest.World, c *recipetest.Conn, _ *queue.Queue, _ *queue.Delivery) error {
			w.Expire(c)
			w.Pass(time.Minute)
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := recipetest.New(1)
			ctx := context.Background()
			q := open(t, w.Open())
			if err := q.Configure(ctx, queue.Limits{Items: 1, Bytes: 10, Attempts: 3}); err != nil {
				t.Fatal(err)
			}
			bad := push(t, q, "bad")
			for i := range int64(3) {
				c := w.Open()
				mine := open(t, c)
				d := receive(t, mine)
				if d.ID != bad || d.Attempts != i+1 {
					t.Fatalf("attempt %d: %+v", i+1, d)
				}
				if err := fail(w, c, mine, d); err != nil {
					t.Fatal(err)
				}
			}
			if _, err := q.TryReceive(ctx); !errors.Is(err, queue.ErrEmpty) {
				t.Errorf("the item is received a fourth time: %v", err)
			}
			good := push(t, q, "good") // the failed item no longer counts for the limit
			if d := receive(t, q); d.ID != good || q.Ack(ctx, d.ID, d.Claim) != nil {
				t.Errorf("%+v", d)
			}
			list, _, err := q.Failed(ctx, queue.Page{}, op.ReadOptions{})
			if err != nil || len(list) != 1 || list[0].ID != bad || string(list[0].Data) != "bad" || list[0].Attempts != 3 || list[0].Pushed == 0 {
				t.Fatalf("set aside: %+v, %v", list, err)
			}
			if want := map[string]string{"died": queue.Lost, "failed": strings.Repeat("<", 253) + "…"}[name]; list[0].Reason != want {
				t.Errorf("the reason is %q, want %q", list[0].Reason, want)
			}
			if x, err := q.Info(ctx, op.ReadOptions{}); err != nil || x.Failed != 1 || x.Len != 0 {
				t.Errorf("%+v, %v", x, err)
			}
			if err := q.Cancel(ctx, bad); !errors.Is(err, &op.Error{Code: op.NoNode}) || !strings.Contains(err.Error(), "drop it") {
				t.Errorf("cancelling a failed item: %v", err)
			}
			if err := q.Retry(ctx, bad); err != nil {
				t.Fatal(err)
			}
			if d := receive(t, q); d.ID != bad || d.Attempts != 1 {
				t.Errorf("put back: %+v", d)
			}
			for _, f := range []func(context.Context, string) error{q.Retry, q.Drop} {
				if err := f(ctx, bad); !errors.Is(err, &op.Error{Code: op.NoNode}) {
					t.Errorf("what isn't set aside: %v", err)
				}
			}
		})
	}
}

// TestFailedPages checks that many failed items are listed in pages.
func TestFailedPages(t *testing.T) {
	w, ctx := recipetest.New(1), context.Background()
	q := open(t, w.Open())
	if err := q.Configure(ctx, queue.Limits{Items: 10, Bytes: 100, Attempts: 1}); err != nil {
		t.Fatal(err)
	}
	for i := range 5 {
		push(t, q, fmt.Sprint(i))
		d := receive(t, q)
		if err := q.Return(ctx, d.ID, d.Claim); err != nil {
			t.Fatal(err)
		}
	}
	got, p := "", queue.Page{Limit: 2}
	for more := true; more; {
		var list []queue.Failed
		var err error
		if list, more, err = q.Failed(ctx, p, op.ReadOptions{}); err != nil {
			t.Fatal(err)
		}
		for _, x := range list {
			got, p.After = got+string(x.Data), x.ID
		}
		got += " "
	}
	if got != "01 23 4 " {
		t.Errorf("listed: %q", got)
	}
}

// uncountedClaim stores a claim in the format of release 0.1: it has no TTL and no count of
// attempts, and ignores a delay.
func uncountedClaim(c recipe.Conn, id string) op.Zxid {
	claim := &op.Create{Path: "/queues/jobs/claims/" + id, Kind: op.Ephemeral}
	return must(c.Do(context.Background(), claim)).Zxid
}

// TestStoredUncountedClaims: such a claim keeps its item until it is acknowledged or lost.
func TestStoredUncountedClaims(t *testing.T) {
	w, ctx := recipetest.New(1), t.Context()
	q, holder := open(t, w.Open()), w.Open()
	a, b := push(t, q, "a"), push(t, q, "b")
	d := receive(t, q)
	if err := q.Return(ctx, d.ID, d.Claim); err != nil {
		t.Fatal(err)
	}

	uncountedClaim(holder, a)
	claim := uncountedClaim(holder, b)
	if _, err := q.TryReceive(ctx); !errors.Is(err, queue.ErrEmpty) {
		t.Errorf("TryReceive while all items are claimed: %v; want ErrEmpty", err)
	}
	if err := q.Over(holder).Ack(ctx, b, claim); err != nil {
		t.Errorf("Ack of the second item: %v", err)
	}
	w.Expire(holder)
	if d := receive(t, q); d.ID != a {
		t.Errorf("after the holder's end, %s is received; want %s", d.ID, a)
	}
}

// TestStrayNodes creates other nodes in or above the queue's directory. Each request must succeed or report the
// obstacle, after a few writes.
func TestStrayNodes(t *testing.T) {
	for _, stray := range []op.Create{
		{Path: "/queues/jobs"}, {Path: "/queues/jobs/notes"}, {Path: "/queues/jobs/items"}, {Path: "/queues/jobs/items/notes"},
		{Path: "/queues/jobs/items/00-0000000000/notes"}, {Path: "/queues/jobs/claims"}, {Path: "/queues/jobs/claims/notes"},
		{Path: "/queues/jobs/attempts/notes"}, {Path: "/queues/jobs/failed"}, {Path: "/queues/jobs/failed/notes"},
		{Path: "/queues", Kind: op.Ephemeral}, {Path: "/queues/jobs", Kind: op.Ephemeral}, {Path: "/queues/jobs/items", Kind: op.Ephemeral},
		{Path: "/queues/jobs/claims", Kind: op.Ephemeral}, {Path: "/queues/jobs/attempts", Kind: op.Ephemeral},
		{Path: "/queues/jobs/failed", Kind: op.Ephemeral}, {Path: "/waiting", Kind: op.Ephemeral},
	} {
		t.Run(fmt.Sprint(stray.Kind, stray.Path), func(t *testing.T) {
			w := recipetest.New(1)
			ctx := context.Background()
			c := w.Open()
			stray.Parents, stray.Data = true, []byte("mine")
			if _, err := c.Do(ctx, &stray); err != nil {
				t.Fatal(err)
			}
			writes := 0
			w.Applied = func(*fsm.View) { writes++ }
			q := open(t, c)
			for what, f := range map[string]func() error{
				"push":      func() error { _, err := q.Push(ctx, []byte("x"), 0); return err },
				"configure": func() error { return q.Configure(ctx, queue.Limits{Items: 10, Bytes: 100, Attempts: 1}) },
			} {
				writes = 0
				check(t, what, f())
				if writes > 12 {
					t.Errorf("%s: %d writes", what, writes)
				}
			}
			writes = 0
			d, err := q.TryReceive(ctx)
			check(t, "receive", err)
			if err == nil {
				check(t, "return", q.Return(ctx, d.ID, d.Claim))
			}
			ended, end := context.WithCancel(ctx)
			w.Go(func() { _, err = q.Receive(ended) })
			w.Run()
			end()
			w.Run()
			if err != nil && !errors.Is(err, context.Canceled) {
				check(t, "wait", err)
			}
			if _, err := q.Info(ctx, op.ReadOptions{}); err != nil {
				check(t, "info", err)
			}
			if writes > 30 {
				t.Errorf("receiving: %d writes", writes)
			}
		})
	}
}

// check accepts errors that describe the obstacle.
func check(t *testing.T, what string, err error) {
	t.Helper()
	e, ok := errors.AsType[*op.Error](err)
	if err != nil && !errors.Is(err, queue.ErrEmpty) && (!ok || e.Path == "" || e.Outcome == op.Unknown) {
		t.Errorf("%s: %v", what, err)
	}
}

// TestManyConsumers checks that only one of many waiting consumers looks for a new item.
func TestManyConsumers(t *testing.T) {
	w := recipetest.New(1)
	ctx := context.Background()
	got := 0
	for range 200 {
		q := open(t, w.Open())
		w.Go(func() {
			if _, err := q.Receive(ctx); err == nil {
				got++
			}
		})
	}
	w.Run()
	writes := 0
	w.Applied = func(*fsm.View) { writes++ }
	producer := open(t, w.Guest())
	for i := range 20 {
		writes = 0
		push(t, producer, "x")
		w.Run()
		if got != i+1 || (i > 0 && writes > 5) {
			t.Fatalf("%d items, %d received, %d writes for the last one", i+1, got, writes)
		}
	}
}

// TestTooLargeToSetAside: an item from before a lower limit doesn't block those behind it.
func TestTooLargeToSetAside(t *testing.T) {
	w := recipetest.New(1)
	q := open(t, w.Open())
	err := q.Configure(t.Context(), queue.Limits{Items: 10, Bytes: 1 << 20, Attempts: 1})
	large := push(t, q, strings.Repeat("x", 5000))
	next := push(t, q, "next")
	_, limitErr := w.Guest().Do(t.Context(), &op.SetLimits{Limits: op.Limits{DataBytes: 4096}})
	d := receive(t, q)
	if err := errors.Join(err, limitErr, q.Fail(t.Context(), d.ID, d.Claim, "bad")); err != nil {
		t.Fatal(err)
	}
	if d := receive(t, q); d.ID != next {
		t.Errorf("during the delay of the large item, %s is received; want %s", d.ID, next)
	}
	w.Pass(time.Minute)
	if d := receive(t, q); d.ID != large {
		t.Errorf("after the delay, %s is received; want %s", d.ID, large)
	}
}

// TestLineDeleted: consumers whose places an operator has deleted go on waiting.
func TestLineDeleted(t *testing.T) {
	w := recipetest.New(1)
	received := 0
	for range 2 {
		q := open(t, w.Open())
		w.Go(func() {
			if _, err := q.Receive(t.Context()); err != nil {
				t.Errorf("Receive: %v", err)
			}
			received++
		})
	}
	w.Run()
	if _, err := w.Guest().Do(t.Context(), &op.Delete{Path: "/waiting", If: op.Always, Recursive: true}); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		push(t, open(t, w.Guest()), "job")
		w.Run()
	}
	if received != 2 {
		t.Errorf("%d of 2 consumers have received an item", received)
	}
}
