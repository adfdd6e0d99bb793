package queue

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/protocol/queuenode"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/attempt"
	"github.com/coord-kv/coord/internal/recipe/follow"
	"github.com/coord-kv/coord/internal/recipe/waitqueue"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Delivery is an item that this session has received and not yet acknowledged.
type Delivery struct {
	ID       string
	Data     []byte
	Priority int
	Claim    op.Zxid // identifies this receipt of the item
	Pushed   op.Time
	Attempts int64 // number of receipts, including this one

	most    int64   // Limits.Attempts
	created op.Zxid // of the item's node
}

// ErrEmpty is the error of TryReceive if there is no item to receive.
var ErrEmpty error = &op.Error{Code: op.NoNode, Outcome: op.Decided, Detail: "no item is waiting in the queue"}

// TryReceive receives the first available item. The error is ErrEmpty if there is none, or session_expired. A request
// in progress isn't cancelled when ctx ends: afterwards, the item is either received or available to others.
func (q *Queue) TryReceive(ctx context.Context) (*Delivery, error) {
	return q.deliver(ctx, func() (*op.Result, error) {
		return q.claimWith(ctx, func(claiming func(candidate) []op.Op) (*op.Result, error) {
			for { // a slow consumer may lose more races than attempt.Do allows
				var first, last string
				res, err := attempt.Do(context.WithoutCancel(ctx), q.conn, func() ([]op.Op, error) {
					c, _, err := q.next(ctx, op.ReadOptions{Level: op.Linearizable})
					if err == nil && c.id == "" {
						return nil, attempt.Refuse(ErrEmpty)
					}
					first, last = cmp.Or(first, c.id), c.id
					return claiming(c), err
				})
				if first == last || !q.taken(err, last) { // failing at the same item every time is no race
					return res, err
				}
			}
		})
	})
}

// taken reports whether a claim has failed because another consumer has received the item first.
func (q *Queue) taken(err error, id string) bool {
	e, ok := errors.AsType[*op.Error](err)
	return ok && ((e.Code == op.NodeExists && e.Path == q.claim(id)) || (e.Code == op.NoNode && e.Path == q.item(id)))
}

// Receive is like TryReceive, but waits for an item. The error is that of ctx, or session_expired.
func (q *Queue) Receive(ctx context.Context) (*Delivery, error) {
	ctx, cancel := follow.During(ctx, q.conn)
	defer cancel()
	if err := ctx.Err(); err != nil {
		return nil, q.unless(err)
	}
	d, err := q.TryReceive(ctx)
	if !errors.Is(err, ErrEmpty) {
		return d, err
	}
	d, err = q.deliver(ctx, func() (*op.Result, error) { return q.await(ctx) })
	return d, q.unless(err)
}

// unless returns session_expired if the session has ended, otherwise err.
func (q *Queue) unless(err error) error {
	if lost := follow.Lost(q.conn); err != nil && lost != nil {
		return lost
	}
	return err
}

// deliver returns the item that claim has claimed. If that item has exceeded the maximum number of receipts, deliver
// moves it to the failed ones and calls claim again.
func (q *Queue) deliver(ctx context.Context, claim func() (*op.Result, error)) (*Delivery, error) {
	for {
		res, err := claim()
		d, err := q.delivered(res, err)
		if err != nil {
			return nil, err
		}
		if d.Attempts <= d.most {
			slotOf(ctx).received(d)
			return d, nil
		}
		err = q.setAside(context.WithoutCancel(ctx), d.ID, d.Claim, d.Data, About{d.Attempts - 1, d.Pushed, Lost})
		if is(err, op.QuotaExceeded) { // there are too many failed items, so it is delivered once more
			return d, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

// await enters the wait queue, and claims the first item that is available when no other consumer is ahead.
func (q *Queue) await(ctx context.Context) (*op.Result, error) {
	p, err := waitqueue.Enter(q.conn, q.dir)
	if err != nil {
		return nil, err
	}
	res, err := q.awaitFirst(ctx, p)
	if err != nil {
		recipe.CleanupFailed(q.conn, p.Leave())
	}
	return res, err
}

func (q *Queue) awaitFirst(ctx context.Context, p *waitqueue.Place) (*op.Result, error) {
	if err := p.First(ctx); err != nil {
		return nil, err
	}
	for o := (op.ReadOptions{Level: op.Linearizable}); ; {
		c, at, err := q.next(ctx, o)
		if err != nil {
			return nil, err
		}
		if id := c.id; id != "" {
			res, err := q.claimWith(ctx, func(claiming func(candidate) []op.Op) (*op.Result, error) {
				return q.conn.Do(context.WithoutCancel(ctx), &op.Txn{Then: append(claiming(c), p.Leaving())})
			})
			if !q.taken(err, id) {
				return res, err
			}
			o = op.ReadOptions{Level: op.Linearizable} // a consumer that doesn't wait in the queue was faster
			continue
		}
		if o.MinZxid, err = q.freed(ctx, at); err != nil {
			return nil, err
		}
		o.Level = op.Eventual
	}
}

// freed waits until an item is added after a position, or a claim ends, and returns the new position.
func (q *Queue) freed(ctx context.Context, at op.Zxid) (op.Zxid, error) {
	f := watch.Filter{Path: q.dir, Scope: watch.Subtree, Types: watch.TypesOf(op.Created, op.Deleted)}
	events, err := q.conn.Watch(ctx, f, at)
	if err != nil {
		return at, unlessGap(err)
	}
	defer events.Close()
	for {
		list, at, err := events.Next(ctx)
		if err != nil || q.frees(list) {
			return at, unlessGap(err)
		}
	}
}

// unlessGap ignores history_gone, because the caller reads the queue again anyway.
func unlessGap(err error) error {
	if is(err, op.HistoryGone) {
		return nil
	}
	return err
}

// frees reports whether an item may have become available by these events. When an item is acknowledged, it is deleted
// together with its claim.
func (q *Queue) frees(events []op.Event) bool {
	free := map[string]bool{}
	for _, ev := range events {
		dir, id := path.Split(ev.Path)
		switch strings.TrimSuffix(dir, "/") {
		case q.items():
			free[id] = ev.Type == op.Created
		case q.claims():
			if ev.Type == op.Deleted {
				if _, known := free[id]; !known {
					free[id] = true
				}
			}
		}
	}
	for _, is := range free {
		if is {
			return true
		}
	}
	return false
}

// attemptsKept is the time since the last receipt for which the number of receipts is stored.
const attemptsKept = 30 * 24 * time.Hour

func (q *Queue) claiming(c candidate) []op.Op {
	return []op.Op{
		&op.Get{Path: q.item(c.id)}, &op.Create{Path: q.claim(c.id), Kind: op.Ephemeral, TTL: c.delay, Parents: true},
		q.counting(c.id), &op.Get{Path: q.dir},
	}
}

// counting returns the operation that counts a receipt of an item.
func (q *Queue) counting(id string) op.Op {
	return &op.Create{Path: q.count(id), Kind: op.TTL, TTL: attemptsKept, Parents: true, Replace: true}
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
		Code: op.NotHolder, Outcome: op.Decided, Path: q.item(d.ID), Detail: "another client has acknowledged, returned or deleted the item",
	}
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

// claimWith calls commit with the operations that claim an item. A transaction may read only Limits.ReadBytes, so a larger
// item is claimed without its data, which is read afterwards.
func (q *Queue) claimWith(ctx context.Context, commit func(claiming func(candidate) []op.Op) (*op.Result, error)) (*op.Result, error) {
	res, err := commit(q.claiming)
	if !is(err, op.TooLarge) {
		return res, err
	}
	res, err = commit(func(c candidate) []op.Op {
		ops := q.claiming(c)
		ops[0] = &op.Check{Path: q.item(c.id), If: op.Always}
		return ops
	})
	if err != nil {
		return nil, err
	}
	ctx, claim := context.WithoutCancel(ctx), &res.Results[1]
	item, err := q.conn.Read(ctx, &op.Get{Path: q.item(op.Base(claim.Path))}, op.ReadOptions{Level: op.Eventual, MinZxid: res.Zxid})
	if err != nil {
		_, kept := q.conn.Do(ctx, exactly(claim.Path, claim.Stat.Czxid))
		recipe.CleanupFailed(q.conn, kept)
		return nil, err
	}
	return &op.Result{Results: slices.Concat([]op.Result{*item}, res.Results[1:])}, nil // a copy, because res may be shared
}

// delivered returns the claimed item. If the session has ended in the meantime, the claim has too, and it returns an
// error.
func (q *Queue) delivered(res *op.Result, err error) (*Delivery, error) {
	if lost := follow.Lost(q.conn); lost != nil {
		return nil, lost
	}
	if err != nil {
		return nil, err
	}
	item := &res.Results[0]
	claim := &res.Results[1]
	count := &res.Results[2]
	id := op.Base(claim.Path)
	return &Delivery{
		id, item.Data, priorityOf(id), claim.Stat.Czxid, item.Stat.Ctime, attemptsOf(count.Stat), limitsOf(res.Results[3].Data).Attempts,
		item.Stat.Czxid,
	}, nil
}

func attemptsOf(count *op.Stat) int64 { return int64(count.Version) + 1 }

func priorityOf(id string) int {
	n, err := strconv.Atoi(id[:min(2, len(id))])
	if err != nil {
		return 0
	}
	return MaxPriority - n
}

// candidate is an item that is about to be claimed.
type candidate struct {
	id    string
	delay time.Duration // if the session is lost
}

// next returns the first available item, whose id is "" if there is none, and the state from which on that can change.
func (q *Queue) next(ctx context.Context, o op.ReadOptions) (c candidate, at op.Zxid, err error) {
	if c.id, at, err = q.first(ctx, o); c.id == "" || err != nil {
		return c, at, err
	}
	attempts, l, _, err := q.standing(ctx, c.id, op.ReadOptions{Level: op.Eventual, MinZxid: at})
	if err == nil && isLast(attempts+1, l.Attempts) && slotOf(ctx).besideLast() {
		return c, at, errSecondLast
	}
	if attempts+1 < l.Attempts { // after the last attempt, the item only has to be set aside
		c.delay = l.delayAfter(attempts + 1)
	}
	return c, at, err
}

// first returns the first item that is neither claimed nor delayed, or "". The member has an index of those.
func (q *Queue) first(ctx context.Context, o op.ReadOptions) (string, op.Zxid, error) {
	res, err := q.conn.Read(ctx, &op.Rank{Path: q.items()}, o)
	e, _ := errors.AsType[*op.Error](err)
	switch {
	case err == nil:
		return res.Rank.First, res.Zxid, nil
	case is(err, op.NoNode):
		return "", e.Zxid, nil
	case is(err, op.BadRequest):
		return q.scan(ctx, o)
	}
	return "", 0, err
}

// scan is first for members of releases up to 0.3. It reads one more item than there are claims and delays, so at least one
// of them is available. It skips items that are newer than the claims that it has read, because their delays are too.
func (q *Queue) scan(ctx context.Context, o op.ReadOptions) (string, op.Zxid, error) {
	claimed := map[string]bool{}
	delayed := map[op.Zxid]bool{}
	at := op.Zxid(0)
	for n, err := range q.children(ctx, op.Children{Path: q.claims()}, o) {
		at = cmp.Or(at, n.at)
		switch {
		case err != nil:
			return "", 0, err
		case delaysPush(&n.Node):
			delayed[n.Stat.Czxid] = true
		case n.Path != "":
			claimed[op.Base(n.Path)] = true
		}
	}
	o = op.ReadOptions{Level: op.Eventual, MinZxid: max(at, o.MinZxid)}
	for n, err := range q.children(ctx, op.Children{Path: q.items(), Limit: int32(len(claimed) + len(delayed) + 1)}, o) {
		if err != nil {
			return "", 0, err
		}
		if id := op.Base(n.Path); queuenode.IsItem(id) && !claimed[id] && !delayed[n.Stat.Czxid] && n.Stat.Czxid <= at {
			return id, at, nil
		}
	}
	return "", at, nil
}

// child is a child of a directory, and the state that it was read from.
type child struct {
	op.Node
	at op.Zxid
}

// children yields the children that r selects, with their stats. Before each page, it yields a child without a path, also
// if the directory doesn't exist.
func (q *Queue) children(ctx context.Context, r op.Children, o op.ReadOptions) iter.Seq2[child, error] {
	return func(yield func(child, error) bool) {
		for r.WithStat = true; ; {
			res, err := q.conn.Read(ctx, new(r), o)
			if e, ok := errors.AsType[*op.Error](err); ok && e.Code == op.NoNode {
				res, err = &op.Result{Zxid: e.Zxid}, nil
			}
			if err != nil {
				yield(child{}, err)
				return
			}
			if !yield(child{at: res.Zxid}, nil) {
				return
			}
			for _, n := range res.Nodes {
				r.After = op.Base(n.Path)
				if !yield(child{n, res.Zxid}, nil) {
					return
				}
			}
			if !res.More {
				return
			}
			o = op.ReadOptions{Level: op.Eventual, MinZxid: res.Zxid}
		}
	}
}
