package queue

import (
	"context"
	"errors"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/protocol/queuenode"
	"github.com/coord-kv/coord/internal/recipe"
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
	left    int     // items that were still available; 0 after a race
}

// ErrEmpty is the error of TryReceive if there is no item to receive.
var ErrEmpty error = &op.Error{Code: op.NoNode, Outcome: op.Decided, Detail: "no item is waiting in the queue"}

// TryReceive receives the first available item. The error is ErrEmpty if there is none, or session_expired. A request
// in progress isn't cancelled when ctx ends: afterwards, the item is either received or available to others.
func (q *Queue) TryReceive(ctx context.Context) (*Delivery, error) {
	return q.deliver(ctx, func() (*Delivery, error) {
		d, _, err := q.take(ctx, op.ReadOptions{Level: op.Linearizable})
		return d, err
	})
}

// errOvertaken is the error of a claim if another client has changed the queue since it was read.
var errOvertaken = errors.New("the queue has changed")

// take claims the first available item, in one transaction with also. With ErrEmpty, it returns the state that has no such item.
//
// It reads before it writes, unless the last receipt has left items behind. An empty queue thus costs a consumer at most one write.
func (q *Queue) take(ctx context.Context, o op.ReadOptions, also ...op.Op) (d *Delivery, at op.Zxid, err error) {
	for ; ctx.Err() == nil; o = (op.ReadOptions{Level: op.Linearizable}) {
		c := candidate{handedOut: true}
		if !q.backlog.Load() {
			if c, err = q.next(ctx, o); err != nil {
				return nil, c.at, err
			}
		}
		if c.handedOut {
			d, err = q.handOut(ctx, c.at, also)
		} else {
			d, err = q.race(ctx, c, also)
		}
		if err != errOvertaken {
			return d, 0, err
		}
	}
	return nil, 0, ctx.Err()
}

// Receive is like TryReceive, but waits for an item. The error is that of ctx, or session_expired.
func (q *Queue) Receive(ctx context.Context) (*Delivery, error) {
	ctx, cancel := follow.During(ctx, q.conn)
	defer cancel()
	if err := ctx.Err(); err != nil {
		return nil, q.unless(err)
	}
	d, err := q.TryReceive(ctx)
	if !errors.Is(err, ErrEmpty) || slotOf(ctx).isExtra() {
		return d, err
	}
	d, err = q.deliver(ctx, func() (*Delivery, error) { return q.await(ctx) })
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
func (q *Queue) deliver(ctx context.Context, claim func() (*Delivery, error)) (*Delivery, error) {
	for {
		d, err := claim()
		if lost := follow.Lost(q.conn); lost != nil { // the claim has ended with the session
			return nil, lost
		}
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
func (q *Queue) await(ctx context.Context) (*Delivery, error) {
	p, err := waitqueue.Enter(q.conn, q.dir)
	if err != nil {
		return nil, err
	}
	d, err := q.awaitFirst(ctx, p)
	if err != nil {
		recipe.CleanupFailed(q.conn, p.Leave())
	}
	return d, err
}

func (q *Queue) awaitFirst(ctx context.Context, p *waitqueue.Place) (*Delivery, error) {
	if err := p.First(ctx); err != nil {
		return nil, err
	}
	for o := (op.ReadOptions{Level: op.Linearizable}); ; {
		d, at, err := q.take(ctx, o, p.Leaving())
		if err != ErrEmpty { // errors.Is would match any no_node, also that of a deleted place
			return d, err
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

// counting returns the operation that counts a receipt of an item.
func (q *Queue) counting(id string) op.Op {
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

// withData reads the data of an item that was claimed without it. If that fails, the item goes back to the queue.
func (q *Queue) withData(ctx context.Context, d *Delivery) (*Delivery, error) {
	ctx = context.WithoutCancel(ctx)
	item, err := q.conn.Read(ctx, &op.Get{Path: q.item(d.ID)}, op.ReadOptions{Level: op.Eventual, MinZxid: d.Claim})
	if err != nil {
		recipe.CleanupFailed(q.conn, q.Undo(ctx, d))
		return nil, err
	}
	d.setItem(item)
	return d, nil
}

// setItem adds what the item's node says.
func (d *Delivery) setItem(item *op.Result) {
	d.Data = item.Data
	d.Pushed = item.Stat.Ctime
	d.created = item.Stat.Czxid
}

func attemptsOf(count *op.Stat) int64 { return int64(count.Version) + 1 }

func priorityOf(id string) int {
	n, err := strconv.Atoi(id[:min(2, len(id))])
	if err != nil {
		return 0
	}
	return MaxPriority - n
}

// candidate is the first available item of a state.
type candidate struct {
	id        string
	at        op.Zxid
	handedOut bool          // the state machine chooses the item, which may be another one by then
	delay     time.Duration // if the session is lost; only for a race
}

// next returns the first available item. With ErrEmpty, it returns only the state.
func (q *Queue) next(ctx context.Context, o op.ReadOptions) (candidate, error) {
	c, err := q.first(ctx, o)
	notLast := slotOf(ctx).refusesLast()
	switch {
	case err != nil:
		return c, err
	case c.id == "":
		return c, ErrEmpty
	case c.handedOut && !notLast: // with notLast, a worker asks every second, which must not take a write
		return c, nil
	}
	attempts, l, _, err := q.standing(ctx, c.id, op.ReadOptions{Level: op.Eventual, MinZxid: c.at})
	if err == nil && notLast && queuenode.IsLast(attempts+1, l.Attempts) {
		return c, errSecondLast
	}
	c.delay = queuenode.ClaimTTL(attempts+1, l.Attempts, l.firstDelay())
	return c, err
}

// first returns the first item that is neither claimed nor delayed. Its id is "" if there is none. The member has an index of those.
func (q *Queue) first(ctx context.Context, o op.ReadOptions) (candidate, error) {
	res, err := q.conn.Read(ctx, &op.Rank{Path: q.items()}, o)
	e, _ := errors.AsType[*op.Error](err)
	switch {
	case err == nil:
		return candidate{id: res.Rank.First, at: res.Zxid, handedOut: res.More}, nil
	case is(err, op.NoNode):
		return candidate{at: e.Zxid}, nil
	case is(err, op.BadRequest):
		return q.scan(ctx, o)
	}
	return candidate{}, err
}
