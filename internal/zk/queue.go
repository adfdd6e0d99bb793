package zk

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/internal/base/memory"
	"github.com/coord-kv/coord/internal/frontend/audit"
	"github.com/coord-kv/coord/internal/frontend/metrics"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// queue has the requests that have left the inbox, and aren't answered. Responses leave from its head. Only the owner uses it, except
// the atomic fields.
type queue struct {
	all       []entry
	first     int         // of all; the ones before are answered
	nextSeq   uint64      // for the next write
	pipelined reservation // one for each request but the first
	undriven  bool        // the member has requests that it may not have noticed

	refused            atomic.Bool   // a write must be submitted again; see retry
	submitted, decided atomic.Uint64 // count the attempts of writes, and their results
}

// entry is either a read or a write.
type entry struct {
	read  *reading
	write *write
}

// request is a frame after the handshake.
type request struct {
	xid      int32
	opcode   jute.Opcode
	arrived  time.Duration
	overRate bool
}

func (q *queue) waiting() []entry { return q.all[q.first:] }
func (q *queue) empty() bool      { return q.first == len(q.all) }

// admitNext moves the first frame of the inbox to the queue, if that is possible now.
func (c *conn) admitNext() bool {
	if c.state.Load() >= flushing || c.out.jammed || c.closing.Load() {
		return false
	}
	frame := c.nextFrame()
	if frame == nil || (c.pausedUntil != 0 && c.s.now() < c.pausedUntil) {
		return false
	}
	r := jute.NewReader(frame[lengthBytes:])
	q := request{xid: r.Int(), opcode: jute.Opcode(r.Int()), arrived: c.in.current.arrived}
	kind := c.classify(q.opcode)
	if !c.mayAdmit(kind) {
		return false
	}

	// closeSession isn't throttled, so that a client can always release its locks.
	q.overRate = kind == anyWrite && q.opcode != jute.OpCloseSession && c.s.Guard.Throttle(c.who) != nil
	if q.overRate && !c.finishes(q.opcode, frame) {
		c.retryLater(overRate)
		return false
	}

	if q.opcode != jute.OpPing {
		memory.Admit()
	}
	c.recent.received++
	body := c.takeFrame(frame)
	defer body.release(c.s.pools.Bodies) // unless the queue has taken it over
	if q.opcode != jute.OpPing && kind != credentials && kind != forbidden {
		c.s.Guard.Count(c.who)
	}
	switch {
	case kind == anyWrite:
		c.enqueueWrite(c.decodeWrite(q, c.keepFrame(frame)), &body)
	case kind == anyRead:
		c.enqueueRead(q, frame[lengthBytes+headerBytes:], &body)
	case kind == forbidden:
		c.forbid(q)
	case kind == unknown:
		c.refuse(q, noZxid, jute.Unimplemented)
		c.finish(unimplemented, "request", q.opcode.String())
	case kind == rewatch:
		c.setWatches(q, r)
	case q.opcode == jute.OpAuth:
		c.auth(q, r)
	default:
		c.sasl(q, r)
	}
	return true
}

// class says how a request passes the queue.
type class uint8

const (
	anyWrite class = iota
	anyRead        // with ping and sync, and the requests that add or remove a watch

	// These are barriers: they wait in the inbox until the queue is empty, and are executed at once.
	credentials
	rewatch
	forbidden // to a stranger, or by zk-require-auth
	unknown
)

func (c *conn) classify(o jute.Opcode) class {
	switch {
	case o == jute.OpAuth, o == jute.OpSASL:
		return credentials
	case o != jute.OpPing && !c.mayRequest():
		return forbidden
	}
	return classOf(o)
}

// classOf is classify for the requests of a client that may send them.
func classOf(o jute.Opcode) class {
	switch o {
	case jute.OpCreate, jute.OpCreate2, jute.OpCreateContainer, jute.OpCreateTTL, jute.OpDelete, jute.OpSetData, jute.OpSetACL,
		jute.OpMulti, jute.OpCloseSession, jute.OpReconfig:
		return anyWrite
	case jute.OpExists, jute.OpGetData, jute.OpGetChildren, jute.OpGetChildren2, jute.OpGetACL, jute.OpGetAllChildrenNumber,
		jute.OpMultiRead, jute.OpGetEphemerals, jute.OpWhoAmI, jute.OpPing, jute.OpSync,
		jute.OpAddWatch, jute.OpCheckWatches, jute.OpRemoveWatches:
		return anyRead
	case jute.OpSetWatches, jute.OpSetWatches2:
		return rewatch
	}
	return unknown
}

// mayAdmit reports whether the limits allow one more request. If not, a result, the socket or a timer will wake the connection.
func (c *conn) mayAdmit(kind class) bool {
	q := &c.queue
	// A barrier responds at once, and a login changes the identities that queued reads use.
	if kind != anyWrite && kind != anyRead {
		return q.empty() && c.hasRoom()
	}
	n := int64(len(q.waiting()))
	if q.refused.Load() || n >= int64(c.s.Limits.ConnRequests) {
		return false
	}
	if q.pipelined.n < n && !q.pipelined.grow(c.s.pools.Pipelined, &c.holds.pipelined, c.who.Client, 1) {
		return false
	}
	return true
}

// finishes reports whether a write may pass although the rate is exhausted. A large frame isn't
// decoded, because this is repeated while the write waits.
func (c *conn) finishes(opcode jute.Opcode, frame []byte) bool {
	var o op.Op
	r := jute.NewReader(frame[lengthBytes+headerBytes:])
	switch {
	case opcode == jute.OpDelete && !isLarge(frame):
		o = decodeChange(opcode, r)
	case opcode == jute.OpMulti && !isLarge(frame):
		o, _ = decodeMulti(r)
	}
	return o != nil && r.Err() == nil && c.s.Guard.Finishes(c.who, c.id, o, nil)
}

// answerAll appends the responses that are next.
func (c *conn) answerAll() {
	q := &c.queue
	for !q.empty() && c.state.Load() < flushing && c.answer(q.all[q.first]) {
		q.all[q.first] = entry{}
		q.first++
		// The rest moves only when it is at most half of the slice, so a response takes constant time on average.
		if q.first >= len(q.waiting()) {
			q.all, q.first = slices.Delete(q.all, 0, q.first), 0
		}
	}
	if spare := q.pipelined.n - int64(len(q.waiting())); spare > 0 {
		q.pipelined.shrink(c.s.pools.Pipelined, spare)
	}
}

// answer appends the response to the first request and gives back what that holds, if that is possible now.
func (c *conn) answer(e entry) bool {
	if e.write != nil {
		return c.answerWrite(e.write)
	}
	return c.answerRead(e.read)
}

// refuse appends an error, after which the caller must finish the connection.
func (c *conn) refuse(q request, zxid op.Zxid, code jute.Code) {
	b := c.beginReply(q.xid, zxid, code)
	if q.opcode == jute.OpSASL { // the Java client reads a token even after an error, and without one reconnects for ever
		b = jute.AppendBuffer(b, nil)
	}
	c.endFrame(b)
}

// done counts a request that is answered. verb comes from a closed set. err may be nil.
func (c *conn) done(q request, verb string, err *op.Error) {
	took, code := c.s.now()-q.arrived, op.OK
	if err != nil {
		code = err.Code
		c.s.Guard.Failed(c.who, audit.Action{Op: verb}, err)
	}
	c.recent.answer(took)
	c.s.Metrics.RequestDone(metrics.ZooKeeper, verb, code, took)
}

// dropQueue gives up the requests of a closed connection.
func (c *conn) dropQueue() {
	for _, e := range c.queue.waiting() {
		if e.write != nil {
			c.abandonWrite(e.write)
		} else {
			c.abandonRead(e.read)
		}
	}
	c.queue.all, c.queue.first = nil, 0
	c.queue.pipelined.release(c.s.pools.Pipelined)
}

// pause admits no further frame for at least that long. Only the owner may call it.
func (c *conn) pause(d time.Duration) {
	c.pausedUntil = max(c.pausedUntil, c.s.now()+d)
	time.AfterFunc(d, c.wake)
}
