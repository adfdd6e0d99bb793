package handler

import (
	"container/list"
	"context"
	"sync"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/follow"
	"github.com/coord-kv/coord/internal/recipe/waitqueue"
	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Idle has the requests that wait at this member for an item of an empty queue. They write nothing,
// and need no session. One goroutine for each queue watches it, and gives a turn to as many
// requests as there are items. See docs/internals/decisions/0020-idle-requests-wait-in-memory.md.
//
// A request keeps its turn while it stands in the queue's replicated line. Otherwise one item could wake all requests, one after the other.
//
// The zero value is ready to use.
type Idle struct {
	mu    sync.Mutex
	lines map[string]*idleLine // by the queue's directory
}

// idleLine has the requests of one queue.
type idleLine struct {
	idle    *Idle
	dir     string
	waiting list.List     // of *Turn, in the order of arrival
	turns   int           // given, and not yet ended
	changed chan struct{} // has a value after a request has come or left
}

// Turn is the permission of a request to try for an item.
type Turn struct {
	line  *idleLine     // nil if the request hasn't waited, and after End
	place *list.Element // nil once the turn is given
	late  time.Time     // from then on, the request has little time left; see idleLine.next
	given chan struct{} // closed when the fields below are set

	behind bool  // the consumers in the replicated line will take all items
	err    error // why the member can't watch the queue
}

// Await waits until the queue in dir may have an item for the request of c. It returns nil if ctx ends first. The caller must end the turn.
func (l *Idle) Await(ctx context.Context, c *Conn, dir string) (*Turn, error) {
	empty, err := idles(ctx, c, dir)
	var t *Turn
	switch {
	case err != nil:
	case !empty:
		return new(Turn), nil
	case ctx.Err() == nil:
		t, err = l.wait(ctx, c, dir)
	}
	if lost := follow.Lost(c); lost != nil {
		t.End()
		return nil, lost
	}
	return t, unlessOver(ctx, err)
}

// idles reports whether the queue is empty, and the caller may wait for it. Only then does it cost a round trip.
func idles(ctx context.Context, c *Conn, dir string) (bool, error) {
	if v, _, err, ok := c.Backend.ViewNow(op.ReadOptions{Level: op.Eventual}); ok && err == nil {
		items, _ := v.Backlog(dir)
		if items > 0 || !v.Access().Allows(waitqueue.Dir+dir, c.Client.Caller().Auth, op.Make) { // the recipe reports the refusal
			return false, nil
		}
	}
	res, err := c.Read(ctx, queuenode.PeekAt(dir), op.ReadOptions{Level: op.Linearizable})
	if err != nil {
		return true, recipe.Unless(err, op.NoNode)
	}
	return queuenode.PeekOf(res).First == "", nil
}

func (l *Idle) wait(ctx context.Context, c *Conn, dir string) (*Turn, error) {
	t := &Turn{given: make(chan struct{})}
	if end, ok := ctx.Deadline(); ok {
		t.late = end.Add(-min(time.Until(end)/2, timeInLine))
	}
	l.join(t, c.Backend, dir, c.Timeout)
	ctx, cancel := follow.During(ctx, c)
	defer cancel()
	err := c.await(ctx, t.given, func() (bool, error) {
		select {
		case <-t.given:
			return true, t.err
		default:
			return false, nil
		}
	})
	if err != nil {
		t.End()
		return nil, err
	}
	return t, nil
}

func (l *Idle) join(t *Turn, b frontend.Backend, dir string, timeout time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	q := l.lines[dir]
	if q == nil {
		q = &idleLine{idle: l, dir: dir, changed: make(chan struct{}, 1)}
		if l.lines == nil {
			l.lines = map[string]*idleLine{}
		}
		l.lines[dir] = q
		go q.run(b, timeout)
	}
	t.line = q
	t.place = q.waiting.PushBack(t)
	q.notify()
}

// End lets the next request have a turn. It may be called again, and for nil.
func (t *Turn) End() {
	if t == nil || t.line == nil {
		return
	}
	q := t.line
	t.line = nil
	q.idle.mu.Lock()
	defer q.idle.mu.Unlock()
	if t.place != nil {
		q.waiting.Remove(t.place)
	} else {
		q.turns--
	}
	q.notify()
}

func (q *idleLine) notify() {
	select {
	case q.changed <- struct{}{}:
	default:
	}
}

// run gives turns until the line is empty. An error ends the waits of all requests.
func (q *idleLine) run(b frontend.Backend, timeout time.Duration) {
	for {
		err := recipe.IgnoreGap(q.watch(b, timeout))
		q.idle.mu.Lock()
		for err != nil && q.waiting.Len() > 0 {
			q.give(q.waiting.Front(), false, err)
		}
		over := err != nil || q.waiting.Len()+q.turns == 0
		if over {
			delete(q.idle.lines, q.dir)
		}
		q.idle.mu.Unlock()
		if over {
			return
		}
	}
}

// watch gives turns after each change of the queue or the line, and returns nil when the line is empty. It needs no rights: a request
// reads the queue with its own when it has its turn.
func (q *idleLine) watch(b frontend.Backend, timeout time.Duration) error {
	view := func(at op.Zxid) (*fsm.View, error) {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		v, _, err := b.View(ctx, op.ReadOptions{Level: op.Eventual, MinZxid: at})
		return v, ReadError(err)
	}
	first, err := view(0)
	if err != nil {
		return err
	}
	events, err := b.Watch(watch.Filter{Path: q.dir, Scope: watch.Subtree, Types: watch.TypesOf(op.Created, op.Deleted), Auth: operator}, first.Zxid())
	if err != nil {
		return err
	}
	defer events.Close()
	for {
		// Before the state is read, so that it no longer has the item of a turn that has ended.
		waiting, turns := q.count()
		if waiting+turns == 0 {
			return nil
		}
		_, at, err := events.Take(TakeEvents)
		if err != nil {
			return err
		}

		// A variable outside the loop could keep the whole state in memory during the wait.
		v, err := view(at)
		if err != nil {
			return err
		}
		q.giveTurns(v, turns)

		select {
		case <-events.Ready():
		case <-q.changed:
		}
	}
}

func (q *idleLine) count() (waiting, turns int) {
	q.idle.mu.Lock()
	defer q.idle.mu.Unlock()
	return q.waiting.Len(), q.turns
}

// giveTurns gives a turn for each available item beyond the turns that exist.
func (q *idleLine) giveTurns(v *fsm.View, turns int) {
	items, _ := v.Backlog(q.dir)
	if items <= turns {
		return
	}
	inLine := 0
	if line := v.Read(&op.Exists{Path: waitqueue.Dir + q.dir}, operator).Stat; line != nil {
		inLine = int(line.NumChildren)
	}
	q.idle.mu.Lock()
	defer q.idle.mu.Unlock()
	for ; turns < items && q.waiting.Len() > 0; turns++ {
		q.give(q.next(), inLine >= items, nil)
	}
}

// timeInLine is the time that is enough for a request to make its way through the replicated line.
const timeInLine = 5 * time.Second

// next returns the first request that isn't about to end, or else the last one. Among many requests, the very first one has only
// milliseconds left. It would never reach the head of the replicated line, so the consumers there would get all items.
func (q *idleLine) next() *list.Element {
	now := time.Now()
	for e := q.waiting.Front(); e != nil; e = e.Next() {
		if now.Before(e.Value.(*Turn).late) {
			return e
		}
	}
	return q.waiting.Back()
}

func (q *idleLine) give(e *list.Element, behind bool, err error) {
	t := q.waiting.Remove(e).(*Turn)
	t.place = nil
	t.behind, t.err = behind, err
	q.turns++
	close(t.given)
}
