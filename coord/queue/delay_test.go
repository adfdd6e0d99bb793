package queue_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/config"
	"github.com/coord-kv/coord/coord/counter"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/coord/queue"
)

// TestDelays: delays outlast a change of leader, and the failed item has the last reason. The clock is virtual.
func TestDelays(t *testing.T) {
	clustertest.Run(t, 3, func(w *clustertest.World) {
		ctx, q := w.Context(), queue.New(w.Session(), "jobs")
		due := time.Now().Add(5 * time.Second)
		clustertest.Must(q.Push(ctx, nil, queue.Delay(5*time.Second)))
		for attempt := range 5 {
			if attempt == 3 {
				w.Cluster.Kill(w.Cluster.Leader())
			}
			q.Do(ctx, func(context.Context, *queue.Item) error {
				if time.Now().Before(due) {
					t.Errorf("attempt %d came %s early", attempt+1, time.Until(due))
				}
				due = time.Now().Add(time.Second << attempt)
				return errors.New("no database")
			})
		}
		if all := clustertest.Must(failedItems(ctx, q)); len(all) != 1 || all[0].Reason != "no database" {
			t.Errorf("the failed items are %+v", all)
		}

		clustertest.Must(q.Push(ctx, nil))
		stopping, stop := context.WithCancel(ctx)
		q.Do(stopping, func(context.Context, *queue.Item) error { stop(); return stopping.Err() })
		for x, err := range q.Items(ctx) {
			if err != nil || !x.Due.IsZero() {
				t.Errorf("after its consumer has stopped: %+v, %v", x, err)
			}
		}
	})
}

// TestIdempotencyKey: a repeated push adds no item, although the first one had to create the queue.
func TestIdempotencyKey(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx := w.Context()
		q := queue.New(w.Client, "jobs")
		key := queue.IdempotencyKey("order-17")
		first := clustertest.Must(queue.New(w.Client, "jobs").Push(ctx, []byte("a"), key))
		if again := clustertest.Must(q.Push(ctx, []byte("a"), key)); again != first {
			t.Errorf("the first push returned %s, and the second %s", first, again)
		}
		if _, err := q.Push(ctx, []byte("b"), key); err == nil {
			t.Error("the key was accepted for other data")
		}
		if i := clustertest.Must(q.Info(ctx)); i.Len != 1 {
			t.Errorf("%+v", i)
		}
	})
}

// TestFenced: a push, and changes of a counter and of a configuration, take effect only while the lock is held.
func TestFenced(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, s := w.Context(), w.Session()
		held := clustertest.Must(lock.New(s, "scheduler").Lock(ctx))
		q, n := queue.New(s, "jobs"), counter.New(s, "runs").Fenced(held.Token())
		write := func(value string) []error {
			_, pushed := q.Push(ctx, nil, queue.Fenced(held.Token()), queue.Delay(time.Hour))
			_, added := n.Add(ctx, 1)
			_, set := config.Set(ctx, s, "shop", map[string]string{"key": value}, config.Fenced(held.Token()))
			return []error{pushed, added, set}
		}
		if err := errors.Join(append(write("first"), held.Unlock(ctx))...); err != nil {
			t.Fatal(err)
		}
		for i, err := range append(write("second"), n.Set(ctx, 7), n.Delete(ctx)) {
			if !errors.Is(err, coord.ErrStaleToken) {
				t.Errorf("write %d with a stale token: %v", i, err)
			}
		}
		items := clustertest.Must(q.Info(ctx))
		runs := clustertest.Must(n.Get(ctx))
		shop := clustertest.Must(config.Get(ctx, s, "shop"))
		if items.Len != 1 || items.Delayed != 1 || runs != 1 || shop.Values["key"] != "first" {
			t.Errorf("%+v, %d runs, %+v", items, runs, shop)
		}
	})
}
