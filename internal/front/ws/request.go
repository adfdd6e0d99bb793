package ws

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/internal/front/audit"
	"github.com/coord-kv/coord/internal/front/frontend"
	"github.com/coord-kv/coord/internal/front/handler"
	"github.com/coord-kv/coord/internal/front/metrics"
	"github.com/coord-kv/coord/internal/front/rest/bind"
	"github.com/coord-kv/coord/internal/front/rest/problem"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// The reader starts requests, and the writer answers them.

// handle processes one frame. It returns false if the connection is ending.
func (c *conn) handle(m *message, f any) bool {
	hello, isHello := f.(*frame.Hello)
	switch {
	case isHello == c.read.greeted:
		why := "the first message must be hello"
		if isHello {
			why = "hello was already sent"
		}
		c.fail(frame.CloseProtocol, op.Errorf(op.BadRequest, "%s", why))
		return false
	case isHello:
		return c.hello(hello)
	}
	if ping, ok := f.(*frame.Ping); ok {
		return c.ping(ping.ID)
	}
	if f, ok := f.(*frame.Read); ok && c.readNow(f) {
		return true
	}
	r := c.begin(m, f)
	if r == nil {
		return false
	}
	switch f := f.(type) {
	case *frame.Write:
		c.startWrite(r, f)
	case *frame.Read:
		c.startRead(r, f)
	case *frame.Watch:
		c.startWatch(r, f)
	case *frame.Await:
		c.startAwait(r, f)
	case *frame.Unwatch:
		c.unwatch(r, f.Watch)
	case *frame.Bye:
		c.bye(r)
	case *recipeRequest:
		c.startRecipe(r, f)
	}
	return true
}

func requestID(f any) uint64 {
	switch f := f.(type) {
	case *recipeRequest:
		return f.id
	case *frame.Write:
		return f.ID
	case *frame.Read:
		return f.ID
	case *frame.Watch:
		return f.ID
	case *frame.Await:
		return f.ID
	case *frame.Unwatch:
		return f.ID
	case *frame.Bye:
		return f.ID
	}
	return 0
}

// begin adds a request. While there are too many, it waits and the reader reads nothing, so the client is slowed down
// by its socket. It returns nil if the connection is ending.
func (c *conn) begin(m *message, f any) *request {
	r := &request{frame: f, start: c.arrived(), msg: m, bytes: weight(f, m.bytes)}
	id := requestID(f)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.awaitRoom(func() bool {
		return c.count >= c.s.limits.ConnRequests || c.held >= maxHeldBytes || !c.enterActiveLocked(r)
	})
	switch {
	case c.ending != nil:
		c.leaveActiveLocked(r)
		return nil
	case !c.isFreeLocked(id):
		c.leaveActiveLocked(r)
		err := op.Errorf(op.BadRequest, "invalid id %d: use a number above 0 that no open request or watch has", id)
		c.endLocked(failure(frame.CloseProtocol, err))
		return nil
	}
	if c.pending == nil {
		c.pending = make(map[uint64]*request)
	}
	c.pending[id] = r
	c.sweep.next.Store(0)
	c.count++
	c.held += r.bytes
	m.refs.Add(1)
	c.s.metrics.RequestBegan(metrics.WebSocket)
	return r
}

// enterActiveLocked counts a request that doesn't wait for a lock or a change, and reports whether the client may have
// another one. Each connection may always have one, so it continues to work, slowly, after the client has used up its
// share.
func (c *conn) enterActiveLocked(r *request) bool {
	if c.active > 0 {
		if !c.s.frontend.Pipelined.TryTake(c.who().Client, 1) {
			return false
		}
		r.shared = true
	}
	r.active = true
	c.active++
	return true
}

// leaveActiveLocked is the opposite of enterActiveLocked. It may be called more than once.
func (c *conn) leaveActiveLocked(r *request) {
	if r.active {
		r.active = false
		c.active--
	}
	if r.shared {
		r.shared = false
		c.s.frontend.Pipelined.Give(c.who().Client, 1)
	}
}

// isFreeLocked reports whether a new request may use the id.
func (c *conn) isFreeLocked(id uint64) bool {
	_, used := c.pending[id]
	_, watched := c.watches[id]
	return id != 0 && !used && !watched
}

// weight returns how much a request counts in conn.held: the size of its message, or of the expected answer if that
// is much larger.
func weight(f any, bytes int64) int64 {
	w, ok := f.(*frame.Write)
	if !ok || w.Seq != 0 || w.Key != "" { // a write with a stored result, which is short
		return bytes
	}
	t, ok := w.Op.(*op.Txn)
	if ok && slices.ContainsFunc(slices.Concat(t.Then, t.Else), func(o op.Op) bool { return isRead(o.Verb()) }) {
		return max(bytes, maxHeldBytes/2)
	}
	return bytes
}

// refuse answers an invalid request.
func (c *conn) refuse(id uint64, name string, err error) {
	r := &request{frame: &frame.Unwatch{ID: id}, start: c.s.uptime(), err: &refusal{id, name, err}}
	c.mu.Lock()
	c.awaitRoom(func() bool { return c.count >= c.s.limits.ConnRequests })
	c.count++
	c.answerLocked(r)
	c.mu.Unlock()
}

// finish passes a request to the writer. It must not block, because the goroutine that drives the member calls it.
func (c *conn) finish(r *request) {
	c.mu.Lock()
	c.finishLocked(r)
	c.mu.Unlock()
}

// finishLocked is like finish, but is called with mu held.
func (c *conn) finishLocked(r *request) {
	id := requestID(r.frame)
	if c.pending[id] != r { // it was given up
		return
	}
	delete(c.pending, id)
	c.answerLocked(r)
}

// answerLocked passes a request that is no longer pending to the writer.
func (c *conn) answerLocked(r *request) {
	c.done = append(c.done, r)
	c.signal()
}

func (c *conn) finishWith(r *request, err error) {
	r.err = err
	c.finish(r)
}

// abandonable stores how to give up a request.
func (c *conn) abandonable(r *request, abandon func() bool) {
	c.mu.Lock()
	r.abandon = abandon
	c.mu.Unlock()
}

// giveUp answers the requests that have reached the request timeout. The outcome is refused if they can't take effect
// any more, otherwise unknown.
func (c *conn) giveUp(now time.Duration) {
	c.mu.Lock()
	var late []*request
	for id, r := range c.pending {
		if now-r.start > c.s.limits.RequestTimeout && r.abandon != nil {
			late = append(late, r)
			delete(c.pending, id)
		}
	}
	c.mu.Unlock()
	slices.SortFunc(late, func(a, b *request) int { return cmp.Compare(requestID(a.frame), requestID(b.frame)) })
	for _, r := range late {
		c.answerGivenUp(r)
	}
}

// answerGivenUp gives up a request that is no longer pending, and answers it.
func (c *conn) answerGivenUp(r *request) {
	g := r.withoutAnswer()
	g.err = c.tooLate(g, r.abandon())
	c.mu.Lock()
	c.answerLocked(g)
	c.mu.Unlock()
}

// endable reports whether a client can end the request with unwatch. That applies to writes without a sequence number,
// because there must be no gap in these numbers.
func (r *request) endable() bool {
	if r == nil || r.abandon == nil {
		return false
	}
	w, ok := r.frame.(*frame.Write)
	return ok && w.Seq == 0
}

// withoutAnswer returns a copy of the request for another answer. The backend may still set the result of the original,
// which is then ignored.
func (r *request) withoutAnswer() *request {
	return &request{
		frame: r.frame, op: r.op, start: r.start, parked: r.parked, active: r.active, shared: r.shared, msg: r.msg, bytes: r.bytes,
		repeat: r.repeat, watch: r.watch, audit: r.audit,
	}
}

func (c *conn) tooLate(r *request, surely bool) *op.Error {
	_, isWrite := r.frame.(*frame.Write)
	switch {
	case !isWrite:
		return op.Errorf(op.Timeout, "no state was fresh enough before the timeout")
	case !surely:
		return &op.Error{Code: op.OutcomeUnknown, Outcome: op.Unknown, Detail: "no answer before the timeout"}
	case c.s.leader() == "":
		return op.Errorf(op.NoLeader, "no leader was elected before the timeout; a majority of the members must be up and connected")
	}
	return op.Errorf(op.NoQuorum, "the leader couldn't reach a majority of the members before the timeout")
}

// abandonAll gives up all requests after the connection and its writer have ended. It returns those that the audit log
// still needs.
func (c *conn) abandonAll() (audited []*request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.pending {
		if r.abandon != nil {
			r.abandon()
		}
		if r.audit != nil {
			audited = append(audited, &request{audit: r.audit, err: &op.Error{Code: op.OutcomeUnknown, Outcome: op.Unknown}})
		}
		c.leaveActiveLocked(r)
		r.drop()
	}
	for _, r := range c.done {
		if r.audit != nil {
			audited = append(audited, r)
		}
		c.leaveActiveLocked(r)
		r.drop()
	}
	c.pending, c.done, c.direct = nil, nil, nil
	return audited
}

// drop releases what a request uses. A request that couldn't be decoded uses nothing. r must not be used afterwards.
func (r *request) drop() {
	if _, ok := r.frame.(*frame.Pong); ok {
		pongs.Put(r)
		return
	}
	if r.ended != nil {
		r.ended.close()
	}
	if r.msg != nil {
		r.msg.release()
		r.msg.c.s.metrics.RequestEnded(metrics.WebSocket)
	}
}

func (c *conn) startWrite(r *request, w *frame.Write) {
	if err := c.checkWrite(w); err != nil {
		c.finishWith(r, err)
		return
	}
	r.op = w.Op
	req := &op.Request{Session: c.session.ID(), Op: w.Op}
	switch {
	case w.Seq != 0:
		req.Seq, req.Ack, req.Epoch = w.Seq, w.Ack, c.session.Epoch()
		r.repeat = w.Seq <= c.session.seq
	case w.Key != "":
		req.Key = idempotencyKey(frontend.Principal(c.session.ID(), c.who().Auth), w)
		r.repeat = true // this member can't know whether the key was used before
	}
	if err := c.s.guard.Throttle(c.who()); err != nil {
		c.finishWith(r, err)
		return
	}
	c.session.seq = max(c.session.seq, w.Seq)
	c.doLater(r, req)
}

// doLater submits a write, which is answered when it was decided.
func (c *conn) doLater(r *request, req *op.Request) {
	c.read.handed, r.audit = true, c.s.guard.Begin(c.who(), req)
	c.abandonable(r, c.s.backend.DoLater(req, func(res *op.Result) {
		r.res = res
		c.finish(r)
	}))
}

func idempotencyKey(principal string, w *frame.Write) *op.Key {
	k := &op.Key{Principal: principal, Key: w.Key}
	sum := sha256.Sum256(op.AppendOp([]byte("ws"), w.Op)) // the prefix separates these hashes from those of the HTTP API
	copy(k.Hash[:], sum[:])
	return k
}

// checkWrite refuses invalid writes. A client can't send Attach, because hello does that.
func (c *conn) checkWrite(w *frame.Write) error {
	verb := w.Op.Verb()
	if x, ok := w.Op.(*op.SetTimeout); ok && x.Session == 0 {
		x.Session = c.session.ID()
	}
	switch {
	case verb.Internal() || verb == op.VerbAttach || isRead(verb):
		return op.Errorf(op.BadRequest, "%s is not a write", verb)
	case verb.Administrative():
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

// answer sends the answer of a request.
func (c *conn) answer(r *request) error {
	defer r.drop()
	c.appendDone(r)
	c.mu.Lock()
	c.leaveActiveLocked(r)
	if !r.parked {
		c.count--
		c.held -= r.bytes
	}
	c.room.Signal()
	c.mu.Unlock()
	return c.appended()
}

// appendDone appends the answer, and records the request in the metrics.
func (c *conn) appendDone(r *request) {
	from := len(c.write.buf)
	verb, err := c.appendAnswer(r)
	code := op.OK
	if c.s.guard.Count(c.who()); err != nil {
		e := problem.Of(err).What
		code = e.Code
		c.s.guard.Failed(c.who(), audit.Action{Op: verb}, e)
	}
	// Several short answers that are sent together share one reading of the clock.
	if c.write.at == 0 || len(c.write.buf)-from > shortAnswer {
		c.write.at = c.s.uptime()
	}
	c.s.metrics.RequestDone(metrics.WebSocket, verb, code, max(0, c.write.at-r.start))
}

// appendAnswer appends the answer, and returns the operation and the error for the metrics.
func (c *conn) appendAnswer(r *request) (verb string, err error) {
	if refused, ok := errors.AsType[*refusal](r.err); ok {
		c.write.buf = c.codec.appendFailed(c.write.buf, refused.id, refused.err)
		return cmp.Or(refused.op, "none"), refused.err
	}
	switch f := r.frame.(type) {
	case *frame.Write:
		return f.Op.Verb().String(), c.appendWritten(r)
	case *frame.Read:
		return f.Op.Verb().String(), c.appendRead(r, f.Op)
	case *frame.Watch:
		return "watch", c.appendWatching(r, f)
	case *frame.Await:
		return "await", c.appendAwaited(r, f)
	case *frame.Unwatch:
		return "unwatch", c.appendUnwatched(r)
	case *frame.Bye:
		c.end(ending{code: websocket.CloseNormalClosure})
		return "bye", c.appendWritten(r)
	case *recipeRequest:
		if r.err != nil {
			c.write.buf = c.codec.appendFailed(c.write.buf, f.id, r.err)
		} else {
			c.write.buf = appendForm(c.write.buf, f.id, r.form)
		}
		return f.verb, r.err
	case *frame.Pong:
		c.write.buf = c.codec.append(c.write.buf, f)
		return "ping", nil
	}
	panic("api: unknown type of request")
}

// result returns the result of a write that is finished.
func (r *request) result() *op.Result {
	if r.err != nil {
		return &op.Result{Err: problem.Of(handler.ReadError(r.err)).What}
	}
	return r.res
}

func (c *conn) appendWritten(r *request) error {
	res := r.result()
	r.audit.End(res)
	if res.Err != nil && r.repeat && res.Err.Outcome == op.Refused {
		e := *res.Err // an earlier copy may have taken effect
		e.Outcome = op.Unknown
		res = &op.Result{Zxid: res.Zxid, Err: &e}
	}
	c.show(res.Zxid)
	c.appendReply(r, op.ReadInfo{Zxid: res.Zxid}, res)
	if res.Err != nil {
		return res.Err
	}
	return nil
}

func (c *conn) appendReply(r *request, info op.ReadInfo, res *op.Result) {
	reply := &c.write.reply
	*reply = frame.Reply{ID: requestID(r.frame), Info: info, Result: res}
	c.write.buf = c.codec.appendReply(c.write.buf, r.op, reply)
	*reply = frame.Reply{}
}
