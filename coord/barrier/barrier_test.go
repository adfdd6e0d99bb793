package barrier_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/barrier"
	"github.com/coord-kv/coord/coord/internal/clustertest"
)

// TestBarrier: clients wait at a closed barrier until it is lifted, also when the leader is killed.
func TestBarrier(t *testing.T) {
	clustertest.Run(t, 3, func(w *clustertest.World) {
		ctx, b := w.Context(), barrier.New(w.Client, "upgrade")
		if err := errors.Join(b.Wait(ctx), b.Lift(ctx), b.Close(ctx), b.Close(ctx)); err != nil {
			t.Fatal(err)
		}
		var through atomic.Int32
		done := make(chan error, 3)
		for range 3 {
			gate := barrier.New(w.Session(), "upgrade")
			go func() {
				err := gate.Wait(ctx)
				through.Add(1)
				done <- err
			}()
		}
		synctest.Wait()
		w.Cluster.Kill(w.Cluster.Leader())
		w.Cluster.Leader()
		time.Sleep(clustertest.TTL)
		if closed := clustertest.Must(b.Closed(ctx)); !closed || through.Load() != 0 {
			t.Errorf("%v, and %d are through", closed, through.Load())
		}
		if err := b.Lift(ctx); err != nil {
			t.Error(err)
		}
		for range 3 {
			if err := <-done; err != nil {
				t.Error(err)
			}
		}
	})
}

// TestWaitEnds: Wait returns when its context or its session ends.
func TestWaitEnds(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		s := w.Session()
		b := barrier.New(s, "x")
		if err := b.Close(w.Context()); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
		defer cancel()
		if err := b.Wait(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("after the timeout: %v", err)
		}
		got := make(chan error, 1)
		go func() { got <- b.Wait(w.Context()) }()
		synctest.Wait()
		w.Cluster.ExpireSession(s.ID())
		if err := <-got; !errors.Is(err, coord.ErrSessionExpired) {
			t.Errorf("after the session has expired: %v", err)
		}
		for what, err := range map[string]error{
			"wait": barrier.New(w.Client, "a/b").Wait(ctx), "latch": barrier.NewLatch(w.Client, "").Set(ctx, 1),
			"double": barrier.NewDouble(w.Session(), "..", 2).Enter(ctx),
		} {
			if !errors.Is(err, coord.ErrBadPath) {
				t.Errorf("%s with an invalid name: %v", what, err)
			}
		}
	})
}

// TestLatch: the latch opens at the last count and stays open. Each id counts once; without an id, each call counts
// once, also when the leader is killed.
func TestLatch(t *testing.T) {
	clustertest.Run(t, 3, func(w *clustertest.World) {
		ctx, l := w.Context(), barrier.NewLatch(w.Session(), "loaded")
		if _, err := l.CountDown(ctx, "a"); !errors.Is(err, barrier.ErrNotSet) {
			t.Errorf("CountDown before Set: %v", err)
		}
		if err := errors.Join(l.Set(ctx, 4), l.Set(ctx, 4)); err != nil {
			t.Fatal(err)
		}
		if err := l.Set(ctx, 5); !errors.Is(err, coord.ErrNodeExists) {
			t.Errorf("set to another count: %v", err)
		}
		got := make(chan error, 1)
		go func() { got <- barrier.NewLatch(w.Client, "loaded").Wait(ctx) }()
		for i, id := range []string{"a", "a", "b", "", ""} {
			if i == 2 {
				w.Cluster.Kill(w.Cluster.Leader())
			}
			if left := clustertest.Must(l.CountDown(ctx, id)); left != []int{3, 3, 2, 1, 0}[i] {
				t.Errorf("after %q %d are left", id, left)
			}
			synctest.Wait()
			if i < 4 && len(got) > 0 {
				t.Errorf("after %q it is open", id)
			}
		}
		if left, err := l.Left(ctx); left != 0 || err != nil {
			t.Errorf("%d, %v", left, err)
		}
		if err := errors.Join(<-got, l.Delete(ctx)); err != nil {
			t.Error(err)
		}
	})
}

// TestDouble: over several rounds, and when the leader is killed, no participant begins before all have entered, or
// continues before all have finished.
func TestDouble(t *testing.T) {
	clustertest.Run(t, 3, func(w *clustertest.World) {
		const n, rounds = 3, 4
		var began, ended [rounds]atomic.Int32
		done := make(chan error, n)
		for i := range n {
			d := barrier.NewDouble(w.Session(), "step", n)
			go func() {
				var failed error
				for r := range rounds {
					time.Sleep(time.Duration(i) * 100 * time.Millisecond)
					began[r].Add(1)
					err := d.Do(w.Context(), func(context.Context) error {
						if b := began[r].Load(); b != n {
							return fmt.Errorf("round %d began with %d participants", r, b)
						}
						time.Sleep(time.Duration(n-i) * 300 * time.Millisecond)
						ended[r].Add(1)
						return nil
					})
					if e := ended[r].Load(); e != n {
						err = errors.Join(err, fmt.Errorf("round %d ended when %d participants had finished", r, e))
					}
					failed = errors.Join(failed, err)
				}
				done <- failed
			}()
		}
		time.Sleep(time.Second)
		w.Cluster.Kill(w.Cluster.Leader())
		for range n {
			if err := <-done; err != nil {
				t.Error(err)
			}
		}
	})
}

// TestDoubleDies: a participant whose session ends isn't counted before the round, and doesn't delay the end of the
// round. A participant whose context ends leaves.
func TestDoubleDies(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		enter := func(s *coord.Session) (*barrier.Double, chan error) {
			d, got := barrier.NewDouble(s, "step", 2), make(chan error, 1)
			go func() { got <- d.Enter(w.Context()) }()
			synctest.Wait()
			return d, got
		}
		dies, alive := w.Session(), w.Session()
		_, died := enter(dies)
		w.Cluster.ExpireSession(dies.ID())
		if err := <-died; !errors.Is(err, coord.ErrSessionExpired) {
			t.Errorf("%v", err)
		}
		ctx, cancel := context.WithTimeout(w.Context(), time.Second)
		defer cancel()
		if err := barrier.NewDouble(alive, "step", 2).Enter(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%v", err)
		}
		other := w.Session()
		if err := barrier.NewDouble(other, "step", 2).Leave(w.Context()); !errors.Is(err, barrier.ErrNotIn) {
			t.Errorf("Leave without Enter: %v", err)
		}
		a, gotA := enter(alive)
		if len(gotA) > 0 {
			t.Fatal("the round counted participants that had left")
		}
		if err := barrier.NewDouble(alive, "step", 2).Enter(w.Context()); !errors.Is(err, coord.ErrNodeExists) {
			t.Errorf("a session entered twice: %v", err)
		}
		_, gotB := enter(other)
		if err := errors.Join(<-gotA, <-gotB); err != nil {
			t.Fatal(err)
		}
		left := make(chan error, 1)
		go func() { left <- a.Leave(w.Context()) }()
		synctest.Wait()
		if len(left) > 0 {
			t.Error("Leave returned before the other participant had left")
		}
		w.Cluster.ExpireSession(other.ID())
		if err := <-left; err != nil {
			t.Error(err)
		}
	})
}

// TestDoLosesTheSession: if the session is lost, the function's context ends, and Do returns an error.
func TestDoLosesTheSession(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		s := w.Session()
		err := barrier.NewDouble(s, "solo", 1).Do(w.Context(), func(ctx context.Context) error {
			w.Cluster.PauseSession(s.ID())
			<-ctx.Done()
			return nil
		})
		if !errors.Is(err, coord.ErrSessionExpired) {
			t.Errorf("%v", err)
		}
	})
}
