package barrier_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/recipe/barrier"
	"github.com/coord-kv/coord/internal/recipe/recipetest"
	"github.com/coord-kv/coord/op"
)

// TestDoubleAmongStrayNodes creates other nodes in the barrier's directory. The members must still begin and end
// together, or get an error about the obstacle after a few writes.
func TestDoubleAmongStrayNodes(t *testing.T) {
	for _, stray := range []op.Create{
		{Path: "/double-barriers/x"}, {Path: "/double-barriers/x/notes"}, {Path: "/double-barriers/x/ready"},
		{Path: "/double-barriers/x/members"}, {Path: "/double-barriers/x/members/notes"}, {Path: "/double-barriers/x/present"},
		{Path: "/double-barriers/x/present/notes"}, {Path: "/double-barriers/x/members", Kind: op.Ephemeral},
		{Path: "/double-barriers/x/present", Kind: op.Ephemeral},
	} {
		t.Run(fmt.Sprint(stray.Kind, stray.Path), func(t *testing.T) {
			w, ctx := recipetest.New(1), context.Background()
			stray.Parents = true
			if _, err := w.Open().Do(ctx, &stray); err != nil {
				t.Fatal(err)
			}
			writes := 0
			inside := 0
			done := 0
			w.Applied = func(*fsm.View) { writes++ }
			for range 2 {
				d, err := barrier.NewDouble(w.Open(), "x", 2)
				if err != nil {
					t.Fatal(err)
				}
				w.Go(func() {
					err := d.Enter(ctx)
					if err == nil {
						inside++
						err = d.Leave(ctx)
					}
					if e, ok := errors.AsType[*op.Error](err); err != nil && (!ok || e.Path == "") {
						t.Errorf("%v", err)
					}
					done++
				})
			}
			w.Run()
			w.Pass(time.Second) // a leader would delete empty containers
			w.Run()
			if done != 2 || inside == 1 || writes > 30 {
				t.Errorf("%d have entered, %d are done, after %d writes", inside, done, writes)
			}
		})
	}
}

// TestDoubleWakesOnce checks that waiting members don't wake up for each member that enters or leaves.
func TestDoubleWakesOnce(t *testing.T) {
	const n = 200
	w := recipetest.New(1)
	ctx := context.Background()
	done := 0
	for range n {
		d, err := barrier.NewDouble(w.Open(), "x", n)
		if err != nil {
			t.Fatal(err)
		}
		w.Go(func() {
			if d.Enter(ctx) == nil && d.Leave(ctx) == nil {
				done++
			}
		})
	}
	steps := 0
	for w.Step() {
		steps++
	}
	if done != n || steps > 60*n {
		t.Errorf("%d of %d are done after %d steps", done, n, steps)
	}
}
