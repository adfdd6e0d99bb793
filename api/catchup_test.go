package api

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/coord-kv/coord/internal/front/frontend"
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
