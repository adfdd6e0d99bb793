package queue_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/internal/recipe/recipetest"
	"github.com/coord-kv/coord/op"
)

// counting is a connection that counts its requests.
type counting struct {
	recipe.Conn
	reads, writes int
}

func (c *counting) Read(ctx context.Context, o op.Op, ro op.ReadOptions) (*op.Result, error) {
	c.reads++
	return c.Conn.Read(ctx, o, ro)
}

func (c *counting) Do(ctx context.Context, o op.Op) (*op.Result, error) {
	c.writes++
	return c.Conn.Do(ctx, o)
}

// TestReceiptsDontConflict: with a backlog, a receipt is one write, however many consumers there are. An empty queue costs each
// consumer at most one write, however often it asks.
func TestReceiptsDontConflict(t *testing.T) {
	const consumers, items = 16, 160
	w, ctx := recipetest.New(1), context.Background()
	producer := open(t, w.Open())
	for range items {
		push(t, producer, "")
	}
	ids := map[op.Zxid]string{}
	for range consumers {
		c := &counting{Conn: w.Open()}
		q := producer.Over(c)
		w.Go(func() {
			received := 0
			for d, err := q.TryReceive(ctx); err == nil; d, err = q.TryReceive(ctx) {
				ids[d.Claim] = d.ID
				received++
			}
			if c.writes > received+1 || c.reads > 3 {
				t.Errorf("%d receipts took %d writes and %d reads; want at most one more write, and 3 reads", received, c.writes, c.reads)
			}
			c.writes = 0
			if _, err := q.TryReceive(ctx); !errors.Is(err, queue.ErrEmpty) || c.writes > 0 {
				t.Errorf("TryReceive of the empty queue = %v, with %d writes; want ErrEmpty, and none", err, c.writes)
			}
		})
	}
	w.Run()
	last := ""
	for z := range w.View().Zxid() + 1 {
		if id := ids[z]; id != "" && id <= last {
			t.Errorf("%s was received after %s, want the order of the pushes", id, last)
		}
		last = max(last, ids[z])
	}
	if len(ids) != items {
		t.Errorf("%d items were received, want %d", len(ids), items)
	}
}

// TestChangedLimits: a consumer that is working on a backlog follows new limits, also those of a new queue with the same name.
func TestChangedLimits(t *testing.T) {
	w, ctx := recipetest.New(1), context.Background()
	admin, c := open(t, w.Open()), w.Open()
	q := open(t, c)
	for i, delay := range []time.Duration{time.Minute, time.Hour, 2 * time.Hour} {
		var err error
		if i == 2 {
			err = admin.Delete(ctx)
		}
		if err := errors.Join(err, admin.Configure(ctx, queue.Limits{Items: 10, Bytes: 10, RetryDelay: delay})); err != nil {
			t.Fatal(err)
		}
		push(t, admin, "")
		push(t, admin, "")
		d := receive(t, q)
		if got := w.View().Read(&op.Get{Path: "/queues/jobs/claims/" + d.ID}, nil).Stat.TTL; got != delay {
			t.Errorf("step %d: the claim would become a delay of %s, want %s", i, got, delay)
		}
	}
	if err := admin.Delete(ctx); err != nil {
		t.Fatal(err)
	}
	if d, err := q.TryReceive(ctx); err != queue.ErrEmpty {
		t.Errorf("TryReceive of a deleted queue = %+v, %v; want ErrEmpty", d, err)
	}
}

// TestItemSizes: an item arrives whole, also if the result of its claim has no room for it.
func TestItemSizes(t *testing.T) {
	w := recipetest.New(1)
	ctx := context.Background()
	must(w.Guest().Do(ctx, &op.SetLimits{Limits: withRequestBytes(w.View().Limits(), 4096)}))
	q := open(t, w.Open())
	for _, size := range []int{0, 1024, 1025, 5000} {
		data := bytes.Repeat([]byte("x"), size)
		must(q.Push(ctx, data, 0))
		if d, err := q.TryReceive(ctx); err != nil || !bytes.Equal(d.Data, data) || d.Pushed == 0 {
			t.Errorf("TryReceive of an item of %d bytes = %.200s, %v; want the item", size, fmt.Sprintf("%+v", d), err)
		}
	}
}

// withRequestBytes limits what a transaction without a sequence number may read.
func withRequestBytes(l op.Limits, n int64) op.Limits {
	l.RequestBytes = n
	return l
}
