package command

import (
	"log/slog"
	"slices"
	"strings"
	"sync"
)

// droppedEndpoints has those of another cluster than most of the list, which the command's clients
// have named in their log. It is safe for concurrent use.
type droppedEndpoints struct {
	mu   sync.Mutex
	urls []string
}

// recordDropped warns once of each endpoint, although a command may have several clients.
func (g *Globals) recordDropped(r slog.Record) {
	g.dropped.mu.Lock()
	defer g.dropped.mu.Unlock()
	for a := range r.Attrs {
		for url := range strings.FieldsSeq(a.Value.String()) {
			if !slices.Contains(g.dropped.urls, url) {
				g.dropped.urls = append(g.dropped.urls, url)
				g.Warn("ignoring %s, which belongs to another cluster than most of the endpoints; remove it from the list", url)
			}
		}
	}
}

// ClusterEndpoints returns the endpoints without those of another cluster. These are known only
// after the first request of a client that has the whole list.
func (g *Globals) ClusterEndpoints() []string {
	g.dropped.mu.Lock()
	defer g.dropped.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(g.Endpoints), func(url string) bool { return slices.Contains(g.dropped.urls, url) })
}
