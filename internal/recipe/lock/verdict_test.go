package lock_test

import (
	"context"
	"errors"
	"testing"

	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/internal/recipe/recipetest"
	"github.com/coord-kv/coord/op"
)

// TestTokenWithoutRule: every holder passes a fence that has only its token, and no waiter or former holder does.
func TestTokenWithoutRule(t *testing.T) {
	for name, s := range map[string]lock.Spec{"semaphore": {Name: "x", Mode: lock.Slot, Slots: 2}, "readers": {Name: "x", Mode: lock.Read}} {
		w, ctx := recipetest.New(1), context.Background()
		passes := func(token op.Zxid) bool {
			_, err := w.Guest().Do(ctx, &op.Txn{Then: []op.Op{&op.Holder{Dir: "/locks/x", Token: token}}})
			return !errors.Is(err, &op.Error{Code: op.StaleToken})
		}
		first := must(must(lock.NewLock(w.Open(), s)).Try(ctx))
		second := must(must(lock.NewLock(w.Open(), s)).Try(ctx))
		if s.Mode == lock.Read {
			s.Mode = lock.Write
		}
		w.Go(func() { must(lock.NewLock(w.Open(), s)).Acquire(ctx) })
		w.Run()
		waiter := must(lock.Inspect(ctx, w.Guest(), "x")).Waiters[0]
		if !passes(first.Token) || !passes(second.Token) || passes(waiter.Token) {
			t.Errorf("%s: the holders pass: %t and %t, and the waiter: %t; want only the holders", name, passes(first.Token), passes(second.Token), passes(waiter.Token))
		}
		if err := second.Release(ctx); err != nil || passes(second.Token) {
			t.Errorf("%s: Release = %v, and the token still passes; want it stale", name, err)
		}
	}
}

// TestCloseIsRelease: the history tells a closed session from an expired one, for each kind of grant, and leaves other holders alone.
func TestCloseIsRelease(t *testing.T) {
	w, ctx := recipetest.New(1), context.Background()
	pool := lock.Spec{Name: "pool", Mode: lock.Slot, Slots: 2}
	must(must(lock.NewLock(w.Open(), pool)).Try(ctx))
	for _, want := range []string{lock.Released, lock.Expired} {
		c := w.Open()
		must(must(lock.NewLock(c, lock.Spec{Name: "mutex", Owner: `a "quoted" name`})).Try(ctx))
		must(must(lock.NewLock(c, pool)).Try(ctx))
		must(must(lock.NewElection(c, lock.Candidacy{Name: "primary"})).Campaign(ctx))
		if want == lock.Released {
			must(c.Do(ctx, &op.CloseSession{Session: c.Session()}))
		} else {
			w.Expire(c)
		}
		for _, i := range []*lock.Info{
			must(lock.Inspect(ctx, w.Guest(), "mutex")), must(lock.Inspect(ctx, w.Guest(), "pool")), &must(lock.InspectElection(ctx, w.Guest(), "primary")).Info,
		} {
			last, oldest := i.History[0], i.History[len(i.History)-1]
			if last.Ended != want || (last.Until != 0) != (want == lock.Released) || oldest.Session == 1 {
				t.Errorf("the history of %s is %+v; want %s %s, and no holder that is left", i.Name, i.History, c.Session(), want)
			}
		}
	}
}
