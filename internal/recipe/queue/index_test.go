package queue_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/internal/recipe/recipetest"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// withDelayed returns a queue with n delayed items: half of them by their pushes, and half after a failure.
func withDelayed(tb testing.TB, w *recipetest.World, n int) *queue.Queue {
	ctx, q := context.Background(), must(queue.New(w.Open(), "jobs"))
	err := q.Configure(ctx, queue.Limits{Items: queue.MostItems, Bytes: 1000, RetryDelay: time.Hour})
	for range n / 2 {
		must(q.PushWith(ctx, nil, queue.Pushing{Delay: time.Hour}))
		must(q.Push(ctx, nil, 0))
		d := must(q.TryReceive(ctx))
		err = errors.Join(err, q.Fail(ctx, d.ID, d.Claim, ""))
	}
	if err != nil {
		tb.Fatal(err)
	}
	return q
}

// passItem pushes an item behind all others, receives it and acknowledges it.
func passItem(tb testing.TB, q *queue.Queue) {
	ctx := context.Background()
	id := must(q.Push(ctx, nil, 0))
	d := must(q.TryReceive(ctx))
	if err := q.Ack(ctx, d.ID, d.Claim); err != nil || d.ID != id {
		tb.Fatalf("received %s, not %s: %v", d.ID, id, err)
	}
}

// TestReceiptCost: a receipt reads as many nodes with 10,000 delayed items as with none.
func TestReceiptCost(t *testing.T) {
	testenv.Long(t)
	cost := func(delayed int) int {
		w := recipetest.New(1)
		q := withDelayed(t, w, delayed)
		passItem(t, q) // the first receipt also reads the limits
		before := w.Read
		passItem(t, q)
		if _, err := q.TryReceive(context.Background()); !errors.Is(err, queue.ErrEmpty) {
			t.Errorf("a delayed item: %v", err)
		}
		return w.Read - before
	}
	if none, many := cost(0), cost(10_000); many != none {
		t.Errorf("%d nodes were read with 10,000 delayed items, and %d with none", many, none)
	}
}

// BenchmarkReceipt measures a push, a receipt and an acknowledgement in the state machine, without network and disk.
func BenchmarkReceipt(b *testing.B) {
	for _, delayed := range []int{0, 10_000} {
		w := recipetest.New(1)
		q := withDelayed(b, w, delayed)
		b.Run(fmt.Sprintf("delayed=%d", delayed), func(b *testing.B) {
			for b.Loop() {
				passItem(b, q)
			}
		})
	}
}

// TestCancel: a cancelled item leaves no node behind and takes no other delay with it. A consumer keeps its item.
func TestCancel(t *testing.T) {
	w, ctx := recipetest.New(1), context.Background()
	q := withDelayed(t, w, 20)
	for range 20 { // these delays have adjacent numbers
		must(q.PushWith(ctx, nil, queue.Pushing{Delay: time.Hour}))
	}
	push(t, q, "received")
	held := receive(t, q)
	push(t, q, "waiting")
	items, _, _, err := q.Items(ctx, queue.Page{}, op.ReadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	w.Rand.Shuffle(len(items), func(i, j int) { items[i], items[j] = items[j], items[i] })
	delayed := int64(40)
	for _, x := range items {
		err := q.Cancel(ctx, x.ID)
		if x.ID == held.ID {
			if !errors.Is(err, &op.Error{Code: op.PreconditionFailed}) {
				t.Errorf("the item of a consumer: %v", err)
			}
			continue
		}
		if again := q.Cancel(ctx, x.ID); err != nil || !errors.Is(again, &op.Error{Code: op.NoNode}) {
			t.Errorf("%s: %v, and then %v", x.ID, err, again)
		}
		if x.Due != 0 {
			delayed--
		}
		if i := must(q.Lengths(ctx, op.ReadOptions{})); i.Claimed != delayed+1 {
			t.Fatalf("%d claims and delays are left, not %d", i.Claimed, delayed+1)
		}
	}
	if err := q.Ack(ctx, held.ID, held.Claim); err != nil {
		t.Error(err)
	}
	if left := w.View().Read(&op.Subtree{Path: "/queues/jobs"}, nil).Nodes; len(left) != 4 {
		t.Errorf("left: %+v", left)
	}
}

// TestRelease: a released receipt doesn't count, at any number of attempts, and not even the last one sets the item aside.
func TestRelease(t *testing.T) {
	w := recipetest.New(1)
	ctx := context.Background()
	q := open(t, w.Open())
	const attempts = 210
	if err := q.Configure(ctx, queue.Limits{Items: 1, Bytes: 1, Attempts: attempts}); err != nil {
		t.Fatal(err)
	}
	push(t, q, "")
	for n := range int64(attempts) {
		released := receive(t, q)
		err := q.Release(ctx, released.ID, released.Claim)
		d := receive(t, q)
		late := q.Release(ctx, released.ID, released.Claim)
		if err != nil || d.Attempts != n+1 || !errors.Is(late, &op.Error{Code: op.NotHolder}) {
			t.Fatalf("attempt %d, not %d: %v, and with the old claim %v", d.Attempts, n+1, err, late)
		}
		if err := q.Return(ctx, d.ID, d.Claim); err != nil {
			t.Fatal(err)
		}
	}
}
