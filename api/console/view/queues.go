package view

import (
	"cmp"
	"context"
	"slices"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/op"
)

type queueInfo struct {
	spec.Queue
	Partial bool `json:"partial"` // not all claims were read
	taken   []queue.Item
	hung    int64 // how many of these were taken long ago
}

// readQueue is handler.ReadQueue with a bound: see queue.Taken for left.
func readQueue(ctx context.Context, x handler.Request, name string, left *int) (i queueInfo, _ error) {
	q, err := queue.New(x, name)
	if err != nil {
		return i, err
	}
	n, errLengths := q.Lengths(ctx, op.ReadOptions{})
	if n.Claimed > 0 { // 0 also if the caller may not read the claims
		i.taken, err = q.Taken(ctx, left, op.ReadOptions{})
	}
	_, oldest := x.State().Backlog(op.Join(queue.Dir, name))
	if n.Len == 0 { // also if the caller may not read the items, which Backlog doesn't check
		oldest = 0
	}

	i.Queue = spec.Queue{
		Queue: name, Length: n.Len, Received: int64(len(i.taken)), Delayed: max(0, min(n.Claimed, n.Len)-int64(len(i.taken))),
		Failed: n.Failed, MaxItems: n.Items, MaxAttempts: n.Attempts, Oldest: oldest,
		RetryDelay: new(spec.Duration(max(0, cmp.Or(n.RetryDelay, queue.DefaultRetryDelay)))),
	}
	i.Partial = *left < 0
	for _, item := range i.taken {
		i.ReceivedSince = cmp.Or(i.ReceivedSince, item.Claimed)
		if older(x, item.Claimed, queue.TakenLong) {
			i.hung++
		}
	}
	return i, errcode.Explain(cmp.Or(errLengths, err), op.NoNode, "there is no queue %s", name)
}

// queues lists queues: those with long-taken or failed items first, then the longest.
func queues(ctx context.Context, x handler.Request, q *Query) (any, error) {
	list, hidden, err := names(x, queue.Dir, q)
	if err != nil {
		return nil, err
	}
	all, err := describe(page[string]{Rows: list, Hidden: hidden}, func(name string) (queueInfo, error) {
		return readQueue(ctx, x, name, new(maxChecked))
	})
	slices.SortStableFunc(all.Rows, func(a, b queueInfo) int {
		return cmp.Or(cmp.Compare(b.hung, a.hung), cmp.Compare(b.Failed, a.Failed), cmp.Compare(b.Length, a.Length))
	})
	return cut(all.Rows, all.Hidden, q), err
}

// failedItems lists one page of a queue's failed items.
func failedItems(ctx context.Context, x handler.Request, q *Query) (any, error) {
	return failedPage(ctx, x, q)
}

func failedPage(ctx context.Context, x handler.Request, q *Query) (out page[spec.FailedItem], _ error) {
	if err := recipe.CheckName(q.Name); err != nil {
		return out, err
	}
	dir := op.Join(queue.Dir, q.Name) + queue.FailedDir
	if stat := x.State().Read(&op.Get{Path: dir}, x.Auth()).Stat; stat != nil { // otherwise the listing fails or is empty
		out.Total = int(stat.NumChildren)
	}
	out.Offset = q.start(out.Total)

	in := &spec.PageNamed{Name: q.Name, Limit: q.Limit}
	skip := out.Offset
	for name := range x.State().ChildNames(dir) {
		if skip == 0 {
			break
		}
		in.After = name
		skip--
	}

	failed, err := handler.ListFailedItems(ctx, x, in)
	if err != nil {
		return out, err
	}
	out.Rows = failed.Items
	for i := range out.Rows {
		out.Rows[i].Value = spec.Value{Data: new(preview(out.Rows[i].Bytes()))}
	}
	return out, nil
}

// queueItems shows a queue with the first of its taken and other items.
func queueItems(ctx context.Context, x handler.Request, q *Query) (any, error) {
	info, errInfo := readQueue(ctx, x, q.Name, new(20*maxChecked))

	// The page has another view for the failed items, but shows its error here.
	_, errFailed := failedPage(ctx, x, q)
	if err := cmp.Or(errInfo, errFailed); err != nil {
		return nil, err
	}

	source, _ := queue.New(x, q.Name) // readQueue has checked the name
	others, _, _, errOthers := source.Items(ctx, queue.Page{Limit: int32(len(info.taken) + q.Limit)}, op.ReadOptions{})
	others = slices.DeleteFunc(others, func(i queue.Item) bool { return i.Claim != 0 })
	shown := page[queue.Item]{Rows: slices.Concat(first(info.taken, q.Limit), first(others, q.Limit))}
	items, err := describe(shown, func(i queue.Item) (any, error) {
		err := source.Complete(ctx, &i)
		return map[string]any{
			"id": i.ID, "data": preview(i.Data), "priority": i.Priority, "pushed": i.Pushed, "attempts": i.Attempts, "due": int64(i.Due),
			"reason": i.Reason, "taken": int64(i.Claimed), "session": i.Session, "consumer": handler.ConsumerName(x, i.Session),
			"token": i.Claim,
		}, err
	})
	return map[string]any{"info": info, "items": items.Rows}, cmp.Or(recipe.Unless(errOthers, op.NoNode), err)
}
