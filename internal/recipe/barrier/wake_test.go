package barrier_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/barrier"
	"github.com/coord-kv/coord/internal/recipe/recipetest"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// replaying is a connection that gets all counts of a latch, as in a replay of stored events.
type replaying struct{ recipe.Conn }

func (c replaying) Watch(ctx context.Context, f watch.Filter, from op.Zxid) (recipe.Events, error) {
	f.Types = 0
	return c.Conn.Watch(ctx, f, from)
}

// countAll makes the counts of a latch as any client can, by creating nodes, while one client waits. It returns how many
// counts have woken that client, and how often it has read the latch.
func countAll(t *testing.T, w *recipetest.World, waiter recipe.Conn, counts int) (woken, reads int) {
	l, err := barrier.NewLatch(waiter, "x")
	if err != nil {
		t.Fatal(err)
	}
	waiting := w.Go(func() {
		if _, err := l.Wait(t.Context()); err != nil {
			t.Errorf("Wait: %v", err)
		}
	})
	defer w.Kill(waiting)
	w.Settle()
	if err := l.Set(t.Context(), int64(counts)); err != nil {
		t.Fatal(err)
	}
	w.Settle()
	before := w.Read
	for i := 1; i <= counts; i++ {
		if _, err := w.Guest().Do(t.Context(), &op.Create{Path: fmt.Sprint("/latches/x/", i)}); err != nil {
			t.Fatal(err)
		}
		woken += min(1, w.Settle())
		if waiting.Over() != (i == counts) {
			t.Fatalf("after %d of %d counts, has Wait returned? %t", i, counts, waiting.Over())
		}
	}
	return woken, w.Read - before
}

func TestOnlyLastCountWakes(t *testing.T) {
	w := recipetest.New(1)
	if woken, _ := countAll(t, w, w.Guest(), 200); woken != 1 {
		t.Errorf("%d of 200 counts have woken the waiter; want only the last", woken)
	}
}

func TestLatchInReplay(t *testing.T) {
	w := recipetest.New(1)
	if _, reads := countAll(t, w, replaying{w.Guest()}, 200); reads > 16 {
		t.Errorf("the waiter has read the latch %d times for 200 counts; want at most 16", reads)
	}
}
