package queue_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/coord/queue"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// All times in this file are virtual.

type job = func(context.Context, *queue.Item) error

// keep starts a worker. stop ends it, and returns its result.
func keep(w *clustertest.World, report func(error), f job, opts ...queue.KeepOption) (stop func() error) {
	ctx, cancel := context.WithCancel(w.Context())
	result := make(chan error, 1)
	go func() {
		result <- queue.Keep(ctx, w.Client.Keeper(report, coord.TTL(clustertest.TTL)), "jobs", f, opts...)
	}()
	return func() error {
		cancel()
		return <-result
	}
}

// TestKeep: a worker outlives errors, panics, jobs that take too long and an outage, and runs as many jobs at once as it may.
func TestKeep(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, q := w.Context(), queue.New(w.Client, "jobs")
		if err := q.Configure(ctx, queue.Limits{Attempts: 2}); err != nil {
			t.Fatal(err)
		}
		var running, done atomic.Int32
		var full atomic.Bool
		stop := keep(w, nil, func(ctx context.Context, x *queue.Item) error {
			n := running.Add(1)
			defer running.Add(-1)
			if n > 3 {
				t.Errorf("%d jobs run at once", n)
			} else if n == 3 {
				full.Store(true)
			}
			switch string(x.Data) {
			case "error":
				return errors.New("no database")
			case "panic":
				panic("nil map")
			case "hang":
				<-ctx.Done()
				return ctx.Err()
			}
			time.Sleep(time.Second)
			done.Add(1)
			return nil
		}, queue.Parallel(3), queue.JobTimeout(5*time.Second))
		for data := range strings.FieldsSeq("error panic hang a b c d") {
			clustertest.Must(q.Push(ctx, []byte(data)))
		}
		time.Sleep(time.Minute)
		w.Cluster.Kill(0)
		time.Sleep(time.Minute)
		w.Cluster.Restart(0)
		clustertest.Must(q.Push(ctx, []byte("e")))
		time.Sleep(time.Minute)
		if err := stop(); err != context.Canceled || done.Load() != 5 || !full.Load() {
			t.Errorf("%v after %d jobs; three at once: %t", err, done.Load(), full.Load())
		}
		failed := clustertest.Must(failedItems(ctx, q))
		for i, want := range []string{"no database", "panic: nil map", "not finished within 5s"} {
			if len(failed) != 3 || !strings.HasPrefix(failed[i].Reason, want) {
				t.Fatalf("no reason %q: %+v", want, failed)
			}
		}
	})
}

// TestStopCostsNoAttempt: a job may be slow to stop, and is in its first attempt after any number of stops.
func TestStopCostsNoAttempt(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, q := w.Context(), queue.New(w.Session(), "jobs")
		clustertest.Must(q.Push(ctx, nil))
		for range 6 {
			began := make(chan struct{})
			stop := keep(w, nil, func(ctx context.Context, _ *queue.Item) error {
				close(began)
				<-ctx.Done()
				time.Sleep(3 * time.Second)
				return ctx.Err()
			})
			<-began
			stop()
			if x := clustertest.Must(q.Info(ctx)); x.Len != 1 || x.Received+x.Delayed != 0 {
				w.Fatalf("%+v", x)
			}
			stopping, cancel := context.WithCancel(ctx)
			q.Do(stopping, func(context.Context, *queue.Item) error { cancel(); return stopping.Err() })
		}
		if x := clustertest.Must(q.TryReceive(ctx)); x.Attempts != 1 {
			t.Errorf("attempt %d", x.Attempts)
		}
	})
}

// TestOverdueJob: a job that ignores its context loses its item and keeps its slot. The other slots go on, also in the next session.
// When none is left, the worker reports that.
func TestOverdueJob(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, q := w.Context(), queue.New(w.Client, "jobs")
		if err := q.Configure(ctx, queue.Limits{Attempts: 1}); err != nil {
			t.Fatal(err)
		}
		var gap atomic.Pointer[error]
		release := make(chan struct{})
		stop := keep(w, func(err error) { gap.Store(&err) }, func(_ context.Context, x *queue.Item) error {
			if string(x.Data) == "hang" {
				<-release
			}
			return nil
		}, queue.Parallel(2), queue.JobTimeout(2*time.Second))
		after := func(what, data string, want queue.Info, wantGap error) {
			t.Helper()
			clustertest.Must(q.Push(ctx, []byte(data)))
			time.Sleep(time.Minute)
			want.Limits = queue.Limits{Items: 10_000, Bytes: 64 << 20, Attempts: 1, RetryDelay: time.Second}
			if got := clustertest.Must(q.Info(ctx)); got != want || !errors.Is(*gap.Load(), wantGap) {
				t.Errorf("%s: Info = %+v, gap %v; want %+v, gap %v", what, got, *gap.Load(), want, wantGap)
			}
		}
		after("one job hangs", "hang", queue.Info{Failed: 1}, nil)
		w.Cluster.Kill(0)
		time.Sleep(time.Minute)
		w.Cluster.Restart(0)
		after("in the next session", "ok", queue.Info{Failed: 1}, nil)
		after("both jobs hang", "hang", queue.Info{Failed: 2}, coord.ErrTimeout)
		after("no slot is free", "ok", queue.Info{Len: 1, Failed: 2}, coord.ErrTimeout)
		release <- struct{}{}
		after("one job has returned", "ok", queue.Info{Failed: 2}, nil)
		stop() // doesn't wait for the other one
		close(release)
		const want = "not finished within 2s; the job ignores its context"
		if got := clustertest.Must(failedItems(ctx, q))[0].Reason; !strings.HasPrefix(got, want) {
			t.Errorf("the reason is %q; want %q", got, want)
		}
	})
}

// TestDrain: a stopped worker takes no new item, lets a short job finish, and interrupts a long one without counting its attempt.
func TestDrain(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, q := w.Context(), queue.New(w.Session(), "jobs")
		for _, data := range []string{"20s", "1h", "1s"} {
			clustertest.Must(q.Push(ctx, []byte(data)))
		}
		stop := keep(w, nil, func(ctx context.Context, x *queue.Item) error {
			select {
			case <-time.After(clustertest.Must(time.ParseDuration(string(x.Data)))):
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		}, queue.Parallel(2), queue.Drain(30*time.Second))
		time.Sleep(time.Second)
		began := time.Now()
		if err := stop(); err != context.Canceled || time.Since(began).Round(time.Second) != 30*time.Second {
			t.Errorf("Keep = %v, %s after the stop; want context.Canceled after 30s", err, time.Since(began))
		}
		for _, want := range []string{"1h", "1s"} {
			if x := clustertest.Must(q.TryReceive(ctx)); string(x.Data) != want || x.Attempts != 1 {
				t.Errorf("TryReceive = %s in attempt %d; want %s in attempt 1", x.Data, x.Attempts, want)
			}
		}
	})
}

// TestCrashFailsOneItem: a job that ends its worker's session each time, as a crash does, makes no other item fail.
func TestCrashFailsOneItem(t *testing.T) {
	testenv.Long(t)
	for _, items := range []string{"crash a b", "a crash b", "a b crash"} {
		clustertest.Run(t, 1, func(w *clustertest.World) {
			ctx, q := w.Context(), queue.New(w.Client, "jobs")
			for data := range strings.FieldsSeq(items) {
				clustertest.Must(q.Push(ctx, []byte(data)))
			}
			stop := keep(w, nil, func(job context.Context, x *queue.Item) error {
				time.Sleep(2 * time.Second)
				if string(x.Data) == "crash" {
					w.Cluster.Kill(0)
					time.AfterFunc(time.Minute, func() { w.Cluster.Restart(0) })
				}
				select {
				case <-time.After(20 * time.Second):
				case <-job.Done():
				}
				return job.Err()
			}, queue.Parallel(3))
			time.Sleep(15 * time.Minute)
			stop()
			failed := clustertest.Must(failedItems(ctx, q))
			if left := clustertest.Must(q.Info(ctx)).Len; left != 0 || len(failed) != 1 || string(failed[0].Data) != "crash" {
				t.Errorf("items %s: %d are left, and these have failed: %+v; want only the failure of crash", items, left, failed)
			}
		})
	}
}

// TestKeepFaults: a worker reports once that a limit of its session refuses claims, and waits for its end. It ends if it may not use the queue.
func TestKeepFaults(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, q := w.Context(), queue.New(w.Client, "jobs")
		setLimit := func(bytes int64) {
			clustertest.Must(w.Client.Conn().Do(ctx, &op.SetLimits{Limits: op.Limits{EventBytes: bytes}}))
			time.Sleep(time.Minute)
		}
		clustertest.Must(q.Push(ctx, nil))
		setLimit(10)
		reports := make(chan error, 100)
		nothing := func(context.Context, *queue.Item) error { return nil }
		stop := keep(w, func(gap error) { reports <- gap }, nothing)
		time.Sleep(time.Minute)
		setLimit(1 << 20)
		stop()
		if len(reports) != 2 || !errors.Is(<-reports, coord.ErrQuotaExceeded) || <-reports != nil || clustertest.Must(q.Info(ctx)).Len != 0 {
			t.Error("the worker didn't report the quota and continue")
		}
		clustertest.Must(w.Client.Conn().Do(ctx, &op.SetACL{Path: "/queues/jobs", ACL: []op.ACL{{Perms: op.Admin, Scheme: "world", ID: "anyone"}}, Version: op.AnyVersion}))
		if err := queue.Keep(ctx, w.Client.Keeper(nil), "jobs", nothing); !errors.Is(err, coord.ErrDenied) {
			t.Errorf("without the right: %v", err)
		}
	})
}

// TestKeyOfNextHolder: the next holder of a lock repeats the pushes of the last one, and each item is in the queue once.
func TestKeyOfNextHolder(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx := w.Context()
		q := queue.New(w.Client, "jobs")
		s := w.Session()
		push := func(tick string, held *lock.Held) (string, error) {
			return q.Push(ctx, []byte(tick), queue.Fenced(held.Token()), queue.IdempotencyKey(tick))
		}
		old := clustertest.Must(lock.New(s, "scheduler").Lock(ctx))
		a := clustertest.Must(push("A", old))
		old.Unlock(ctx)
		next := clustertest.Must(lock.New(s, "scheduler").Lock(ctx))
		if _, err := push("B", old); !errors.Is(err, coord.ErrStaleToken) {
			t.Errorf("with a stale token: %v", err)
		}
		again, b := clustertest.Must(push("A", next)), clustertest.Must(push("B", next))
		if n := clustertest.Must(q.Info(ctx)).Len; again != a || b == a || n != 2 {
			t.Errorf("%d items: %s, %s and %s", n, a, again, b)
		}
	})
}

// TestZeroLimits: in each field, 0 keeps the limit, which is the default in a new queue.
func TestZeroLimits(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		q := queue.New(w.Client, "jobs")
		err := errors.Join(q.Configure(w.Context(), queue.Limits{Items: 7}), q.Configure(w.Context(), queue.Limits{}))
		want := queue.Limits{Items: 7, Bytes: 64 << 20, Attempts: 5, RetryDelay: time.Second}
		if got := clustertest.Must(q.Info(w.Context())).Limits; err != nil || got != want {
			t.Errorf("the limits are %+v, with the error %v; want %+v", got, err, want)
		}
	})
}
