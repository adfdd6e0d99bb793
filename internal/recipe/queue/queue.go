// Package queue gives each item to one consumer at a time, until it is acknowledged.
//
//	/queues/NAME                    {"max_items": …, "max_bytes": …, "max_attempts": …, "retry_delay_ns": …}
//	/queues/NAME/items/PP-N         an item; the names sort by priority, then by the order of arrival
//	/queues/NAME/claims/PP-N        ephemeral: the session that has received the item; TTL: its delay, see delay.go
//	/queues/NAME/claims/due-N       TTL: the delay of the item that was pushed with it
//	/queues/NAME/attempts/PP-N      its version is the number of receipts minus 1
//	/queues/NAME/failed/PP-N        a failed item; the node below it has the number of receipts
//	/history/queues/NAME/restored   the deleted items that an undo has pushed again; see ledger.go
//
// receive.go has the steps of a receipt, and consume.go the loop of a worker. The state machine
// chooses the item (handout.go).
//
// Guarantees: while an item is claimed, no other consumer receives it. The claim ends with the consumer's session, or
// when the consumer returns the item or reports a failure. The item then has its old position again; after a lost
// session or a failure, it is delayed first. Acknowledging deletes the item and the
// claim in one transaction, and fails if the claim has ended, so each item is acknowledged at most once. The state
// machine enforces max_items and max_bytes. Among items with the same priority, the oldest one is received first,
// unless it was claimed or delayed at that moment, or the consumer refuses its last attempt (see Slots).
//
// If an item was received max_attempts times without being acknowledged, it is moved to the failed items, so that it
// doesn't delay the others. This happens when it is returned or would be received again. An
// operator can move it there at any time; see remove.go.
//
// With a backlog, an item takes one round trip to receive (two above 1 KiB), and one to
// acknowledge. Over HTTP, receiving takes one more.
//
// Limitations: an item can be processed twice. If a consumer's session ends without its knowledge, it may still work on
// the item while another consumer receives it. Use a fencing token, or make the work repeatable. Only one waiting
// consumer at a time looks for an item, so idle consumers wake one after the other, two round trips
// apart. The queue is meant for jobs, not for streams of messages.
package queue

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Dir is the directory of all queues.
const Dir = queuenode.Dir

// MaxPriority is the highest priority, which is received first. The lowest one, and the default, is 0.
const MaxPriority = 99

// Default and maximum limits of a queue.
const (
	DefaultItems    = 10_000
	DefaultBytes    = 64 << 20
	DefaultAttempts = 5
	MostItems       = 1_000_000
	MostBytes       = 1 << 30
	MostAttempts    = 1_000_000
)

// Queue is a queue. It can be used by several goroutines. Receiving needs a session.
type Queue struct {
	conn recipe.Conn
	dir  string

	// What earlier receipts have shown, so that the next one needs no read; see handOut.
	backlog atomic.Bool                // the state machine has handed out an item, and more were available
	limits  atomic.Pointer[readLimits] // may be nil
}

// New returns the queue with this name, which is one path segment. The error is bad_path.
func New(c recipe.Conn, name string) (*Queue, error) {
	if err := recipe.CheckName(name); err != nil {
		return nil, err
	}
	return &Queue{conn: c, dir: op.Join(Dir, name)}, nil
}

// Over returns the same queue with another connection.
func (q *Queue) Over(c recipe.Conn) *Queue { return &Queue{conn: c, dir: q.dir} }

func (q *Queue) items() string          { return q.dir + queuenode.Items }
func (q *Queue) claims() string         { return q.dir + queuenode.Claims }
func (q *Queue) counts() string         { return q.dir + queuenode.Attempts }
func (q *Queue) item(id string) string  { return op.Join(q.items(), id) }
func (q *Queue) claim(id string) string { return op.Join(q.claims(), id) }
func (q *Queue) count(id string) string { return op.Join(q.counts(), id) }
func is(err error, code op.Code) bool   { return errors.Is(err, &op.Error{Code: code}) }
func exactly(path string, z op.Zxid) op.Op {
	return &op.Delete{Path: path, If: op.Cond{Version: op.AnyVersion, Mzxid: z}}
}

// Filter matches all changes of the queue.
func (q *Queue) Filter() watch.Filter { return watch.Filter{Path: q.dir, Scope: watch.Subtree} }

// Limits are the limits of a queue.
type Limits struct {
	Items    int64 `json:"max_items"`              // including claimed ones
	Bytes    int64 `json:"max_bytes"`              // total size of the data
	Attempts int64 `json:"max_attempts,omitempty"` // maximum number of receipts of an item; 0 for DefaultAttempts

	// RetryDelay is the delay after the first failed attempt; 0 for DefaultRetryDelay, or NoRetryDelay.
	RetryDelay time.Duration `json:"retry_delay_ns,omitempty"`
}

func (l Limits) check() error {
	if l.Items < 1 || l.Items > MostItems || l.Bytes < 1 || l.Bytes > MostBytes {
		return op.Errorf(op.BadRequest, "the limits of a queue must be 1 to %d items and 1 to %d bytes", MostItems, MostBytes)
	}
	if l.Attempts < 0 || l.Attempts > MostAttempts {
		return op.Errorf(op.BadRequest, "the maximum number of attempts must be from 1 to %d", MostAttempts)
	}
	if l.RetryDelay != NoRetryDelay && (l.RetryDelay < 0 || l.RetryDelay > MostRetryDelay || l.RetryDelay%time.Millisecond != 0) {
		return op.Errorf(op.BadRequest, "the retry delay must be whole milliseconds, up to %s", MostRetryDelay)
	}
	return nil
}

// limitsOf decodes the data of a queue. If a user has created the queue without limits, it has the defaults.
func limitsOf(data []byte) Limits {
	l := Limits{}
	if json.Unmarshal(data, &l) != nil || l.check() != nil {
		l = Limits{Items: DefaultItems, Bytes: DefaultBytes}
	}
	l.Attempts = cmp.Or(l.Attempts, DefaultAttempts)
	return l
}

// or returns l with the values of old in place of its zeros.
func (l Limits) or(old Limits) Limits {
	return Limits{
		Items: cmp.Or(l.Items, old.Items), Bytes: cmp.Or(l.Bytes, old.Bytes),
		Attempts: cmp.Or(l.Attempts, old.Attempts), RetryDelay: cmp.Or(l.RetryDelay, old.RetryDelay),
	}
}

// Configure is Change without its result.
func (q *Queue) Configure(ctx context.Context, change Limits) error {
	_, err := q.Change(ctx, change)
	return err
}

// Change sets the limits that aren't 0, and returns all limits. It creates the queue if it doesn't
// exist. Items that exceed the new limits stay.
func (q *Queue) Change(ctx context.Context, change Limits) (Limits, error) {
	l := change.or(Limits{Items: DefaultItems, Bytes: DefaultBytes})
	if err := l.check(); err != nil {
		return l, err
	}
	var res *op.Result
	err := q.withNodes(ctx, l, nil, func() error {
		for {
			old, err := q.conn.Read(ctx, &op.Get{Path: q.dir}, op.ReadOptions{Level: op.Linearizable})
			if err != nil {
				return err
			}
			l = change.or(limitsOf(old.Data))
			unchanged := op.Cond{Version: old.Stat.Version, Mzxid: old.Stat.Mzxid}
			// Recognised by fsm/accepted.go and treefile/recognise.go.
			res, err = q.conn.Do(ctx, &op.Txn{Then: []op.Op{&op.Set{Path: q.dir, Data: q.data(l), If: unchanged}, q.quota(l)}})
			if !is(err, op.BadVersion) {
				return err
			}
		}
	})
	if err != nil {
		return l, err
	}
	failed, err := q.conn.Read(ctx, &op.Exists{Path: q.failed()}, op.ReadOptions{Level: op.Linearizable})
	if err != nil || failed.Stat == nil {
		return l, err
	}
	set := res.Results[0].Stat
	unchanged := &op.Check{Path: q.dir, If: op.Cond{Version: set.Version, Mzxid: set.Mzxid}}
	_, err = q.conn.Do(ctx, &op.Txn{Then: []op.Op{unchanged, q.failedQuota(l)}})
	if is(err, op.BadVersion) { // the later change sets this quota
		return l, nil
	}
	return l, err
}

func (q *Queue) data(l Limits) []byte {
	b, err := json.Marshal(l)
	if err != nil {
		panic(fmt.Sprintf("queue: couldn't encode limits: %v", err)) // numbers can always be encoded
	}
	return b
}

// quota makes the state machine enforce the limits. The directory itself counts as a node.
func (q *Queue) quota(l Limits) *op.SetQuota {
	return &op.SetQuota{Path: q.items(), Quota: op.Quota{HardCount: l.Items + 1, HardBytes: l.Bytes}}
}

// makings is the maximum number of attempts to create the queue's nodes for one request, because other clients may
// delete them in the meantime.
const makings = 3

// withNodes calls f. If nodes of the queue are missing, it creates them and calls f again.
func (q *Queue) withNodes(ctx context.Context, l Limits, fences []op.Op, f func() error) error {
	for range makings {
		err := f()
		if !is(err, op.NoNode) {
			return err
		}
		if err := q.make(ctx, l, fences); err != nil {
			return err
		}
	}
	return f()
}

// make creates the missing nodes of the queue: all at once, unless a user has created some of them.
func (q *Queue) make(ctx context.Context, l Limits, fences []op.Op) error {
	// Recognised by treefile/recognise.go.
	dir := &op.Create{Path: q.dir, Data: q.data(l), Parents: true}
	items := []op.Op{&op.Create{Path: q.items()}, q.quota(l)}
	claims := &op.Create{Path: q.claims()}
	_, err := q.conn.Do(ctx, &op.Txn{If: fences, Then: slices.Concat([]op.Op{dir}, items, []op.Op{claims})})
	if !is(err, op.NodeExists) {
		return err
	}
	for _, ops := range [][]op.Op{{dir}, items, {claims}} {
		if _, err := q.conn.Do(ctx, &op.Txn{If: fences, Then: ops}); err != nil && !is(err, op.NodeExists) {
			return err
		}
	}
	return nil
}

// Push adds an item to the queue, and creates the queue if it doesn't exist. It returns the item's id. The error is
// quota_exceeded if the queue is full, too_large, or sequence_exhausted after ten billion items.
func (q *Queue) Push(ctx context.Context, data []byte, priority int) (id string, err error) {
	return q.PushWith(ctx, data, Pushing{Priority: priority})
}

// Pushing has the options of a push.
type Pushing struct {
	Priority int
	Delay    time.Duration // until the item can be received; a negative one counts as 0
	Fences   []op.Op       // checks that must hold
}

// PushWith is Push with more options.
func (q *Queue) PushWith(ctx context.Context, data []byte, p Pushing) (id string, err error) {
	if p.Priority < 0 || p.Priority > MaxPriority {
		return "", op.Errorf(op.BadRequest, "the priority must be from 0 to %[2]d (highest), not %[1]d", p.Priority, MaxPriority)
	}
	if p.Delay > MostPushDelay {
		return "", op.Errorf(op.BadRequest, "the delay must be at most %s, not %s", MostPushDelay, p.Delay)
	}
	var o op.Op = &op.Create{Path: q.item(fmt.Sprintf("%02d-", MaxPriority-p.Priority)), Data: data, Sequence: true}
	ops := append(slices.Clip(p.Fences), o)
	if p.Delay > 0 {
		ops = append(ops, &op.Create{Path: q.claim(queuenode.PushDelay), Sequence: true, Kind: op.TTL, TTL: roundUp(p.Delay)})
	}
	if len(ops) > 1 {
		o = &op.Txn{Then: ops}
	}
	err = q.withNodes(ctx, Limits{Items: DefaultItems, Bytes: DefaultBytes}, p.Fences, func() error {
		res, err := q.conn.Do(ctx, o)
		if err != nil {
			return err
		}
		if len(res.Results) > len(p.Fences) {
			res = &res.Results[len(p.Fences)]
		}
		id = op.Base(res.Path)
		return nil
	})
	return id, q.full(ctx, err)
}

// full adds to a quota_exceeded error that the queue is full, if that is the reason, and which limit it has reached.
func (q *Queue) full(ctx context.Context, err error) error {
	e, ok := errors.AsType[*op.Error](err)
	if !ok || e.Code != op.QuotaExceeded || e.Path != q.items() {
		return err
	}
	out := *e
	out.Path = q.dir
	out.Detail = errcode.QueueFull
	out.Limit = 0
	out.Have = 0
	// The error has the limit of the quota, but not its unit.
	if dir, err := q.conn.Read(ctx, &op.Get{Path: q.dir}, op.ReadOptions{Level: op.Eventual, MinZxid: e.Zxid}); err == nil {
		switch l := limitsOf(dir.Data); e.Limit {
		case l.Items + 1:
			out.Detail += ": its limit is " + phrase.Plural(int(l.Items), "item")
		case l.Bytes:
			out.Detail += ": its limit is " + phrase.Plural(int(l.Bytes), "byte")
		}
	}
	return &out
}

// Ack acknowledges an item, which deletes it. If the claim has ended because of its session, or because the item was
// returned, the error is not_holder. Another consumer may receive the item then.
func (q *Queue) Ack(ctx context.Context, id string, claim op.Zxid) error {
	// Recognised by access/finish.go.
	done := []op.Op{exactly(q.claim(id), claim), &op.Delete{Path: q.item(id), If: op.Always, Recursive: true}}
	return q.endWithItem(ctx, id, claim, &op.Txn{
		If:   []op.Op{&op.Check{Path: q.count(id), If: op.Always}},
		Then: append(done[:2:2], &op.Delete{Path: q.count(id), If: op.Always}),
		Else: done,
	})
}

// Return returns the item to its old position. If it has reached the maximum number of receipts, it becomes a failed
// item. The error is not_holder if the claim has already ended.
func (q *Queue) Return(ctx context.Context, id string, claim op.Zxid) error {
	return q.giveBack(ctx, id, claim, "", false)
}

// Fail is like Return, but the item is delayed. The reason is kept with the delay, or with the failed item.
func (q *Queue) Fail(ctx context.Context, id string, claim op.Zxid, reason string) error {
	return q.giveBack(ctx, id, claim, shorten(reason), true)
}

func (q *Queue) giveBack(ctx context.Context, id string, claim op.Zxid, reason string, delay bool) error {
	if err := recipe.CheckName(id); err != nil {
		return err
	}
	attempts, l, at, err := q.standing(ctx, id, op.ReadOptions{Level: op.Linearizable})
	if err != nil {
		return err
	}
	if attempts >= l.Attempts {
		item, err := q.conn.Read(ctx, &op.Get{Path: q.item(id)}, op.ReadOptions{Level: op.Eventual, MinZxid: at})
		if err == nil {
			err = q.setAside(ctx, id, claim, item.Data, About{attempts, item.Stat.Ctime, reason})
		}
		if !staysInQueue(err) && !is(err, op.NoNode) {
			return err
		}
	}
	// Recognised by fsm/accepted.go and access/finish.go.
	ops := []op.Op{exactly(q.claim(id), claim), &op.Check{Path: q.item(id), If: op.Always}}
	if d := queuenode.DelayAfter(attempts, l.firstDelay()); delay && d > 0 {
		ops = append(ops, &op.Create{Path: q.claim(id), Data: []byte(reason), Kind: op.TTL, TTL: d})
	}
	return q.endWithItem(ctx, id, claim, &op.Txn{Then: ops})
}

// endWithItem is end for a transaction that needs the claim, and then the item. If somebody has deleted only the item, it deletes the
// claim and the number of receipts. They would otherwise apply to a later item, which can have the same id.
func (q *Queue) endWithItem(ctx context.Context, id string, claim op.Zxid, o *op.Txn) error {
	if err := recipe.CheckName(id); err != nil {
		return err
	}
	_, err := q.conn.Do(recipe.Finishing(ctx), o)
	if e, ok := errors.AsType[*op.Error](err); ok && e.Code == op.NoNode && e.Path == q.item(id) {
		rest := []op.Op{exactly(q.claim(id), claim), q.counting(id), &op.Delete{Path: q.count(id), If: op.Always}}
		if err := q.end(ctx, id, &op.Txn{Then: rest}); err != nil {
			return err
		}
		return &op.Error{Code: op.NotHolder, Outcome: op.Decided, Path: q.item(id), Detail: "another client has deleted the item"}
	}
	return q.ended(id, err)
}

func (q *Queue) end(ctx context.Context, id string, o *op.Txn) error {
	if err := recipe.CheckName(id); err != nil {
		return err
	}
	_, err := q.conn.Do(recipe.Finishing(ctx), o)
	return q.ended(id, err)
}

// ended returns the error for a transaction that was to end a claim.
func (q *Queue) ended(id string, err error) error {
	if is(err, op.NoNode) || is(err, op.BadVersion) {
		return lostClaim(q.item(id))
	}
	return err
}

func lostClaim(path string) error {
	return &op.Error{
		Code: op.NotHolder, Outcome: op.Decided, Path: path,
		Detail: "the claim has ended: the item was acknowledged, returned or set aside, or the session has ended",
	}
}

// Contents returns the directories of a queue, in an order in which they can be emptied in steps. The items come first,
// because an item whose claim or delay is deleted becomes available.
func Contents(name string) []string {
	q := &Queue{dir: op.Join(Dir, name)}
	return []string{q.items(), q.claims(), q.counts(), q.failed()}
}

// Delete deletes the queue with all items. The error is no_node if it doesn't exist, or too_large if it has more nodes
// than one transaction may delete.
func (q *Queue) Delete(ctx context.Context) error {
	_, err := q.conn.Do(recipe.Finishing(ctx), &op.Delete{Path: q.dir, If: op.Always, Recursive: true})
	return err
}
