package ws

import (
	"bytes"
	"context"
	"slices"
	"sync"

	"github.com/coord-kv/coord/internal/front/frontend"
	"github.com/coord-kv/coord/internal/front/handler"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

// A transaction that reads much waits for a frontend.Room before it is submitted. It does so in a
// goroutine, so that pings and releases pass it. One with a sequence number or a key doesn't wait:
// it may have taken effect before, and the limit session_results bounds its response.

// waitingTxns has such transactions of one connection. Only the reader uses it.
type waitingTxns struct {
	ctx    context.Context
	refuse context.CancelFunc
	all    sync.WaitGroup
	change bool // one of them changes something
}

// hasOp reports whether f is true for an operation in a branch of t.
func hasOp(t *op.Txn, f func(op.Op) bool) bool {
	return slices.ContainsFunc(t.Then, f) || slices.ContainsFunc(t.Else, f)
}

func reads(o op.Op) bool { return o.Verb().Reads() }

func changes(o op.Op) bool {
	if t, ok := o.(*op.Txn); ok {
		return hasOp(t, changes)
	}
	return !isAsked(o.Verb())
}

// keepOrder refuses the waiting transactions if o would overtake them, and the client could tell.
// A JSON client may rely on the order of its writes. The Go client's parallel calls have none.
func (c *conn) keepOrder(o op.Op) {
	w := c.in.waiting
	if _, mayReorder := c.codec.(binCodec); w == nil || mayReorder {
		return
	}

	if w.change || changes(o) {
		w.refuse()
		w.all.Wait()
		c.in.waiting = nil
	}
}

// reserveRoom reports whether a write may be submitted now.
func (c *conn) reserveRoom(r *request, req *op.Request) bool {
	if t, ok := req.Op.(*op.Txn); ok && req.Seq == 0 && req.Key == nil && hasOp(t, reads) {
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
	c.requests.held += r.msg.bytes - r.bytes
	r.bytes = r.msg.bytes
	c.mu.Unlock()

	w := c.in.waiting
	if w == nil {
		w = new(waitingTxns)
		w.ctx, w.refuse = context.WithCancel(context.Background())
		c.in.waiting = w
	}
	w.change = w.change || changes(req.Op)

	w.all.Add(1)
	go func() {
		defer c.s.backend.Drive()
		defer w.all.Done()

		if err := r.room.Await(w.ctx, c.s.limits.WriteTimeout); err != nil {
			r.room.Release()
			c.finishWith(r, err)
		} else if c.restartTimeout(r) {
			c.abandonable(r, c.s.backend.DoLater(&req, r.decided))
		}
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

	taken, ok := c.s.frontend.Overdraw(c.who().Client, len(c.out.buf)-from)
	c.out.taken += taken
	r.room.Release()
	if ok || r.seq != 0 {
		return res.Err
	}

	c.out.buf = bytes.Clone(c.out.buf[:from]) // frees the large buffer
	c.appendReply(r, info, &op.Result{Zxid: res.Zxid, Err: frontend.ErrDropped})
	return frontend.ErrDropped
}
