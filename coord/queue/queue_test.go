package queue_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/coord/queue"
	"github.com/coord-kv/coord/test/testenv"
)

// TestOrder: items are received by priority, and then in the order in which they were pushed. A returned item has its
// old position.
func TestOrder(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx := w.Context()
		in, out := queue.New(w.Client, "jobs"), queue.New(w.Session(), "jobs")
		for i, p := range []int{0, 0, 9, 0} {
			clustertest.Must(in.Push(ctx, []byte(fmt.Sprint(i)), queue.Priority(p)))
		}
		var got []string
		for i := range 5 {
			x := clustertest.Must(out.TryReceive(ctx))
			got = append(got, string(x.Data))
			settle := x.Ack
			if i == 1 {
				settle = x.Return
			}
			if err := settle(ctx); err != nil || context.Cause(x.Context()) != context.Canceled {
				t.Errorf("%v, and its context ended with %v", err, context.Cause(x.Context()))
			}
			if err := x.Ack(ctx); !errors.Is(err, queue.ErrNotHeld) {
				t.Errorf("acknowledged or returned twice: %v", err)
			}
		}
		if want := []string{"2", "0", "0", "1", "3"}; !slices.Equal(got, want) {
			t.Errorf("received %v, not %v", got, want)
		}
		if _, err := out.TryReceive(ctx); !errors.Is(err, queue.ErrEmpty) {
			t.Errorf("%v", err)
		}
		if _, err := in.Receive(ctx); err == nil {
			t.Error("a client received an item without a session")
		}
	})
}

// TestConsumerDies: when the session of a consumer ends, its item is available to others, and its context ends.
func TestConsumerDies(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, s := w.Context(), w.Session()
		dies, next := queue.New(s, "jobs"), queue.New(w.Session(), "jobs")
		clustertest.Must(next.Push(ctx, []byte("one")))
		x := clustertest.Must(dies.Receive(ctx))
		got := make(chan *queue.Item, 1)
		go func() { got <- clustertest.Must(next.Receive(ctx)) }()
		synctest.Wait()
		w.Cluster.PauseSession(s.ID())
		<-x.Context().Done()
		y := <-got
		if y.ID != x.ID || y.Token <= x.Token || string(y.Data) != "one" {
			t.Errorf("received %+v, then %+v", x, y)
		}
		w.Cluster.ResumeSession(s.ID())
		if err := x.Ack(ctx); !errors.Is(err, coord.ErrSessionExpired) {
			t.Errorf("acknowledged after the item was lost: %v", err)
		}
		if err := y.Ack(ctx); err != nil {
			t.Error(err)
		}
		if i := clustertest.Must(next.Info(ctx)); i.Len != 0 || i.Received != 0 {
			t.Errorf("%+v", i)
		}
	})
}

// TestDo: Do acknowledges the item if the function returns nil, and returns it after an error or a panic.
func TestDo(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx := w.Context()
		q := queue.New(w.Session(), "jobs")
		mine := errors.New("mine")
		clustertest.Must(q.Push(ctx, []byte("x")))
		if err := q.Do(ctx, func(context.Context, *queue.Item) error { return mine }); !errors.Is(err, mine) {
			t.Errorf("%v", err)
		}
		func() {
			defer func() { recover() }()
			q.Do(ctx, func(context.Context, *queue.Item) error { panic("now") })
		}()
		if i := clustertest.Must(q.Info(ctx)); i.Len != 1 || i.Received != 0 {
			t.Errorf("the item wasn't returned: %+v", i)
		}
		if err := q.Do(ctx, func(context.Context, *queue.Item) error { return nil }); err != nil {
			t.Error(err)
		}
		if i := clustertest.Must(q.Info(ctx)); i.Len != 0 {
			t.Errorf("the item wasn't acknowledged: %+v", i)
		}
		clustertest.Must(q.Push(ctx, nil))
		err := q.Do(ctx, func(ctx context.Context, x *queue.Item) error { return x.Ack(ctx) })
		if err != nil {
			t.Errorf("the function itself acknowledged the item: %v", err)
		}
		clustertest.Must(q.Push(ctx, nil))
		err = q.Do(ctx, func(context.Context, *queue.Item) error { return q.Delete(ctx) })
		if !errors.Is(err, queue.ErrNotHeld) {
			t.Errorf("the queue was deleted in the meantime: %v", err)
		}
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if err := q.Do(ctx, nil); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("empty queue, until the timeout: %v", err)
		}
	})
}

// TestLimits: Push fails if the queue is full, and Items and Info describe the queue.
func TestLimits(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, q := w.Context(), queue.New(w.Session(), "jobs")
		if _, err := q.Info(ctx); !errors.Is(err, coord.ErrNoNode) {
			t.Errorf("%v", err)
		}
		for range q.Items(ctx) {
			t.Error("a missing queue has an item")
		}
		if err := q.Configure(ctx, queue.Limits{Items: 2, Bytes: 100}); err != nil {
			t.Fatal(err)
		}
		clustertest.Must(q.Push(ctx, []byte("a")))
		clustertest.Must(q.Push(ctx, []byte("b"), queue.Priority(queue.MaxPriority)))
		if _, err := q.Push(ctx, nil); !errors.Is(err, queue.ErrFull) || !strings.Contains(coord.Hint(err), "Configure") {
			t.Errorf("%v: %s", err, coord.Hint(err))
		}
		if _, err := q.Push(ctx, nil, queue.Priority(queue.MaxPriority+1)); err == nil {
			t.Error("pushed with a priority above the maximum")
		}
		x := clustertest.Must(q.Receive(ctx))
		var all []string
		for i, err := range q.Items(ctx) {
			all = append(all, fmt.Sprintf("%s %d %v %v", i.Data, i.Priority, i.Token == x.Token, err))
		}
		if want := []string{"b 99 true <nil>", "a 0 false <nil>"}; !slices.Equal(all, want) {
			t.Errorf("%v", all)
		}
		if i := clustertest.Must(q.Info(ctx)); i != (queue.Info{Limits: queue.Limits{Items: 2, Bytes: 100, Attempts: 5, RetryDelay: time.Second}, Len: 2, Received: 1}) {
			t.Errorf("%+v", i)
		}
		if _, err := queue.New(w.Client, "a/b").Push(ctx, nil); !errors.Is(err, coord.ErrBadPath) {
			t.Errorf("%v", err)
		}
	})
}

// TestFaults: while members and consumers die, each item is acknowledged exactly once.
func TestFaults(t *testing.T) {
	clustertest.Run(t, 3, func(w *clustertest.World) {
		const items, consumers = 40, 3
		ctx, cancel := context.WithCancel(w.Context())
		defer cancel()
		var mu sync.Mutex
		acked := map[string]int{}
		var tasks sync.WaitGroup
		for i := range consumers {
			s := w.Session()
			tasks.Go(func() {
				q := queue.New(s, "jobs")
				for n := 0; ; n++ {
					x, err := q.Receive(ctx)
					if ctx.Err() != nil {
						return
					}
					if errors.Is(err, coord.ErrSessionExpired) {
						s = w.Session() // as a program that is started again
						q = queue.New(s, "jobs")
						continue
					}
					if err != nil {
						t.Error(err)
						return
					}
					time.Sleep(20 * time.Millisecond)
					if n == 3*i+2 {
						w.Cluster.ExpireSession(s.ID())
					}
					if x.Ack(ctx) == nil {
						mu.Lock()
						acked[x.ID]++
						mu.Unlock()
					}
				}
			})
		}
		in := queue.New(w.Session(), "jobs")
		for i := range items {
			if i == items/2 {
				leader := w.Cluster.Leader()
				w.Cluster.Kill(leader)
				w.Cluster.Leader()
				w.Cluster.Restart(leader)
			}
			clustertest.Must(in.Push(w.Context(), []byte(fmt.Sprint(i))))
		}
		for clustertest.Must(in.Info(w.Context())).Len > 0 {
			time.Sleep(time.Second)
		}
		cancel()
		tasks.Wait()
		if len(acked) != items {
			t.Errorf("%d of %d were acknowledged", len(acked), items)
		}
		for id, n := range acked {
			if n != 1 {
				t.Errorf("%s was acknowledged %d times", id, n)
			}
		}
	})
}

// failAll receives and returns items until all have failed.
func failAll(w *clustertest.World, q *queue.Queue) {
	w.Helper()
	for {
		x, err := q.TryReceive(w.Context())
		if errors.Is(err, queue.ErrEmpty) {
			return
		}
		if err := clustertest.Must(x, err).Return(w.Context()); err != nil {
			w.Fatal(err)
		}
	}
}

func failedItems(ctx context.Context, q *queue.Queue) (all []queue.Failed, err error) {
	for x, err := range q.Failed(ctx) {
		if err != nil {
			return all, err
		}
		all = append(all, x)
	}
	return all, nil
}

// TestFailedItems: an item fails after its last attempt. Retry puts it back at its old position with new attempts, and Drop
// deletes it.
func TestFailedItems(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, q := w.Context(), queue.New(w.Session(), "jobs")
		if all, err := failedItems(ctx, q); all != nil || err != nil {
			t.Errorf("a queue that doesn't exist: %+v, %v", all, err)
		}
		if err := q.Configure(ctx, queue.Limits{Items: 2, Bytes: 100, Attempts: 2}); err != nil {
			t.Fatal(err)
		}
		a, b := clustertest.Must(q.Push(ctx, []byte("a"), queue.Priority(3))), clustertest.Must(q.Push(ctx, []byte("b")))
		failAll(w, q)
		all := clustertest.Must(failedItems(ctx, q))
		if len(all) != 2 || all[1].ID != b {
			t.Fatalf("the failed items are %+v", all)
		}
		if x := all[0]; x.ID != a || string(x.Data) != "a" || x.Priority != 3 || x.Attempts != 2 || x.Pushed.IsZero() || x.Since.Before(x.Pushed) {
			t.Errorf("the first failed item is %+v", x)
		}

		later := clustertest.Must(q.Push(ctx, []byte("later"), queue.Priority(3)))
		if err := q.Retry(ctx, a); err != nil {
			t.Fatal(err)
		}
		if x := clustertest.Must(q.TryReceive(ctx)); x.ID != a || string(x.Data) != "a" || x.Attempts != 1 {
			t.Errorf("received %+v after the retry of %s", x, a)
		}
		if err := q.Retry(ctx, b); !errors.Is(err, queue.ErrFull) {
			t.Errorf("a retry into a full queue: %v", err)
		}
		if err := q.Drop(ctx, b); err != nil {
			t.Errorf("Drop after a refused retry: %v", err)
		}
		for _, id := range []string{a, b, later} { // retried, dropped, never failed
			if retry, drop := q.Retry(ctx, id), q.Drop(ctx, id); !errors.Is(retry, coord.ErrNoNode) || !errors.Is(drop, coord.ErrNoNode) {
				t.Errorf("%s isn't a failed item: Retry: %v, Drop: %v", id, retry, drop)
			}
		}
		if i := clustertest.Must(q.Info(ctx)); i.Len != 2 || i.Failed != 0 {
			t.Errorf("at the end: %+v", i)
		}
	})
}

// TestManyFailedItems: Failed yields each item once and in order, although it reads them in pages.
func TestManyFailedItems(t *testing.T) {
	testenv.Long(t)
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, q := w.Context(), queue.New(w.Session(), "jobs")
		if err := q.Configure(ctx, queue.Limits{Items: 2000, Bytes: 64 << 20, Attempts: 1}); err != nil {
			t.Fatal(err)
		}
		// The size of a response ends the first pages, and the number of items the next one.
		var want, got []string
		for _, size := range append(slices.Repeat([]int{1 << 20}, 10), make([]int, 1100)...) {
			want = append(want, clustertest.Must(q.Push(ctx, make([]byte, size))))
			failAll(w, q)
		}
		for _, x := range clustertest.Must(failedItems(ctx, q)) {
			got = append(got, x.ID)
			if x.Attempts != 1 {
				t.Errorf("item %s has %d attempts", x.ID, x.Attempts)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%d items failed, but Failed yields %d, or in another order", len(want), len(got))
		}
	})
}

func TestFailedItemErrors(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx := w.Context()
		q := queue.New(w.Client, "jobs")
		invalid := queue.New(w.Client, "a/b")
		_, listed := failedItems(ctx, invalid)
		for i, err := range []error{listed, invalid.Retry(ctx, "x"), invalid.Drop(ctx, "x"), q.Retry(ctx, "a/b"), q.Drop(ctx, ""), q.Drop(ctx, "..")} {
			if !errors.Is(err, coord.ErrBadPath) {
				t.Errorf("invalid name %d: %v", i, err)
			}
		}
		w.Client.Close()
		if _, err := failedItems(ctx, q); !errors.Is(err, coord.ErrClosed) {
			t.Errorf("with a closed client: %v", err)
		}
	})
}

// TestLargeItem: an item may be larger than what a transaction may read, also for a consumer that waits.
func TestLargeItem(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx := w.Context()
		q := queue.New(w.Session(), "jobs")
		data := slices.Repeat([]byte("large"), 200_000)
		got := make(chan *queue.Item)
		go func() { got <- clustertest.Must(q.Receive(ctx)) }()
		synctest.Wait()
		id := clustertest.Must(q.Push(ctx, data))
		first := <-got
		if err := first.Return(ctx); err != nil {
			t.Fatal(err)
		}
		for i, x := range []*queue.Item{first, clustertest.Must(q.TryReceive(ctx))} {
			if x.ID != id || !slices.Equal(x.Data, data) || x.Attempts != i+1 || x.Pushed.IsZero() {
				t.Errorf("receipt %d: item %s with %d bytes and %d attempts, pushed at %v", i+1, x.ID, len(x.Data), x.Attempts, x.Pushed)
			}
		}
	})
}
