package lock_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/coord/lock"
)

// TestExclusive: the second client waits until the first one has unlocked, and gets a higher token.
func TestExclusive(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		a := lock.New(w.Session(), "nightly", lock.Owner("a"), lock.Metadata("in rack 7"))
		ahead := -1
		b := lock.New(w.Session(), "nightly", lock.Owner("b"), lock.OnWait(func(n int) { ahead = n }))
		first := clustertest.Must(a.Lock(w.Context()))
		_, err := b.TryLock(w.Context())
		var held *lock.HeldError
		if !errors.As(err, &held) || !errors.Is(err, lock.ErrHeld) {
			t.Fatalf("TryLock of a held lock: %v", err)
		}
		if h, ok := held.Holder(); !ok || h.Owner != "a" || h.Metadata != "in rack 7" || h.Token != first.Token().Zxid {
			t.Errorf("the holder is %+v", h)
		}
		if text := held.Error(); first.Name() != "nightly" || !strings.Contains(text, "nightly is held by a") {
			t.Errorf("the error for lock %q is %q", first.Name(), text)
		}
		got := make(chan *lock.Held, 1)
		go func() { got <- clustertest.Must(b.Lock(w.Context())) }()
		synctest.Wait()
		if i := clustertest.Must(a.Inspect(w.Context())); len(i.Waiters) != 1 || i.Waiters[0].Owner != "b" || ahead != 1 {
			t.Errorf("%d ahead, waiters %+v", ahead, i.Waiters)
		}
		if err := first.Unlock(w.Context()); err != nil {
			t.Error(err)
		}
		second := <-got
		if second.Token().Zxid <= first.Token().Zxid || second.Token().String() == first.Token().String() {
			t.Errorf("the tokens are %v and %v", first.Token(), second.Token())
		}
		if err := context.Cause(first.Context()); err != context.Canceled {
			t.Errorf("the first one's context: %v", err)
		}
		if err := first.Unlock(w.Context()); !errors.Is(err, lock.ErrNotHeld) {
			t.Errorf("unlocked twice: %v", err)
		}
		if second.Context().Err() != nil {
			t.Error("the second Unlock released the lock of the next holder")
		}
	})
}

// TestReentrance: a session can't wait for its own lock with the same owner. With another owner it can.
func TestReentrance(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		s := w.Session()
		m := lock.New(s, "x")
		held := clustertest.Must(m.Lock(w.Context()))
		_, err := m.Lock(w.Context())
		var e *lock.HeldError
		if !errors.Is(err, lock.ErrHeld) || errors.As(err, &e) {
			t.Errorf("locked again by the same owner: %v", err)
		}
		other := make(chan error, 1)
		go func() {
			h, err := lock.New(s, "x", lock.Owner("another thread")).Lock(w.Context())
			other <- errors.Join(err, h.Unlock(w.Context()))
		}()
		synctest.Wait()
		held.Unlock(w.Context())
		if err := <-other; err != nil {
			t.Error(err)
		}
	})
}

// TestMaxAhead: with a limit of one, the first client behind the holder waits, and the second one fails at once.
func TestMaxAhead(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
		defer cancel()
		held := clustertest.Must(lock.New(w.Session(), "x").Lock(ctx))
		first, got := lock.New(w.Session(), "x", lock.MaxAhead(1)), make(chan *lock.Held)
		go func() { got <- clustertest.Must(first.Lock(ctx)) }()
		synctest.Wait()
		if _, err := lock.New(w.Session(), "x", lock.MaxAhead(1)).Lock(ctx); !errors.Is(err, lock.ErrHeld) || ctx.Err() != nil {
			t.Errorf("the second client: %v; its context: %v", err, ctx.Err())
		}
		held.Unlock(ctx)
		(<-got).Unlock(ctx)
	})
}

// TestScheme: a lock with a scheme has the names of that library, and doesn't wait behind another scheme.
func TestScheme(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		s := w.Session()
		held := clustertest.Must(lock.New(s, "x", lock.Scheme("kazoo")).Lock(w.Context()))
		defer held.Unlock(w.Context())
		_, err := lock.New(w.Session(), "x", lock.Scheme("curator-mutex")).Lock(w.Context())
		if !errors.Is(err, lock.ErrMixed) || !strings.Contains(err.Error(), "__lock__") {
			t.Errorf("another scheme: %v", err)
		}
	})
}

// TestGivingUp: when its context ends, a waiter leaves the wait queue.
func TestGivingUp(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		held := clustertest.Must(lock.New(w.Session(), "x").Lock(w.Context()))
		ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
		defer cancel()
		_, err := lock.New(w.Session(), "x").Lock(ctx)
		if !errors.Is(err, lock.ErrHeld) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%v", err)
		}
		if i := clustertest.Must(lock.Inspect(w.Context(), w.Client, "x")); len(i.Waiters) != 0 || len(i.Holders) != 1 {
			t.Errorf("%+v", i)
		}
		held.Unlock(w.Context())
	})
}

// TestDoEndsWithTheLock: the context of Do ends when the lock is broken, when the session expires, and when the client
// can't confirm that the session is alive. Fenced writes are refused afterwards.
func TestDoEndsWithTheLock(t *testing.T) {
	for what, lose := range map[string]func(w *clustertest.World, s *coord.Session){
		"broken": func(w *clustertest.World, _ *coord.Session) {
			if err := lock.Break(w.Context(), w.Client, "x", 0, "an admin"); err != nil {
				w.Error(err)
			}
		},
		"expired": func(w *clustertest.World, s *coord.Session) { w.Cluster.ExpireSession(s.ID()) },
		"paused":  func(w *clustertest.World, s *coord.Session) { w.Cluster.PauseSession(s.ID()) },
	} {
		t.Run(what, func(t *testing.T) {
			clustertest.Run(t, 1, func(w *clustertest.World) {
				s := w.Session()
				want := map[string]error{"broken": lock.ErrNotHeld}[what]
				if want == nil {
					want = coord.ErrSessionExpired
				}
				err := lock.New(s, "x").Do(w.Context(), func(ctx context.Context, token coord.Token) error {
					if _, err := w.Client.Create(ctx, "/"+what, nil, coord.Fenced(token)); err != nil {
						t.Error(err)
					}
					start := time.Now()
					lose(w, s)
					<-ctx.Done()
					if cause := context.Cause(ctx); !errors.Is(cause, want) {
						t.Errorf("the cause is %v", cause)
					}
					if took := time.Since(start); took > clustertest.TTL {
						t.Errorf("it ended after %s", took)
					}
					next := clustertest.Must(lock.New(w.Session(), "x").Lock(w.Context()))
					defer next.Unlock(w.Context())
					_, err := w.Client.Set(w.Context(), "/"+what, nil, coord.Fenced(token))
					if !errors.Is(err, coord.ErrStaleToken) {
						t.Errorf("a write with the old token: %v", err)
					}
					return nil
				})
				if !errors.Is(err, want) {
					t.Errorf("Do returned %v", err)
				}
			})
		})
	}
}

// TestDoReturns: Do returns the error of its function, and unlocks even if the function panics.
func TestDoReturns(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		m, mine := lock.New(w.Session(), "x"), errors.New("mine")
		if err := m.Do(w.Context(), func(context.Context, coord.Token) error { return mine }); err != mine {
			t.Errorf("%v", err)
		}
		func() {
			defer func() { recover() }()
			m.Do(w.Context(), func(context.Context, coord.Token) error { panic("now") })
		}()
		held := clustertest.Must(m.TryLock(w.Context()))
		held.Unlock(w.Context())
		i := clustertest.Must(m.Inspect(w.Context()))
		if len(i.Holders) != 0 || len(i.History) != 3 || i.History[0].Ended != "released" || i.History[0].Until.IsZero() {
			t.Errorf("%+v", i)
		}
	})
}

// TestWithinDo: the context of Do ends with the caller's, and Do still unlocks.
func TestWithinDo(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, cancel := context.WithCancel(w.Context())
		m := lock.New(w.Session(), "x")
		err := m.Do(ctx, func(ctx context.Context, _ coord.Token) error {
			cancel()
			<-ctx.Done()
			return ctx.Err()
		})
		if err != context.Canceled {
			t.Errorf("%v", err)
		}
		clustertest.Must(m.TryLock(w.Context())).Unlock(w.Context())
	})
}

// TestSessionEndsWhileWaiting: the waiter gets an error, and never the lock.
func TestSessionEndsWhileWaiting(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		held := clustertest.Must(lock.New(w.Session(), "x").Lock(w.Context()))
		s := w.Session()
		got := make(chan error, 1)
		go func() {
			_, err := lock.New(s, "x").Lock(w.Context())
			got <- err
		}()
		synctest.Wait()
		w.Cluster.PauseSession(s.ID())
		time.Sleep(2 * clustertest.TTL)
		held.Unlock(w.Context())
		w.Cluster.ResumeSession(s.ID())
		if err := <-got; !errors.Is(err, coord.ErrSessionExpired) {
			t.Errorf("%v", err)
		}
	})
}

// TestReadersAndSlots: readers share a lock, and a semaphore has as many holders as slots. Each holder can write with
// its token.
func TestReadersAndSlots(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		s := w.Session()
		write := func(h *lock.Held) error {
			_, err := w.Client.Create(w.Context(), "/writes/w-", nil, coord.Sequence(), coord.Parents(), coord.Fenced(h.Token()))
			return err
		}
		rw := lock.NewRW(s, "rw", lock.AtLeast(time.Second))
		r1 := clustertest.Must(rw.Reader().Lock(w.Context()))
		r2 := clustertest.Must(lock.NewRW(w.Session(), "rw").Reader().Lock(w.Context()))
		if _, err := lock.NewRW(w.Session(), "rw").TryLock(w.Context()); !errors.Is(err, lock.ErrHeld) {
			t.Errorf("a writer among readers: %v", err)
		}
		if err := errors.Join(write(r1), write(r2), lock.UnlockAll(w.Context(), r1, r2), write(clustertest.Must(rw.Lock(w.Context())))); err != nil {
			t.Error(err)
		}
		a := clustertest.Must(lock.NewSemaphore(s, "sem", 2, lock.Owner("a")).Lock(w.Context()))
		b := clustertest.Must(lock.NewSemaphore(s, "sem", 2, lock.Owner("b")).Lock(w.Context()))
		if err := errors.Join(write(a), write(b)); err != nil {
			t.Error(err)
		}
		if _, err := lock.NewSemaphore(s, "sem", 2, lock.Owner("c")).TryLock(w.Context()); !errors.Is(err, lock.ErrHeld) {
			t.Errorf("a third holder of two slots: %v", err)
		}
		if _, err := lock.NewSemaphore(s, "sem", 3, lock.Owner("d")).TryLock(w.Context()); !errors.Is(err, lock.ErrMixed) {
			t.Errorf("the same semaphore with three slots: %v", err)
		}
		lock.UnlockAll(w.Context(), a, b)
		if err := write(a); !errors.Is(err, coord.ErrStaleToken) {
			t.Errorf("a write after the slot was released: %v", err)
		}
	})
}

// TestMinimumHold: a lock with AtLeast stays taken for that time, although it was unlocked at once.
func TestMinimumHold(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		start := time.Now()
		held := clustertest.Must(lock.New(w.Session(), "x", lock.AtLeast(time.Minute)).Lock(w.Context()))
		held.Unlock(w.Context())
		next := clustertest.Must(lock.New(w.Session(), "x").Lock(w.Context()))
		if took := time.Since(start); took < time.Minute {
			t.Errorf("it was free after %s", took)
		}
		next.Unlock(w.Context())
	})
}

// TestDelay: after the holder's session has expired, the lock is closed to others for the delay. A client with the same
// owner gets it at once, also while others wait.
func TestDelay(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		dies := func(s *coord.Session) time.Time {
			w.Cluster.ExpireSession(s.ID())
			<-s.Context().Done()
			return time.Now()
		}
		s := w.Session()
		first := clustertest.Must(lock.New(s, "x", lock.Owner("a"), lock.Delay(time.Minute)).Lock(w.Context()))
		dies(s)
		_, err := lock.New(w.Session(), "x", lock.Owner("b")).TryLock(w.Context())
		var held *lock.HeldError
		if !errors.As(err, &held) || held.Info.Delayed == nil || held.Info.Delayed.Owner != "a" || held.Info.Delayed.Token != first.Token().Zxid {
			t.Fatalf("%v", err)
		}
		if d := held.Info.Delayed; d.Until.Sub(d.Since) != time.Minute {
			t.Errorf("%+v", d)
		}

		waiting, got := make(chan struct{}, 10), make(chan *lock.Held)
		go func() {
			m := lock.New(w.Session(), "x", lock.Owner("b"), lock.OnWait(func(int) { waiting <- struct{}{} }))
			got <- clustertest.Must(m.Lock(w.Context()))
		}()
		<-waiting
		s = w.Session()
		second := clustertest.Must(lock.New(s, "x", lock.Owner("a"), lock.Delay(time.Minute)).Lock(w.Context()))
		select {
		case <-got:
			t.Fatal("two clients hold the lock")
		default:
		}
		lost := dies(s)
		third := <-got
		if took := time.Since(lost); took < time.Minute-time.Second {
			t.Errorf("another owner got the lock after only %s", took)
		}
		if second.Token().Zxid <= first.Token().Zxid || third.Token().Zxid <= second.Token().Zxid {
			t.Errorf("tokens %v, %v, %v", first.Token(), second.Token(), third.Token())
		}
		if err := third.Unlock(w.Context()); err != nil {
			t.Error(err)
		}
	})
}

// TestDelayIsForLosses: after Unlock or the end of the session by Close, there is no delay.
func TestDelayIsForLosses(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		s := w.Session()
		clustertest.Must(lock.New(s, "x", lock.Delay(time.Hour)).Lock(w.Context())).Unlock(w.Context())
		clustertest.Must(lock.New(w.Session(), "x").TryLock(w.Context())).Unlock(w.Context())
		clustertest.Must(lock.NewRW(s, "rw", lock.Delay(time.Hour)).Reader().Lock(w.Context()))
		clustertest.Must(lock.New(s, "y", lock.Delay(time.Hour)).Lock(w.Context()))
		if err := s.Close(w.Context()); err != nil {
			t.Fatal(err)
		}
		clustertest.Must(lock.New(w.Session(), "y", lock.Delay(time.Hour)).TryLock(w.Context()))
		if err := lock.Break(w.Context(), w.Client, "y", 0, "ops"); err != nil {
			t.Fatal(err)
		}
		clustertest.Must(lock.New(w.Session(), "y").TryLock(w.Context()))
	})
}

// TestDelayAfterLostContact: a holder that has given its session up closes it after the outage. The
// delay of its lock begins then, and its other lock is free at once.
func TestDelayAfterLostContact(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, s := w.Context(), w.Session()
		delayed := clustertest.Must(lock.New(s, "delayed", lock.Delay(time.Hour)).Lock(ctx))
		clustertest.Must(lock.New(s, "plain").Lock(ctx))

		w.Cluster.Pause(0)
		<-delayed.Context().Done()
		w.Cluster.Resume(0)
		if err := delayed.Unlock(ctx); !errors.Is(err, coord.ErrSessionExpired) {
			t.Errorf("Unlock: %v, want the loss", err)
		}
		if err := s.Close(ctx); err != nil {
			t.Fatal(err)
		}

		_, err := lock.New(w.Session(), "delayed").TryLock(ctx)
		if held, ok := errors.AsType[*lock.HeldError](err); !ok || held.Info.Delayed == nil {
			t.Errorf("TryLock of the lock with a delay: %v, want its delay", err)
		}
		if _, err := lock.New(w.Session(), "plain").TryLock(ctx); err != nil {
			t.Errorf("TryLock of the lock without a delay: %v", err)
		}
	})
}

// TestSeveral: clients that acquire the same two locks in different order don't deadlock, and get both locks or none.
func TestSeveral(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		done := make(chan error, 20)
		for i := range 20 {
			s := w.Session()
			both := []*lock.Mutex{lock.New(s, "a"), lock.New(s, "b")}
			if i%2 == 0 {
				slices.Reverse(both)
			}
			go func() {
				held, err := lock.LockAll(w.Context(), both...)
				if err == nil {
					err = lock.UnlockAll(w.Context(), held...)
				}
				done <- errors.Join(err, s.Close(w.Context()))
			}()
		}
		for range 20 {
			if err := <-done; err != nil {
				t.Error(err)
			}
		}
		s := w.Session()
		held := clustertest.Must(lock.New(w.Session(), "b").Lock(w.Context()))
		if _, err := lock.TryLockAll(w.Context(), lock.New(s, "a"), lock.New(s, "b")); !errors.Is(err, lock.ErrHeld) {
			t.Errorf("%v", err)
		}
		clustertest.Must(lock.New(s, "a").TryLock(w.Context())).Unlock(w.Context())
		held.Unlock(w.Context())
		if _, err := lock.LockAll(w.Context(), lock.New(s, "a"), lock.New(w.Session(), "b")); err == nil {
			t.Error("LockAll accepted locks of two sessions")
		}
	})
}

// TestFailover: when the leader dies, the holder keeps the lock, and the waiter gets it afterwards.
func TestFailover(t *testing.T) {
	clustertest.Run(t, 3, func(w *clustertest.World) {
		held := clustertest.Must(lock.New(w.Session(), "x").Lock(w.Context()))
		got := make(chan *lock.Held, 1)
		next := w.Session()
		go func() { got <- clustertest.Must(lock.New(next, "x").Lock(w.Context())) }()
		synctest.Wait()
		w.Cluster.Kill(w.Cluster.Leader())
		w.Cluster.Leader()
		time.Sleep(2 * clustertest.TTL)
		if err := context.Cause(held.Context()); err != nil {
			t.Fatalf("the lock was lost: %v", err)
		}
		if err := held.Unlock(w.Context()); err != nil {
			t.Error(err)
		}
		if h := <-got; h.Token().Zxid <= held.Token().Zxid {
			t.Errorf("the tokens are %v and %v", held.Token(), h.Token())
		}
	})
}

// TestBadLocks: invalid names and options are refused when the lock is acquired.
func TestBadLocks(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		s := w.Session()
		for what, m := range map[string]*lock.Mutex{
			"no name": lock.New(s, ""), "a slash": lock.New(s, "a/b"), "the root": lock.New(s, "/"),
			"no slots": lock.NewSemaphore(s, "x", 0), "a minimum hold below 1 ms": lock.New(s, "x", lock.AtLeast(time.Microsecond)),
			"a delay below 1 ms": lock.New(s, "x", lock.Delay(time.Microsecond)), "a delay over 24 h": lock.New(s, "x", lock.Delay(25*time.Hour)),
			"a minimum hold of a semaphore": lock.NewSemaphore(s, "x", 2, lock.AtLeast(time.Second)), "an owner that isn't UTF-8": lock.New(s, "x", lock.Owner("\xff")),
		} {
			var e *coord.Error
			if _, err := m.Lock(w.Context()); !errors.As(err, &e) || e.Outcome != coord.Refused {
				t.Errorf("%s: %v", what, err)
			}
		}
		if _, err := lock.Inspect(w.Context(), w.Client, "never"); !errors.Is(err, lock.ErrNoLock) {
			t.Errorf("%v", err)
		}
		held := clustertest.Must(lock.New(s, "/some/where").Lock(w.Context()))
		for name, err := range lock.Names(w.Context(), w.Client) {
			t.Errorf("%s, %v", name, err)
		}
		held.Unlock(w.Context())
	})
}

// TestUnlockWithoutAService: if no member answers, Unlock returns when its context ends, and the lock is released
// later.
func TestUnlockWithoutAService(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		s := w.Session()
		held := clustertest.Must(lock.New(s, "x").Lock(w.Context()))
		w.Cluster.PauseSession(s.ID())
		ctx, cancel := context.WithTimeout(w.Context(), time.Second)
		defer cancel()
		if err := held.Unlock(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%v", err)
		}
		w.Cluster.ResumeSession(s.ID())
		clustertest.Must(lock.New(w.Session(), "x").Lock(w.Context())).Unlock(w.Context())
	})
}
