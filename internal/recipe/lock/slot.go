package lock

import (
	"context"

	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Waiting for a slot of a semaphore.
//
// The first waiter gets the slot of whichever holder leaves. If all waiters watched all holders, each release would
// wake all of them. Therefore only the first waiter does. Each waiter has a marker in addition to its node. It deletes
// the marker in the transaction of its grant, or when it leaves. The next waiter watches the marker, and is then the
// first.

// markerOf returns the path of a waiter's marker. It doesn't end in a number, so no client mistakes it for a
// participant.
func markerOf(path string) string { return path + locknode.MarkerSuffix }

func (p *queuePosition) createMarker() *op.Create {
	// Recognised by fsm/implicit.go, fsm/accepted.go and access/finish.go.
	return &op.Create{Path: p.marker, Kind: op.Ephemeral, Replace: true}
}

// deleteMarker returns the operations that delete the marker. They also succeed if the marker is already deleted.
func (p *queuePosition) deleteMarker() []op.Op {
	if p.marker == "" {
		return nil
	}
	return []op.Op{p.createMarker(), &op.Delete{Path: p.marker, If: op.Always}}
}

// slotFree waits until p may be the first waiter, or until a participant before it has left.
func (l *Lock) slotFree(ctx context.Context, p *queuePosition) error {
	if int(p.rank.Position) > l.spec.Slots {
		before := markerOf(op.Join(l.dir, p.rank.Predecessor))
		res, err := l.conn.Read(ctx, &op.Exists{Path: before}, op.ReadOptions{Level: op.Sequential, MinZxid: p.zxid})
		if err != nil {
			return err
		}
		if res.Stat != nil {
			return l.await(ctx, p, watch.Filter{Path: before, Types: watch.TypesOf(op.Deleted)})
		}
	}
	seq, _ := locknode.Number(p.name())
	err := l.awaitDeleted(ctx, p, watch.Filter{Path: l.dir, Scope: watch.Children}, func(ev op.Event) bool {
		n, ok := locknode.Number(op.Base(ev.Path))
		return ok && n < seq
	})
	if err != nil {
		return err
	}
	return l.refresh(ctx, p)
}
