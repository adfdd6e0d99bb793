package queue

import (
	"cmp"
	"context"
	"slices"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
)

// Taken lists the ids and claims of the items that consumers have, the oldest claim first. Each
// claim or retry delay takes one from left, and the list may be incomplete if that becomes
// negative. The delays of pushes sort last, and the pages are small, so few of those are read.
func (q *Queue) Taken(ctx context.Context, left *int) (list []Item, _ error) {
	for after, more := "", true; more && *left >= 0; {
		res, err := q.conn.Read(ctx, &op.Children{Path: q.claims(), After: after, Limit: 32, WithStat: true}, op.ReadOptions{})
		if err != nil {
			return nil, recipe.Unless(err, op.NoNode)
		}

		claims := slices.DeleteFunc(slices.Clone(res.Nodes), func(n op.Node) bool { return delaysPush(&n) })
		more = res.More && len(claims) == len(res.Nodes)
		*left -= len(claims)
		for _, n := range claims {
			after = op.Base(n.Path)
			if n.Stat.Kind != op.TTL {
				list = append(list, Item{ID: after, Claim: n.Stat.Czxid, Session: n.Stat.EphemeralOwner, Claimed: n.Stat.Ctime})
			}
		}
	}
	slices.SortStableFunc(list, func(a, b Item) int { return cmp.Compare(a.Claim, b.Claim) })
	return list, nil
}

// Complete reads what Taken has left out of an item.
func (q *Queue) Complete(ctx context.Context, x *Item) error {
	item, err := q.conn.Read(ctx, &op.Get{Path: q.item(x.ID)}, op.ReadOptions{})
	if err != nil {
		return err
	}
	x.Data, x.Pushed = item.Data, item.Stat.Ctime
	x.Priority = priorityOf(x.ID)
	x.Attempts, _, _, err = q.standing(ctx, x.ID, op.ReadOptions{})
	return err
}
