package queue

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/op"
)

// Failed items: those that were received too often without being acknowledged, or that an
// operator has set aside.

// FailedDir is their directory, below the node of the queue.
const FailedDir = queuenode.Failed

// About is stored together with the data of a failed item.
type About struct {
	Attempts int64   `json:"attempts"` // number of receipts
	Pushed   op.Time `json:"pushed"`
	Reason   string  `json:"reason,omitempty"` // of the last failure
}

// Failed is a failed item.
type Failed struct {
	About
	ID       string
	Data     []byte
	Priority int
	Since    op.Time
}

func (q *Queue) failed() string         { return q.dir + FailedDir }
func (q *Queue) aside(id string) string { return op.Join(q.failed(), id) }
func (q *Queue) about(id string) string { return q.aside(id) + "/about" }

// aboutBytes is an upper bound for the size of an encoded About. JSON may write a byte as six.
const aboutBytes = 128 + 6*MaxReason

// failedQuota limits the failed items to the same number as the waiting ones. Each has two nodes.
func (q *Queue) failedQuota(l Limits) *op.SetQuota {
	return &op.SetQuota{Path: q.failed(), Quota: op.Quota{HardCount: 2*l.Items + 1, HardBytes: l.Bytes + aboutBytes*l.Items}}
}

// setAside moves an item from the queue to the failed ones. The error is not_holder if the claim has ended, and
// quota_exceeded if there are too many failed items.
func (q *Queue) setAside(ctx context.Context, id string, claim op.Zxid, data []byte, x About) error {
	about, err := json.Marshal(x)
	if err != nil {
		return err
	}
	// Recognised by fsm/accepted.go and access/finish.go.
	move := func(to string) error {
		_, err := q.conn.Do(recipe.Finishing(ctx), &op.Txn{Then: []op.Op{
			exactly(q.claim(id), claim), &op.Delete{Path: q.item(id), If: op.Always, Recursive: true}, &op.Delete{Path: q.count(id), If: op.Always},
			&op.Create{Path: q.aside(to), Data: data}, &op.Create{Path: q.about(to), Data: about},
		}})
		return err
	}
	err = move(id)
	if e, ok := errors.AsType[*op.Error](err); ok && e.Code == op.NoNode && (e.Path == q.failed() || e.Path == q.aside(id)) {
		if err = q.makeFailed(ctx); err == nil {
			err = move(id)
		}
	}
	// Ids begin at 0 again if somebody deletes the directory of the items. An older failed item must not block the queue then.
	for n := 0; is(err, op.NodeExists); n++ {
		err = move(otherID(id, n))
	}
	return q.ended(id, err)
}

// staysInQueue reports whether setAside has failed because there are too many failed items, or because the item is larger than the
// cluster's limits allow by now. The item is then delivered again, because otherwise it would block those behind it.
func staysInQueue(err error) bool { return is(err, op.QuotaExceeded) || is(err, op.TooLarge) }

func (q *Queue) makeFailed(ctx context.Context) error {
	ops, err := q.makingFailed(ctx)
	if err == nil {
		_, err = q.conn.Do(recipe.Finishing(ctx), &op.Txn{Then: ops})
	}
	return recipe.Unless(err, op.NodeExists)
}

func (q *Queue) makingFailed(ctx context.Context) ([]op.Op, error) {
	dir, err := q.conn.Read(ctx, &op.Get{Path: q.dir}, op.ReadOptions{Level: op.Linearizable})
	if err != nil {
		return nil, err
	}
	// Recognised by fsm/accepted.go and access/finish.go.
	return []op.Op{&op.Create{Path: q.failed()}, q.failedQuota(limitsOf(dir.Data))}, nil
}

// Failed lists failed items, and reports whether there are more.
func (q *Queue) Failed(ctx context.Context, p Page, o op.ReadOptions) (list []Failed, more bool, err error) {
	r := &op.Subtree{Path: q.failed(), Depth: 2}
	if p.Limit > 0 {
		r.Limit = 2*p.Limit + 1
	}
	if p.After != "" {
		r.After = q.about(p.After)
	}
	res, err := q.conn.Read(ctx, r, o)
	if is(err, op.NoNode) {
		_, err = q.conn.Read(ctx, &op.Get{Path: q.dir}, o) // returns an error if the queue doesn't exist
		return nil, false, err
	}
	if err != nil {
		return nil, false, err
	}
	for _, n := range res.Nodes {
		switch id := op.Base(n.Path); {
		case op.Parent(n.Path) == q.failed():
			list = append(list, Failed{ID: id, Data: n.Data, Priority: priorityOf(id), Since: n.Stat.Ctime})
		case len(list) > 0 && n.Path == q.about(list[len(list)-1].ID):
			json.Unmarshal(n.Data, &list[len(list)-1].About) // if a user has changed the data, it is ignored
		}
	}
	if p.Limit > 0 && len(list) > int(p.Limit) {
		return list[:p.Limit], true, nil
	}
	if n := len(list); res.More && n > 0 && list[n-1].About == (About{}) { // the page ends between an item and its About
		about, err := q.conn.Read(ctx, &op.Get{Path: q.about(list[n-1].ID)}, op.ReadOptions{Level: op.Eventual, MinZxid: res.Zxid})
		if err == nil {
			json.Unmarshal(about.Data, &list[n-1].About)
		} else if !is(err, op.NoNode) {
			return nil, false, err
		}
	}
	return list, res.More, nil
}

// Retry moves a failed item back to its old position in the queue, and resets its number of receipts. The error is
// no_node if there is no such item, or quota_exceeded if the queue is full.
func (q *Queue) Retry(ctx context.Context, id string) error {
	if err := recipe.CheckName(id); err != nil {
		return err
	}
	res, err := q.conn.Read(ctx, &op.Get{Path: q.aside(id)}, op.ReadOptions{Level: op.Linearizable})
	if err != nil {
		return err
	}
	return q.full(ctx, q.withNodes(ctx, Limits{Items: DefaultItems, Bytes: DefaultBytes}, nil, func() error {
		_, err := q.conn.Do(ctx, &op.Txn{Then: []op.Op{
			&op.Delete{Path: q.aside(id), If: op.Cond{Version: res.Stat.Version, Mzxid: res.Stat.Mzxid}, Recursive: true},
			&op.Create{Path: q.item(id), Data: res.Data},
		}})
		return err
	}))
}

// Drop deletes a failed item. The error is no_node if there is no such item.
func (q *Queue) Drop(ctx context.Context, id string) error {
	if err := recipe.CheckName(id); err != nil {
		return err
	}
	_, err := q.conn.Do(recipe.Finishing(ctx), &op.Delete{Path: q.aside(id), If: op.Always, Recursive: true})
	return err
}
