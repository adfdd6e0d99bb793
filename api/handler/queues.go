package handler

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/base/units"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/internal/recipe/attempt"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/op"
)

// The functions that answer requests about queues.
var (
	ListQueues       = listNames(queue.Dir, func(n spec.Names) spec.Queues { return spec.Queues(n) })
	ReadQueue        = on(queue.New, readQueue)
	QueueChanges     = changes(queue.New)
	ConfigureQueue   = on(queue.New, configureQueue)
	DeleteQueue      = on(queue.New, deleteNamed[*queue.Queue]("queue"))
	ListItems        = on(queue.New, listItems)
	PushItem         = on(queue.New, pushItem)
	AckItem          = on(queue.New, settleItem("acknowledged", (*queue.Queue).Ack))
	ReturnItem       = on(queue.New, settleItem("returned", (*queue.Queue).Return))
	ReleaseItem      = on(queue.New, settleItem("returned", (*queue.Queue).Release))
	CancelItem       = on(queue.New, cancelItem)
	SetItemAside     = on(queue.New, setItemAside)
	FailItem         = on(queue.New, failItem)
	ListFailedItems  = on(queue.New, listFailed)
	DropFailedItem   = on(queue.New, moveFailed("dropped", (*queue.Queue).Drop))
	ReturnFailedItem = on(queue.New, moveFailed("returned", (*queue.Queue).Retry))
)

func readQueue(ctx context.Context, x Request, q *queue.Queue, in *spec.PollNamed) (*spec.Queue, error) {
	i, err := q.Info(ctx, op.ReadOptions{})
	if err != nil {
		return nil, noQueue(err, in.Name)
	}

	var oldest op.Time
	if i.Len > 0 { // 0 also if the caller may not read the items, which Backlog doesn't check
		_, oldest = x.State().Backlog(op.Join(queue.Dir, in.Name))
	}
	return &spec.Queue{
		Queue: in.Name, Length: i.Len, Received: i.Claimed, Delayed: i.Delayed, Failed: i.Failed, MaxItems: i.Items, MaxBytes: i.Bytes,
		MaxAttempts: unusual(i.Attempts), RetryDelay: unusualDelay(i.RetryDelay), Next: x.State().Zxid(), Oldest: oldest, ReceivedSince: i.Taken,
	}, nil
}

// unusual returns 0 for the default number of attempts.
func unusual(attempts int64) int64 {
	if attempts == queue.DefaultAttempts {
		return 0
	}
	return attempts
}

// unusualDelay returns nil for the default retry delay.
func unusualDelay(d time.Duration) *spec.Duration {
	if d == 0 || d == queue.DefaultRetryDelay {
		return nil
	}
	return new(spec.Duration(max(d, 0)))
}

func noQueue(err error, name string) error {
	return errcode.Explain(err, op.NoNode, "there is no queue %s; the first item that is pushed makes it", name)
}

func configureQueue(ctx context.Context, _ Request, q *queue.Queue, in *spec.QueueLimits) (*spec.QueueConfig, error) {
	l := queue.Limits{Items: in.MaxItems, Bytes: in.MaxBytes, Attempts: in.MaxAttempts}
	if in.RetryDelay != "" {
		d, err := units.Duration(in.RetryDelay)
		if err != nil {
			return nil, op.Errorf(op.BadRequest, "retry_delay %v", err)
		}
		if d < 0 {
			return nil, op.Errorf(op.BadRequest, "retry_delay must be a duration such as 5s, or 0s for no delay")
		}
		l.RetryDelay = cmp.Or(d, queue.NoRetryDelay)
	}
	l, err := q.Change(ctx, l)
	return &spec.QueueConfig{
		Queue: in.Name, MaxItems: l.Items, MaxBytes: l.Bytes, MaxAttempts: unusual(l.Attempts), RetryDelay: unusualDelay(l.RetryDelay),
	}, err
}

func listItems(ctx context.Context, x Request, q *queue.Queue, in *spec.PageNamed) (*spec.QueueItems, error) {
	list, more, _, err := q.Items(ctx, queue.Page{After: in.After, Limit: int32(in.Limit)}, op.ReadOptions{})
	if err != nil {
		return nil, noQueue(err, in.Name)
	}
	out := &spec.QueueItems{Queue: in.Name, Items: []spec.QueueItem{}}
	for _, i := range list {
		item := spec.QueueItem{
			ID: i.ID, Priority: i.Priority, Pushed: i.Pushed, Attempts: i.Attempts, Value: spec.NewValue(i.Data), Token: i.Claim,
		}
		if i.Due != 0 {
			item.Due, item.Reason = &i.Due, i.Reason
		}
		if i.Claim != 0 {
			item.Session, item.Since = i.Session, &i.Claimed
			item.Consumer = ConsumerName(x, i.Session)
			item.Attempts = max(0, item.Attempts-1)
		}
		out.Items = append(out.Items, item)
	}
	if more && len(list) > 0 {
		out.Next = list[len(list)-1].ID
	}
	return out, nil
}

// ConsumerName returns the name of a session, or "" if the caller may not see it. A lease that the
// member has opened is named after the queue, which says nothing about its consumer.
func ConsumerName(x Request, id op.SessionID) string {
	v := x.State()
	if v == nil {
		return ""
	}
	if s, ok := v.Session(id); ok && MaySee(v, s, x.Auth()) && OpenedFor(s) == "" {
		return s.Name
	}
	return ""
}

func pushItem(ctx context.Context, _ Request, q *queue.Queue, in *spec.Push) (*spec.Pushed, error) {
	id, err := q.PushWith(ctx, in.Bytes, queue.Pushing{Priority: in.Priority, Delay: in.Delay})
	if err != nil {
		return nil, err
	}
	return &spec.Pushed{Queue: in.Name, ID: id, Priority: in.Priority}, nil
}

// ReceiveItem receives the first item, in a turn that Idle has given. It returns nil if there is none until ctx ends.
//
// A request that loses the item to another consumer waits in the replicated line, and those that get a turn later stand behind it.
// Otherwise the consumers that are closest to the leader would win every time.
func ReceiveItem(ctx context.Context, x Acquirer, in *spec.Receive, turn *Turn) (*spec.Received, error) {
	q, err := queue.New(x, in.Name)
	if err != nil {
		return nil, err
	}
	var d *queue.Delivery
	if !turn.behind {
		d, err = q.TryReceive(x.Connected())
	}
	if turn.behind || errors.Is(err, queue.ErrEmpty) {
		d, err = q.ReceiveOn(ctx, queue.Terms{Wait: true, InLine: true})
	}
	turn.End()
	if err != nil {
		return nil, unlessOver(ctx, err)
	}
	lease, err := x.Grant(URLs{Token: d.Claim, Node: claimPath(in.Name, d.ID), Release: spec.ReleaseItem.URL(in.Name, d.ID)})
	if err != nil {
		return nil, err
	}
	return &spec.Received{
		Queue: in.Name, ID: d.ID, Token: d.Claim, Priority: d.Priority, Pushed: d.Pushed, Attempts: d.Attempts, Value: spec.NewValue(d.Data),
		Lease: lease, Ack: spec.AckItem.URL(in.Name, d.ID) + "?token=" + strconv.FormatUint(uint64(d.Claim), 10),
	}, nil
}

func claimPath(name, id string) string { return op.Join(op.Join(queue.Dir, name)+queuenode.Claims, id) }

// settleItem ends a receipt, and the session if it was made for the item.
func settleItem(
	how string, settle func(*queue.Queue, context.Context, string, op.Zxid) error,
) func(context.Context, Request, *queue.Queue, *spec.Receipt) (*spec.Settled, error) {
	return func(ctx context.Context, x Request, q *queue.Queue, in *spec.Receipt) (*spec.Settled, error) {
		_, err := release(ctx, x, &grantKind{
			dir: op.Join(queue.Dir, in.Name), nodes: []string{claimPath(in.Name, in.Item)},
			storesResult: true, needsPermission: how == "acknowledged", lease: closeUnused,
			end: func(token op.Zxid) (released, error) {
				session, err := claimant(ctx, q, in) // none if this is a retry
				if !is(err, op.NotHolder) {          // the condition of the write alone would also accept a higher token
					err = settle(q, ctx, in.Item, token)
				}
				return released{token: token, session: session}, attempt.Excuse(ctx, x, err, op.NotHolder)
			},
		}, in.Token)
		if err != nil {
			return nil, err
		}
		return &spec.Settled{Queue: in.Name, ID: in.Item, Settled: how}, nil
	}
}

// claimant takes a round trip only if this member doesn't know the claim. If it does, the write fails if the claim has ended since.
func claimant(ctx context.Context, q *queue.Queue, in *spec.Receipt) (op.SessionID, error) {
	if session, err := q.Claimant(ctx, in.Item, in.Token, op.ReadOptions{Level: op.Eventual}); err == nil {
		return session, nil
	}
	return q.Claimant(ctx, in.Item, in.Token, op.ReadOptions{Level: op.Linearizable})
}

func failItem(ctx context.Context, x Request, q *queue.Queue, in *spec.Failure) (*spec.Settled, error) {
	return settleItem("returned", func(q *queue.Queue, ctx context.Context, id string, claim op.Zxid) error {
		return q.Fail(ctx, id, claim, in.Reason)
	})(ctx, x, q, &in.Receipt)
}

func cancelItem(ctx context.Context, _ Request, q *queue.Queue, in *spec.FailedName) (*spec.FailedSettled, error) {
	return &spec.FailedSettled{Queue: in.Name, ID: in.Item, Settled: "dropped"}, q.Cancel(ctx, in.Item)
}

func setItemAside(ctx context.Context, x Request, q *queue.Queue, in *spec.Aside) (*spec.ItemAside, error) {
	id, session, err := q.ForceAside(ctx, in.Item, in.Token, func(consumer op.SessionID) string {
		if consumer == 0 {
			return "set aside by " + in.By
		}
		// That worker may stay stuck, and nothing else records which one it is.
		return "taken from " + cmp.Or(ConsumerName(x, consumer), consumer.String()) + " by " + in.By
	})
	if err != nil {
		return nil, err
	}
	return &spec.ItemAside{Queue: in.Name, ID: id, Session: session, Consumer: ConsumerName(x, session)}, nil
}

func listFailed(ctx context.Context, _ Request, q *queue.Queue, in *spec.PageNamed) (*spec.FailedItems, error) {
	list, more, err := q.Failed(ctx, queue.Page{After: in.After, Limit: int32(in.Limit)}, op.ReadOptions{})
	if err != nil {
		return nil, noQueue(err, in.Name)
	}
	out := &spec.FailedItems{Queue: in.Name, Items: []spec.FailedItem{}}
	for _, i := range list {
		out.Items = append(out.Items, spec.FailedItem{
			ID: i.ID, Priority: i.Priority, Pushed: i.Pushed, Attempts: i.Attempts, Since: i.Since, Reason: i.Reason, Value: spec.NewValue(i.Data),
		})
	}
	if more && len(list) > 0 {
		out.Next = list[len(list)-1].ID
	}
	return out, nil
}

// moveFailed returns an item that was set aside to the queue, or deletes it.
func moveFailed(
	how string, move func(*queue.Queue, context.Context, string) error,
) func(context.Context, Request, *queue.Queue, *spec.FailedName) (*spec.FailedSettled, error) {
	return func(ctx context.Context, x Request, q *queue.Queue, in *spec.FailedName) (*spec.FailedSettled, error) {
		if err := attempt.Excuse(ctx, x, move(q, ctx, in.Item), op.NoNode); err != nil {
			return nil, errcode.Explain(err, op.NoNode, "no item %s of queue %s was set aside", in.Item, in.Name)
		}
		return &spec.FailedSettled{Queue: in.Name, ID: in.Item, Settled: how}, nil
	}
}
