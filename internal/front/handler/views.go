package handler

import (
	"context"
	"errors"
	"fmt"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/treefile"
	"github.com/coord-kv/coord/op"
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

// Listed returns the approximate number of nodes that a read returns.
func Listed(v *fsm.View, o op.Op) int {
	switch o := o.(type) {
	case *op.Children:
		return nodesOf(v, o.Path, o.Limit)
	case *op.Subtree:
		return nodesOf(v, o.Path, o.Limit)
	}
	return 1
}

func nodesOf(v *fsm.View, path string, limit int32) int {
	n := MaxPage
	if limit > 0 {
		n = int(limit)
	}
	below, _ := v.Usage(path)
	return min(n, int(below.Nodes))
}

// SubtreeSource reads the subtree at path from v, with the identities of a caller.
func SubtreeSource(v *fsm.View, path string, auth []op.Identity) treefile.Source {
	return treefile.FromState(path, func(o op.Op) op.Result { return v.ReadForCopy(o, auth) }, func(n *treefile.Node) {
		u, _ := v.Usage(n.Path)
		n.Quota, n.NextSequence = u.Quota, v.NextSequence(n.Path)
		n.ZooKeeperKind, n.ZooKeeperACL = v.AsZooKeeper(n.Path)
	})
}

// HexID formats the ID of a cluster or member; "" for 0.
func HexID(prefix string, id uint64) string {
	if id == 0 {
		return ""
	}
	return fmt.Sprintf("%s-%016x", prefix, id)
}
