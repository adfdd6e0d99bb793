package queue

import (
	"context"
	"errors"

	"github.com/coord-kv/coord/internal/protocol/queuenode"
	"github.com/coord-kv/coord/op"
)

// race is the protocol below state version 5: each consumer tries to claim the first item that it has read, and one of them succeeds.
// A member that has opened the data of an older release runs at such a version until it is raised.
//
// The terms are checked before the claim, not in it. If another consumer receives and returns the item in between, they are missed.
func (r *receipt) race(ctx context.Context, id string) (outcome, error) {
	before, l, _, err := r.standing(ctx, id, op.ReadOptions{Level: op.Eventual, MinZxid: r.at})
	if err != nil {
		return 0, err
	}
	if r.terms.refusesLast() && queuenode.IsLast(before+1, l.Attempts) {
		return refused, nil
	}
	// Recognised by fsm/accepted.go.
	claim := &op.Create{Path: r.claim(id), Kind: op.Ephemeral, TTL: queuenode.ClaimTTL(before+1, l.Attempts, l.firstDelay()), Parents: true}
	res, err := r.commit(ctx, &op.Get{Path: r.item(id)}, claim, r.counting(id), &op.Get{Path: r.dir})
	large := is(err, op.TooLarge) // a transaction may read only Limits.ReadBytes
	if large {
		res, err = r.commit(ctx, &op.Check{Path: r.item(id), If: op.Always}, claim, r.counting(id), &op.Get{Path: r.dir})
	}
	if r.taken(err, id) {
		return overtaken, nil
	}
	if err != nil {
		return 0, err
	}
	d := &Delivery{ID: id, Claim: res.Results[1].Stat.Czxid, Attempts: attemptsOf(res.Results[2].Stat), most: limitsOf(res.Results[3].Data).Attempts}
	if large {
		return r.got(ctx, d, nil)
	}
	return r.got(ctx, d, &res.Results[0])
}

// taken reports whether a claim has failed because another consumer has received the item first.
func (q *Queue) taken(err error, id string) bool {
	e, ok := errors.AsType[*op.Error](err)
	return ok && ((e.Code == op.NodeExists && e.Path == q.claim(id)) || (e.Code == op.NoNode && e.Path == q.item(id)))
}
