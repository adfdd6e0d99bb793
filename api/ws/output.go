package ws

import (
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/internal/protocol/frame"
)

// output is the part of a connection that has what is ready to be sent, and decides who sends it.
//
// Invariant: if there is output, then the turn isn't nobody's. So nothing is left unsent, and nobody needs to be woken twice.
type output struct {
	turn   turn  // guarded by conn.mu
	queue  queue // guarded by conn.mu
	*batch       // only the sender uses it; nil while nothing is being sent

	slowUntil time.Duration // until then, the reader writes only small messages; only the sender uses it
}

// turn says who is the sender of a connection. The reader takes the turn while it works, so that it can send the responses without
// waking another goroutine.
//
//	from               when                    to
//	nobody             output is queued        senders
//	nobody             the reader resumes      reader
//	senders            the reader resumes      senders, then reader
//	senders            nothing is left         nobody
//	senders, then r.   nothing is left         reader
//	senders, then r.   the reader pauses       senders
//	reader             the reader pauses       nobody after it has sent once, or senders if there is more by then
//	any                the last write is over  closed
type turn uint8

const (
	turnNobody turn = iota
	turnReader
	turnSenders // the connection is in their queue, or one of them is sending
	turnSendersThenReader
	turnClosed
)

// queue is the output that is ready, in the order in which it is sent. The end of the connection comes last.
type queue struct {
	frames    []frame.Frame
	answers   []*request
	moved     []*recipeRequest // requests whose position in the wait queue has changed
	losses    [][]byte         // encoded messages
	ready     []*subscription  // watches that may have something to send
	pong      *string          // payload of the last WebSocket ping that isn't answered yet
	ping      bool
	bookmarks bool // for quiet watches
}

func (q *queue) isEmpty() bool {
	return len(q.frames)+len(q.answers)+len(q.moved)+len(q.losses)+len(q.ready) == 0 && q.pong == nil && !q.ping && !q.bookmarks
}

// queueLocked returns the queue, and makes sure that what the caller adds before it unlocks mu is sent.
func (c *conn) queueLocked() *queue {
	c.needSenderLocked()
	return &c.out.queue
}

func (c *conn) queueFrameLocked(f frame.Frame) {
	q := c.queueLocked()
	q.frames = append(q.frames, f)
}

// queueAnswerLocked queues a request that is no longer pending.
func (c *conn) queueAnswerLocked(r *request) {
	q := c.queueLocked()
	q.answers = append(q.answers, r)
}

// needSenderLocked passes the turn to the senders unless somebody has it.
func (c *conn) needSenderLocked() {
	if c.out.turn == turnNobody {
		c.out.turn = turnSenders
		c.s.senders.Add(c)
	}
}

// hasOutputLocked is called only by the sender.
func (c *conn) hasOutputLocked() bool {
	return !c.out.queue.isEmpty() || c.ending != nil || c.out.isUnfinished()
}

// isUnfinished reports whether the batch has output for the senders.
func (o *output) isUnfinished() bool {
	return o.batch != nil && (o.handedOver || o.hasBacklog() || len(o.replays) > 0)
}

// requestTurn gives the turn to the reader, now or when the senders are done. It reports whether the reader has it now.
func (o *output) requestTurn() bool {
	switch o.turn {
	case turnNobody:
		o.turn = turnReader
	case turnSenders:
		o.turn = turnSendersThenReader
	}
	return o.turn == turnReader
}

// releaseTurn is the opposite of requestTurn. If the reader has the turn, it first sends what is ready. It does so only once,
// because a steady stream of events must not keep it from reading.
func (c *conn) releaseTurn() {
	c.mu.Lock()
	// A batch without a queue has the responses that readNow has encoded.
	if c.out.turn == turnReader && (c.out.batch != nil || c.hasOutputLocked()) {
		c.sendUnlocking()
		c.mu.Lock()
	}
	switch c.out.turn {
	case turnSendersThenReader:
		c.out.turn = turnSenders
	case turnReader:
		c.out.turn = turnNobody
		c.out.returnBatch()
		// What was queued during the send woke nobody, because the reader had the turn.
		if c.hasOutputLocked() {
			c.needSenderLocked()
		}
	}
	c.mu.Unlock()
}

// SendAll is called by one of the senders when it is their turn. It sends until nothing is left.
func (c *conn) SendAll() {
	c.mu.Lock()
	for c.out.turn != turnClosed && c.hasOutputLocked() {
		c.sendUnlocking()
		c.mu.Lock()
	}
	c.out.returnBatch()
	switch c.out.turn {
	case turnSenders:
		c.out.turn = turnNobody
	case turnSendersThenReader:
		c.out.turn = turnReader
	}
	c.room.Broadcast() // for closeOutput
	c.mu.Unlock()
}

// sendUnlocking takes the queue, unlocks mu, and sends. If the connection has ended or failed, it closes the output.
func (c *conn) sendUnlocking() {
	c.out.borrowBatch()
	var end *ending
	if !c.out.handedOver { // otherwise the previous queue comes first
		end = c.ending
		c.out.rest, c.out.queue = c.out.queue, queue{}
		for _, w := range c.out.rest.ready {
			// Before the watch is read, so that an event that arrives during the send queues it again.
			w.queued = false
		}
	}

	c.out.byReader = c.out.turn == turnReader && end == nil
	c.out.at = 0
	c.mu.Unlock()
	if !c.send(end) {
		c.lastWritten()
	}
}

// lastWritten is called by the sender when nothing can be written any more.
func (c *conn) lastWritten() {
	c.freeRoom()
	c.dropWatches()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.out.turn = turnClosed
	c.out.queue.answers = append(c.out.unanswered(), c.out.queue.answers...)
	c.out.batch = nil                                         // don't reuse it: it may be in an inconsistent state
	c.endLocked(ending{code: websocket.CloseAbnormalClosure}) // wakes the reader in awaitRoom and closeOutput
}

// closeOutput waits until the senders have sent the last frames. The reader calls it after its last pause. The timeout is short,
// because the client may no longer read.
func (c *conn) closeOutput() {
	// This also shortens a write that is blocked already.
	c.ws.NetConn().SetWriteDeadline(time.Now().Add(closeTimeout))
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.out.turn == turnSenders {
		c.room.Wait()
	}
	c.out.turn = turnClosed
}

// discard empties the queue of a closed output, and returns the requests whose responses weren't sent.
func (o *output) discard() []*request {
	unsent := o.queue.answers
	o.queue = queue{}
	return unsent
}

// batches are used by connections only while they send.
var batches = sync.Pool{New: func() any { return new(batch) }}

func (o *output) borrowBatch() {
	if o.batch == nil {
		o.batch = batches.Get().(*batch)
	}
}

func (o *output) returnBatch() {
	if b := o.batch; b != nil && !o.isUnfinished() {
		o.batch = nil
		b.backlog, b.woken = nil, nil
		b.replays = nil
		b.waited = 0
		batches.Put(b)
	}
}
