package ws

import (
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/internal/base/memory"
	"github.com/coord-kv/coord/internal/frontend/access"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// input is the part of a connection that reads. Only the reader uses it, or the poller while there is no reader.
type input struct {
	now       time.Duration // arrival time of the current input; 0 if the clock wasn't read yet
	messageAt time.Duration // arrival time of the previous message
	lent      *[]byte       // from scratch, for the current message
	greeted   bool
	inMessage bool // the library hasn't read all of the current message
	busy      bool // the last message came soon after the one before
	handed    bool // the member may have requests that need to be driven

	waiting *waitingTxn // nil until a transaction has to wait
	stops   stops
	ending  bool // the connection is ending; updated after each message

	limited bool // there is a deadline for reading; guarded by conn.mu, because the sweep sets it
}

// pause is called before the reader waits. It drives the member and sends the output, which is cheaper than waking one of the
// senders. If the client doesn't read its responses, pause blocks until the write timeout, and no more requests are read.
func (c *conn) pause() {
	c.in.now = 0
	if c.in.handed {
		c.in.handed = false
		// Before releaseTurn: the results that this produces are then sent by the reader itself.
		c.s.backend.Drive()
	}
	c.releaseTurn()
}

// resume is called after the reader has waited for input.
func (c *conn) resume() {
	c.mu.Lock()
	c.out.requestTurn()
	c.in.ending = c.ending != nil
	c.mu.Unlock()
}

// message counts the memory of a WebSocket message, which is used until all of its requests are answered.
type message struct {
	c       *conn
	who     *access.Caller // when the message arrived
	bytes   int64
	counted int64 // bytes that count in the client's share
	refs    atomic.Int32
}

func (m *message) release() {
	if m.refs.Add(-1) == 0 && m.counted > 0 {
		m.c.s.frontend.Bodies.Give(m.who.Client, m.counted)
	}
}

// control handles a WebSocket ping or pong.
func (c *conn) control(kind int, payload string) {
	c.received()
	if kind == websocket.PingMessage {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.queueLocked().pong = new(payload) // RFC 6455 requires only a response to the latest ping
	}
}

func (c *conn) recoverReader() {
	if p := recover(); p != nil {
		c.panicked(p)
	}
}

// runReader reads until the connection ends or is idle, and reports whether it is idle.
func (c *conn) runReader() (asleep bool) {
	defer c.recoverReader()
	c.resume() // the poller may have read input already
	for {
		control, err := c.readControl()
		var msg *message
		var p []byte
		if !control && err == nil {
			msg, p, err = c.readMessage()
		}
		switch {
		case err != nil:
			c.readFailed(err)
			return false
		case msg != nil:
			c.take(msg, p)
			// p is invalid from here on. msg.release drops only the reader's reference; each request has its own.
			c.in.returnScratch()
			msg.release()
			// After the whole message, so that all its pings share one keep-alive.
			c.received()
			c.messageDone()
		case !control: // the connection is ending, so the message is ignored
			continue
		}
		if c.sleep() {
			return true
		}
	}
}

// readFailed ends the connection after a read error.
func (c *conn) readFailed(err error) {
	closed, isClose := errors.AsType[*websocket.CloseError](err)
	switch {
	case isClose && closed.Code != websocket.CloseAbnormalClosure:
		c.end(ending{code: websocket.CloseNormalClosure})
		c.ws.WriteControl(websocket.CloseMessage, websocket.FormatCloseMessage(closed.Code, ""), time.Now().Add(closeTimeout))
	case isTimeout(err) && !c.isEnding():
		c.s.metrics.SlowConsumer()
		c.fail(frame.CloseSlow, op.Errorf(op.Timeout, "no frame from the client for too long"))
	default:
		c.end(ending{code: websocket.CloseProtocolError})
	}
}

// isTimeout reports whether a deadline has passed. The WebSocket library replaces the error of package net, so
// errors.Is doesn't work.
func isTimeout(err error) bool {
	e, ok := errors.AsType[net.Error](err)
	return ok && e.Timeout()
}

var errNoText, errNoBinary = op.Errorf(op.BadRequest, "messages are binary in "+frame.Subprotocol),
	op.Errorf(op.BadRequest, "messages are text in "+JSON)

// readMessage reads the next message. It returns neither a message nor an error if the connection is ending.
func (c *conn) readMessage() (*message, []byte, error) {
	kind, r, err := c.ws.NextReader()
	if err != nil {
		return nil, nil, err
	}
	c.in.inMessage = true
	// Input is still read and dropped: closing a socket with unread input sends a reset. See sendEnd.
	if c.in.ending {
		_, err := io.Copy(io.Discard, r)
		c.in.inMessage = false
		return nil, nil, err
	}
	if kind != c.codec.messageType() {
		wrong := errNoBinary
		if kind == websocket.TextMessage {
			wrong = errNoText
		}
		c.fail(frame.CloseProtocol, wrong)
		return nil, nil, nil
	}
	m := &message{c: c, who: c.who()}
	m.refs.Store(1)
	p, err := c.readAll(m, r)
	if err != nil || p == nil {
		c.in.returnScratch()
		m.release()
		return nil, nil, err
	}
	c.in.inMessage = false
	return m, p, nil
}

// scratch has buffers of up to scratchBytes bytes, which readers use while a message arrives and its requests are started.
var scratch = sync.Pool{New: func() any { return new(make([]byte, 0, 512)) }}

func (in *input) returnScratch() {
	scratch.Put(in.lent)
	in.lent = nil
}

// readAll reads a message within the limits. It counts the bytes that have arrived, not the announced length.
//
// A short binary message after hello stays in the shared buffer. Of its frames, only the data of writes refers to it, which a
// frontend.Submitter copies.
func (c *conn) readAll(m *message, r io.Reader) ([]byte, error) {
	c.in.lent = scratch.Get().(*[]byte)
	p, err := c.readInto((*c.in.lent)[:0], m, r)
	// A large message has outgrown the shared buffer, and has one of its own.
	if err != nil || p == nil || cap(p) > scratchBytes {
		return p, err
	}
	*c.in.lent = p
	if c.in.greeted && c.codec == (binCodec{}) {
		return p, nil
	}
	return append(make([]byte, 0, len(p)), p...), nil
}

// readInto appends a message to p. It returns neither a message nor an error if the connection is ending.
func (c *conn) readInto(p []byte, m *message, r io.Reader) ([]byte, error) {
	for {
		if len(p) == cap(p) {
			memory.Admit()
			p = append(make([]byte, 0, 2*cap(p)), p...) // exactly twice, so that a buffer of scratchBytes can be shared
		}
		n, err := r.Read(p[len(p):cap(p)])
		p = p[:len(p)+n]
		m.bytes += int64(n)
		full := c.s.frontend.Bodies.Take(c.who().Client, int64(n))
		if full == nil {
			m.counted += int64(n)
		}
		switch {
		case err == io.EOF:
			if m.counted < m.bytes {
				c.awaitIdle()
			}
			return p, nil
		case err != nil:
			return nil, err
		case m.bytes > c.limit:
			c.fail(websocket.CloseMessageTooBig, &op.Error{Code: op.TooLarge, Have: m.bytes, Limit: c.limit})
			return nil, nil
		case full != nil && m.bytes > scratchBytes:
			c.fail(websocket.CloseTryAgainLater, problem.Of(full).What)
			return nil, nil
		}
	}
}

// decodings are used while a message is decoded.
var decodings = sync.Pool{New: func() any { return new(decoding) }}

func (in *decoding) free() {
	*in = decoding{}
	decodings.Put(in)
}

// take processes all requests of a message.
func (c *conn) take(m *message, p []byte) {
	in := decodings.Get().(*decoding)
	defer in.free()
	in.message = p
	for {
		f, err := c.codec.next(in)
		refused, isRefused := err.(*refusal)
		switch {
		case err == io.EOF:
			return
		case isRefused && !c.in.greeted:
			c.failHello(refused.id, refused.err)
			return
		case isRefused:
			c.refuse(refused)
		case err != nil:
			c.fail(frame.CloseProtocol, protocolError(err))
			return
		case !c.handle(m, f):
			return
		}
	}
}

// protocolError converts the error of a message that can't be decoded.
func protocolError(err error) *op.Error {
	if e, ok := errors.AsType[*op.Error](err); ok {
		return e
	}
	return op.Errorf(op.BadRequest, "%s", err)
}

// arrived returns the arrival time of the current input. It reads the clock only once between two waits.
func (c *conn) arrived() time.Duration {
	if c.in.now == 0 {
		c.in.now = c.s.uptime()
	}
	return c.in.now
}

// received records that the client is alive, which ends a deadline for reading. Before hello, it doesn't.
func (c *conn) received() {
	now := c.arrived()
	c.mu.Lock()
	c.session.Heard(now)
	c.in.ending = c.ending != nil
	if c.in.limited && c.ending == nil && c.in.greeted {
		c.in.limited = false
		c.ws.SetReadDeadline(time.Time{})
	}
	k := c.keepAliveLocked(now)
	c.mu.Unlock()
	k.send()
}

// limitLocked sets a deadline for reading, which the next frame ends. A client that sends frames regularly never gets a
// deadline, so its messages needn't move one.
func (c *conn) limitLocked(in time.Duration) {
	if c.in.limited || c.ending != nil {
		return
	}
	c.in.limited = true
	c.ws.SetReadDeadline(time.Now().Add(in))
}

// handle processes one frame. It returns false if the connection is ending.
func (c *conn) handle(m *message, f any) bool {
	hello, isHello := f.(*frame.Hello)
	switch {
	// A second hello, or another frame before the first.
	case isHello == c.in.greeted:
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
		return true // it has passed the memory's gate in appendLarge
	}
	switch f.(type) {
	case *frame.Write, *frame.Bye, *recipeRequest:
		c.keepOrder()
	}

	memory.Admit()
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
