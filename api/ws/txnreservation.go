package ws

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

// A transaction that reads much waits for a frontend.Room before it is submitted. It does so in a
// goroutine, so that pings pass it. One with a sequence number or a key doesn't wait:
// it may have taken effect before, and the limit session_results bounds its response.
//
// A connection has at most one that waits. Otherwise a pipeline would queue ahead of all other
// connections of its client, and fill the connection's requests, so that its pings stay unread.

type waitingTxn struct {
	hurry context.CancelFunc // lets it go ahead without room
	over  bool               // it is submitted or refused; conn.mu guards this
}

// The reader stops for the room of a previous transaction, which spreads a burst. All requests
// behind it wait too, so the stops add up to at most maxStopped in each stopPeriod.
const (
	maxStopped = 2 * time.Second
	stopPeriod = 10 * time.Second
)

// stops has the reader's stops in the period that began at since.
type stops struct{ since, sum time.Duration }

func (s *stops) left(now time.Duration) time.Duration {
	if now-s.since > stopPeriod || s.sum == 0 {
		*s = stops{since: now}
	}
	return maxStopped - s.sum
}

var errNoRoom = op.Errorf(op.Overloaded, "this member has no room for the response (option max-answer-memory)")

func changes(o op.Op) bool {
	if t, ok := o.(*op.Txn); ok {
		return slices.ContainsFunc(t.Then, changes) || slices.ContainsFunc(t.Else, changes)
	}
	return !isAsked(o.Verb())
}

func hasRead(t *op.Txn) bool {
	reads := func(o op.Op) bool { return o.Verb().Reads() }
	return slices.ContainsFunc(t.Then, reads) || slices.ContainsFunc(t.Else, reads)
}

// keepOrder precedes each request that writes. A JSON client may rely on the order of its writes,
// and the next one may release the lock that protects the waiting one. The Go client's parallel
// calls have no order.
func (c *conn) keepOrder() {
	if _, mayReorder := c.codec.(binCodec); !mayReorder {
		c.endWaiting()
	}
}

// endWaiting returns when no transaction waits any more. Only the reader calls it. With a session,
// it doesn't wait for room, because a keep-alive may be behind a long pipeline.
func (c *conn) endWaiting() {
	w := c.in.waiting
	if w == nil {
		return
	}
	c.in.waiting = nil

	if c.session.ID() != 0 {
		w.hurry()
	}
	began := c.s.uptime()
	defer time.AfterFunc(c.in.stops.left(began), w.hurry).Stop()

	c.mu.Lock()
	c.awaitRoom(func() bool { return !w.over })
	c.mu.Unlock()
	c.in.stops.sum += c.s.uptime() - began
}

// reserveRoom reports whether a write may be submitted now. A message that is large enough to stop
// the reader doesn't wait.
func (c *conn) reserveRoom(r *request, req *op.Request) bool {
	t, ok := req.Op.(*op.Txn)
	stored := req.Seq != 0 || req.Key != nil
	if ok && !stored && hasRead(t) && r.bytes < maxHeldBytes {
		r.room = c.s.frontend.Reserve(c.who().Client, handler.TxnBytes(c.s.backend, req.Auth, t))
	}
	return r.room.Granted()
}

// doWithRoom submits a write once its room is granted.
func (c *conn) doWithRoom(r *request, req op.Request) {
	req.Op = op.DecodeOp(wire.NewReader(op.AppendOp(nil, req.Op))) // it may outlive its message
	r.submit = nil                                                 // so that r isn't reused
	room := r.room
	c.endWaiting()

	hurried, hurry := context.WithCancel(context.Background())
	w := &waitingTxn{hurry: hurry}
	c.in.waiting = w
	if c.in.stops.left(c.s.uptime()) <= 0 { // the last of a pipeline has no successor that hurries it
		hurry()
	}

	go func() {
		defer c.s.backend.Drive()

		err := room.Await(hurried, c.s.limits.WriteTimeout)
		if err != nil {
			room.Release()
		}

		// A stopping member still executes the writes that it has read, so it mustn't skip this one.
		if err != nil && hurried.Err() == nil && !c.s.frontend.IsDraining() {
			c.finishWith(r, err)
		} else if c.restartTimeout(r) {
			c.abandonable(r, c.s.backend.DoLater(&req, r.decided))
		}

		c.mu.Lock()
		w.over = true
		c.room.Broadcast()
		c.mu.Unlock()
	}()
}

// restartTimeout returns false if the connection has ended.
func (c *conn) restartTimeout(r *request) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.requests.isPending(r) {
		return false
	}

	r.start = c.s.uptime()
	c.sweep.soon()
	return true
}

// appendDecided appends the result of a write, and counts a large one until it is sent.
func (c *conn) appendDecided(r *request, res *op.Result) *op.Error {
	info, size := op.ReadInfo{Zxid: res.Zxid}, handler.ResultBytes(res)
	from := len(c.out.buf)
	if size < frontend.LargeAnswer || r.seq != 0 {
		c.appendReply(r, info, res)
	} else {
		c.s.frontend.CatchUp(frontend.AsNodes(size), func() { c.appendReply(r, info, res) })
	}

	taken, ok := c.s.frontend.Overdraw(c.who().Client, r.room, len(c.out.buf)-from)
	c.out.taken += taken
	if r.room != nil {
		c.out.rooms = append(c.out.rooms, r.room)
		r.roomPassed = true
	}
	if ok || r.seq != 0 {
		return res.Err
	}

	c.out.buf = bytes.Clone(c.out.buf[:from]) // frees the large buffer
	err := frontend.ErrDropped
	if w, ok := r.frame.(*frame.Write); ok && !changes(w.Op) {
		err = errNoRoom
	}
	c.appendReply(r, info, &op.Result{Zxid: res.Zxid, Err: err})
	return err
}
