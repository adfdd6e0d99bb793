package lock

import (
	"context"
	"testing"

	"github.com/coord-kv/coord/op"
)

// A member can fail after any step of a request, and the next one asks Held whether the session has got the lock.
func TestWriterBehindDowngradedIsNeverHeld(t *testing.T) {
	w := newWorld(t)
	curator, c := w.open(), w.open()
	write := &op.Create{Path: "/locks/rw/_c_1-__WRIT__", Kind: op.Ephemeral, Sequence: true, Parents: true}
	writer := w.apply(&op.Request{Session: curator.id, Op: write}, 0).Path
	w.apply(&op.Request{Session: curator.id, Op: &op.Create{Path: "/locks/rw/_c_1-__READ__0000000000", Kind: op.Ephemeral}}, 0)
	w.apply(&op.Request{Op: &op.Delete{Path: writer, If: op.Always}}, 0)

	var g *Grant
	w.spawn("writer", func(ctx context.Context, task *task) {
		defer stopped()
		if l, err := NewLock(c.as(task), Spec{Name: "rw", Mode: Write, Scheme: curatorRW}); err == nil {
			g, _ = l.Acquire(ctx)
		}
	})
	w.run(nil, func() {
		if _, err := Held(t.Context(), c, "rw", 0); err == nil {
			t.Errorf("after step %d, the writer holds the lock together with the reader", w.steps)
		}
	})
	w.expire(curator.id)
	w.run(nil, nil)
	if g == nil {
		t.Error("the writer doesn't get the lock after the reader")
	}
}
