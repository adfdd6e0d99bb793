package barrier

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/attempt"
	"github.com/coord-kv/coord/internal/recipe/follow"
	"github.com/coord-kv/coord/internal/schema/recipenode"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// MaxCount is the highest number for a latch.
const MaxCount = recipenode.MaxLatchCount

// Latch opens when it has been counted down to zero, and stays open.
//
//	/latches/NAME        the number at the start, in decimal
//	/latches/NAME/ID     one count
//
// Guarantees: each id counts only once, however often and by whichever client it is repeated, also after a restart of
// the program. No client passes before the last count, and no waiting client is missed. Only the last count wakes the
// waiting clients, whichever release or protocol has made it.
//
// Limitations: events have no data, so a client misses a latch that is set and deleted again before it has read the number. It can also
// miss one whose counts are deleted in several steps.
//
// A latch can be used by several goroutines and clients, and needs no session.
type Latch struct {
	conn recipe.Conn
	path string
}

// NewLatch returns the latch with this name, which is one path segment. The error is bad_path.
func NewLatch(c recipe.Conn, name string) (*Latch, error) {
	if err := recipe.CheckName(name); err != nil {
		return nil, err
	}
	return &Latch{c, op.Join(LatchesDir, name)}, nil
}

// Count is the state of a latch.
type Count struct {
	Of      int64 // the number at the start; 0 if the latch doesn't exist
	Counted int64
	Zxid    op.Zxid
	made    op.Zxid // of the latch's node
	written op.Zxid // of its data
}

// Open reports whether the latch is open.
func (c Count) Open() bool { return c.Of > 0 && c.Counted >= c.Of }

// Left returns the number of missing counts.
func (c Count) Left() int64 { return max(0, c.Of-c.Counted) }

// Set creates the latch with the number n. If it already exists with this number, nothing changes. With another number,
// the error is node_exists.
func (l *Latch) Set(ctx context.Context, n int64) error {
	if n < 1 || n > MaxCount {
		return op.Errorf(op.BadRequest, "a latch must be set to a number from 1 to %d, not %d", MaxCount, n)
	}
	for range settings {
		// Recognised by fsm/accepted.go and treefile/recognise.go.
		_, err := l.conn.Do(ctx, &op.Create{Path: l.path, Data: strconv.AppendInt(nil, n, 10), Parents: true})
		if !is(err, op.NodeExists) {
			return err
		}
		c, getErr := l.Get(ctx, op.ReadOptions{Level: op.Linearizable})
		switch {
		case is(getErr, op.NoNode):
			continue
		case getErr != nil:
			return getErr
		case c.Of == n:
			return nil
		}
		e := op.Errorf(op.NodeExists, "the latch is already set to %d", c.Of)
		e.Path, e.Outcome = l.path, op.Decided
		return e
	}
	return op.Errorf(op.Overloaded, "other clients keep deleting the latch; try again")
}

// settings is the maximum number of attempts if other clients delete the latch in the meantime.
const settings = 100

// Get reads the state of the latch. The error is no_node if the latch doesn't exist.
func (l *Latch) Get(ctx context.Context, o op.ReadOptions) (Count, error) {
	res, err := l.conn.Read(ctx, &op.Get{Path: l.path}, o)
	if err != nil {
		return Count{}, err
	}
	return l.count(res)
}

func (l *Latch) count(res *op.Result) (Count, error) {
	n, err := strconv.ParseInt(string(res.Data), 10, 64)
	if err != nil || n < 1 || n > MaxCount {
		return Count{}, op.Errorf(op.BadRequest, "%s isn't a latch: its data is %.32q", l.path, res.Data)
	}
	return Count{n, int64(res.Stat.NumChildren), res.Zxid, res.Stat.Czxid, res.Stat.Mzxid}, nil
}

// CountDown adds a count with this id, which is one path segment, and returns the new state. It changes nothing if the
// id has already counted or the latch is open. With the id "", each call counts separately; only a retry of the same
// request doesn't. The error is no_node if the latch doesn't exist.
func (l *Latch) CountDown(ctx context.Context, id string) (Count, error) {
	if err := recipe.CheckName(id); id != "" && err != nil {
		return Count{}, err
	}
	var was Count
	res, err := attempt.Do(recipe.Finishing(ctx), l.conn, func() (ops []op.Op, err error) {
		was, ops, err = l.plan(ctx, id)
		return ops, err
	})
	switch {
	case err == errCounted:
		return was, nil
	case err != nil:
		return Count{}, err
	}
	return l.count(&res.Results[len(res.Results)-1])
}

var errCounted = errors.New("it needs no count, or has this one")

func (l *Latch) plan(ctx context.Context, id string) (Count, []op.Op, error) {
	was, err := l.Get(ctx, op.ReadOptions{Level: op.Linearizable})
	if is(err, op.NoNode) {
		err = attempt.Refuse(err)
	}
	if err != nil {
		return was, nil, err
	}
	done := was.Open()
	if id != "" && !done {
		res, err := l.conn.Read(ctx, &op.Exists{Path: op.Join(l.path, id)}, op.ReadOptions{MinZxid: was.Zxid})
		if err != nil {
			return was, nil, err
		}
		done = res.Stat != nil
	}
	if done {
		return was, nil, attempt.Refuse(errCounted)
	}
	// Recognised by fsm/accepted.go.
	one := &op.Create{Path: op.Join(l.path, id)}
	if id == "" {
		one.Path, one.Sequence = op.Join(l.path, anonymous), true
	}
	same := op.Cond{Version: op.AnyVersion, Mzxid: was.written}
	return was, []op.Op{&op.Check{Path: l.path, If: same}, one, &op.Get{Path: l.path}}, nil
}

// anonymous is the start of the names of counts without an id.
const anonymous = "count-"

// Wait waits until the latch exists and is open, even if it is deleted at once. It returns the open latch.
func (l *Latch) Wait(ctx context.Context) (Count, error) {
	ctx, cancel := follow.During(ctx, l.conn)
	defer cancel()
	c, err := l.await(ctx)
	if lost := follow.Lost(l.conn); err != nil && lost != nil {
		return Count{}, lost
	}
	return c, err
}

// await asks the member to leave out the counts that don't open the latch, and reads the latch after any event. A replay of
// stored events has all counts. await then skips half of the missing counts itself, so that it doesn't read after each one,
// and asks again afterwards.
func (l *Latch) await(ctx context.Context) (Count, error) {
	o := op.ReadOptions{Level: op.Linearizable}
	var was Count
	var w wake
	for {
		c, at, err := l.follow(ctx, o)
		if err != nil || c.Open() {
			return c, err
		}
		if was.made != 0 && was.made != c.made {
			if was.Counted, err = l.deletedCounts(ctx, w.before); err != nil || was.Open() {
				return was, err
			}
		}
		was = c
		if w.onlyCounts {
			w, err = l.counted(ctx, l.Filter(), at, max(1, c.Left()/2))
			w.onlyCounts = false
		} else {
			w, err = l.counted(ctx, watch.Filter{Path: l.path, Scope: watch.Children, Types: watch.LatchWait}, at, 1)
		}
		if err != nil {
			return Count{}, err
		}
		o = op.ReadOptions{Level: op.Eventual, MinZxid: w.at}
	}
}

// deletedCounts returns how many counts the latch had at its first deletion after a position, or 0 if the events are gone. Adding up the
// new counts would need the events of the whole wait.
func (l *Latch) deletedCounts(ctx context.Context, from op.Zxid) (n int64, err error) {
	var txn op.Zxid
	err = scan(ctx, l.conn, watch.Filter{Path: l.path, Scope: watch.Children, Types: watch.TypesOf(op.Deleted)}, from, func(ev op.Event) bool {
		if ev.Zxid != txn {
			txn, n = ev.Zxid, 0
		}
		if ev.Path != l.path {
			n++
		}
		return ev.Path == l.path
	})
	if err != nil {
		return 0, recipe.IgnoreGap(err)
	}
	return n, nil
}

// scan passes the events after a position to last, until that returns true.
func scan(ctx context.Context, c recipe.Conn, f watch.Filter, from op.Zxid, last func(op.Event) bool) error {
	events, err := c.Watch(ctx, f, from)
	if err != nil {
		return err
	}
	defer events.Close()
	for {
		list, _, err := events.Next(ctx)
		if err != nil || slices.ContainsFunc(list, last) {
			return err
		}
	}
}

// wake describes the events that have ended a wait.
type wake struct {
	before, at op.Zxid // the positions before and after them
	onlyCounts bool
}

// counted waits until n counts that match f have arrived after a position, or anything else has happened.
func (l *Latch) counted(ctx context.Context, f watch.Filter, from op.Zxid, n int64) (wake, error) {
	events, err := l.conn.Watch(ctx, f, from)
	if err != nil {
		return wake{before: from, at: from}, recipe.IgnoreGap(err)
	}
	defer events.Close()
	for {
		list, at, err := events.Next(ctx)
		if err != nil {
			return wake{before: from, at: from}, recipe.IgnoreGap(err)
		}
		other := slices.ContainsFunc(list, func(ev op.Event) bool { return ev.Type != op.Created || ev.Path == l.path })
		n -= int64(len(list))
		if other || n <= 0 {
			return wake{list[0].Zxid - 1, at, !other}, nil
		}
	}
}

// follow reads the state of the latch. It is zero if the latch doesn't exist.
func (l *Latch) follow(ctx context.Context, o op.ReadOptions) (Count, op.Zxid, error) {
	c, err := l.Get(ctx, o)
	if e, ok := errors.AsType[*op.Error](err); ok && e.Code == op.NoNode {
		return Count{}, e.Zxid, nil
	}
	return c, c.Zxid, err
}

// Filter matches all changes of the latch.
func (l *Latch) Filter() watch.Filter { return watch.Filter{Path: l.path, Scope: watch.Children} }

// Counted returns a page of the ids that have counted, in byte order, and whether there are more.
func (l *Latch) Counted(ctx context.Context, after string, o op.ReadOptions) (ids []string, more bool, err error) {
	res, err := l.conn.Read(ctx, &op.Children{Path: l.path, After: after}, o)
	if err != nil {
		return nil, false, err
	}
	for _, n := range res.Nodes {
		ids = append(ids, op.Base(n.Path))
	}
	return ids, res.More, nil
}

// Delete deletes the latch, so that it can be set again. Waiting clients continue to wait. The error is no_node if the
// latch doesn't exist, or too_large if it has more counts than one transaction may delete.
func (l *Latch) Delete(ctx context.Context) error {
	_, err := l.conn.Do(recipe.Finishing(ctx), &op.Delete{Path: l.path, If: op.Always, Recursive: true})
	return err
}

func is(err error, code op.Code) bool { return errors.Is(err, &op.Error{Code: code}) }
