package recipe

import (
	"context"
	"errors"
	"iter"

	"github.com/coord-kv/coord/op"
)

// Reader is the part of a Conn that is needed to read.
type Reader interface {
	Read(ctx context.Context, o op.Op, ro op.ReadOptions) (*op.Result, error)
}

// Children yields the children of a node with their data and stat. It reads them in pages.
func Children(ctx context.Context, r Reader, dir string) iter.Seq2[op.Node, error] {
	return Pages(ctx, r, &op.Children{Path: dir, WithData: true, WithStat: true})
}

// Pages yields the nodes of all pages of o.
func Pages(ctx context.Context, r Reader, o *op.Children) iter.Seq2[op.Node, error] {
	return func(yield func(op.Node, error) bool) {
		for {
			res, err := r.Read(ctx, o, op.ReadOptions{Level: op.Linearizable})
			if err != nil {
				yield(op.Node{}, err)
				return
			}
			for _, n := range res.Nodes {
				if !yield(n, nil) {
					return
				}
			}
			if !res.More {
				return
			}
			next := *o
			next.After = op.Base(res.Nodes[len(res.Nodes)-1].Path)
			o = &next
		}
	}
}

// Names yields the names of the locks below LocksDir, or the elections below ElectionsDir, in byte order.
// They have participants, or had some a moment ago.
func Names(ctx context.Context, r Reader, base string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for n, err := range Pages(ctx, r, &op.Children{Path: base}) {
			if errors.Is(err, &op.Error{Code: op.NoNode}) {
				return
			}
			if !yield(op.Base(n.Path), err) || err != nil {
				return
			}
		}
	}
}
