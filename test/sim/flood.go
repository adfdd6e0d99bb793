package sim

import (
	"fmt"
	"time"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
	"github.com/coord-kv/coord/watch"
)

// flood sends many writes without waiting for their results. Each of them becomes a log entry. If the leader is cut off
// meanwhile, its log is longer than the next snapshot that it receives.
func (c *client) flood() {
	for !c.w.ending {
		c.sleep(c.w.between(time.Second, 6*time.Second))
		if lead := c.w.leader(); lead != nil && !c.w.ending && c.w.chance(70) && !c.w.tooMuch(lead, 4) {
			c.at = lead
			c.w.isolate(lead)
			c.w.spawn(func(t *task) { c.w.newClient(t, c.id+1+c.n).watchMember(lead.process) })
		}
		if l := c.at.serving(); l != nil {
			c.burst(l)
		}
		c.move()
	}
}

// watchMember watches all nodes on one member, even if that member receives a snapshot.
func (c *client) watchMember(l *process) {
	pos := l.replica.Published().View.Zxid()
	s, err := l.replica.Watch(watch.Filter{Path: "/", Scope: watch.Subtree}, pos)
	if err != nil {
		return
	}
	defer s.Close()
	seen := &check.Watch{Watcher: 10_000 + c.id, Path: "/", Scope: check.Subtree, From: pos, Open: true}
	c.w.history.Watches = append(c.w.history.Watches, seen)
	c.take(l, s, seen)
}

// leader returns a member that considers itself the leader, or nil.
func (w *world) leader() *member {
	for _, m := range w.members {
		if m.process != nil && m.process.core.Leader() == m.id {
			return m
		}
	}
	return nil
}

// isolate interrupts all connections of a member for some seconds.
func (w *world) isolate(m *member) {
	for _, other := range w.members {
		if other != m {
			w.net.interrupt(m, other)
			w.net.interrupt(other, m)
		}
	}
	w.after(w.between(2*time.Second, 8*time.Second), w.net.heal)
}

func (c *client) burst(l *process) {
	var given []func()
	for range 50 + c.w.rng.IntN(250) {
		if l.dead {
			break
		}
		given = append(given, c.begin(l, &op.Request{Op: &op.Create{Path: fmt.Sprintf("/flood-%d-%d", c.id, c.n)}}))
		c.n++
		l.wake()
		c.sleep(c.w.between(0, 2*time.Millisecond))
	}
	c.sleep(requestTimeout)
	for _, giveUp := range given {
		giveUp()
	}
}

// begin sends a request. The returned function gives up waiting for the result.
func (c *client) begin(l *process, r *op.Request) (giveUp func()) {
	call := &check.Call{Client: c.id, Start: c.w.moment(), Request: r}
	c.w.history.Calls = append(c.w.history.Calls, call)
	over := false
	end := func(res *op.Result) {
		if over {
			return
		}
		over = true
		if l.m.corrupted {
			res = nil
		}
		a := check.Attempt{Tag: r.Tag, Result: res}
		if isKnown(res) {
			call.Result, call.End = res, c.w.moment()
		} else {
			a.GaveUp = c.w.moment()
		}
		call.Attempts = append(call.Attempts, a)
	}
	abandon := l.replica.Submit(r, func(res *op.Result) {
		kept := *res
		c.w.after(0, func() { end(&kept) })
	})
	return func() {
		switch {
		case over:
		case abandon():
			end(&op.Result{Err: op.Errorf(op.NoLeader, "not in time")})
		default:
			c.w.count.Unknown++
			end(nil)
		}
	}
}

// useOldEpoch sends a request of a session with an old epoch, like a client that doesn't know about a newer attachment.
// The request must be refused.
func (c *client) useOldEpoch(old *op.SessionInfo, seq uint64) {
	c.w.spawn(func(t *task) {
		other := c.w.newClient(t, c.id)
		t.sleep(c.w.between(0, time.Second))
		l := other.at.serving()
		if l == nil {
			return
		}
		call := &check.Call{Request: &op.Request{
			Session: old.ID, Epoch: old.Epoch, Seq: seq, Ack: seq, Op: &op.Create{Path: fmt.Sprintf("/left-%d-%d", old.ID, seq)},
		}}
		// This request isn't part of the history: if another request has used its number, it gets that one's result.
		if res := other.attempt(call); res != nil && res.Err != nil && res.Err.Code == op.Superseded {
			c.w.count.Superseded++
		}
	})
}
