package zk

import (
	"slices"
	"sync/atomic"

	"github.com/coord-kv/coord/internal/front/access"
	"github.com/coord-kv/coord/internal/front/frontend"
	"github.com/coord-kv/coord/internal/front/metrics"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// queue has the writes of a connection that aren't answered. Only the owner uses it, except the atomic fields.
//
// The state machine accepts only the next sequence number of a session. At a change of leader, a write can overtake one that was
// lost with the old leader, and is refused as out_of_order. The connection then submits nothing until all its writes have a
// result, and submits the refused ones again. Without that pause, every further write of a steady writer would be refused once.
type queue struct {
	all       []*write
	first     int    // of all; the ones before are answered
	next      uint64 // sequence number
	pipelined claim  // one for each write but the first

	refused atomic.Bool  // a write must be submitted again
	oldest  atomic.Int64 // when the first one began; 0 if there is none
}

// write is a request that goes through the log.
type write struct {
	request
	verb    op.Verb
	parts   []jute.Opcode // of a multi
	req     op.Request
	failure *op.Error // if not nil, this is the answer, and req is empty
	body    claim
	audit   *access.Write
	abandon func() bool
	res     atomic.Pointer[op.Result]

	conn   *conn
	submit frontend.Submitter // stays when the write is reused
	set    op.Set             // req.Op of a setData, with memory for small data that stays too
}

// newWrite returns an empty write.
func (c *conn) newWrite(q request) *write {
	w, _ := c.s.spare.Get().(*write)
	if w == nil {
		w = new(write)
		w.submit = frontend.NewSubmitter(c.s.Member, w.decided)
	}
	w.conn, w.request = c, q
	return w
}

// reuse keeps the memory of an answered write for a later one.
func (s *Server) reuse(w *write) {
	data := w.set.Data
	if *w = (write{submit: w.submit}); cap(data) <= largeFrame {
		w.set.Data = data
	}
	s.spare.Put(w)
}

// fail gives a write an answer without the state machine. An empty transaction keeps its place, and takes a zxid as in ZooKeeper.
func (w *write) fail(err *op.Error) { w.failure, w.req.Op = err, new(op.Txn) }

func (q *queue) waiting() []*write { return q.all[q.first:] }
func (q *queue) empty() bool       { return q.first == len(q.all) }

// enqueue submits a write as soon as the limits allow. The write takes over body.
func (c *conn) enqueue(w *write, body *claim) (open bool) {
	q, guard := &c.writes, c.s.Guard
	allowed := w.opcode == jute.OpCloseSession
	if !c.poll(func() bool { allowed = allowed || guard.Throttle(c.who) == nil; return allowed }) {
		return false
	}
	guard.Charge(c.who, access.Writes(w.req.Op))
	if !c.await(c.hasPlace) {
		return false
	}
	w.body, *body = *body, claim{}
	w.req.Session, w.req.Epoch, w.req.Seq = c.id, c.epoch, q.next
	w.audit = guard.Begin(c.who, &w.req)
	if q.next++; q.empty() {
		q.oldest.Store(int64(c.hear()))
	}
	q.all = append(q.all, w)
	c.s.Metrics.RequestBegan(metrics.ZooKeeper)
	c.submit(w)
	return true
}

// hasPlace reports whether one more write may be submitted, and claims its place.
func (c *conn) hasPlace() bool {
	q := &c.writes
	n := int64(len(q.waiting()))
	return !q.refused.Load() && n < int64(c.s.Limits.ConnRequests) && (q.pipelined.n >= n || q.pipelined.grow(c.s.pools.Pipelined, c.who.Client, 1))
}

func (c *conn) submit(w *write) {
	c.out.undriven = true
	w.abandon = w.submit(w.req)
}

// decided takes the result of a write. Once that is stored, the owner may reuse the write.
func (w *write) decided(res *op.Result) {
	c := w.conn
	if isRefused(res) {
		c.writes.refused.Store(true) // before the result, after which the owner may reset it
	}
	w.res.Store(res)
	c.wake()
}

func isRefused(res *op.Result) bool { return res.Err != nil && res.Err.Outcome == op.Refused }

// answerWrites appends the replies that are next.
func (c *conn) answerWrites() {
	q := &c.writes
	for !q.empty() && c.answerFirst(q.all[q.first]) {
		c.finish(q.all[q.first])
		c.s.reuse(q.all[q.first])
		q.all[q.first] = nil
		if q.first++; q.first >= len(q.waiting()) {
			q.all, q.first = slices.Delete(q.all, 0, q.first), 0
		}
		if q.empty() {
			q.oldest.Store(0)
		} else {
			q.oldest.Store(int64(q.all[q.first].start))
		}
	}
	if spare := q.pipelined.n - int64(len(q.waiting())); spare > 0 {
		q.pipelined.shrink(c.s.pools.Pipelined, spare)
	}
}

// answerFirst appends the reply to the first write, if that is possible now.
func (c *conn) answerFirst(w *write) bool {
	res := w.res.Load()
	switch {
	case res == nil:
		return false
	case w.canRetry(res):
		c.retry()
		return false
	case res.Err != nil && (res.Err.Outcome != op.Decided || res.Err.Code == op.SessionExpired):
		if c.flush(); c.sent() { // clients know this as ConnectionLoss
			c.close()
		}
		return false
	case !c.catchUp(res.Zxid) || !c.notify(res.Zxid) || !c.hasRoom(0):
		return false
	}
	c.reply(w, res)
	return true
}

// canRetry reports whether a write is submitted again after this result: as it is, or as a failure.
func (w *write) canRetry(res *op.Result) bool {
	if !isRefused(res) {
		return false
	}
	return res.Err.Code == op.OutOfOrder || w.failure == nil && (res.Err.Code == op.NoSpace || res.Err.Code == op.TooLarge)
}

// retry submits the refused writes again, unless one is still on its way.
func (c *conn) retry() {
	all := c.writes.waiting()
	for _, w := range slices.Backward(all) {
		if w.res.Load() == nil {
			return
		}
	}
	if i := slices.IndexFunc(all, func(w *write) bool { return !w.canRetry(w.res.Load()) }); i >= 0 {
		all = all[:i] // the connection ends at that one
	} else {
		c.writes.refused.Store(false)
	}
	for _, w := range all {
		if err := w.res.Swap(nil).Err; err.Code != op.OutOfOrder {
			w.fail(err)
		}
		c.submit(w)
	}
}

// finish records the result of a write, and gives back what it holds.
func (c *conn) finish(w *write) {
	res := w.res.Load()
	if w.audit != nil && w.failure != nil {
		res = &op.Result{Err: w.failure}
	}
	w.audit.End(res)
	w.body.release(c.s.pools.Bodies)
	c.s.Metrics.RequestEnded(metrics.ZooKeeper)
}

// abandonWrites keeps the writes of a closed connection from being sent again.
func (c *conn) abandonWrites() {
	for _, w := range c.writes.waiting() {
		err := &op.Error{Code: op.OutcomeUnknown, Outcome: op.Unknown}
		if w.res.Load() == nil && w.abandon() {
			err = &op.Error{Code: op.Timeout}
		}
		w.res.CompareAndSwap(nil, &op.Result{Err: err})
		c.finish(w)
		c.done(w.request, w.verb.String(), w.res.Load().Err)
	}
	c.writes.pipelined.release(c.s.pools.Pipelined)
}
