// Package queue has work queues. Each item is given to one consumer at a time, until it is acknowledged.
//
//	jobs := queue.New(session, "jobs")
//	id, err := jobs.Push(ctx, []byte("resize cat.png"))
//	if err != nil {
//		return err
//	}
//
//	err = queue.Keep(ctx, keeper, "jobs", func(ctx context.Context, item *queue.Item) error {
//		return resize(ctx, item.Data) // nil acknowledges the item, after an error it is retried
//	})
//
// # Guarantees
//
//   - Only one consumer at a time has an item. If the consumer returns it, or its session ends before it has
//     acknowledged the item, the item is available again at its old position. No item is lost.
//   - After a failed attempt or a lost session, the item is delayed first; see Limits.RetryDelay. The cluster measures
//     delays, not the clocks of clients.
//   - An item is acknowledged at most once: Ack fails if the item no longer belongs to the consumer.
//   - Items are received by priority, highest first, and within a priority in the order in which they were pushed. An
//     item is skipped only while another consumer has it or it is delayed, or by a worker that runs a last attempt; see Keep.
//   - An item that was received Limits.Attempts times without being acknowledged is moved to the failed items, so that
//     it doesn't delay the others. See Queue.Failed.
//   - The service enforces the Limits of the queue.
//   - Waiting consumers don't poll.
//
// # Limitations
//
// An item can be processed twice. If a consumer's session ends without its knowledge, it may still work on the item
// while another consumer receives it. Make the work repeatable, or use a fencing token: the Token of a receipt is
// higher than those of earlier receipts of the item.
//
// The queue is meant for jobs, not for streams of messages. Each item is a node in the memory of all members.
// Store large data elsewhere. Use one Queue for many receipts, because its first one takes more round trips.
//
// The same queues are available with curl below /v1/queues, and with the command coord queues.
package queue

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"strconv"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/background"
	"github.com/coord-kv/coord/coord/internal/following"
	"github.com/coord-kv/coord/coord/internal/hold"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/op"
)

// Errors to compare with errors.Is.
var (
	// ErrEmpty: the queue has no item to receive at the moment.
	ErrEmpty = queue.ErrEmpty
	// ErrNotHeld: this consumer no longer has the item. It was acknowledged, returned or deleted.
	ErrNotHeld error = &coord.Error{Code: op.NotHolder}
	// ErrFull: the queue has reached its Limits.
	ErrFull = coord.ErrQuotaExceeded
)

// MaxPriority is the highest priority, which is received first. The lowest one, and the default, is 0.
const MaxPriority = queue.MaxPriority

// Via is a *coord.Client or a *coord.Session.
type Via = following.Via

// Queue is a queue. It needs no closing, and is safe for concurrent use.
type Queue struct {
	source
	via  Via
	name string
	q    *queue.Queue
	err  error
}

// source lets the worker of the commands call Queue.receive.
type source = queue.Source[*Item]

// New returns the queue with this name, which is one path segment. Receiving needs a *coord.Session. With a
// *coord.Client, a push whose answer was lost returns coord.ErrOutcomeUnknown, and may have added the item; see
// IdempotencyKey. An invalid name is reported by the methods.
func New(via Via, name string) *Queue {
	q := &Queue{via: via, name: name}
	q.q, q.err = queue.New(via.Conn(), name)
	q.source = queue.Receiver[*Item](q.receive)
	return q
}

// PushOption is an option of Push.
type PushOption func(*pushing)

type pushing struct {
	queue.Pushing
	key string
}

// Priority sets the priority of the item, from 0 to MaxPriority.
func Priority(n int) PushOption { return func(p *pushing) { p.Priority = n } }

// Delay makes the item available only after d, which is at most 365 days.
func Delay(d time.Duration) PushOption { return func(p *pushing) { p.Delay = d } }

// Fenced makes the push fail with coord.ErrStaleToken if the token is stale. See coord.Fenced.
func Fenced(t coord.Token) PushOption {
	return func(p *pushing) { p.Fences = append(p.Fences, t.Check()) }
}

// IdempotencyKey makes it safe to repeat a push: one with the same key, data and options returns the first result, even
// ErrFull, and adds no item. With other data or options, the error has the code key_mismatch. The token of Fenced may differ, and
// a push with a stale token doesn't use up its key, so the next holder of a lock can repeat the pushes of the last one. To repeat
// a push after a restart or in another process, push with a *coord.Client: the key of a *coord.Session belongs to that session.
// See coord.IdempotencyKey.
func IdempotencyKey(key string) PushOption { return func(p *pushing) { p.key = key } }

// keyed gives each write of one push its own key, because a push may have to create the queue first. A repetition gets
// the same results, and so sends the same writes.
type keyed struct {
	recipe.Conn
	key    string
	writes int
}

func (k *keyed) Do(ctx context.Context, o op.Op) (*op.Result, error) {
	k.writes++
	return k.Conn.(recipe.Keyer).DoOnce(ctx, o, k.key+"/"+strconv.Itoa(k.writes))
}

// Push adds an item to the queue, and creates the queue if it doesn't exist. It returns the item's id. The error is
// ErrFull if the queue is full, or coord.ErrTooLarge.
func (q *Queue) Push(ctx context.Context, data []byte, opts ...PushOption) (id string, err error) {
	var p pushing
	for _, o := range opts {
		o(&p)
	}
	if q.err != nil {
		return "", q.err
	}
	to := q.q
	if p.key != "" {
		to = to.Over(&keyed{Conn: q.via.Conn(), key: p.key})
	}
	return to.PushWith(ctx, data, p.Pushing)
}

// Item is an item that this session has received. It belongs to the session until it is acknowledged or returned, or
// the session ends.
type Item struct {
	ID       string // comes again after the queue was deleted; to recognise repeated work, put a key into Data
	Data     []byte
	Priority int
	Pushed   time.Time  // by the cluster clock
	Token    coord.Zxid // identifies this receipt; higher than those of earlier receipts of the item
	Attempts int        // number of receipts, including this one

	q       *Queue
	receipt *queue.Delivery
	held    *hold.Watched
}

// Receive receives the first available item, and waits if there is none. The error is ctx's, or the reason why the
// session has ended. An item that arrives after Receive has returned goes back to the queue, and doesn't count as an attempt.
func (q *Queue) Receive(ctx context.Context) (*Item, error) {
	x, _, err := q.receive(ctx, queue.Terms{Wait: true})
	return x, err
}

// TryReceive receives the first available item. The error is ErrEmpty if there is none.
func (q *Queue) TryReceive(ctx context.Context) (*Item, error) {
	x, _, err := q.receive(ctx, queue.Terms{})
	return x, err
}

func (q *Queue) receive(ctx context.Context, t queue.Terms) (*Item, *queue.Delivery, error) {
	c := q.via.Conn()
	switch {
	case q.err != nil:
		return nil, nil, q.err
	case c.Session() == 0:
		return nil, nil, op.Errorf(op.BadRequest, "receiving needs a session, because an item is returned to the queue when the session of its consumer ends")
	}
	ctx, end := recipe.Trace(ctx, c, "queue", q.name)
	get := func(ctx context.Context) (*queue.Delivery, error) { return q.q.ReceiveOn(ctx, t) }
	d, err := background.Obtain(ctx, c, get, q.q.Undo)
	err = following.Why(c, err)
	end(err)
	if err != nil {
		return nil, nil, err
	}
	x := &Item{ID: d.ID, Data: d.Data, Priority: d.Priority, Pushed: d.Pushed.Std(), Token: d.Claim, Attempts: int(d.Attempts), q: q, receipt: d}
	x.held = hold.Watch(c, recipe.KindItem, q.name+"/"+d.ID, func(ctx context.Context) error { return q.q.Lost(ctx, d) })
	return x, d, nil
}

// Do receives an item, waits if there is none, and calls f. If f returns nil, Do acknowledges the item. If f returns an
// error or panics, Do calls Fail with the text of the error. If ctx was cancelled, Do returns the item instead, and the attempt
// doesn't count. f's context ends with ctx, and when the item or the session is lost. Another consumer may then receive the item, so f should
// return soon. Keep does this for one item after the other.
//
// Do returns f's error. If this consumer has lost the item in the meantime, the error also matches ErrNotHeld or
// coord.ErrSessionExpired, even if f returned nil, because the item will be processed again.
func (q *Queue) Do(ctx context.Context, f func(ctx context.Context, item *Item) error) (err error) {
	x, err := q.Receive(ctx)
	if err != nil {
		return err
	}
	within, cancel := hold.Within(ctx, x.Context())
	defer cancel()
	failure := errors.New("the consumer panicked")
	defer func() {
		if !x.settled() {
			err = errors.Join(err, x.finish(ctx, failure, errors.Is(ctx.Err(), context.Canceled)))
		}
	}()

	ended, err := background.CountJob(q.via.Conn())
	if err != nil {
		return err
	}
	defer ended()
	failure = f(within, x)
	return failure
}

// settled reports whether the item was acknowledged or returned.
func (x *Item) settled() bool { return context.Cause(x.Context()) == context.Canceled }

// finish ends the receipt according to the result of the work. The error of a consumer that is stopping says nothing about the item.
func (x *Item) finish(ctx context.Context, failure error, stopping bool) error {
	switch {
	case failure == nil:
		err := x.Ack(ctx)
		if errors.Is(err, coord.ErrDenied) { // nobody else would return the item
			err = errors.Join(err, x.Return(ctx))
		}
		return err
	case stopping:
		return x.giveBack(ctx, func(q *queue.Queue, ctx context.Context, _ string, _ op.Zxid) error { return q.Undo(ctx, x.receipt) })
	}
	return x.Fail(ctx, failure.Error())
}

// Context returns a context that ends when the item is acknowledged or returned, with the cause context.Canceled, and
// when the session is lost. If another client takes the item away, for example by deleting the queue, the cause is ErrNotHeld.
// A suspended process may notice the end late, as with coord.Session.Context.
func (x *Item) Context() context.Context { return x.held.Context() }

// Ack acknowledges the item, which deletes it. If this consumer no longer has the item, the error is ErrNotHeld or
// coord.ErrSessionExpired. Another consumer then receives the item. If ctx ends before the response arrives, the client
// goes on trying, as it does for Return.
func (x *Item) Ack(ctx context.Context) error { return x.settle(ctx, (*queue.Queue).Ack) }

// Return returns the item to its old position in the queue, at once. If the item has reached Limits.Attempts, it
// becomes a failed item.
func (x *Item) Return(ctx context.Context) error { return x.giveBack(ctx, (*queue.Queue).Return) }

// Fail is like Return, but the item is delayed; see Limits.RetryDelay. The first 256 bytes of the reason are shown with the
// delayed or failed item, to all who may read the queue.
func (x *Item) Fail(ctx context.Context, reason string) error {
	return x.giveBack(ctx, func(q *queue.Queue, ctx context.Context, id string, claim op.Zxid) error {
		return q.Fail(ctx, id, claim, reason)
	})
}

type settling = func(*queue.Queue, context.Context, string, op.Zxid) error

// giveBack also works for a consumer that has lost its rights.
func (x *Item) giveBack(ctx context.Context, how settling) error {
	return x.settle(ctx, func(q *queue.Queue, ctx context.Context, id string, claim op.Zxid) error {
		if err := how(q, ctx, id, claim); !errors.Is(err, coord.ErrDenied) {
			return err
		}
		return q.Abandon(ctx, id, claim)
	})
}

func (x *Item) settle(ctx context.Context, how settling) error {
	if x.q.via.Conn().Context().Err() != nil && !x.settled() {
		return context.Cause(x.q.via.Conn().Context())
	}
	id, token := x.ID, x.Token
	return background.Finish(ctx, x.q.via.Conn(), func(ctx context.Context) error {
		err := x.held.GiveUp(func() error { return how(x.q.q, ctx, id, token) })
		if err == nil {
			x.held.Close()
		}
		return err
	})
}

// Waiting is an item in the queue, which a consumer may have received.
type Waiting struct {
	ID       string
	Data     []byte
	Priority int
	Pushed   time.Time
	Session  string     // of the consumer that has the item, such as "s-1c"; "" if there is none
	Since    time.Time  // when the consumer received it
	Token    coord.Zxid // of that receipt
	Attempts int        // number of receipts
	Due      time.Time  // when its delay ends, by the leader's wall clock; zero if it has none
	Reason   string     // of the failure that has caused the delay
}

const page = 1000

// Items yields the items in the order in which they are received, including those that consumers have. If it yields an
// error, that is the last element. It yields nothing if the queue doesn't exist.
func (q *Queue) Items(ctx context.Context) iter.Seq2[Waiting, error] {
	if q.err != nil {
		return following.None[Waiting](q.err)
	}
	return func(yield func(Waiting, error) bool) {
		p, o := queue.Page{Limit: page}, op.ReadOptions{Level: op.Linearizable}
		for more := true; more; {
			var list []queue.Item
			var err error
			list, more, _, err = q.q.Items(ctx, p, o)
			if errors.Is(err, coord.ErrNoNode) {
				return
			}
			if err != nil {
				yield(Waiting{}, err)
				return
			}
			for _, x := range list {
				p.After = x.ID
				if !yield(waiting(x), nil) {
					return
				}
			}
			more = more && len(list) > 0
		}
	}
}

func waiting(x queue.Item) Waiting {
	w := Waiting{ID: x.ID, Data: x.Data, Priority: x.Priority, Pushed: x.Pushed.Std(), Token: x.Claim, Attempts: int(x.Attempts)}
	if x.Claim != 0 {
		w.Session, w.Since = x.Session.String(), x.Claimed.Std()
	}
	if x.Due != 0 {
		w.Due, w.Reason = x.Due.Std(), x.Reason
	}
	return w
}

// Failed is an item that was received Limits.Attempts times without being acknowledged.
type Failed struct {
	ID       string
	Data     []byte
	Priority int
	Pushed   time.Time
	Attempts int
	Since    time.Time // when it failed
	Reason   string    // of the last attempt; empty after Return
}

// Failed yields the failed items. If it yields an error, that is the last element.
func (q *Queue) Failed(ctx context.Context) iter.Seq2[Failed, error] {
	if q.err != nil {
		return following.None[Failed](q.err)
	}
	return func(yield func(Failed, error) bool) {
		p, o := queue.Page{Limit: page}, op.ReadOptions{Level: op.Linearizable}
		for more := true; more; {
			var list []queue.Failed
			var err error
			list, more, err = q.q.Failed(ctx, p, o)
			if errors.Is(err, coord.ErrNoNode) {
				return
			}
			if err != nil {
				yield(Failed{}, err)
				return
			}
			for _, x := range list {
				p.After = x.ID
				if !yield(Failed{x.ID, x.Data, x.Priority, x.Pushed.Std(), int(x.Attempts), x.Since.Std(), x.Reason}, nil) {
					return
				}
			}
			more = more && len(list) > 0
		}
	}
}

// Retry moves a failed item back to its old position in the queue. The error is coord.ErrNoNode if there is no such
// item.
func (q *Queue) Retry(ctx context.Context, id string) error {
	if q.err != nil {
		return q.err
	}
	return q.q.Retry(ctx, id)
}

// Drop deletes a failed item. The error is coord.ErrNoNode if there is no such item.
func (q *Queue) Drop(ctx context.Context, id string) error {
	if q.err != nil {
		return q.err
	}
	return q.q.Drop(ctx, id)
}

// Cancel deletes an item that is waiting or delayed. The error is coord.ErrNoNode if there is no such item, or
// coord.ErrPreconditionFailed if a consumer has it.
func (q *Queue) Cancel(ctx context.Context, id string) error {
	if q.err != nil {
		return q.err
	}
	return q.q.Cancel(ctx, id)
}

// Limits are the limits of a queue. Items that consumers have count as well.
type Limits struct {
	Items int64 // 1 to 1,000,000; default: 10,000
	Bytes int64 // total size of the data, 1 to 1 GiB; default: 64 MiB
	// Attempts is the number of receipts after which an item that isn't acknowledged becomes a failed item: 1 to
	// 1,000,000; default: 5.
	Attempts int64
	// RetryDelay is how long an item waits after its first failed attempt: whole milliseconds up to 24 hours, or
	// NoRetryDelay; default: a second. The delay doubles with each further attempt, up to 10 minutes.
	RetryDelay time.Duration
}

// NoRetryDelay as Limits.RetryDelay makes an item available at once after a failure.
const NoRetryDelay time.Duration = queue.NoRetryDelay

// Configure sets the limits that aren't 0, and keeps the others. It creates the queue if it doesn't
// exist. Items that exceed the new limits stay.
func (q *Queue) Configure(ctx context.Context, l Limits) error {
	if q.err != nil {
		return q.err
	}
	return q.q.Configure(ctx, queue.Limits(l))
}

// Info describes a queue.
type Info struct {
	Limits   Limits
	Len      int64 // number of items, including those that consumers have
	Received int64 // number of items that consumers have
	Failed   int64 // number of failed items, which aren't part of Len
	Delayed  int64 // number of items that aren't due yet, which are part of Len
}

// Info returns the limits and the number of items. The error is coord.ErrNoNode if the queue doesn't exist.
func (q *Queue) Info(ctx context.Context) (Info, error) {
	if q.err != nil {
		return Info{}, q.err
	}
	i, err := q.q.Info(ctx, op.ReadOptions{Level: op.Linearizable})
	if err != nil {
		return Info{}, err
	}
	i.RetryDelay = cmp.Or(i.RetryDelay, queue.DefaultRetryDelay) // so that Configure can restore it
	return Info{Limits(i.Limits), i.Len, i.Claimed, i.Failed, i.Delayed}, nil
}

// Delete deletes the queue with all items. The error is coord.ErrNoNode if the queue doesn't exist, or
// coord.ErrTooLarge if it has more nodes than one transaction may delete.
func (q *Queue) Delete(ctx context.Context) error {
	if q.err != nil {
		return q.err
	}
	return q.q.Delete(ctx)
}
