package queue

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/coord-kv/coord/op"
)

// TakenLong is the time after which the job of a taken item may hang. The console's screen Queues
// and the alert CoordQueueItemTakenLong have the same.
const TakenLong = time.Hour

// IsClaim reports whether a node among a queue's claims stands for a consumer, and not for a delay.
func IsClaim(s *op.Stat) bool { return s.Kind != op.TTL }

// Taken lists the ids and claims of the items that consumers have, the oldest claim first. Each
// claim or retry delay takes one from left, and the list is incomplete if that becomes negative.
func (q *Queue) Taken(ctx context.Context, left *int, o op.ReadOptions) (list []Item, _ error) {
	for n, err := range q.children(ctx, op.Children{Path: q.claims()}, o) {
		if err != nil {
			return nil, err
		}
		if delaysPush(&n) { // these sort last, and can be many
			break
		}
		*left--
		if *left < 0 {
			break
		}
		if IsClaim(&n.Stat) {
			x := Item{ID: op.Base(n.Path)}
			x.setClaim(&n)
			list = append(list, x)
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
