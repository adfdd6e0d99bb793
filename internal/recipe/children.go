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
		last := ""
		for n, err := range Pages(ctx, r, &op.Children{Path: base}) {
			if l, ok := r.(Lister); ok && errors.Is(err, &op.Error{Code: op.Denied}) {
				yieldReadable(ctx, l, base, last, yield)
				return
			}
			if errors.Is(err, &op.Error{Code: op.NoNode}) {
				return
			}

			last = op.Base(n.Path)
			if !yield(last, err) || err != nil {
				return
			}
		}
	}
}

// Lister is a Conn that can list locks, elections or configurations for a caller that may read some
// of them, but not their directory.
type Lister interface {
	// ReadableNames returns a page of the names in dir. next is empty on the last page.
	ReadableNames(ctx context.Context, dir, after string) (names []string, next string, err error)
}

func yieldReadable(ctx context.Context, l Lister, dir, after string, yield func(string, error) bool) {
	for {
		names, next, err := l.ReadableNames(ctx, dir, after)
		if err != nil {
			yield("", err)
			return
		}

		for _, name := range names {
			if !yield(name, nil) {
				return
			}
		}
		if next == "" {
			return
		}
		after = next
	}
}
