package metrics

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
	"unique"

	"github.com/coord-kv/coord/op"
)

// TestHotPaths: a busy node is found among many others, in limited memory, and is forgotten when the reads stop.
func TestHotPaths(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, client := New(), unique.Make("10.0.0.9")
		for i := range 120_000 {
			m.SampleRead(&op.Get{Path: fmt.Sprint("/cold/", i)}, client)
			if i >= 60_000 { // the table is already full
				m.SampleRead(&op.Children{Path: "/hot"}, client)
			}
		}
		if hot := m.HotPaths()[0]; hot.Path != "/hot" || hot.Rate < 700 || hot.Rate > 1300 || len(m.hot.current) > maxSampled {
			t.Errorf("got %+v among %d paths, want /hot with about 1000 reads a second", hot, len(m.hot.current))
		}
		time.Sleep(2 * hotPeriod)
		if hot := m.HotPaths(); len(hot) > 0 {
			t.Errorf("without reads: %+v", hot)
		}
	})
}

func BenchmarkSampleRead(b *testing.B) {
	m := New()
	o := &op.Children{Path: "/services/web"}
	client := unique.Make("10.0.0.9")
	for b.Loop() {
		m.SampleRead(o, client)
	}
}
