package api

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// TestManyCatchUp: many watches that catch up at the same time all get every event, and one that starts with the current
// state gets all of it.
func TestManyCatchUp(t *testing.T) {
	inBubble(t, Limits{}, func(b *bubble) {
		const nodes = frontend.ManyEvents * 3 / 2 // as much as the history of a test keeps
		for i := range nodes {
			b.write(set(fmt.Sprintf("/app/n%d", i), "x"))
		}
		var wg sync.WaitGroup
		for range 10 {
			wg.Go(func() {
				c := b.events("/v1/watch/app?since=0")
				defer c.conn.Close()
				for z := 1; z <= nodes; z++ {
					if got := c.message(); !strings.HasSuffix(got, fmt.Sprintf(" | id: %d", z)) {
						t.Errorf("event %d: %s", z, got)
						return
					}
				}
			})
		}
		wg.Wait()
		if got := strings.Count(b.ask("/v1/watch/app?since=0").body(), `"type":"created"`); got != nodes+1 {
			t.Errorf("a poll was told of %d", got)
		}
		c := b.events("/v1/watch/app?initial")
		defer c.conn.Close()
		if got := strings.Count(c.message(), `"path":"/app/n`); got != nodes {
			t.Errorf("the state has %d", got)
		}
	})
}

// TestInitialStatesWaitUnread: WebSocket watches that wait for their turn hold no nodes, which nothing would count.
func TestInitialStatesWaitUnread(t *testing.T) {
	inBubble(t, Limits{}, func(b *bubble) {
		const nodes, clients = 1000, 20
		var all []op.Op
		for i := range nodes {
			all = append(all, set(fmt.Sprintf("/app/n%d", i), "x"))
		}
		b.write(all...)
		var conns []*binConn
		for range clients {
			c := b.wsDial(frame.Subprotocol)
			defer c.ws.Close()
			c.plain()
			conns = append(conns, c)
		}
		busy := make(chan struct{})
		for range runtime.GOMAXPROCS(0) {
			go b.s.frontend.CatchUp(frontend.ManyEvents, func() { <-busy })
		}
		allocated := func() uint64 {
			synctest.Wait()
			var m runtime.MemStats
			runtime.ReadMemStats(&m)
			return m.TotalAlloc
		}
		before := allocated()
		for _, c := range conns {
			c.send(&frame.Watch{ID: 2, Path: "/app", Scope: watch.Subtree, Start: frame.FromInitial})
		}
		if each := (allocated() - before) / clients; each > 50*nodes {
			t.Errorf("a watch that waits has allocated %d bytes, want much less than its %d nodes take", each, nodes)
		}
		close(busy)
		for _, c := range conns {
			next[*frame.Watching](c)
			if page := next[*frame.Initial](c); len(page.Nodes) != nodes {
				t.Errorf("the first page has %d nodes", len(page.Nodes))
			}
		}
	})
}
