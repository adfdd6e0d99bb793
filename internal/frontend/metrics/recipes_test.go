package metrics

import (
	"fmt"
	"testing"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

func TestOldestWait(t *testing.T) {
	for name, test := range map[string]struct {
		node string
		want time.Duration
	}{
		"waiter of a lock":         {"_c_1-lock-", time.Hour},
		"standby of a LeaderLatch": {"_c_1-latch-", 0},
	} {
		t.Run(name, func(t *testing.T) {
			m := fsm.New()
			join := &op.Request{Op: &op.Create{Path: "/locks/a/" + test.node, Sequence: true, Parents: true}}
			m.Apply(&op.Batch{Requests: []*op.Request{join, join}})

			if got := countRecipes(m.View(), time.Unix(3600, 0)).oldestWait; got != test.want {
				t.Errorf("the oldest wait is %v, want %v", got, test.want)
			}
		})
	}
}

// BenchmarkScrape measures the gauges of locks: with many waiters for one lock, and with many locks.
func BenchmarkScrape(b *testing.B) {
	for _, shape := range []struct{ locks, waiters int }{{1, 10_000}, {10_000, 1}, {100_000, 1}} {
		b.Run(fmt.Sprintf("locks=%d/waiters=%d", shape.locks, shape.waiters), func(b *testing.B) {
			w := newWork(b)
			for i := range shape.locks * (shape.waiters + 1) {
				session := w.do(&op.Request{Op: &op.OpenSession{Timeout: time.Minute}}).Session.ID
				o := &op.Create{Path: fmt.Sprintf("/locks/l%d/x-lock-", i%shape.locks), Kind: op.Ephemeral, Sequence: true, Parents: true}
				w.do(&op.Request{Op: o, Session: session})
			}
			v := w.View()
			for b.Loop() {
				countRecipes(v, time.Now())
			}
		})
	}
}
