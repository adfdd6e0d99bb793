package queue_test

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/coord/queue"
)

// All times in this file are virtual.

// link delays each message to the cluster, and can lose a response together with its connection.
type link struct {
	net.Conn
	delay time.Duration
	lose  *atomic.Bool
}

func (l link) Write(p []byte) (int, error) {
	time.Sleep(l.delay)
	return l.Conn.Write(p)
}

func (l link) Read(p []byte) (int, error) {
	n, err := l.Conn.Read(p)
	if n > 0 && l.lose.Swap(false) {
		l.Close()
		return 0, net.ErrClosed
	}
	return n, err
}

// useLinks replaces the client by one that connects through links.
func useLinks(w *clustertest.World, delay time.Duration) (lose *atomic.Bool) {
	lose = new(atomic.Bool)
	w.Client = w.Cluster.Client(w.T, coord.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := w.Cluster.Dialer()(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return link{c, delay, lose}, nil
	}))
	return lose
}

// fill pushes n items.
func fill(w *clustertest.World, n int) *queue.Queue {
	q := queue.New(w.Client, "jobs")
	for range n {
		clustertest.Must(q.Push(w.Context(), nil))
	}
	return q
}

// TestPipelinedReceipts: a worker fills all its free slots in one round trip. When it is idle, it has one place in the wait queue, and
// writes nothing.
func TestPipelinedReceipts(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		const items, workers = 64, 2
		const roundTrip = 100 * time.Millisecond
		ctx, near := w.Context(), w.Client
		fill(w, items)
		useLinks(w, roundTrip)
		var running atomic.Int32
		finish := make(chan struct{})
		for range workers { // both see the whole backlog, so some of their receipts find no item
			stop := keep(w, nil, func(context.Context, *queue.Item) error {
				running.Add(1)
				<-finish
				return nil
			}, queue.Parallel(items))
			defer stop()
		}
		time.Sleep(20 * roundTrip)
		if n := running.Load(); n != items {
			t.Errorf("%d jobs run after 20 round trips, want %d", n, items)
		}
		close(finish)
		time.Sleep(10 * time.Second)
		places := clustertest.Must(near.Get(ctx, "/waiting/queues/jobs")).Stat.NumChildren
		before := near.Zxid()
		time.Sleep(10 * time.Second)
		left := clustertest.Must(queue.New(near, "jobs").Info(ctx)).Len
		if writes := near.Zxid() - before; left != 0 || places != workers || writes != 0 {
			t.Errorf("%d items are left, and the idle workers have %d places and have made %d writes; want 0, 2 and 0", left, places, writes)
		}
	})
}

// TestPipelinedLastAttempts: receipts that run at once bring a worker only one item in its last attempt.
func TestPipelinedLastAttempts(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		const items = 6
		ctx, q := w.Context(), fill(w, items)
		if err := q.Configure(ctx, queue.Limits{Attempts: 2}); err != nil {
			t.Fatal(err)
		}
		s := w.Session()
		for range items {
			clustertest.Must(queue.New(s, "jobs").TryReceive(ctx))
		}
		if err := s.Close(ctx); err != nil {
			t.Fatal(err)
		}
		clustertest.Must(q.Push(ctx, nil, queue.Priority(1))) // its receipt shows the backlog
		useLinks(w, 10*time.Millisecond)
		var last, done atomic.Int32
		stop := keep(w, nil, func(_ context.Context, x *queue.Item) error {
			if x.Attempts == 2 {
				defer last.Add(-1)
				if n := last.Add(1); n > 1 {
					t.Errorf("%d last attempts run at once, want 1", n)
				}
			}
			time.Sleep(time.Second)
			done.Add(1)
			return nil
		}, queue.Parallel(8))
		defer stop()
		time.Sleep(20 * time.Second)
		if n := done.Load(); n != items+1 {
			t.Errorf("%d jobs were done, want %d", n, items+1)
		}
	})
}

// TestLostResponse: if the response to a receipt is lost, the retry gets the same item, and claims no other one.
func TestLostResponse(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, q := w.Context(), fill(w, 3)
		lose := useLinks(w, 0)
		consumer := queue.New(w.Session(), "jobs")
		clustertest.Must(consumer.TryReceive(ctx)) // the next receipt begins with its write
		lose.Store(true)
		x := clustertest.Must(consumer.TryReceive(ctx))
		if n := clustertest.Must(q.Info(ctx)).Received; lose.Load() || x.ID != "99-0000000001" || x.Attempts != 1 || n != 2 {
			t.Errorf("TryReceive = %s in attempt %d, and %d items are received; want the second item in attempt 1, and 2", x.ID, x.Attempts, n)
		}
	})
}

// TestLastAttemptsLeaveNoSlotIdle: while a worker runs a last attempt, its other slots take the fresh items behind a second one, also
// those that come later. Waiting for the first to end takes no writes.
func TestLastAttemptsLeaveNoSlotIdle(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, q := w.Context(), fill(w, 2)
		if err := q.Configure(ctx, queue.Limits{Attempts: 2}); err != nil {
			t.Fatal(err)
		}
		s := w.Session()
		for range 2 {
			clustertest.Must(queue.New(s, "jobs").TryReceive(ctx))
		}
		if err := s.Close(ctx); err != nil {
			t.Fatal(err)
		}
		var last, fresh atomic.Int32
		stop := keep(w, nil, func(_ context.Context, x *queue.Item) error {
			if x.Attempts == 1 {
				fresh.Add(1)
				return nil
			}
			last.Add(1)
			time.Sleep(time.Minute)
			return nil
		}, queue.Parallel(8))
		defer stop()
		for range 2 {
			fill(w, 10)
			time.Sleep(10 * time.Second)
		}
		clustertest.Must(q.Info(ctx))
		before := w.Client.Zxid()
		time.Sleep(10 * time.Second)
		clustertest.Must(q.Info(ctx))
		if writes := w.Client.Zxid() - before; fresh.Load() != 20 || last.Load() != 1 || writes != 0 {
			t.Errorf("%d fresh jobs and %d last attempts have begun, and waiting took %d writes; want 20, 1 and 0", fresh.Load(), last.Load(), writes)
		}
		time.Sleep(40 * time.Second)
		if n := last.Load(); n != 2 {
			t.Errorf("%d last attempts have begun after the first has ended, want 2", n)
		}
	})
}
