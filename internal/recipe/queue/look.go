package queue

import (
	"context"
	"iter"
	"maps"
	"math"
	"slices"

	"github.com/coord-kv/coord/op"
)

// Info describes a queue.
type Info struct {
	Limits
	Len     int64 // number of items, including claimed and delayed ones
	Claimed int64
	Delayed int64
	Failed  int64   // number of failed items, which aren't included in Len
	Taken   op.Time // of the oldest claim; 0 if there is none
	Zxid    op.Zxid
}

// Lengths is Info at a cost that doesn't grow with the queue. It counts delays as claims.
func (q *Queue) Lengths(ctx context.Context, o op.ReadOptions) (Info, error) {
	res, err := q.conn.Read(ctx, &op.Subtree{Path: q.dir, Depth: 1}, o)
	if err != nil {
		return Info{}, err
	}
	x := Info{Zxid: res.Zxid}
	for _, n := range res.Nodes {
		switch n.Path {
		case q.dir:
			x.Limits = limitsOf(n.Data)
		case q.items():
			x.Len = int64(n.Stat.NumChildren)
		case q.claims():
			x.Claimed = int64(n.Stat.NumChildren)
		case q.failed():
			x.Failed = int64(n.Stat.NumChildren)
		}
	}
	return x, nil
}

// Info reads the number of items. The error is no_node if the queue doesn't exist.
func (q *Queue) Info(ctx context.Context, o op.ReadOptions) (Info, error) {
	x, err := q.Lengths(ctx, o)
	if err != nil || x.Claimed == 0 {
		return x, err
	}

	taken, err := q.Taken(ctx, new(math.MaxInt), op.ReadOptions{Level: op.Eventual, MinZxid: x.Zxid})
	if err != nil {
		return Info{}, err
	}
	x.Delayed = max(0, min(x.Claimed, x.Len)-int64(len(taken))) // the delay of an item that was received early remains
	x.Claimed = int64(len(taken))
	if len(taken) > 0 {
		x.Taken = taken[0].Claimed
	}
	return x, nil
}

// Item is an item in the queue.
type Item struct {
	ID       string
	Data     []byte
	Priority int
	Pushed   op.Time
	Attempts int64        // number of receipts
	Claim    op.Zxid      // identifies the current receipt; 0 if the item isn't claimed
	Session  op.SessionID // the session that has received the item
	Claimed  op.Time
	Due      op.Time // when its delay ends; 0 if it has none
	Reason   string  // of the failure that has caused the delay
}

// Page selects a part of a list.
type Page struct {
	After string // the id before the first one
	Limit int32  // 0 for as many as fit into a response
}

// Items lists items in the order of their receipt, and reports whether there are more. The claims are from the same
// state or a newer one.
func (q *Queue) Items(ctx context.Context, p Page, o op.ReadOptions) (list []Item, more bool, at op.Zxid, err error) {
	res, err := q.conn.Read(ctx, &op.Children{
		Path: q.items(), After: p.After, Limit: p.Limit, WithData: true, WithStat: true,
	}, o)
	if err != nil {
		return nil, false, 0, err
	}
	at = res.Zxid
	place, pushed := map[string]int{}, map[op.Zxid]int{}
	for _, n := range res.Nodes {
		id := op.Base(n.Path)
		place[id], pushed[n.Stat.Czxid] = len(list), len(list)
		list = append(list, Item{ID: id, Data: n.Data, Priority: priorityOf(id), Pushed: n.Stat.Ctime})
	}
	if len(list) == 0 {
		return nil, res.More, at, nil
	}

	// Each of these reads ends with the page, or listing a queue would take quadratic time.
	o = op.ReadOptions{Level: op.Eventual, MinZxid: at}
	last := list[len(list)-1].ID
	for _, dir := range []string{q.claims(), q.counts()} {
		for n, err := range q.children(ctx, op.Children{Path: dir, After: p.After, WithData: true}, o) {
			if err != nil {
				return nil, false, 0, err
			}
			id := op.Base(n.Path)
			if i, ok := place[id]; ok && dir == q.claims() {
				list[i].setClaim(&n)
			} else if ok {
				list[i].Attempts = attemptsOf(&n.Stat)
			}
			if id >= last {
				break
			}
		}
	}
	if err := q.addPushDelays(ctx, list, pushed, o); err != nil {
		return nil, false, 0, err
	}
	return list, res.More, at, nil
}

// addPushDelays sets when the items are due that no consumer has. pushed has their indexes by czxid.
func (q *Queue) addPushDelays(ctx context.Context, list []Item, pushed map[op.Zxid]int, o op.ReadOptions) error {
	pushes := slices.Sorted(maps.Keys(pushed))
	first, err := q.firstPushDelay(ctx, pushes[0], o)
	if first == nil {
		return err
	}

	add := func(n *op.Node) {
		if i, ok := pushed[n.Stat.Czxid]; ok && list[i].Claim == 0 {
			list[i].Due = dueOf(&n.Stat)
		}
	}
	add(first)
	for n, err := range q.children(ctx, op.Children{Path: q.claims(), After: op.Base(first.Path)}, o) {
		if err != nil || !delaysPush(&n) || n.Stat.Czxid > pushes[len(pushes)-1] {
			return err
		}
		add(&n)
	}
	return nil
}

// setClaim adds what the item's node among the claims says.
func (x *Item) setClaim(n *op.Node) {
	switch s := &n.Stat; {
	case IsClaim(s):
		x.Claim = s.Czxid
		x.Session = s.EphemeralOwner
		x.Claimed = s.Ctime
	case s.Mzxid != s.Czxid: // it has lingered
		x.Due, x.Reason = dueOf(s), Lost
	default:
		x.Due, x.Reason = dueOf(s), shorten(string(n.Data))
	}
}

// Claimant returns the session that has received the item with this claim. The error is not_holder if the claim has
// ended.
func (q *Queue) Claimant(ctx context.Context, id string, claim op.Zxid, o op.ReadOptions) (op.SessionID, error) {
	res, err := q.conn.Read(ctx, &op.Exists{Path: q.claim(id)}, o)
	switch {
	case err != nil:
		return 0, err
	case res.Stat == nil || res.Stat.Czxid != claim || res.Stat.Kind == op.TTL:
		return 0, lostClaim(q.item(id))
	}
	return res.Stat.EphemeralOwner, nil
}

// children yields the children that r selects, with their stats. A directory that doesn't exist has none.
func (q *Queue) children(ctx context.Context, r op.Children, o op.ReadOptions) iter.Seq2[op.Node, error] {
	return func(yield func(op.Node, error) bool) {
		// The pages grow, so that little is read in vain if the caller stops early.
		for r.WithStat, r.Limit = true, 32; ; r.Limit = min(2*r.Limit, 512) {
			res, err := q.conn.Read(ctx, new(r), o)
			if is(err, op.NoNode) {
				return
			}
			if err != nil {
				yield(op.Node{}, err)
				return
			}
			for _, n := range res.Nodes {
				r.After = op.Base(n.Path)
				if !yield(n, nil) {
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
