package ws

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/coord-kv/coord/internal/front/frontend"
	"github.com/coord-kv/coord/internal/front/handler"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

// A transaction that reads much waits for a frontend.Room before it is submitted. It does so in a
// goroutine, so that pings pass it. One with a sequence number or a key doesn't wait:
// it may have taken effect before, and the limit session_results bounds its response.

// waitingTxns has such transactions of one connection.
type waitingTxns struct {
	ctx     context.Context
	hurry   context.CancelFunc
	all     sync.WaitGroup
	change  bool // one of them changes something; on a JSON connection, it is then the only one
	hurried atomic.Int32
}

// maxHurried is how many go ahead without room. The others only read, and are refused like reads.
const maxHurried = 8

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

// keepOrder submits a waiting transaction without its room. A JSON client may rely on the order of
// its writes, and the next one may release the lock that protects this one. The Go client's
// parallel calls have no order. next is nil for a recipe's request or a bye.
func (c *conn) keepOrder(next op.Op) {
	w := c.in.waiting
	if _, mayReorder := c.codec.(binCodec); w == nil || mayReorder {
		return
	}
	if next != nil && !w.change && !changes(next) {
		return
	}

	w.hurry()
	w.all.Wait()
	c.in.waiting = nil
}

// reserveRoom reports whether a write may be submitted now.
func (c *conn) reserveRoom(r *request, req *op.Request) bool {
	if t, ok := req.Op.(*op.Txn); ok && req.Seq == 0 && req.Key == nil && hasRead(t) {
		r.room = c.s.frontend.Reserve(c.who().Client, handler.TxnBytes(c.s.backend, req.Auth, t))
	}
	return r.room.Granted()
}

// doWithRoom submits a write once its room is granted.
func (c *conn) doWithRoom(r *request, req op.Request) {
	req.Op = op.DecodeOp(wire.NewReader(op.AppendOp(nil, req.Op))) // it may outlive its message
	r.submit = nil                                                 // so that r isn't reused

	// The room bounds the responses now. With their weight, two requests would stop the reader.
	c.mu.Lock()
	weight := r.bytes
	c.requests.held += r.msg.bytes - weight
	r.bytes = r.msg.bytes
	c.mu.Unlock()

	w := c.in.waiting
	if w == nil {
		w = new(waitingTxns)
		w.ctx, w.hurry = context.WithCancel(context.Background())
		c.in.waiting = w
	}
	w.change = w.change || changes(req.Op)

	room := r.room
	w.all.Add(1)
	go func() {
		defer c.s.backend.Drive()
		defer w.all.Done()

		err := room.Await(w.ctx, c.s.limits.WriteTimeout)
		if err != nil {
			room.Release()
		}

		switch {
		case err != nil && w.ctx.Err() == nil:
			c.finishWith(r, err)
		case err != nil && w.hurried.Add(1) > maxHurried:
			c.finishWith(r, errNoRoom)
		case c.endWait(r, weight, err == nil):
			c.abandonable(r, c.s.backend.DoLater(&req, r.decided))
		}
	}()
}

// endWait restarts the timeout of r, and returns false if the connection has ended. Without room, its
// weight must bound the connection's responses again.
func (c *conn) endWait(r *request, weight int64, hasRoom bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.requests.isPending(r) {
		return false
	}

	if !hasRoom {
		c.requests.held += weight - r.bytes
		r.bytes = weight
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
