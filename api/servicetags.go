package api

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/op"
)

// A lookup of a rare tag in a large service, such as its primary, reads only the instances that
// have the tag. An index says which these are. The caller reads them with its own rights.
//
// The filter in package discovery can't replace the index, because it still lists all instances.
// It serves lookups without an index: those after a change, of targets, and of the Go client.
// BenchmarkLookupByTag measures both. The index of the DNS port doesn't fit either: it ignores
// letter case, and has only the addresses of passing instances that anyone may read.

// tagIndex has the ids of a service's instances for each tag, in order.
type tagIndex map[string][]string

// serviceTags is kept until its service changes.
type serviceTags struct {
	rareLookups atomic.Int64
	index       atomic.Pointer[tagIndex]
}

const (
	rarePart = 4 // a tag is rare if at most a quarter of the instances have it

	// An index costs as much as several lookups, so a service that changes after each gets none.
	lookupsBeforeIndex = 2
)

// resolveService is handler.ResolveService with that shortcut.
func resolveService(ctx context.Context, r handler.Request, in *spec.Resolve) (*spec.Instances, error) {
	x, dir := r.(*conn), op.Join(discovery.Dir, in.Service)
	size, _ := x.state.Usage(dir)
	if len(in.Tags) == 0 || size.Nodes < frontend.ManyEvents || !x.state.May(dir, x.Auth(), op.Read) {
		return handler.ResolveService(ctx, x, in)
	}

	tags, newer, _ := x.c.s.tags.Get(x.state, dir, func() (*serviceTags, int, error) {
		return new(serviceTags), int(100*size.Nodes + size.Bytes), nil // an estimate for the index
	})
	if newer {
		return handler.ResolveService(ctx, x, in)
	}
	if index := tags.index.Load(); index != nil {
		return handler.ResolveService(ctx, someChildren{x, dir, index.rarest(in.Tags)}, in)
	}

	out, err := handler.ResolveService(ctx, x, in)
	isRare := err == nil && int64(len(out.Instances)) <= size.Nodes/rarePart
	if isRare && tags.rareLookups.Add(1) == lookupsBeforeIndex {
		err = tags.read(ctx, x.state, in.Service)
	}
	return out, err
}

// read builds the index.
func (t *serviceTags) read(ctx context.Context, v *fsm.View, service string) error {
	all := frontend.StateConn{State: v, Auth: []op.Identity{op.Super}}
	list, _, err := discovery.New(all).Resolve(ctx, service, discovery.Query{}, op.ReadOptions{})
	if err != nil {
		return err
	}

	index := tagIndex{}
	for _, x := range list {
		slices.Sort(x.Tags)
		for _, tag := range slices.Compact(x.Tags) { // an instance may repeat a tag
			index[tag] = append(index[tag], x.ID)
		}
	}
	t.index.Store(&index)
	return nil
}

// rarest returns the instances of the tag that has the fewest.
func (x tagIndex) rarest(tags []string) []string {
	return x[slices.MinFunc(tags, func(a, b string) int { return len(x[a]) - len(x[b]) })]
}

// someChildren is a request whose only read is the listing of dir, and has only these children.
type someChildren struct {
	*conn
	dir   string
	names []string
}

func (x someChildren) Read(_ context.Context, o op.Op, _ op.ReadOptions) (*op.Result, error) {
	if err := x.c.weigh(len(x.names)); err != nil {
		return nil, err
	}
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
