package queue

import (
	"context"
	"errors"

	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/op"
)

// The state machine claims whichever item is the first available one, so receipts never conflict.

// readLimits are the limits of a queue, and the last change of their node.
type readLimits struct {
	Limits
	mzxid op.Zxid
}

// handOut lets the state machine claim the first available item.
//
// The request has the queue's limits, on condition that they haven't changed. If the state machine decoded them itself, its
// decisions would depend on the JSON decoder of the Go release.
func (r *receipt) handOut(ctx context.Context) (outcome, error) {
	l, err := r.lastLimits(ctx, r.at)
	if err != nil {
		return r.notHandedOut(err)
	}
	// Recognised by fsm/accepted.go.
	res, err := r.commit(ctx,
		&op.Check{Path: r.dir, If: op.Cond{Version: op.AnyVersion, Mzxid: l.mzxid}},
		&op.Receive{Queue: r.dir, Attempts: l.Attempts, RetryDelay: l.firstDelay(), NotLast: r.terms.refusesLast()},
	)
	if err != nil {
		return r.notHandedOut(err)
	}
	item := &res.Results[1]
	counts := queuenode.ReceiptOf(item)
	d := &Delivery{ID: op.Base(item.Path), Claim: res.Zxid, Attempts: counts.Attempt, most: l.Attempts, left: int(counts.Left)}
	r.backlog.Store(d.left > 0)
	if len(item.Data) < int(item.Stat.DataLength) {
		item = nil
	}
	return r.got(ctx, d, item)
}

// lastLimits returns the limits that were read last. If there are none, it reads them from a state that includes at.
func (q *Queue) lastLimits(ctx context.Context, at op.Zxid) (*readLimits, error) {
	if l := q.limits.Load(); l != nil {
		return l, nil
	}
	res, err := q.conn.Read(ctx, &op.Get{Path: q.dir}, op.ReadOptions{Level: op.Eventual, MinZxid: at})
	if err != nil {
		return nil, err
	}
	l := &readLimits{limitsOf(res.Data), res.Stat.Mzxid}
	q.limits.Store(l)
	return l, nil
}

// notHandedOut turns an error of handOut into an outcome, and makes the next try begin with a read.
func (r *receipt) notHandedOut(err error) (outcome, error) {
	r.backlog.Store(false)
	switch e, ok := errors.AsType[*op.Error](err); {
	case !ok:
	case e.Code == queuenode.LastAttempt:
		r.at = e.Zxid
		return refused, nil
	case e.Code == op.NoNode && e.Path == r.items():
		return overtaken, nil
	case (e.Code == op.NoNode || e.Code == op.BadVersion) && e.Path == r.dir:
		r.limits.Store(nil)
		return overtaken, nil
	}
	return 0, err
}
