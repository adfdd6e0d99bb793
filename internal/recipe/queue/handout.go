package queue

import (
	"context"
	"errors"

	"github.com/coord-kv/coord/op"
)

// Receipts from state version 5 on: the state machine claims whichever item is the first available one, so receipts never conflict.
//
// A member of an earlier release would close the connection at op.Receive. A Queue therefore sends it only after a read has shown
// that the cluster accepts it. That stays true for the session at every member, because the state version never falls.

// readLimits are the limits of a queue, and the last change of their node.
type readLimits struct {
	Limits
	mzxid op.Zxid
}

// handOut claims the first available item, in one transaction with also. at is a state that has an item, or 0.
//
// The request has the queue's limits, on condition that they haven't changed. If the state machine decoded them itself, its
// decisions would depend on the JSON decoder of the Go release.
func (q *Queue) handOut(ctx context.Context, at op.Zxid, also []op.Op) (*Delivery, error) {
	l, err := q.lastLimits(ctx, at)
	if err != nil {
		return nil, q.notHandedOut(err)
	}
	ops := []op.Op{
		&op.Check{Path: q.dir, If: op.Cond{Version: op.AnyVersion, Mzxid: l.mzxid}},
		&op.Receive{Queue: q.dir, Attempts: l.Attempts, RetryDelay: l.firstDelay(), NotLast: slotOf(ctx).refusesLast()},
	}
	res, err := q.conn.Do(context.WithoutCancel(ctx), &op.Txn{Then: append(ops, also...)})
	if err != nil {
		return nil, q.notHandedOut(err)
	}
	item := &res.Results[1]
	id := op.Base(item.Path)
	d := &Delivery{ID: id, Priority: priorityOf(id), Claim: res.Zxid, Attempts: item.Count, most: l.Attempts, left: int(item.Rank.Len)}
	q.backlog.Store(d.left > 0)
	if len(item.Data) < int(item.Stat.DataLength) {
		return q.withData(ctx, d)
	}
	d.setItem(item)
	return d, nil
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

// notHandedOut returns the error of handOut, and makes the next receipt begin with a read.
func (q *Queue) notHandedOut(err error) error {
	q.backlog.Store(false)
	switch e, ok := errors.AsType[*op.Error](err); {
	case !ok:
	case e.Code == op.PreconditionFailed:
		return errSecondLast
	case e.Code == op.NoNode && e.Path == q.items():
		return errOvertaken
	case (e.Code == op.NoNode || e.Code == op.BadVersion) && e.Path == q.dir:
		q.limits.Store(nil)
		return errOvertaken
	}
	return err
}
