package lock_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/coord/lock"
)

// TestNestedCalls: a call inside Do never waits for that Do, wherever the outer grant is in the wait queue.
func TestNestedCalls(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		nest := func(locks ...*lock.Mutex) error {
			var do func(context.Context, coord.Token) error
			do = func(ctx context.Context, _ coord.Token) error {
				if len(locks) == 0 {
					return nil
				}
				m := locks[0]
				locks = locks[1:]
				return m.Do(ctx, do)
			}
			return do(w.Context(), coord.Token{})
		}
		s := w.Session()
		clustertest.Must(lock.NewRW(w.Session(), "doc").Reader().Lock(w.Context()))
		rw, slots := lock.NewRW(s, "doc"), lock.NewSemaphore(s, "slots", 2)
		for name, c := range map[string]struct {
			locks []*lock.Mutex
			want  error
		}{
			"a writer in the second reader": {[]*lock.Mutex{rw.Reader(), &rw.Mutex}, lock.ErrHeld},
			"a reader in a reader":          {[]*lock.Mutex{rw.Reader(), rw.Reader()}, nil},
			"another owner":                 {[]*lock.Mutex{lock.New(s, "x"), lock.New(s, "x", lock.Owner("inner"))}, lock.ErrHeld},
			"all slots":                     {[]*lock.Mutex{slots, slots}, nil},
			"more than all slots":           {[]*lock.Mutex{slots, slots, slots}, lock.ErrHeld},
		} {
			if err := nest(c.locks...); !errors.Is(err, c.want) {
				t.Errorf("%s: got %v, want %v", name, err, c.want)
			}
		}
	})
}

// TestGoroutineOfDo: a goroutine that f starts waits for f if it has another owner, and a context
// that may outlast f.
func TestGoroutineOfDo(t *testing.T) {
	type derivation func(context.Context) (context.Context, context.CancelFunc)
	same := func(ctx context.Context) (context.Context, context.CancelFunc) { return ctx, func() {} }
	detached := func(ctx context.Context) (context.Context, context.CancelFunc) {
		return context.WithoutCancel(ctx), func() {}
	}
	detachedWithLimit := func(ctx context.Context) (context.Context, context.CancelFunc) {
		return context.WithTimeout(context.WithoutCancel(ctx), time.Hour)
	}

	type kind func(s *coord.Session, owner string) *lock.Mutex
	writer := func(s *coord.Session, owner string) *lock.Mutex { return lock.New(s, "x", lock.Owner(owner)) }
	reader := func(s *coord.Session, owner string) *lock.Mutex {
		return lock.NewRW(s, "x", lock.Owner(owner)).Reader()
	}
	slot := func(s *coord.Session, owner string) *lock.Mutex {
		return lock.NewSemaphore(s, "x", 1, lock.Owner(owner))
	}

	for _, c := range []struct {
		name         string
		outer, inner kind
		owner        string // of the goroutine; that of f is "f"
		derive       derivation
		byLock       bool
		want         error
	}{
		{name: "detached", outer: writer, inner: writer, owner: "g", derive: detached},
		{name: "detached, with a time limit", outer: writer, inner: writer, owner: "g", derive: detachedWithLimit},
		{name: "Lock instead of Do", outer: writer, inner: writer, owner: "g", derive: detached, byLock: true},
		{name: "a writer behind a reader", outer: reader, inner: writer, owner: "g", derive: detached},
		{name: "a reader behind a writer", outer: writer, inner: reader, owner: "g", derive: detached},
		{name: "a semaphore", outer: slot, inner: slot, owner: "g", derive: detached},
		{name: "the same owner", outer: writer, inner: writer, owner: "f", derive: detached, want: lock.ErrHeld},
		{name: "the context of f", outer: writer, inner: writer, owner: "g", derive: same, want: lock.ErrHeld},
		{name: "a child of that context", outer: writer, inner: writer, owner: "g", derive: context.WithCancel, want: lock.ErrHeld},
	} {
		t.Run(c.name, func(t *testing.T) {
			clustertest.Run(t, 1, func(w *clustertest.World) {
				s, got := w.Session(), make(chan error, 1)
				acquire := func(ctx context.Context) (err error) {
					ctx, cancel := c.derive(ctx)
					defer cancel()
					if c.byLock {
						_, err = c.inner(s, c.owner).Lock(ctx)
						return err
					}
					return c.inner(s, c.owner).Do(ctx, func(context.Context, coord.Token) error { return nil })
				}

				err := c.outer(s, "f").Do(w.Context(), func(ctx context.Context, _ coord.Token) error {
					go func() { got <- acquire(ctx) }()
					time.Sleep(time.Second) // virtual
					if waits := len(got) == 0; waits != (c.want == nil) {
						w.Errorf("the goroutine waits for f: %t; want %t", waits, !waits)
					}
					return nil
				})
				if inner := <-got; err != nil || !errors.Is(inner, c.want) {
					w.Errorf("Do: %v, and in the goroutine: %v; want nil and %v", err, inner, c.want)
				}
			})
		})
	}
}

// TestSecondReaderCannotUpgrade: without Do, a reader can't wait for the write lock either, until it has unlocked.
func TestSecondReaderCannotUpgrade(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		other := clustertest.Must(lock.NewRW(w.Session(), "doc").Reader().Lock(w.Context()))
		rw := lock.NewRW(w.Session(), "doc")
		read := clustertest.Must(rw.Reader().Lock(w.Context()))
		if _, err := rw.Lock(w.Context()); !errors.Is(err, lock.ErrHeld) {
			t.Errorf("Lock beside the own reader: %v", err)
		}
		read.Unlock(w.Context())
		got := make(chan error)
		go func() { _, err := rw.Lock(w.Context()); got <- err }()
		synctest.Wait()
		other.Unlock(w.Context())
		if err := <-got; err != nil {
			t.Errorf("Lock after the Unlock: %v", err)
		}
	})
}

// TestFailedTryAllLeavesNothing: not even the minimum hold of a lock that was free.
func TestFailedTryAllLeavesNothing(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		s, other := w.Session(), w.Session()
		clustertest.Must(lock.New(other, "b").Lock(w.Context()))
		if _, err := lock.TryLockAll(w.Context(), lock.New(s, "a", lock.AtLeast(time.Hour)), lock.New(s, "b")); !errors.Is(err, lock.ErrHeld) {
			t.Fatalf("TryLockAll: %v", err)
		}
		if _, err := lock.New(other, "a").TryLock(w.Context()); err != nil {
			t.Errorf("the first lock isn't free: %v", err)
		}
	})
}
