package queue

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/attempt"
	"github.com/coord-kv/coord/op"
)

// The two ways in which somebody other than its consumer takes an item out of the queue.

// Cancel deletes an item that no consumer has, with its delay. The error is no_node if there is no
// such item, or precondition_failed if a consumer has it.
func (q *Queue) Cancel(ctx context.Context, id string) error {
	_, err := attempt.Do(recipe.Finishing(ctx), q.conn, func() ([]op.Op, error) {
		r, err := q.planRemoval(ctx, id)
		if err == nil && r.consumer != 0 {
			detail := fmt.Sprintf("the consumer with session %s has item %s", r.consumer, id)
			err = attempt.Refuse(&op.Error{Code: op.PreconditionFailed, Outcome: op.Decided, Path: q.item(id), Detail: detail})
		}
		return r.ops, err
	})
	return err
}

// ForceAside moves an item to the failed ones, even if a consumer has it. That ends the claim, so
// the consumer is told and can't acknowledge the item. ForceAside returns the ID of the failed
// item, and the consumer's session or 0. reason gets that session too.
//
// The error is no_node if there is no such item, or quota_exceeded if there are too many failed
// items. Unless token is 0, the item must still have that claim, or the error is not_holder.
func (q *Queue) ForceAside(
	ctx context.Context, id string, token op.Zxid, reason func(consumer op.SessionID) string,
) (failedID string, consumer op.SessionID, err error) {
	// All of it is one transaction, whose results have the response: see package attempt.
	res, err := attempt.Do(recipe.Finishing(ctx), q.conn, func() ([]op.Op, error) {
		r, err := q.planRemoval(ctx, id)
		if err != nil {
			return nil, err
		}
		if token != 0 && token != r.claim { // r.ops fail if the claim changes after this check
			detail := fmt.Sprintf("item %s isn't taken with token %d: that delivery has ended", id, token)
			return nil, attempt.Refuse(&op.Error{Code: op.NotHolder, Outcome: op.Decided, Path: q.item(id), Detail: detail})
		}

		add, err := q.planFailed(ctx, id, r, shorten(reason(r.consumer)))
		return append(append([]op.Op{&op.Exists{Path: q.claim(id)}}, r.ops...), add...), err
	})
	if e, ok := errors.AsType[*op.Error](err); ok && e.Code == op.QuotaExceeded && e.Path == q.failed() {
		return "", 0, &op.Error{Code: e.Code, Outcome: e.Outcome, Path: e.Path, Detail: "the queue has too many failed items; retry or drop some"}
	}
	if err != nil {
		return "", 0, err
	}

	claim, about := res.Results[0].Stat, res.Results[len(res.Results)-1].Path
	if claim != nil {
		consumer = claim.EphemeralOwner
	}
	return op.Base(op.Parent(about)), consumer, nil
}

// removal deletes an item with its claim, delays and count, unless one of them has changed.
type removal struct {
	ops      []op.Op
	item     *op.Result
	attempts int64
	consumer op.SessionID // 0 if there is none
	claim    op.Zxid      // of that consumer
}

// planRemoval returns a Refusal if there is no such item.
func (q *Queue) planRemoval(ctx context.Context, id string) (r removal, err error) {
	if err := recipe.CheckName(id); err != nil {
		return r, err
	}
	r.item, err = q.conn.Read(ctx, &op.Get{Path: q.item(id)}, op.ReadOptions{Level: op.Linearizable})
	if is(err, op.NoNode) {
		return r, attempt.Refuse(q.noItem(ctx, id))
	}
	if err != nil {
		return r, err
	}

	o := op.ReadOptions{Level: op.Eventual, MinZxid: r.item.Zxid}
	for _, path := range []string{q.claim(id), q.item(id), q.count(id)} {
		res := r.item
		if path != q.item(id) {
			if res, err = q.conn.Read(ctx, &op.Exists{Path: path}, o); err != nil {
				return r, err
			}
		}
		if res.Stat == nil {
			r.ops = append(r.ops, &op.Check{Path: path, If: op.Cond{Absent: true}})
			continue
		}

		r.ops = append(r.ops, &op.Delete{Path: path, If: op.Cond{Version: op.AnyVersion, Mzxid: res.Stat.Mzxid}, Recursive: true})
		if res.Stat.Kind == op.Ephemeral {
			r.consumer, r.claim = res.Stat.EphemeralOwner, res.Stat.Czxid
		}
		if path == q.count(id) {
			r.attempts = attemptsOf(res.Stat)
		}
	}

	delay, err := q.pushDelay(ctx, r.item.Stat.Czxid, o)
	if delay != "" {
		r.ops = append(r.ops, &op.Delete{Path: delay, If: op.Always})
	}
	return r, err
}

// planFailed returns the operations that add the item of r to the failed ones. The last one
// creates its About. Recognised by fsm/accepted.go.
func (q *Queue) planFailed(ctx context.Context, id string, r removal, reason string) (ops []op.Op, err error) {
	o := op.ReadOptions{Level: op.Eventual, MinZxid: r.item.Zxid}
	exists := func(path string) bool {
		var res *op.Result
		if err == nil {
			res, err = q.conn.Read(ctx, &op.Exists{Path: path}, o)
		}
		return err == nil && res.Stat != nil
	}

	if !exists(q.failed()) && err == nil {
		ops, err = q.makingFailed(ctx)
	}
	to := id
	for n := 0; exists(q.aside(to)); n++ {
		to = otherID(id, n)
	}

	about, _ := json.Marshal(About{r.attempts, r.item.Stat.Ctime, reason}) // strings and numbers can always be encoded
	return append(ops, &op.Create{Path: q.aside(to), Data: r.item.Data}, &op.Create{Path: q.about(to), Data: about}), err
}

// noItem returns the error for an item that has left the queue.
func (q *Queue) noItem(ctx context.Context, id string) error {
	e := &op.Error{Code: op.NoNode, Outcome: op.Decided, Path: q.item(id), Detail: "the queue has no item " + id}
	res, err := q.conn.Read(ctx, &op.Exists{Path: q.aside(id)}, op.ReadOptions{Level: op.Linearizable})
	if err == nil && res.Stat != nil {
		e.Detail = "item " + id + " is among the failed items, where you can retry or drop it"
	}
	return e
}
