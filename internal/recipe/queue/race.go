package queue

import (
	"cmp"
	"context"
	"errors"

	"github.com/coord-kv/coord/internal/protocol/queuenode"
	"github.com/coord-kv/coord/op"
)

// Receipts below state version 5: each consumer tries to claim the first item that it has read, and one of them succeeds.

// race claims an item, in one transaction with also. A transaction may read only Limits.ReadBytes, so a larger item is claimed
// without its data.
func (q *Queue) race(ctx context.Context, c candidate, also []op.Op) (*Delivery, error) {
	commit := func(item op.Op) (*op.Result, error) {
		claim := &op.Create{Path: q.claim(c.id), Kind: op.Ephemeral, TTL: c.delay, Parents: true}
		ops := []op.Op{item, claim, q.counting(c.id), &op.Get{Path: q.dir}}
		return q.conn.Do(context.WithoutCancel(ctx), &op.Txn{Then: append(ops, also...)})
	}
	res, err := commit(&op.Get{Path: q.item(c.id)})
	large := is(err, op.TooLarge)
	if large {
		res, err = commit(&op.Check{Path: q.item(c.id), If: op.Always})
	}
	if q.taken(err, c.id) {
		return nil, errOvertaken
	}
	if err != nil {
		return nil, err
	}
	d := &Delivery{
		ID: c.id, Priority: priorityOf(c.id), Claim: res.Results[1].Stat.Czxid, Attempts: attemptsOf(res.Results[2].Stat),
		most: limitsOf(res.Results[3].Data).Attempts,
	}
	if large {
		return q.withData(ctx, d)
	}
	d.setItem(&res.Results[0])
	return d, nil
}

// taken reports whether a claim has failed because another consumer has received the item first.
func (q *Queue) taken(err error, id string) bool {
	e, ok := errors.AsType[*op.Error](err)
	return ok && ((e.Code == op.NodeExists && e.Path == q.claim(id)) || (e.Code == op.NoNode && e.Path == q.item(id)))
}

// scan is first for members of releases up to 0.3. It reads one more item than there are claims and delays, so at least one
// of them is available. It skips items that are newer than the claims that it has read, because their delays are too.
func (q *Queue) scan(ctx context.Context, o op.ReadOptions) (candidate, error) {
	claimed := map[string]bool{}
	delayed := map[op.Zxid]bool{}
	at := op.Zxid(0)
	for n, err := range q.children(ctx, op.Children{Path: q.claims()}, o) {
		at = cmp.Or(at, n.at)
		switch {
		case err != nil:
			return candidate{}, err
		case delaysPush(&n.Node):
			delayed[n.Stat.Czxid] = true
		case n.Path != "":
			claimed[op.Base(n.Path)] = true
		}
	}
	o = op.ReadOptions{Level: op.Eventual, MinZxid: max(at, o.MinZxid)}
	for n, err := range q.children(ctx, op.Children{Path: q.items(), Limit: int32(len(claimed) + len(delayed) + 1)}, o) {
		if err != nil {
			return candidate{}, err
		}
		if id := op.Base(n.Path); queuenode.IsItem(id) && !claimed[id] && !delayed[n.Stat.Czxid] && n.Stat.Czxid <= at {
			return candidate{id: id, at: at}, nil
		}
	}
	return candidate{at: at}, nil
}
