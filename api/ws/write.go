package ws

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"strings"

	"github.com/coord-kv/coord/api/bind"
	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/frontend/access"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/internal/protocol/support"
	"github.com/coord-kv/coord/op"
)

func (c *conn) startWrite(r *request, w *frame.Write) {
	if err := c.checkWrite(w); err != nil {
		c.finishWith(r, err)
		return
	}
	r.op = w.Op
	req := op.Request{Session: c.session.ID(), Op: w.Op}
	switch {
	case w.Seq != 0:
		req.Seq = w.Seq
		req.Ack = w.Ack
		req.Epoch = c.session.Epoch()
		r.repeat = c.session.seq.repeats(w.Seq)
	case w.Key != "":
		req.Key = c.idempotencyKey(frontend.Principal(c.session.ID(), c.who().Auth), w)
		r.repeat = true // this member can't know whether the key was used before
		if err := c.s.guard.CheckKey(c.who(), req.Key, w.Op); err != nil {
			c.finishWith(r, err)
			return
		}
	}
	bytes := access.Bytes(w.Op)
	overRate := c.throttle(w, bytes)
	if overRate != nil && !c.passesRate(w) {
		c.session.seq.refuse(w.Seq, overRate)
		c.finishWith(r, overRate)
		return
	}
	if !r.repeat && handler.SeemsTooLarge(c.s.backend, w.Op) {
		c.viewLater(r, op.ReadOptions{Level: op.Linearizable}) // result refuses it
		return
	}
	if overRate == nil {
		c.s.guard.Charge(c.who(), access.Writes(w.Op))
		c.s.guard.ChargeBytes(c.who(), bytes)
	}
	// After Throttle: a number that was refused here has reached no leader, so its retry is no repetition.
	if w.Seq != 0 {
		r.seq = w.Seq
		c.session.seq.submit(w.Seq)
	}
	c.doLater(r, req)
}

// throttle returns an error if a write exceeds the rate or the byte rate of its account.
func (c *conn) throttle(w *frame.Write, bytes int) error {
	// Behind a refused number, it would use up the byte rate only to get out_of_order.
	if err := c.session.seq.refusalBefore(w.Seq); err != nil && bytes > access.LargeWrite {
		return err
	}

	if err := c.s.guard.CheckBytes(c.who(), bytes); err != nil {
		return err
	}
	return c.s.guard.Throttle(c.who())
}

// passesRate reports whether w finishes work, or only fetches a response after a reconnect. A
// client can't go on without that response.
func (c *conn) passesRate(w *frame.Write) bool {
	decided := w.Seq != 0 && w.Seq <= c.session.seq.used.Load()
	return decided || c.s.guard.Finishes(c.who(), c.session.ID(), w.Op, nil)
}

// doLater submits a write, which is answered when it was decided. It has no effect once the session has moved.
func (c *conn) doLater(r *request, req op.Request) {
	if req.Seq == 0 && req.Session != 0 {
		req.Epoch = c.session.Epoch()
	}
	c.in.handed, r.audit = true, c.s.guard.Begin(c.who(), &req)

	if !c.reserveRoom(r, &req) {
		c.doWithRoom(r, req)
		return
	}

	if r.submit == nil {
		r.submit = c.s.backend.NewSubmitter(r.decided)
	}
	c.abandonable(r, r.submit(req))
}

// decided takes the result of a write.
func (r *request) decided(res *op.Result) {
	r.res = res
	r.msg.c.finish(r)
}

// newRequest returns an empty request for a frame. A write gets one that has served an earlier write, if there is any.
func (s *Server) newRequest(f any) *request {
	if _, ok := f.(*frame.Write); ok {
		if r, ok := s.spareWrites.Get().(*request); ok {
			return r
		}
	}
	return new(request)
}

// isSpentLocked reports whether the backend and the reader are done with an answered write. That never applies to one that was
// given up, because a copy without submit is answered in its place.
func (r *request) isSpentLocked() bool {
	_, isWrite := r.frame.(*frame.Write)
	// The result can arrive before submit has returned. abandon is set after that, so it shows that the reader is done.
	return isWrite && r.submit != nil && r.abandon != nil
}

// reuse keeps the memory of a spent write for a later one.
func (s *Server) reuse(r *request) {
	r.frame.(*frame.Write).Release()
	*r = request{submit: r.submit}
	s.spareWrites.Put(r)
}

func (c *conn) idempotencyKey(principal string, w *frame.Write) *op.Key {
	k, o := &op.Key{Principal: principal, Key: w.Key}, w.Op
	if x, ok := o.(*op.Txn); ok {
		o = &op.Txn{If: withoutTokens(x.If), Then: withoutTokens(x.Then), Else: withoutTokens(x.Else)}
	}
	sum := sha256.Sum256(op.AppendOp([]byte("ws"), o)) // the prefix separates these hashes from those of the HTTP API
	copy(k.Hash[:], sum[:])
	return k
}

// withoutTokens returns a copy of ops in which all fencing tokens are 0.
func withoutTokens(ops []op.Op) []op.Op {
	ops = slices.Clone(ops)
	for i, o := range ops {
		switch x := o.(type) {
		case *op.Holder:
			ops[i] = &op.Holder{Dir: x.Dir, Rule: x.Rule}
		case *op.Term:
			ops[i] = &op.Term{Dir: x.Dir}
		}
	}
	return ops
}

// checkWrite refuses invalid writes. A client can't send Attach, because hello does that.
func (c *conn) checkWrite(w *frame.Write) error {
	verb := w.Op.Verb()
	if x, ok := w.Op.(*op.SetTimeout); ok && x.Session == 0 {
		x.Session = c.session.ID()
	}
	if err := support.CheckWrite(w.Op, c.s.guard.StateVersion()); err != nil {
		return err
	}
	switch {
	case verb.Internal() || verb == op.VerbAttach || verb == op.VerbAdopt || verb == op.VerbWithdraw || verb.Reads():
		return op.Errorf(op.BadRequest, "%s is not a write", verb)
	case verb == op.VerbOpenZooKeeperSession:
		return op.Errorf(op.Unsupported, "%s is only available on the ZooKeeper port", verb)
	case verb.Administrative() || verb == op.VerbClearHistory:
		return op.Errorf(op.Unsupported, "%s is only available over HTTP", verb)
	case w.Seq != 0 && c.session.ID() == 0:
		return op.Errorf(op.BadRequest, "a sequence number belongs to a session, and this connection has none")
	case verb == op.VerbSetTimeout && c.session.ID() == 0:
		return op.Errorf(op.NoSession, "this connection has no session whose timeout it could change")
	case w.Seq != 0 && w.Key != "":
		return op.Errorf(op.BadRequest, "a request has a sequence number or an idempotency key, not both")
	case !validKey(w.Key):
		return op.Errorf(op.BadRequest, "an idempotency key has at most %d visible ASCII characters", bind.MaxKeyBytes)
	}
	return nil
}

func validKey(key string) bool {
	return len(key) <= bind.MaxKeyBytes && !strings.ContainsFunc(key, func(r rune) bool { return r <= ' ' || r >= 0x7f })
}

// result returns the result of a write that is finished.
func (r *request) result() *op.Result {
	if r.err != nil {
		return &op.Result{Err: problem.Of(handler.ReadError(r.err)).What}
	}
	if r.view != nil {
		raised := op.Errorf(op.Overloaded, "this member has only just applied a higher limit data_bytes; send the request again")
		return &op.Result{Err: cmp.Or(handler.CheckData(r.view, r.op), raised)}
	}
	return r.res
}

func (c *conn) appendWritten(r *request) error {
	res := r.result()
	r.audit.End(res)
	if r.seq != 0 {
		c.session.seq.answer(r.seq, res.Err)
	}
	res = handler.NameLimit(c.s.backend, c.who(), r.op, res)
	if res.Err != nil && r.repeat && res.Err.Outcome == op.Refused {
		e := *res.Err // an earlier copy may have taken effect
		e.Outcome = op.Unknown
		res = &op.Result{Zxid: res.Zxid, Err: &e}
	}
	c.show(res.Zxid)
	if err := c.appendDecided(r, res); err != nil {
		return err
	}
	return nil
}
