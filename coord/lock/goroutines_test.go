package lock_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/coord/lock"
)

// TestGoroutinesTakeTurns: calls of Do in one session wait for each other, whether they share a Mutex or not. Readers still
// share the lock.
func TestGoroutinesTakeTurns(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		s := w.Session()
		shared := lock.NewRW(s, "x")
		var writers, readers atomic.Int32
		var together atomic.Bool
		var all sync.WaitGroup
		for i := range 12 {
			m, mine := []*lock.Mutex{&shared.Mutex, lock.New(s, "/locks/x"), shared.Reader(), shared.Reader()}[i%4], &writers
			if m == shared.Reader() {
				mine = &readers
			}
			all.Go(func() {
				err := m.Do(w.Context(), func(context.Context, coord.Token) error {
					defer mine.Add(-1)
					mine.Add(1)
					time.Sleep(time.Second) // virtual
					if n := writers.Load(); n > 0 && n+readers.Load() > 1 {
						t.Error("a writer isn't alone")
					}
					together.CompareAndSwap(false, readers.Load() > 1)
					return nil
				})
				if err != nil {
					t.Error(err)
				}
			})
			time.Sleep(time.Millisecond)
		}
		all.Wait()
		if !together.Load() {
			t.Error("readers never held the lock together")
		}
	})
}

// TestDoIsNotReentrant: a holder doesn't wait for itself.
func TestDoIsNotReentrant(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		s := w.Session()
		m, nothing := lock.New(s, "x"), func(context.Context, coord.Token) error { return nil }
		ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
		defer cancel()
		refused := func(what string, err error) {
			if !errors.Is(err, lock.ErrHeld) || ctx.Err() != nil {
				t.Errorf("%s: %v", what, err)
			}
		}
		var later context.Context
		clustertest.Must(0, m.Do(ctx, func(inside context.Context, _ coord.Token) error {
			later = context.WithoutCancel(inside)
			_, err := m.Lock(ctx)
			refused("Lock", err)
			_, err = m.TryLock(ctx)
			refused("TryLock", err)
			return lock.New(s, "y").Do(inside, func(inside context.Context, _ coord.Token) error {
				refused("Do", lock.New(s, "x").Do(inside, nothing))
				return nil
			})
		}))
		held := clustertest.Must(m.Lock(ctx))
		refused("Do after Lock", m.Do(held.Context(), nothing))
		held.Unlock(ctx)

		done := make(chan error)
		clustertest.Must(0, m.Do(ctx, func(context.Context, coord.Token) error {
			go func() { done <- m.Do(later, nothing) }()
			time.Sleep(time.Second) // virtual
			return nil
		}))
		if err := <-done; err != nil {
			t.Errorf("Do with the values of an earlier holder's context: %v", err)
		}
	})
}
