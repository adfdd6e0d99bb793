package view

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/appconfig"
	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/internal/recipe/once"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/op"
)

// link leads to something on a screen.
type link struct {
	Screen string `json:"screen"`
	Name   string `json:"name"`
	Label  string `json:"label"`
}

const maxSearched = 20_000 // nodes of one request, or of each recipe

// search completes a path, and finds recipes and sessions by name. It leaves out what the caller
// may not read. The limit is for each kind, so that none hides another.
func search(_ context.Context, x handler.Request, q *Query) (any, error) {
	out := struct {
		Rows    []link   `json:"rows"`
		More    bool     `json:"more"`
		Partial []string `json:"partial,omitempty"` // the kinds of which not all names were searched
	}{Rows: []link{}}
	add := func(screen, label string, names []string) {
		out.More = out.More || len(names) > q.Limit
		for _, name := range first(names, q.Limit) {
			out.Rows = append(out.Rows, link{screen, name, label})
		}
	}

	for _, kind := range []struct{ screen, dir, label string }{
		{"locks", recipe.LocksDir, "Lock"}, {"elections", recipe.ElectionsDir, "Election"}, {"services", discovery.Dir, "Service"},
		{"queues", queue.Dir, "Queue"}, {"jobs", once.Dir, "Job"}, {"config", appconfig.Dir, "Configuration"},
	} {
		list, complete := ownNames(x, kind.dir, maxSearched)
		add(kind.screen, kind.label, slices.DeleteFunc(list, func(name string) bool { return !q.matches(name) }))
		if !complete {
			out.Partial = append(out.Partial, strings.ToLower(kind.label)+"s")
		}
	}

	dir, prefix := path.Split("/" + strings.TrimPrefix(strings.TrimSpace(q.Filter), "/"))
	nodes, _ := childrenFrom(x, path.Clean(dir), prefix, q.Limit+1) // the text needn't be a path
	var paths []string
	for _, n := range nodes {
		if strings.HasPrefix(op.Base(n.Path), prefix) {
			paths = append(paths, n.Path)
		}
	}
	add("tree", "Node", paths)

	found, err := findSessions(x, &Query{Filter: q.Filter, Limit: q.Limit})
	for _, s := range found.Rows {
		out.Rows = append(out.Rows, link{"sessions", s.ID.String(), "Session " + s.Name})
	}
	out.More = out.More || found.Total > q.Limit
	return out, err
}

// position is where find continues. Its fields are those of the next Query.
type position struct {
	Root  string `json:"name"`
	After string `json:"from"`
}

// find lists the nodes whose name contains the filter; with a slash, their path must contain all of it. It visits only nodes
// that the caller could list, and about maxSearched of them. If there are more, the response says where to continue.
func find(_ context.Context, x handler.Request, q *Query) (any, error) {
	out := struct {
		Rows     []link    `json:"rows"`
		Searched int       `json:"searched"`
		Next     *position `json:"next,omitempty"`
	}{Rows: []link{}}
	text := strings.Trim(strings.ToLower(strings.TrimSpace(q.Filter)), "/")
	name := text[strings.LastIndexByte(text, '/')+1:]
	matches := func(path string) bool {
		return strings.Contains(strings.ToLower(op.Base(path)), name) && strings.Contains(strings.ToLower(path), text) &&
			x.State().May(path, x.Auth(), op.Read)
	}
	for _, root := range readableRoots(x) {
		at := position{Root: root}
		if root == q.Name {
			at.After = q.From
		}
		for more := root >= q.Name; more; {
			if out.Searched >= maxSearched {
				out.Next = &at
				return out, nil
			}
			res := x.State().Read(&op.Subtree{Path: root, After: at.After, Limit: 1000}, x.Auth())
			if res.Err != nil {
				return nil, res.Err
			}
			for _, n := range res.Nodes {
				at.After = n.Path
				if matches(n.Path) {
					out.Rows = append(out.Rows, link{"tree", n.Path, "Node"})
					if len(out.Rows) == q.Limit {
						return out, nil
					}
				}
			}
			out.Searched, more = out.Searched+len(res.Nodes), res.More
		}
	}
	return out, nil
}
