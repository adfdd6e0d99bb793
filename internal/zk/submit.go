package zk

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/coord-kv/coord/internal/base/memory"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/frontend/access"
	"github.com/coord-kv/coord/internal/frontend/metrics"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// write is a request that goes through the log.
type write struct {
	request
	conn      *conn
	verb      op.Verb
	parts     []jute.Opcode  // of a multi
	frame     *memory.Buffer // the data in req refers to it
	req       op.Request
	set       op.Set    // req.Op of a setData
	failure   *op.Error // if not nil, this is the response, and req is empty
	body      reservation
	overtaker *overtaker // nil unless a read waits just before the write
	audit     *access.Write
	abandon   func() bool
	res       atomic.Pointer[op.Result]

	// These stay when the write is reused.
	submit, submitOvertaker frontend.Submitter
}

// newWrite returns an empty write.
func (c *conn) newWrite(q request) *write {
	w, _ := c.s.spareWrites.Get().(*write)
	if w == nil {
		w = new(write)
		w.submit = c.s.Member.NewSubmitter(w.decided)
	}
	w.conn, w.request = c, q
	return w
}

// reuse keeps the memory of an answered write for a later one.
func (s *Server) reuse(w *write) {
	w.frame.Release()
	*w = write{submit: w.submit, submitOvertaker: w.submitOvertaker}
	s.spareWrites.Put(w)
}

// fail gives a write a response without the state machine. An empty transaction keeps its place, and takes a zxid as in ZooKeeper.
func (w *write) fail(err *op.Error) { w.failure, w.req.Op = err, new(op.Txn) }

// enqueueWrite submits a write, which takes over body.
func (c *conn) enqueueWrite(w *write, body *reservation) {
	q := &c.queue
	if !w.overRate {
		c.s.Guard.Charge(c.who, access.Writes(w.req.Op))
	}
	w.req.Session = c.id
	w.req.Epoch = c.epoch
	w.req.Seq = q.nextSeq
	q.nextSeq++
	w.audit = c.s.Guard.Begin(c.who, &w.req)
	// Before submit: the member may apply the write at any time after that.
	w.overtaker = c.overtake(w.req.Seq)
	c.submit(w)
	w.body, *body = *body, reservation{}
	q.all = append(q.all, entry{write: w})
	c.s.Metrics.RequestBegan(metrics.ZooKeeper)
}

func (c *conn) submit(w *write) {
	c.queue.undriven = true
	c.queue.submitted.Add(1)
	if w.overtaker == nil {
		w.abandon = w.submit(w.req)
		return
	}
	if w.submitOvertaker == nil {
		w.submitOvertaker = c.s.Member.NewFreezingSubmitter(w.frozen, w.decided)
	}
	w.abandon = w.submitOvertaker(w.req)
}

// decided takes the result of a write. Once that is stored, the owner may reuse the write.
func (w *write) decided(res *op.Result) {
	c := w.conn
	if isRefused(res) {
		c.queue.refused.Store(true) // before the result, after which the owner may reset it
	}
	w.res.Store(res)
	c.queue.decided.Add(1)
	c.wake()
}

func isRefused(res *op.Result) bool { return res.Err != nil && res.Err.Outcome == op.Refused }

func (c *conn) answerWrite(w *write) bool {
	res := w.res.Load()
	switch {
	case res == nil:
		return false
	case w.canRetry(res):
		c.retry()
		return false
	case res.Err != nil && (res.Err.Outcome != op.Decided || res.Err.Code == op.SessionExpired):
		c.finish(reasonOfWrite(res.Err), "error", res.Err.Error()) // clients know this as ConnectionLoss
		return false
	// The notifications up to the write, including its own, precede its response.
	case !c.catchUp(res.Zxid) || !c.notify(res.Zxid) || !c.hasRoom() || !c.countMulti(res):
		return false
	}
	c.reply(w, res)
	if w.opcode == jute.OpCloseSession {
		c.finish(sessionClosed)
	}
	c.endWrite(w)
	c.s.reuse(w)
	return true
}

// countMulti counts a large response to a multi, or makes the connection wait. That is the last
// resort, because the responses to its pings wait too. A delete adds only a few bytes.
func (c *conn) countMulti(res *op.Result) bool {
	n := 0
	for i := range res.Results {
		if part := &res.Results[i]; part.Stat != nil {
			n += lookupFields + len(part.Path)
		}
	}
	cost, r := c.s.pools.AnswerCost(n), &c.out.counted
	if cost == 0 {
		return true
	}

	if r.n == 0 {
		r.client, r.holder = c.who.Client, &c.holds.answers
	}
	if !c.s.pools.Answers.OverdrawFor(r.holder, r.client, cost) {
		return c.hasRoomFor(int(cost), 0)
	}
	r.n += cost
	return true
}

func reasonOfWrite(err *op.Error) *reason {
	switch err.Code {
	case op.SessionExpired:
		return sessionEnded
	case op.Superseded:
		return sessionMoved
	}
	return writeFailed
}

// canRetry reports whether a write is submitted again after this result: as it is, as a failure, or without its sequence number.
func (w *write) canRetry(res *op.Result) bool {
	if !isRefused(res) {
		return false
	}
	switch res.Err.Code {
	case op.OutOfOrder:
		return true
	case op.NoSpace, op.TooLarge:
		return w.failure == nil
	case op.Superseded:
		return w.opcode == jute.OpCloseSession
	}
	return false
}

// retry submits the refused writes again, unless one is still on its way.
//
// The state machine accepts only the next sequence number of a session. At a change of leader, a write can overtake one that was
// lost with the old leader, and is refused as out_of_order. The connection then admits nothing until all its writes have a
// result. Without that pause, every further write of a steady writer would be refused once.
func (c *conn) retry() {
	var all []*write
	for _, e := range slices.Backward(c.queue.waiting()) {
		if e.write == nil {
			continue
		}
		if e.write.res.Load() == nil {
			return
		}
		all = append(all, e.write)
	}
	slices.Reverse(all)
	if i := slices.IndexFunc(all, func(w *write) bool { return !w.canRetry(w.res.Load()) }); i >= 0 {
		all = all[:i] // the connection ends at that one
	} else {
		c.queue.refused.Store(false)
	}
	for _, w := range all {
		switch err := w.res.Swap(nil).Err; err.Code {
		case op.OutOfOrder:
		case op.Superseded: // as in ZooKeeper: kazoo and Curator end a session through its old connection
			w.req.Epoch, w.req.Seq = 0, 0
		default:
			// The later writes wait for this sequence number, so an empty transaction uses it up. The client gets the error.
			w.fail(err)
		}
		c.submit(w)
	}
}

// endWrite records the result of a write, and gives back what it holds.
func (c *conn) endWrite(w *write) {
	res := w.res.Load()
	if w.audit != nil && w.failure != nil {
		res = &op.Result{Err: w.failure}
	}
	w.audit.End(res)

	code := op.OK
	if err := cmp.Or(w.failure, res.Err); err != nil {
		code = err.Code
	}
	c.s.Metrics.SampleWrites(&c.who.Caller, access.Writes(w.req.Op), code)

	w.body.release(c.s.pools.Bodies)
	c.s.Metrics.RequestEnded(metrics.ZooKeeper)
}

// abandonWrite keeps a write of a closed connection from being sent again.
func (c *conn) abandonWrite(w *write) {
	err := &op.Error{Code: op.OutcomeUnknown, Outcome: op.Unknown}
	if w.res.Load() == nil && w.abandon() {
		err = &op.Error{Code: op.Timeout}
	}
	// The real result may arrive at any moment, and is the better one for the audit log.
	w.res.CompareAndSwap(nil, &op.Result{Err: err})
	c.endWrite(w)
	c.done(w.request, w.verb.String(), w.res.Load().Err)
}
