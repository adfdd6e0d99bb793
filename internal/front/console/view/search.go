package view

import (
	"context"
	"path"
	"strings"

	"github.com/coord-kv/coord/internal/front/handler"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/appconfig"
	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/op"
)

// link leads to something on a screen.
type link struct {
	Screen string `json:"screen"`
	Name   string `json:"name"`
	Label  string `json:"label"`
}

const hitsOfKind = 5

// search completes a path, and finds names that contain the filter. It leaves out what the caller may not read.
func search(_ context.Context, x handler.Request, q *Query) (any, error) {
	hits := []link{}
	for _, kind := range []struct{ screen, dir, label string }{
		{"locks", recipe.LocksDir, "Lock"}, {"elections", recipe.ElectionsDir, "Election"}, {"services", discovery.Dir, "Service"},
		{"queues", queue.Dir, "Queue"}, {"config", appconfig.Dir, "Configuration"},
	} {
		list, _, _ := names(x, kind.dir, q)
		for _, name := range first(list, hitsOfKind) {
			hits = append(hits, link{kind.screen, name, kind.label})
		}
	}
	dir, prefix := path.Split("/" + strings.TrimPrefix(strings.TrimSpace(q.Filter), "/"))
	nodes, _ := childrenFrom(x, path.Clean(dir), prefix, hitsOfKind)
	for _, n := range nodes {
		if strings.HasPrefix(op.Base(n.Path), prefix) {
			hits = append(hits, link{"tree", n.Path, "Node"})
		}
	}
	found, err := findSessions(x, &Query{Filter: q.Filter, Limit: hitsOfKind})
	for _, s := range found.Rows {
		hits = append(hits, link{"sessions", s.ID.String(), "Session " + s.Name})
	}
	return hits, err
}
