package api

import (
	"context"
	"slices"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/front/frontend"
	"github.com/coord-kv/coord/internal/front/handler"
	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/op"
)

// A lookup of a rare tag in a large service, such as its primary, reads only the instances that
// have the tag. An index says which these are. The caller reads them with its own rights.

// tagIndex has the ids of a service's instances for each tag, in order.
type tagIndex map[string][]string

// fewInstances is the most that each of many woken requests decodes for itself.
const fewInstances = 8

// resolveService is handler.ResolveService with that shortcut.
func resolveService(ctx context.Context, r handler.Request, in *spec.Resolve) (*spec.Instances, error) {
	x, dir := r.(*conn), op.Join(discovery.Dir, in.Service)
	size, _ := x.state.Usage(dir)
	if len(in.Tags) == 0 || size.Nodes < frontend.ManyEvents || !x.state.May(dir, x.Auth(), op.Read) {
		return handler.ResolveService(ctx, x, in)
	}

	// This must be the call's first read. With a turn, it could wait for a build that needs one.
	index, newer, err := x.c.s.tags.Get(x.state, dir, func() (tagIndex, int, error) {
		if err := x.c.weigh(int(size.Nodes)); err != nil {
			return nil, 0, err
		}
		return readTags(ctx, x.state, in.Service)
	})
	if err != nil {
		return nil, err
	}
	if newer {
		return handler.ResolveService(ctx, x, in)
	}

	ids := index[slices.MinFunc(in.Tags, func(a, b string) int { return len(index[a]) - len(index[b]) })]
	if len(ids) > fewInstances {
		if err := x.c.weigh(frontend.ManyEvents); err != nil {
			return nil, err
		}
	}
	return handler.ResolveService(ctx, someChildren{x, dir, ids}, in)
}

// readTags returns the index of a service, and its approximate memory.
func readTags(ctx context.Context, v *fsm.View, service string) (tagIndex, int, error) {
	const entryBytes = 64

	all := frontend.StateConn{State: v, Auth: []op.Identity{op.Super}}
	list, _, err := discovery.New(all).Resolve(ctx, service, discovery.Query{}, op.ReadOptions{})

	index, bytes := tagIndex{}, 4*entryBytes
	for _, x := range list {
		bytes += entryBytes + len(x.ID)
		for _, tag := range x.Tags {
			index[tag] = append(index[tag], x.ID)
		}
	}
	for tag, ids := range index {
		index[tag] = slices.Compact(ids) // an instance may repeat a tag
		bytes += entryBytes + len(tag) + 16*cap(ids)
	}
	return index, bytes, err
}

// someChildren is a request whose only read is the listing of dir, and has only these children.
type someChildren struct {
	*conn
	dir   string
	names []string
}

func (x someChildren) Read(_ context.Context, o op.Op, _ op.ReadOptions) (*op.Result, error) {
	x.c.s.metrics.SampleRead(o, x.c.who.Client)

	page := &op.Result{Zxid: x.state.Zxid(), Nodes: make([]op.Node, 0, len(x.names))}
	for _, name := range x.names {
		path := op.Join(x.dir, name)
		if res := x.state.Read(&op.Get{Path: path}, x.Auth()); res.Err == nil { // otherwise it is denied
			page.Nodes = append(page.Nodes, op.Node{Path: path, Data: res.Data, Stat: *res.Stat})
		}
	}
	return page, x.c.weighData(page)
}
