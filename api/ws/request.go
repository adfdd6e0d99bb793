package ws

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/frontend/access"
	"github.com/coord-kv/coord/internal/frontend/audit"
	"github.com/coord-kv/coord/internal/frontend/metrics"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// requests is the part of a connection that has the requests in progress. The reader starts them, and the sender answers them. It is
// guarded by conn.mu.
type requests struct {
	pending map[uint64]*request // those without a result, by id; nil before the first one
	count   int                 // number of requests that aren't answered yet
	active  int                 // number of those that don't wait for a lock or a change, without pings
	held    int64               // total size of their messages
}

// isPending reports whether r has neither got its result nor been given up.
func (q *requests) isPending(r *request) bool { return q.pending[requestID(r.frame)] == r }

// settle ends the wait for the result of r, and reports whether r was still pending. The caller must then answer r.
func (q *requests) settle(r *request) bool {
	pending := q.isPending(r)
	if pending {
		delete(q.pending, requestID(r.frame))
	}
	return pending
}

// request is a request in progress.
type request struct {
	frame      any   // frame.Frame or *recipeRequest
	op         op.Op // of a read or write
	start      time.Duration
	msg        *message
	bytes      int64              // counted in requests.held
	repeat     bool               // the request may be a retry, so an earlier copy may have taken effect
	seq        uint64             // of a write that was submitted; otherwise 0
	abandon    func() bool        // gives the request up; guarded by conn.mu; nil if it can't be given up
	watch      *subscription      // the watch to start
	parked     bool               // an await that has waited; it no longer counts in requests.count
	active     bool               // counts in requests.active
	shared     bool               // counts as one of the client's pipelined requests
	audit      *access.Write      // nil if the audit log needs no record
	ended      *subscription      // the watch that this request ends
	submit     frontend.Submitter // of a write; it stays when the request is reused
	room       *frontend.Room     // for the response to a write
	roomPassed bool               // to the output, which releases it

	res  *op.Result
	view *fsm.View
	info op.ReadInfo
	form any // response to a recipeRequest
	err  error
}

// isFullLocked reports whether the connection has as many requests as it may.
func (c *conn) isFullLocked() bool { return c.requests.count >= c.s.limits.ConnRequests }

// awaitRoom waits while full returns true and the connection isn't ending. Only the reader calls it, with mu held.
func (c *conn) awaitRoom(full func() bool) {
	if c.ending != nil || !full() {
		return
	}
	// Only responses make room. So the reader first drives the member and gives up its turn, or it would wait for itself.
	c.mu.Unlock()
	c.pause()
	c.mu.Lock()
	for c.ending == nil && full() {
		c.room.Wait()
	}
}

// awaitIdle waits until no request is in progress. A short message is read even if its client has used up its share of the
// memory, but only one at a time on each connection.
func (c *conn) awaitIdle() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.awaitRoom(func() bool { return c.requests.active > 0 })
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
	r := c.s.newRequest(f)
	r.frame = f
	r.start = c.arrived()
	r.msg = m
	r.bytes = weight(f, m.bytes)
	id := requestID(f)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.awaitRoom(func() bool {
		// enterActiveLocked comes last, because it takes a place when it succeeds.
		return c.isFullLocked() || c.requests.held >= maxHeldBytes || !c.enterActiveLocked(r)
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
	if c.requests.pending == nil {
		c.requests.pending = make(map[uint64]*request)
	}
	c.requests.pending[id] = r
	// The request has no timer. The sweep enforces its timeout.
	c.sweep.soon()
	c.requests.count++
	c.requests.held += r.bytes
	m.refs.Add(1)
	c.s.metrics.RequestBegan(metrics.WebSocket)
	return r
}

// enterActiveLocked counts a request that doesn't wait for a lock or a change, and reports whether the client may have
// another one. Each connection may always have one, so it continues to work, slowly, after the client has used up its
// share.
func (c *conn) enterActiveLocked(r *request) bool {
	if c.requests.active > 0 {
		if !c.s.frontend.Pipelined.TryTake(c.who().Client, 1) {
			return false
		}
		r.shared = true
	}
	r.active = true
	c.requests.active++
	return true
}

// leaveActiveLocked is the opposite of enterActiveLocked. It may be called more than once.
func (c *conn) leaveActiveLocked(r *request) {
	if r.active {
		r.active = false
		c.requests.active--
	}
	if r.shared {
		r.shared = false
		c.s.frontend.Pipelined.Give(c.who().Client, 1)
	}
}

// isFreeLocked reports whether a new request may use the id.
func (c *conn) isFreeLocked(id uint64) bool {
	_, used := c.requests.pending[id]
	return id != 0 && !used && c.watches.byID[id] == nil
}

// weight returns how much a request counts in requests.held: the size of its message, or of the expected response if that
// is much larger.
func weight(f any, bytes int64) int64 {
	w, ok := f.(*frame.Write)
	if !ok || w.Seq != 0 || w.Key != "" { // a write with a stored result, which is short
		return bytes
	}
	t, ok := w.Op.(*op.Txn)
	if ok && hasRead(t) {
		return max(bytes, maxHeldBytes/2)
	}
	return bytes
}

// refuse answers an invalid request.
func (c *conn) refuse(why *refusal) {
	// The frame only carries the id: appendAnswer finds the refusal first.
	r := &request{frame: &frame.Unwatch{ID: why.id}, start: c.s.uptime(), err: why}
	c.mu.Lock()
	// Refusals count as requests, so a client that sends invalid ones and doesn't read is slowed down too.
	c.awaitRoom(c.isFullLocked)
	c.requests.count++
	c.queueAnswerLocked(r)
	c.mu.Unlock()
}

// finish passes a request to the sender. It must not block, because the goroutine that drives the member calls it.
func (c *conn) finish(r *request) {
	c.mu.Lock()
	c.finishLocked(r)
	c.mu.Unlock()
}

// finishLocked is like finish, but is called with mu held.
func (c *conn) finishLocked(r *request) {
	// Otherwise it was given up, and has a response already.
	if c.requests.settle(r) {
		c.queueAnswerLocked(r)
	}
}

// releaseMessage releases what the request's message uses.
func (c *conn) releaseMessage(r *request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.releaseMessageLocked(r)
}

// releaseMessageLocked is like releaseMessage, but is called with mu held.
func (c *conn) releaseMessageLocked(r *request) {
	c.requests.held -= r.bytes
	r.bytes = 0
	c.leaveActiveLocked(r)
	c.room.Signal()
	r.leaveMessage()
}

// leaveMessage ends the request's reference to its message.
func (r *request) leaveMessage() {
	r.msg.release()
	// drop releases r.msg later, and gets an empty one for that.
	r.msg = &message{c: r.msg.c}
	r.msg.refs.Store(1)
}

// park releases what the request holds, except its place as a watch, and removes its timeout. It returns false if the
// request was given up.
func (c *conn) park(r *request) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.requests.isPending(r) {
		return false
	}
	r.abandon, r.parked = nil, true
	c.requests.count--
	c.releaseMessageLocked(r)
	return true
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
// any more, otherwise unknown. If stale isn't nil, it is the error of those that are refused.
func (c *conn) giveUp(now time.Duration, stale *op.Error) {
	c.mu.Lock()
	var late []*request
	for id, r := range c.requests.pending {
		// A request without abandon has no timeout: a parked await, or a recipe, which has its own.
		if now-r.start > c.s.limits.RequestTimeout && r.abandon != nil {
			late = append(late, r)
			delete(c.requests.pending, id)
		}
	}
	c.mu.Unlock()
	slices.SortFunc(late, func(a, b *request) int { return cmp.Compare(requestID(a.frame), requestID(b.frame)) })
	for _, r := range late {
		c.answerGivenUp(r, stale)
	}
}

// answerGivenUp gives up a request that is no longer pending, and answers it.
func (c *conn) answerGivenUp(r *request, stale *op.Error) {
	g := r.withoutAnswer()
	// abandon tells whether a write can still take effect.
	g.err = c.tooLate(g, r.abandon(), stale)
	c.mu.Lock()
	c.queueAnswerLocked(g)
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

// withoutAnswer returns a copy of the request for another response. The backend may still set the result of the original,
// which is then ignored.
func (r *request) withoutAnswer() *request {
	return &request{
		frame: r.frame, op: r.op, start: r.start, parked: r.parked, active: r.active, shared: r.shared, msg: r.msg, bytes: r.bytes,
		repeat: r.repeat, seq: r.seq, watch: r.watch, audit: r.audit, room: r.room,
	}
}

func (c *conn) tooLate(r *request, surely bool, stale *op.Error) *op.Error {
	_, isWrite := r.frame.(*frame.Write)
	switch {
	// A write that may take effect must get outcome_unknown, even on a stale member. Its client would repeat it otherwise.
	case stale != nil && (surely || !isWrite):
		return stale
	case !isWrite:
		return op.Errorf(op.Timeout, "no state was fresh enough before the timeout")
	case !surely:
		return &op.Error{Code: op.OutcomeUnknown, Outcome: op.Unknown, Detail: "no response before the timeout"}
	case c.s.leader() == "":
		return op.Errorf(op.NoLeader, "no leader was elected before the timeout; a majority of the members must be up and connected")
	}
	return op.Errorf(op.NoQuorum, "the leader couldn't reach a majority of the members before the timeout")
}

// abandonAll gives up all requests after the output was closed. It returns those that the audit log still needs.
func (c *conn) abandonAll() (audited []*request) {
	c.mu.Lock()
	var all []*request
	for _, r := range c.requests.pending {
		if r.abandon != nil {
			r.abandon()
		}
		g := r.withoutAnswer()
		g.err = &op.Error{Code: op.OutcomeUnknown, Outcome: op.Unknown}
		all = append(all, g)
	}
	all, c.requests.pending = append(all, c.out.discard()...), nil
	for _, r := range all {
		c.leaveActiveLocked(r)
	}
	c.mu.Unlock()
	for _, r := range all {
		if r.audit != nil {
			audited = append(audited, r)
		}
		r.drop() // may lock the history
	}
	return audited
}

// drop releases what a request uses. A request that couldn't be decoded uses nothing. r must not be used afterwards.
func (r *request) drop() {
	if _, ok := r.frame.(*frame.Pong); ok {
		pongs.Put(r)
		return
	}
	if !r.roomPassed {
		r.room.Release()
	}
	if r.ended != nil {
		r.ended.close()
	}
	if r.msg != nil {
		r.msg.release()
		r.msg.c.s.metrics.RequestEnded(metrics.WebSocket)
	}
}

// answer sends the response of a request.
func (c *conn) answer(r *request) error {
	spent := false
	defer func() {
		r.drop()
		if spent {
			c.s.reuse(r)
		}
	}()
	c.appendDone(r)
	c.mu.Lock()
	spent = r.isSpentLocked()
	c.leaveActiveLocked(r)
	// park has done this for an await.
	if !r.parked {
		c.requests.count--
		c.requests.held -= r.bytes
	}
	c.room.Signal()
	c.mu.Unlock()
	return c.appended()
}

// appendDone appends the response, and records the request in the metrics.
func (c *conn) appendDone(r *request) {
	from := len(c.out.buf)
	verb, err := c.appendAnswer(r)
	code := op.OK
	c.s.guard.Count(c.who())
	if err != nil {
		e := problem.Of(err).What
		code = e.Code
		c.s.guard.Failed(c.who(), audit.Action{Op: verb}, e)
	}
	switch f := r.frame.(type) {
	case *frame.Write:
		c.s.metrics.SampleWrites(&c.who().Caller, access.Writes(f.Op), code)
	case *recipeRequest:
		c.s.metrics.SampleWrites(&c.who().Caller, 1, code)
	}
	// Several short responses that are sent together share one reading of the clock.
	if c.out.at == 0 || len(c.out.buf)-from > shortAnswer {
		c.out.at = c.s.uptime()
	}
	c.s.metrics.RequestDone(metrics.WebSocket, verb, code, max(0, c.out.at-r.start))
}

// appendAnswer appends the response, and returns the operation and the error for the metrics.
func (c *conn) appendAnswer(r *request) (verb string, err error) {
	if refused, ok := errors.AsType[*refusal](r.err); ok {
		if refused.asReply {
			c.out.buf = c.codec.append(c.out.buf, &frame.Reply{ID: refused.id, Result: &op.Result{Err: problem.Of(refused.err).What}})
		} else {
			c.out.buf = c.codec.appendFailed(c.out.buf, refused.id, refused.err)
		}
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
			c.out.buf = c.codec.appendFailed(c.out.buf, f.id, c.explain(r.err))
		} else {
			c.out.buf = appendForm(c.out.buf, f.id, r.form)
		}
		return f.verb, r.err
	case *frame.Pong:
		c.out.buf = c.codec.append(c.out.buf, f)
		return "ping", nil
	}
	panic("ws: unknown type of request")
}

// explain adds the caller and the missing permission to a denied error.
func (c *conn) explain(err error) error {
	told := *problem.Of(err)
	if told.What.Code != op.Denied {
		return err
	}
	told.What = c.s.guard.Explain(c.who(), told.What)
	return &told
}

func (c *conn) appendReply(r *request, info op.ReadInfo, res *op.Result) {
	if told := c.s.guard.Explain(c.who(), res.Err); told != res.Err {
		res = new(*res)
		res.Err = told
	}

	reply := &c.out.reply
	*reply = frame.Reply{ID: requestID(r.frame), Info: info, Result: res}
	c.out.buf = c.codec.appendReply(c.out.buf, r.op, reply)
	*reply = frame.Reply{}
}
