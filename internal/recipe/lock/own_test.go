package lock

import (
	"context"
	"errors"
	"testing"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// TestReleaseAtLaggingMember: in whichever earlier state the member is, a release ends its grant and completes its record, and a
// repetition leaves the session's next grant alone.
func TestReleaseAtLaggingMember(t *testing.T) {
	for lag := 0; ; lag++ {
		w := newWorld(t)
		first, second := w.open(), w.open()
		states := []*fsm.View{w.machine.View()}
		w.applied = func(*op.Request, *op.Result) { states = append(states, w.machine.View()) }
		acquire := func(ctx context.Context, c *conn) *Grant {
			l, err := NewLock(c, Spec{Name: "x", Rand: w})
			if err != nil {
				t.Fatal(err)
			}
			g, err := l.Acquire(ctx)
			if err != nil {
				t.Fatal(err)
			}
			return g
		}

		ctx := t.Context()
		predecessor := acquire(ctx, first)
		var g *Grant
		w.spawn("waiter", func(ctx context.Context, task *task) {
			defer stopped()
			g = acquire(ctx, second.as(task))
		})
		w.run(nil, nil)
		if err := predecessor.Release(ctx); err != nil {
			t.Fatal(err)
		}
		w.run(nil, nil)
		if lag == len(states) {
			return
		}
		old := states[len(states)-1-lag]

		second.behind = old
		if _, err := Release(ctx, second, "x", g.Token); err != nil {
			t.Fatalf("%d writes behind: %v", lag, err)
		}
		info, err := Inspect(ctx, first, "x")
		if err != nil || len(info.Holders) != 0 || len(info.History) != 2 || info.History[0].Ended != Released || info.History[1].Ended != Released {
			t.Errorf("%d writes behind, the release leaves %+v, %v; want a free lock and two releases", lag, info, err)
		}

		next := acquire(ctx, second.as(nil))
		second.behind = old
		if _, err := Release(ctx, second, "x", g.Token); !errors.Is(err, &op.Error{Code: op.NotHolder}) {
			t.Errorf("%d writes behind, the repetition gets %v, want not_holder", lag, err)
		}
		if err := next.check(); err != nil {
			t.Errorf("%d writes behind, the repetition has ended the next grant: %v", lag, err)
		}
	}
}
