package ws

import (
	"sync"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// A read is answered at once if this member already has a state that is fresh enough. Otherwise it waits for one.

// isCheck reports whether the operation is a condition of transactions that can also be used as a read.
func isCheck(v op.Verb) bool { return v == op.VerbCheck || v == op.VerbHolder || v == op.VerbTerm }

// isAsked reports whether a read may contain the operation.
func isAsked(v op.Verb) bool { return v.Reads() || isCheck(v) }

// readNow answers a read at once, and returns false if that isn't possible. Such a read doesn't count as a request in
// progress, because it uses only space in the buffer.
func (c *conn) readNow(f *frame.Read) bool {
	if !isAsked(f.Op.Verb()) {
		return false
	}
	start := c.arrived()
	v, info, err, ok := c.s.backend.ViewNow(c.atLeastSeen(f.Options))
	// startSending checks the session only after the state was found. See sessionOver.
	if !ok || err != nil || !c.startSending(f.ID) {
		return false
	}
	r := &c.out.now
	*r = request{frame: f, op: f.Op, start: start, view: v, info: info}
	c.appendDone(r)
	*r = request{}
	f.Release()
	c.out.frames++
	// pause sends the buffer, so a long pipeline of reads can't make it grow without limit.
	if len(c.out.buf) >= flushBytes {
		c.pause()
		c.resume()
	}
	return true
}

// startSending makes the reader the sender until it pauses, so that it can answer the request itself. It returns false if there is
// another sender, or if the request can't be answered because of its id, its session or the end of the connection.
func (c *conn) startSending(id uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ending != nil || c.session.Ended() != nil || !c.isFreeLocked(id) || !c.out.requestTurn() {
		return false
	}
	c.out.borrowBatch()
	return true
}

func (c *conn) startRead(r *request, f *frame.Read) {
	if !isAsked(f.Op.Verb()) {
		c.finishWith(r, op.Errorf(op.BadRequest, "%s is not a read", f.Op.Verb()))
		return
	}
	r.op = f.Op
	c.viewLater(r, f.Options)
}

// atLeastSeen implements sequential consistency: a read isn't older than what this connection has already returned.
func (c *conn) atLeastSeen(o op.ReadOptions) op.ReadOptions {
	if o.Level == op.Sequential {
		o.MinZxid = max(o.MinZxid, op.Zxid(c.seen.Load()))
	}
	return o
}

// viewLater waits for a state that is fresh enough, and then finishes the request.
func (c *conn) viewLater(r *request, o op.ReadOptions) {
	o = c.atLeastSeen(o)
	c.in.handed = c.in.handed || o.Level != op.Eventual
	c.view(r, o)
}

// view finishes the request with a state as fresh as o requires. It reports whether the request has to wait for such a
// state.
func (c *conn) view(r *request, o op.ReadOptions) (later bool) {
	abandon := c.s.backend.ViewLater(o, func(v *fsm.View, info op.ReadInfo, err error) {
		// This runs before finish takes mu, and maybe after giveUp. That is why giveUp responds with a copy; see
		// withoutAnswer.
		r.view = v
		r.info = info
		r.err = err
		c.finish(r)
	})
	if abandon != nil {
		c.abandonable(r, abandon)
	}
	return abandon != nil
}

func (c *conn) appendRead(r *request, o op.Op) error {
	// The state may lack the session's nodes already. The client must learn of the session's end instead.
	if over := c.sessionOver(); over != nil {
		r.err = over
	}
	if r.err != nil {
		err := problem.Of(handler.ReadError(r.err)).What
		c.appendReply(r, op.ReadInfo{}, &op.Result{Err: err})
		return err
	}
	if !c.out.knowsLeader {
		c.out.knowsLeader, c.out.leads = true, c.s.leader() == c.s.name
	}
	c.s.metrics.ReadDone(r.info, c.out.leads)
	// Before the response is sent, so that a sequential read that follows it can't get an older state.
	c.show(r.info.Zxid)
	if err := c.appendFound(r, o); err != nil {
		return err
	}
	c.s.metrics.SampleRead(o, c.who().Client)
	return nil
}

// found has results that are reused, because they are large.
var found = sync.Pool{New: func() any { return new(op.Result) }}

// appendFound executes the read and appends the result or the error. If there isn't enough memory for a large result,
// that is the error.
func (c *conn) appendFound(r *request, o op.Op) *op.Error {
	res := found.Get().(*op.Result)
	err := c.appendLarge(handler.Listed(r.view, o), func() int {
		*res = r.view.Read(o, c.who().Auth)
		return handler.ResultBytes(res)
	}, func() {
		c.appendReply(r, r.info, res)
	})
	if err == nil {
		err = res.Err
	} else {
		c.appendReply(r, op.ReadInfo{}, &op.Result{Err: err})
	}
	*res = op.Result{}
	found.Put(res)
	return err
}
