// Package waitqueue makes clients wait in a queue, so that an event wakes only one of them. They are in the order of
// arrival, and each waits until the previous one has left.
//
// Guarantees: while there are waiting clients, one of them is the first. If a client leaves or its session ends, only
// the next one wakes up.
//
// Limitations: if the first client hangs, the others wait until its session has ended.
package waitqueue

import (
	"context"
	"errors"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Dir is the parent of all wait queues. Each queue is a container, which is deleted when it is empty.
const Dir = "/waiting"

// Place is a position in a wait queue.
type Place struct {
	conn recipe.Conn
	path string
	rank op.RankInfo
	zxid op.Zxid
}

// Enter enters the wait queue for the thing at that path, at its end.
func Enter(ctx context.Context, c recipe.Conn, thing string) (*Place, error) {
	c = recipe.ForCall(ctx, c)
	dir := Dir + thing
	// Recognised by fsm/accepted.go.
	me := &op.Create{Path: dir + "/w-", Kind: op.Ephemeral, Sequence: true}
	res, err := c.Do(recipe.Acquiring(recipe.WantedUntil(c.Context(), ctx)), &op.Txn{
		If:   []op.Op{&op.Check{Path: dir, If: op.Always}},
		Then: []op.Op{me, &op.Rank{Of: 1}},
		Else: []op.Op{&op.Create{Path: dir, Kind: op.Container, Parents: true}, me, &op.Rank{Of: 2}},
	})
	if err != nil {
		return nil, err
	}
	last := len(res.Results) - 1
	return &Place{c, res.Results[last-1].Path, *res.Results[last].Rank, res.Zxid}, nil
}

// First waits until no client is ahead. If another client has deleted the place, the error is no_node.
func (p *Place) First(ctx context.Context) error {
	for p.rank.Position > 0 {
		before := watch.Filter{Path: op.Join(op.Parent(p.path), p.rank.Predecessor), Types: watch.TypesOf(op.Deleted)}
		res, err := recipe.Await(ctx, p.conn, before, p.zxid, &op.Rank{Path: p.path})
		if err != nil {
			return err
		}
		p.rank, p.zxid = *res.Rank, res.Zxid
	}
	return nil
}

// IsGone reports whether First or the operation of Leaving has failed with err because another client has deleted the place.
func (p *Place) IsGone(err error) bool {
	e, ok := errors.AsType[*op.Error](err)
	return ok && e.Code == op.NoNode && (e.Path == p.path || e.Path == op.Parent(p.path))
}

// Leaving returns the operation that leaves the wait queue.
func (p *Place) Leaving() op.Op { return &op.Delete{Path: p.path, If: op.Always} }

// Leave leaves the wait queue.
func (p *Place) Leave() error { return recipe.DeleteOwn(p.conn, p.path) }
