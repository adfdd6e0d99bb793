package follow

import (
	"context"
	"errors"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// source reads and watches the nodes of a Mirror, with any Conn.
type source struct {
	conn   recipe.Conn
	filter watch.Filter
}

// list reads the nodes, with their data or only with their stats. If they need several pages, the position is that of
// the first page, and the others may be newer.
func (s source) list(ctx context.Context, level op.Level, data bool) (recipe.Update, error) {
	all := recipe.Update{Whole: true}
	o := op.ReadOptions{Level: level}
	for after := ""; ; {
		res, err := s.conn.Read(ctx, s.page(after, data), o)
		if e, ok := errors.AsType[*op.Error](err); ok && e.Code == op.NoNode {
			return recipe.Update{Whole: true, Zxid: e.Zxid}, nil
		}
		if err != nil {
			return recipe.Update{}, err
		}
		if after == "" {
			all.Zxid = res.Zxid
			if res.Stat != nil { // only a Subtree has the top node among its nodes
				all.Nodes = []op.Node{{Path: s.filter.Path, Data: res.Data, Stat: *res.Stat}}
			}
		}
		all.Nodes = append(all.Nodes, res.Nodes...)
		if !res.More {
			return all, nil
		}
		after = res.Nodes[len(res.Nodes)-1].Path
		o = op.ReadOptions{Level: op.Eventual, MinZxid: res.Zxid}
	}
}

// page returns the read of the nodes after a path.
func (s source) page(after string, data bool) op.Op {
	top := s.filter.Path
	switch {
	case s.filter.Scope == watch.Exact && data:
		return &op.Get{Path: top}
	case s.filter.Scope == watch.Exact:
		return &op.Exists{Path: top}
	case data:
		return &op.Subtree{Path: top, After: after, Depth: 1}
	case after == "":
		return &op.Children{Path: top, WithStat: true}
	}
	return &op.Children{Path: top, After: op.Base(after), WithStat: true}
}

// open returns updates that begin with a whole state. See recipe.Copier for patient.
func (s source) open(ctx context.Context, patient bool) (recipe.Updates, error) {
	if c, ok := s.conn.(recipe.Copier); ok {
		return c.Copy(s.filter, patient), nil
	}
	first, err := s.list(ctx, op.Linearizable, true)
	if err != nil {
		return nil, err
	}
	events, err := s.conn.Watch(ctx, s.filter, first.Zxid)
	if err != nil {
		return nil, err
	}
	return &listedUpdates{&first, events}, nil
}

// listedUpdates are the updates of a Conn that isn't a Copier.
type listedUpdates struct {
	first *recipe.Update // nil once it was returned
	recipe.Events
}

func (x *listedUpdates) Next(ctx context.Context) (recipe.Update, error) {
	if first := x.first; first != nil {
		x.first = nil
		return *first, nil
	}
	events, pos, err := x.Events.Next(ctx)
	return recipe.Update{Zxid: pos, Events: events}, err
}

// getAll reads each node from a state that has reached a position.
func (s source) getAll(ctx context.Context, paths []string, reached op.Zxid) ([]*op.Result, []error) {
	o := op.ReadOptions{Level: op.Eventual, MinZxid: reached}
	if c, ok := s.conn.(recipe.Copier); ok {
		return c.GetAll(ctx, paths, o)
	}
	results, errs := make([]*op.Result, len(paths)), make([]error, len(paths))
	for i, path := range paths {
		results[i], errs[i] = s.conn.Read(ctx, &op.Get{Path: path}, o)
	}
	return results, errs
}
