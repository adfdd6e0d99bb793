package ws

import (
	"bytes"
	"errors"
	"net"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/frontend/metrics"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// batch is output that is being encoded. Only the sender uses it.
type batch struct {
	buf    []byte
	frames int              // number of frames in buf
	events []op.Zxid        // the events in buf whose delivery time is measured
	taken  int64            // memory budget that large responses in buf use
	rooms  []*frontend.Room // of such responses

	rest       queue // what isn't encoded yet of the queue that is being sent
	byReader   bool  // the sender is the reader
	handedOver bool  // the reader has left buf and rest to the senders
	flushes    int

	waited     time.Duration // in slow writes
	backlog    []postponed   // responses and initial states
	woken      []postponed   // the other part of the backlog: watches with events
	wokenFirst bool
	postponed  int // number of requests in backlog

	replays []*subscription // those that wait for their turn

	unhold  func() // ends the hold of the states that the answers read; nil until something large is sent
	heldFor int    // number of postponed requests that the hold must outlast

	at time.Duration // when the latest responses were appended; 0 if the clock wasn't read yet

	knowsLeader, leads bool // whether this member leads; asked once for each message

	// Reused for each response.
	reply frame.Reply
	news  frame.Events
	now   request // a read that is answered at once
}

// send sends the batch, and then end unless that is nil. It reports whether more can be sent.
func (c *conn) send(end *ending) (more bool) {
	defer func() {
		if p := recover(); p != nil {
			c.panicked(p)
			c.ws.Close()
		}
	}()
	defer func() {
		needed := more && (c.out.handedOver || min(c.out.heldFor, c.out.postponed) > 0)
		if c.out.unhold != nil && !needed {
			c.out.unhold()
			c.out.unhold = nil
		}
	}()

	err := c.sendQueue(&c.out.rest, end != nil)
	c.out.handedOver = err == errHandOver
	if c.out.handedOver {
		return true
	}

	if err == nil && !c.out.byReader {
		err = c.sendBacklog(end != nil)
	}
	if err == nil && end != nil {
		err = c.sendEnd(end)
	}
	if err != nil {
		c.writeFailed(err)
	}
	return err == nil && end == nil
}

// writeFailed records why nothing can be written any more, and closes the connection, so that the reader gets an error.
func (c *conn) writeFailed(err error) {
	switch {
	case isTimeout(err):
		c.s.metrics.SlowConsumer()
	case !errors.Is(err, net.ErrClosed):
		c.s.log.Debug("WebSocket connection lost", "connection", c.who().Request.String(), "error", err)
	}
	c.ws.Close()
}

// sendQueue sends q. If it is the last one, watches get no more events. After an error, q has what
// is left, so that the senders can continue, or lastWritten can release the requests.
func (c *conn) sendQueue(q *queue, last bool) error {
	if c.out.handedOver {
		if err := c.flush(); err != nil {
			return err
		}
	}

	for _, f := range q.frames {
		c.append(f)
	}
	q.frames = nil

	if !last {
		if err := c.newsFirst(q); err != nil {
			return err
		}
	}
	for len(q.answers) > 0 {
		r := q.answers[0]
		q.answers = q.answers[1:]
		if c.postponeAnswer(r) {
			continue
		}
		// A holder may have lost its node before its watch begins. In the next queue, that news
		// would come one large message after the pongs of this one.
		if w := r.watch; w != nil && w.ofHolder() {
			q.ready = append(q.ready, w)
		}
		if err := c.answer(r); err != nil {
			return err
		}
	}
	if err := c.appendRecipeNews(q); err != nil {
		return err
	}
	if !last {
		if err := c.deliverAll(q); err != nil {
			return err
		}
	}
	if err := c.flush(); err != nil {
		return err
	}
	if q.pong != nil {
		c.ws.WriteControl(websocket.PongMessage, []byte(*q.pong), c.writeDeadline())
	}
	if q.ping {
		c.ws.WriteControl(websocket.PingMessage, nil, c.writeDeadline())
	}
	*q = queue{}
	return nil
}

// sendEnd sends the last frames and the close frame. It then gives the client some time to answer. If it closed the
// connection while there is unread input, the client would get a reset and might lose the last frames.
func (c *conn) sendEnd(e *ending) error {
	if e.frame != nil {
		c.append(e.frame)
	}
	if e.err != nil {
		c.out.buf = c.codec.appendFailed(c.out.buf, e.id, e.err)
		c.out.frames++
	}
	if err := c.flush(); err != nil {
		return err
	}
	c.ws.SetReadDeadline(time.Now().Add(closeTimeout))
	c.ws.WriteControl(websocket.CloseMessage, websocket.FormatCloseMessage(e.code, e.text), c.writeDeadline())
	return nil
}

func (c *conn) writeDeadline() time.Time { return time.Now().Add(c.s.limits.WriteTimeout) }

// append appends a frame to the buffer.
func (c *conn) append(f frame.Frame) {
	c.out.buf = c.codec.append(c.out.buf, f)
	c.out.frames++
}

// appended is called after each appended response or event. It sends the buffer if it is large.
func (c *conn) appended() error {
	c.out.frames++
	if len(c.out.buf) >= flushBytes {
		return c.flush()
	}
	return nil
}

func (c *conn) flush() error {
	p := c.out.buf
	if c.out.frames == 0 {
		return nil
	}
	if c.mustHandOver(len(p)) {
		return errHandOver
	}
	if len(p) > smallBytes {
		defer c.wrote(c.s.uptime())
	}

	defer c.freeRoom()
	waits := c.out.postponed > 0 || (len(p) >= frontend.LargeAnswer && len(c.out.rest.answers) > 0)
	if waits && c.out.unhold == nil {
		c.out.unhold, c.out.heldFor = c.hold(), c.out.postponed+len(c.out.rest.answers)
	}

	c.out.flushes++
	c.out.frames = 0
	c.out.at = 0
	c.out.knowsLeader = false
	c.out.buf = p[:0]
	// Batches are pooled, and one large response must not keep its memory there.
	if cap(p) > 2*flushBytes {
		c.out.buf = nil
	}
	for len(p) > 0 {
		var message []byte
		message, p = c.codec.message(p)
		// For each message, so that the timeout ends a client that has stopped reading, not one that has much to read.
		c.ws.SetWriteDeadline(c.writeDeadline())
		if err := c.ws.WriteMessage(c.codec.messageType(), message); err != nil {
			return err
		}
	}
	metrics.DeliveredTogether(c.s.metrics, c.out.events...)
	c.out.events = c.out.events[:0]
	return nil
}

// hold counts the current state as kept by the connection, until release is called. If the member needs the memory, the connection
// breaks: a last frame would wait behind what the client hasn't read.
func (c *conn) hold() (release func()) {
	return c.s.frontend.Hold(c.who().Client, frontend.WholeState, func() { go c.ws.Close() })
}

// freeRoom returns the memory budget of responses that were sent or dropped.
func (c *conn) freeRoom() {
	c.s.frontend.Answers.Give(c.who().Client, c.out.taken)
	c.out.taken = 0

	for _, room := range c.out.rooms {
		room.Release()
	}
	c.out.rooms = nil
}

// appendLarge appends a message with Frontend.Build. If the result exceeds the memory budget, it removes it
// again and returns the error.
func (c *conn) appendLarge(nodes int, read func() (bytes int), encode func()) *op.Error {
	from := len(c.out.buf)
	c.s.frontend.Build(nodes, read, encode)
	// The size is known only after encoding. The budget is taken until flush has written the bytes.
	taken, err := c.s.frontend.TakeAnswer(c.who().Client, len(c.out.buf)-from)
	if err != nil {
		c.out.buf = bytes.Clone(c.out.buf[:from]) // frees the large buffer
		return problem.Of(err).What
	}
	c.out.taken += taken
	return nil
}
