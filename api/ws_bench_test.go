package api

import (
	"fmt"
	"sync"
	"testing"

	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// BenchmarkFanOut measures the time from a write until all watchers of the node have the event, with several numbers of
// connections and of watches on each.
func BenchmarkFanOut(b *testing.B) {
	for _, n := range []struct{ conns, watches int }{{1, 1}, {100, 1}, {1000, 1}, {20, 500}} {
		b.Run(fmt.Sprintf("%dx%d", n.conns, n.watches), func(b *testing.B) { fanOut(b, n.conns, n.watches) })
	}
}

func fanOut(b *testing.B, conns, watches int) {
	f := newFixture(b, func(c *Config) { c.Limits.ConnsPerIP = conns })
	var told, readers sync.WaitGroup
	defer readers.Wait()
	for range conns {
		c := f.dialBin()
		defer c.ws.Close()
		c.plain()
		for i := range watches {
			c.send(&frame.Watch{ID: uint64(2 + i), Path: "/a"})
			next[*frame.Watching](c)
		}
		readers.Go(func() {
			for {
				x, err := c.read()
				if err != nil {
					return
				}
				if e, ok := x.(*frame.Events); ok {
					told.Add(-len(e.Events))
				}
			}
		})
	}
	b.ReportAllocs()
	for b.Loop() {
		told.Add(conns * watches)
		f.m.Do(b.Context(), &op.Request{Op: put("/a", "x")})
		told.Wait()
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*conns*watches), "ns/watch")
}
