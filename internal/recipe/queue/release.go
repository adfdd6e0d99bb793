package queue

import (
	"context"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/follow"
	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/op"
)

// counting returns the operation that counts a receipt of an item.
func (q *Queue) counting(id string) op.Op {
	// Recognised by fsm/accepted.go and access/finish.go.
	return &op.Create{Path: q.count(id), Kind: op.TTL, TTL: queuenode.AttemptsKept, Parents: true, Replace: true}
}

// Lost waits until a receipt has ended or its item is deleted, and returns the reason: not_holder or session_expired. If ctx ends
// first, Lost returns its error.
func (q *Queue) Lost(ctx context.Context, d *Delivery) error {
	// The recipe deletes the claim with the item, but an operator may delete either alone.
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan error, 2)
	go func() { ended <- follow.UntilDeleted(ctx, q.conn, q.claim(d.ID), d.Claim) }()
	go func() { ended <- follow.UntilDeleted(ctx, q.conn, q.item(d.ID), d.created) }()
	err := <-ended
	cancel()
	<-ended
	if err != nil {
		return err
	}
	return &op.Error{
		Code: op.NotHolder, Outcome: op.Decided, Path: q.item(d.ID), Detail: "another client has acknowledged, returned, set aside or deleted the item",
	}
}

// Abandon ends a receipt of this session without a delay, as the end of the session would. That needs no rights.
func (q *Queue) Abandon(ctx context.Context, id string, claim op.Zxid) error {
	_, err := q.conn.Do(recipe.Finishing(ctx), exactly(q.claim(id), claim))
	return q.ended(id, err)
}

// recountOps is the number of receipts that one transaction counts again.
const recountOps = 100

// Release returns an item whose consumer hasn't seen it or is stopping, so that its receipt doesn't count as an attempt. The
// error is not_holder if the claim has ended.
func (q *Queue) Release(ctx context.Context, id string, claim op.Zxid) error {
	if err := recipe.CheckName(id); err != nil {
		return err
	}
	attempts, _, _, err := q.standing(ctx, id, op.ReadOptions{Level: op.Linearizable})
	if err != nil {
		return err
	}
	return q.Undo(ctx, &Delivery{ID: id, Claim: claim, Attempts: attempts})
}

// Undo is Release for a caller that has the number of receipts. That number is the version of a node, which can only be
// counted up again from the start.
func (q *Queue) Undo(ctx context.Context, d *Delivery) error {
	held := &op.Check{Path: q.claim(d.ID), If: op.Cond{Version: op.AnyVersion, Mzxid: d.Claim}}
	// Recognised by access/finish.go.
	ops := []op.Op{held, q.counting(d.ID), &op.Delete{Path: q.count(d.ID), If: op.Always}} // a user may have deleted the node
	for range d.Attempts - 1 {
		if len(ops) > recountOps {
			if err := q.end(ctx, d.ID, &op.Txn{Then: ops}); err != nil {
				return q.Return(ctx, d.ID, d.Claim)
			}
			ops = []op.Op{held}
		}
		ops = append(ops, q.counting(d.ID))
	}
	if err := q.end(ctx, d.ID, &op.Txn{Then: append(ops, exactly(q.claim(d.ID), d.Claim))}); err != nil {
		return q.Return(ctx, d.ID, d.Claim) // for example, the cluster allows fewer operations
	}
	return nil
}
