package queue

import (
	"context"
	"errors"
	"path"
	"strconv"
	"strings"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/follow"
	"github.com/coord-kv/coord/internal/recipe/waitqueue"
	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// A receipt is the loop of receipt.run. Each round makes three calls, in this order:
//
//  1. receipt.take tries to claim an item, and returns an outcome.
//  2. nextStep decides what follows from that outcome. It is a pure function, with a table in step_test.go.
//  3. run takes that step, which ends the receipt or prepares the next round.
//
// The calls share the fields of receipt. The receipts of one Queue share only Queue.backlog and Queue.limits, which save reads.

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
	left    int     // items that were still available
}

// ErrEmpty is the error of TryReceive if there is no item to receive.
var ErrEmpty error = &op.Error{Code: op.NoNode, Outcome: op.Decided, Detail: "no item is waiting in the queue"}

// Terms say what a receipt accepts. A worker derives them from the slot that it fills; see Consume.
type Terms struct {
	Wait   bool // for an item, instead of returning ErrEmpty
	InLine bool // enter the line before the first try; needs Wait

	// Until NoLastUntil has ended, the receipt takes no item for its last attempt. It may be nil.
	NoLastUntil context.Context
}

func (t Terms) refusesLast() bool { return t.NoLastUntil != nil && t.NoLastUntil.Err() == nil }

// outcome is the result of one try to claim an item.
type outcome int

const (
	claimed   outcome = iota // receipt.delivery is the item
	exhausted                // as claimed, but the item had used up its attempts before
	overtaken                // another client has changed the queue since it was read
	empty                    // no item is available
	refused                  // the item would be in its last attempt, which the Terms refuse
)

// step is what a receipt does after a try.
type step int

const (
	deliver   step = iota // return the item
	setAside              // move the item to the failed ones
	tryAgain              // at once
	giveUp                // return ErrEmpty
	joinLine              // enter the wait queue, and wait until no other consumer is ahead
	awaitItem             // wait at the head of the line until an item may be available
	standBack             // leave the item to other consumers: wait outside the line until the queue changes or the refusal ends
)

// nextStep returns the step after an outcome. first says that the receipt is at the head of the line.
func nextStep(o outcome, wait, first bool) step {
	switch {
	case o == claimed:
		return deliver
	case o == exhausted:
		return setAside
	case o == overtaken:
		return tryAgain
	case !wait:
		return giveUp
	case o == refused:
		return standBack
	case first:
		return awaitItem
	}
	return joinLine
}

// TryReceive receives the first available item. The error is ErrEmpty if there is none, or session_expired. A request
// in progress isn't cancelled when ctx ends: afterwards, the item is either received or available to others.
func (q *Queue) TryReceive(ctx context.Context) (*Delivery, error) { return q.ReceiveOn(ctx, Terms{}) }

// Receive is like TryReceive, but waits for an item. The error is that of ctx, or session_expired.
func (q *Queue) Receive(ctx context.Context) (*Delivery, error) {
	return q.ReceiveOn(ctx, Terms{Wait: true})
}

// ReceiveOn is Receive or TryReceive, as the terms say.
func (q *Queue) ReceiveOn(ctx context.Context, t Terms) (*Delivery, error) {
	if t.Wait {
		during, cancel := follow.During(ctx, q.conn)
		defer cancel()
		ctx = during
	}
	r := &receipt{Queue: q, terms: t}
	d, err := r.run(ctx)
	recipe.CleanupFailed(q.conn, r.leaveLine())
	if lost := follow.Lost(q.conn); lost != nil { // the claim has ended with the session
		return nil, lost
	}
	return d, err
}

// receipt is the state of one call of ReceiveOn.
type receipt struct {
	*Queue
	terms    Terms
	place    *waitqueue.Place // nil outside the line
	at       op.Zxid          // the newest state that the receipt has seen; a wait begins there
	woken    bool             // an event at that state has ended a wait, so the next read need not be linearizable
	delivery *Delivery        // set by receipt.got
}

func (r *receipt) run(ctx context.Context) (*Delivery, error) {
	for ctx.Err() == nil {
		o, err := r.take(ctx)
		if r.lostPlace(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		switch nextStep(o, r.terms.Wait, r.place != nil) {
		case deliver:
			return r.delivery, nil
		case setAside:
			d := r.delivery
			err = r.setAside(context.WithoutCancel(ctx), d.ID, d.Claim, d.Data, About{d.Attempts - 1, d.Pushed, Lost})
			if staysInQueue(err) {
				return d, nil
			}
			if err = recipe.Unless(err, op.NotHolder); err != nil { // nobody else would return the item
				recipe.CleanupFailed(r.conn, r.Undo(recipe.ForCall(ctx, r.conn).Context(), d))
			}
		case tryAgain:
		case giveUp:
			return nil, ErrEmpty
		case joinLine:
			if r.place, err = waitqueue.Enter(ctx, r.conn, r.dir); err == nil {
				err = r.place.First(ctx)
			}
		case awaitItem:
			err = r.await(ctx, r.frees)
		case standBack:
			err = r.standBack(ctx)
		}
		if err != nil && !r.lostPlace(err) {
			return nil, err
		}
	}
	return nil, ctx.Err()
}

// lostPlace reports whether err says that another client has deleted the receipt's place in the line. The receipt then begins again.
func (r *receipt) lostPlace(err error) bool {
	if r.place == nil || !r.place.IsGone(err) {
		return false
	}
	r.place = nil
	return true
}

// take tries once to claim the first available item. It reads before it writes, unless the last receipt has left items behind. An
// empty queue thus costs a consumer at most one write.
func (r *receipt) take(ctx context.Context) (outcome, error) {
	if r.terms.InLine && r.place == nil {
		return empty, nil
	}
	o := op.ReadOptions{Level: op.Linearizable}
	if r.woken {
		o = op.ReadOptions{Level: op.Eventual, MinZxid: r.at}
	}
	r.woken = false
	if r.backlog.Load() {
		return r.handOut(ctx)
	}
	res, err := r.conn.Read(ctx, queuenode.PeekAt(r.dir), o)
	if e, ok := errors.AsType[*op.Error](err); ok && e.Code == op.NoNode {
		r.at = e.Zxid
		return empty, nil
	}
	if err != nil {
		return 0, err
	}
	r.at = res.Zxid
	if queuenode.PeekOf(res).First == "" {
		return empty, nil
	}
	return r.handOut(ctx)
}

// commit executes the operations that claim an item, and leaves the line in the same transaction. It waits for the result even if
// ctx ends, because nobody else would return the item.
func (r *receipt) commit(ctx context.Context, ops ...op.Op) (*op.Result, error) {
	if r.place != nil {
		ops = append(ops, r.place.Leaving())
	}
	res, err := r.conn.Do(recipe.Acquiring(context.WithoutCancel(ctx)), &op.Txn{Then: ops})
	if err == nil {
		r.place = nil
	}
	return res, err
}

// got completes the delivery of a claimed item. node is the item's node, or nil if the result had
// no room for its data. If that can't be read, the item goes back to the queue.
func (r *receipt) got(ctx context.Context, d *Delivery, node *op.Result) (_ outcome, err error) {
	if node == nil {
		ctx = context.WithoutCancel(ctx)
		node, err = r.conn.Read(ctx, &op.Get{Path: r.item(d.ID)}, op.ReadOptions{Level: op.Eventual, MinZxid: d.Claim})
		if err != nil {
			recipe.CleanupFailed(r.conn, r.Undo(ctx, d))
			return 0, err
		}
	}
	d.Priority = priorityOf(d.ID)
	d.Data = node.Data
	d.Pushed = node.Stat.Ctime
	d.created = node.Stat.Czxid
	r.delivery = d
	if d.Attempts > d.most {
		return exhausted, nil
	}
	return claimed, nil
}

func (r *receipt) leaveLine() error {
	p := r.place
	if p == nil {
		return nil
	}
	r.place = nil
	return p.Leave()
}

// standBack follows a refusal, so Terms.NoLastUntil isn't nil.
func (r *receipt) standBack(ctx context.Context) error {
	if err := r.leaveLine(); err != nil {
		return err
	}
	refusing, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.terms.NoLastUntil, cancel)()
	err := r.await(refusing, func([]op.Event) bool { return true }) // also a claim counts: it uncovers the next item
	if refusing.Err() != nil {
		return nil // run checks ctx
	}
	return err
}

// await waits until nodes of the queue are created or deleted after r.at, and wakes accepts these events.
func (r *receipt) await(ctx context.Context, wakes func([]op.Event) bool) error {
	f := watch.Filter{Path: r.dir, Scope: watch.Subtree, Types: watch.TypesOf(op.Created, op.Deleted)}
	events, err := r.conn.Watch(ctx, f, r.at)
	if err != nil {
		return recipe.IgnoreGap(err)
	}
	defer events.Close()
	for !r.woken {
		list, at, err := events.Next(ctx)
		if err != nil {
			return recipe.IgnoreGap(err)
		}
		r.at = at
		r.woken = wakes(list)
	}
	return nil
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

func attemptsOf(count *op.Stat) int64 { return int64(count.Version) + 1 }

func priorityOf(id string) int {
	n, err := strconv.Atoi(id[:min(2, len(id))])
	if err != nil {
		return 0
	}
	return MaxPriority - n
}
