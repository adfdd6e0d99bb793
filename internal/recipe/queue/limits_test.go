package queue_test

import (
	"context"
	"testing"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/internal/recipe/recipetest"
	"github.com/coord-kv/coord/op"
)

// overtaken is a connection that lets another client act before its first write.
type overtaken struct {
	recipe.Conn
	other func()
}

func (c *overtaken) Do(ctx context.Context, o op.Op) (*op.Result, error) {
	c.other()
	c.other = func() {}
	return c.Conn.Do(ctx, o)
}

func TestChangeKeepsOtherLimits(t *testing.T) {
	w := recipetest.New(1)
	q := open(t, w.Open())
	configure := func(l queue.Limits) {
		if err := q.Configure(t.Context(), l); err != nil {
			t.Fatal(err)
		}
	}
	configure(queue.Limits{Items: 7})

	slow := q.Over(&overtaken{w.Open(), func() { configure(queue.Limits{Attempts: 50}) }})
	got, err := slow.Change(t.Context(), queue.Limits{RetryDelay: queue.NoRetryDelay})
	want := queue.Limits{Items: 7, Bytes: queue.DefaultBytes, Attempts: 50, RetryDelay: queue.NoRetryDelay}
	stored, _ := q.Info(t.Context(), op.ReadOptions{})
	if err != nil || got != want || stored.Limits != want {
		t.Errorf("Change returned %+v and %v, and stored %+v; want %+v", got, err, stored.Limits, want)
	}
}
