package undo_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/internal/recipe/recipetest"
	"github.com/coord-kv/coord/op"
)

// fate is what has become of an item, which its data identifies.
type fate struct {
	queue.Item          // as it was before the operator has deleted it
	deletedFrom op.Zxid // the zxid of the state that Item is from; 0 if it wasn't deleted
	finished    int     // acknowledgements
}

// playQueue checks that each item is acknowledged or fails exactly once, and comes back in its order, with its priority, delay and attempts.
func playQueue(p *play) func() {
	q, _ := queue.New(p.Guest(), "q")
	limits := queue.Limits{Items: 1000, Bytes: 1 << 20, Attempts: 3, RetryDelay: time.Minute}
	if err := q.Configure(ctx, limits); err != nil {
		p.t.Fatal(err)
	}
	fates := map[string]*fate{}
	judgeRestoredItems(p, fates)
	p.program(func(*recipetest.Conn) {
		data := fmt.Sprint(len(fates))
		fates[data] = &fate{}
		_, err := q.PushWith(ctx, []byte(data), queue.Pushing{Priority: p.Rand.IntN(2), Delay: time.Duration(p.Rand.IntN(4)-2) * time.Hour})
		if err != nil {
			fates[data].finished++
		}
	})
	work := func(c *recipetest.Conn, outcome int) error {
		q := q.Over(c)
		d, err := q.TryReceive(ctx)
		switch {
		case err != nil:
			return err
		case outcome == 0:
			return q.Ack(ctx, d.ID, d.Claim)
		case outcome == 1:
			return q.Fail(ctx, d.ID, d.Claim, "why")
		case outcome < 5:
			return q.Return(ctx, d.ID, d.Claim)
		}
		return nil // the session expires
	}
	for range 2 {
		p.program(func(c *recipetest.Conn) { work(c, p.Rand.IntN(6)) })
	}
	return func() {
		p.Applied = nil
		p.Pass(2 * time.Hour)
		for c := p.Open(); ; {
			err := work(c, 0)
			if errors.Is(err, queue.ErrEmpty) {
				break
			}
			if err != nil {
				p.t.Fatalf("a worker after the undo: %v", err)
			}
		}
		if _, err := p.bringBack(p.root); err != nil { // it must add no item
			p.t.Errorf("a second undo: %v", err)
		}
		if left, _, _, _ := q.Items(ctx, queue.Page{}, newest); len(left) > 0 {
			p.t.Errorf("these items are left: %+v", left)
		}
		failed, _, _ := q.Failed(ctx, queue.Page{}, newest)
		for _, x := range failed {
			fates[string(x.Data)].finished++
		}
		for data, f := range fates {
			if f.finished != 1 {
				p.t.Errorf("item %s was acknowledged or has failed %d times: %+v", data, f.finished, f)
			}
		}
	}
}

// judgeRestoredItems follows the changes of the queue, and compares each item that the undo pushes with the deleted one.
func judgeRestoredItems(p *play, fates map[string]*fate) {
	itemsIn := func(v *fsm.View) map[string]queue.Item {
		q, _ := queue.New(stateConn{view: v}, "q")
		list, _, _, _ := q.Items(ctx, queue.Page{}, newest)
		byData := map[string]queue.Item{}
		for _, x := range list {
			byData[string(x.Data)] = x
		}
		return byData
	}
	var back []string
	var before *fsm.View // the operator's first deletion
	p.changed = func(r *op.Request, changes []fsm.Replaced) {
		setsAside := false
		for _, c := range changes {
			role, _, _ := queue.RoleOf(c.Path)
			setsAside = setsAside || role == queue.SetAside
		}
		if r.Session == p.operator.Session() && before == nil {
			before = p.View()
		}
		for _, c := range changes {
			data, _, _ := c.Node()
			role, _, _ := queue.RoleOf(c.Path)
			switch f := fates[string(data)]; {
			case role != queue.Waiting:
			case c.Type == op.Created && f.deletedFrom != 0:
				back = append(back, string(data))
			case c.Type != op.Deleted:
			case r.Session == p.operator.Session():
				f.Item, f.deletedFrom = itemsIn(p.View())[string(data)], p.View().Zxid()
				// An item that nobody has touched still has the delay that the same mistake has taken before.
				if first, ok := itemsIn(before)[string(data)]; ok && first.Attempts == 0 && f.Attempts == 0 && f.Claim == 0 {
					f.Due = first.Due
				}
			case !setsAside:
				f.finished++
			}
		}
	}
	latest := map[int]string{} // the old id of the last restored item, by priority
	p.Applied = func(v *fsm.View) {
		if len(back) == 0 {
			return
		}
		items := itemsIn(v)
		for _, data := range back {
			old, now := fates[data].Item, items[data]
			whole := p.first == p.last // otherwise workers have run between the deletions
			early := now.Due < old.Due && old.Due > p.Now()
			late := now.Due > old.Due+mostLate && old.Claim == 0 // a claim becomes a delay when its session is lost
			switch {
			case now.Priority != old.Priority, old.ID < latest[old.Priority]:
				p.t.Errorf("%+v is back as %+v, after %s", old, now, latest[old.Priority])
			case whole && (now.Attempts != old.Attempts || early || late):
				p.t.Errorf("%+v is back as %+v", old, now)
			case !whole && early && old.Attempts == 0 && old.Reason == "":
				p.t.Errorf("%+v is back without its delay: %+v", old, now)
			}
			latest[old.Priority] = old.ID
		}
		back = nil
	}
}

// mostLate is more than a transaction of the undo can wait for its turn, in milliseconds.
const mostLate = 5000

// stateConn reads one state.
type stateConn struct {
	*recipetest.Conn
	view *fsm.View
}

func (c stateConn) Read(_ context.Context, o op.Op, _ op.ReadOptions) (*op.Result, error) {
	res := c.view.Read(o, nil)
	if res.Err != nil {
		return nil, res.Err
	}
	return &res, nil
}
