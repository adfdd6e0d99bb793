package handler

import (
	"context"
	"errors"
	"fmt"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// What front ends read from the states of a member.

// Viewer is the part of a member that returns its states.
type Viewer interface {
	View(ctx context.Context, o op.ReadOptions) (*fsm.View, op.ReadInfo, error)
}

// ReadError returns the error that clients get for a failed read: a timeout if the context has ended.
func ReadError(err error) error {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return op.Errorf(op.Timeout, "no state was fresh enough in time")
	}
	return err
}

// MaxPage is the maximum number of nodes of one listing. The state machine may return fewer, because of their size.
const MaxPage = 10_000

// Listed returns the approximate number of nodes that a read returns. It is below
// frontend.ManyEvents if the true number is, because a small read must not wait behind large ones.
func Listed(v *fsm.View, o op.Op) int {
	switch o := o.(type) {
	case *op.Children:
		n := atMost(v, o.Path, 1, o.Limit)
		if o.After != "" {
			return unlessFew(v, n, &op.Children{Path: o.Path, After: o.After, Limit: fewNodes})
		}
		return n

	case *op.Subtree:
		n := atMost(v, o.Path, o.Depth, o.Limit)
		if o.After != "" || o.Depth > 1 {
			return unlessFew(v, n, &op.Subtree{Path: o.Path, Depth: o.Depth, After: o.After, Limit: fewNodes})
		}
		return n
	}
	return 1
}

// InitialNodes is Listed for the initial state of a watch.
func InitialNodes(v *fsm.View, f *watch.Filter) int {
	switch f.Scope {
	case watch.Exact:
		return 1
	case watch.Children:
		return atMost(v, f.Path, 1, 0)
	}
	return atMost(v, f.Path, 0, 0)
}

const fewNodes = frontend.ManyEvents - 1

// seesAll is for counting only: the count decides when a response is built, and isn't part of it.
var seesAll = []op.Identity{op.Super}

// atMost returns an upper bound for the nodes of a listing, in constant time.
func atMost(v *fsm.View, path string, depth, limit int32) int {
	if limit <= 0 {
		limit = MaxPage
	}

	size, _ := v.Usage(path)
	if depth == 1 && size.Nodes > 1 {
		size.Nodes = 1 + int64(v.Read(&op.Exists{Path: path}, seesAll).Stat.NumChildren)
	}
	return min(int(limit), int(size.Nodes))
}

// unlessFew returns bound, or the number of nodes in a short first page if no other follows.
func unlessFew(v *fsm.View, bound int, firstPage op.Op) int {
	if bound <= fewNodes {
		return bound
	}
	if res := v.Read(firstPage, seesAll); !res.More {
		return len(res.Nodes)
	}
	return bound
}

// HexID formats the ID of a cluster or member; "" for 0.
func HexID(prefix string, id uint64) string {
	if id == 0 {
		return ""
	}
	return fmt.Sprintf("%s-%016x", prefix, id)
}
