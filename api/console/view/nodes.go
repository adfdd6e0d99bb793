package view

import (
	"context"
	"slices"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/op"
)

// childrenFrom returns up to n children, beginning with the name from. The caller may be allowed to read only that child: it is
// then returned with the error.
func childrenFrom(x handler.Request, dir, from string, n int) (nodes []op.Node, err error) {
	if from != "" {
		if stat := x.State().Read(&op.Exists{Path: op.Join(dir, from)}, x.Auth()).Stat; stat != nil {
			nodes = append(nodes, op.Node{Path: op.Join(dir, from), Stat: *stat})
		}
	}
	res := x.State().Read(&op.Children{Path: dir, After: from, Limit: int32(n), WithStat: true}, x.Auth())
	if res.Err != nil && slices.Contains(prefixDirs(x), dir) {
		return readableChildren(x, dir, from, n), nil
	}
	if res.Err != nil {
		return nodes, res.Err
	}
	return first(append(nodes, res.Nodes...), n), nil
}

// children lists one page of a branch of the tree.
func children(_ context.Context, x handler.Request, q *Query) (any, error) {
	type child struct {
		Name      string  `json:"name"`
		Children  int     `json:"children,omitempty"`
		Ephemeral bool    `json:"ephemeral,omitempty"`
		Mzxid     op.Zxid `json:"mzxid"`
	}
	out := struct {
		Rows []child `json:"rows"`
		Next string  `json:"next,omitempty"`
	}{Rows: []child{}}
	nodes, err := childrenFrom(x, q.Name, q.From, q.Limit+1)
	if len(nodes) > q.Limit {
		out.Next = op.Base(nodes[q.Limit].Path)
	}
	for _, n := range first(nodes, q.Limit) {
		out.Rows = append(out.Rows, child{op.Base(n.Path), int(n.Stat.NumChildren), n.Stat.Kind == op.Ephemeral, n.Stat.Mzxid})
	}
	return out, err
}

// ephemerals counts the ephemeral nodes in a subtree that the caller may read, and their sessions.
func ephemerals(_ context.Context, x handler.Request, q *Query) (any, error) {
	var out struct {
		Nodes    int `json:"nodes"`
		Sessions int `json:"sessions"`
	}
	v := x.State()
	if err := v.Read(&op.Get{Path: q.Name}, x.Auth()).Err; err != nil {
		return nil, err
	}
	for s := range v.Sessions(0) {
		before := out.Nodes
		for path := range s.Ephemerals() {
			if op.Within(path, q.Name) && v.May(path, x.Auth(), op.Read) {
				out.Nodes++
			}
		}
		out.Sessions += min(1, out.Nodes-before)
	}
	return out, nil
}
