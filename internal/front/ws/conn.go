package ws

import (
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/front/access"
	"github.com/coord-kv/coord/internal/front/rest/problem"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// conn is one WebSocket connection.
//
// The reader is a goroutine that reads requests and passes them to the member. Before it waits for more input, it
// drives the member and sends what is ready. If something is ready while the reader waits, one of the senders
// acts as the writer until nothing is left. An idle connection has no writer, and usually no reader (see idle.go). The sweep checks all
// connections for timeouts and due work.
//
// The goroutine that drives the member delivers the answers. It only appends them to done and calls signal. The writer
// encodes an answer, or takes the next events of a watch, only after it has sent the previous ones, so a client that
// doesn't read causes no memory use. If a read needn't wait, the reader answers it itself.
type conn struct {
	s     *Server
	ws    *websocket.Conn
	codec codec

	caller atomic.Pointer[access.Caller] // hello replaces it if it has credentials

	limit int64         // maximum size of a message in bytes
	seen  atomic.Uint64 // the latest state that the client has seen
	read  input
	write *batch // nil while nothing is sent
	sweep schedule

	nextToSend *conn  // guarded by senders.mu
	ended      func() // see Client.Ended

	mu           sync.Mutex
	room         sync.Cond           // signalled when a request was answered, and when the connection or its writer has ended
	atWork       bool                // the reader is working, and will check for output before it waits
	writing      bool                // a goroutine is sending: the writer or the reader
	woken        bool                // there is new output, so the sender must check again before it ends
	written      bool                // nothing can be sent any more
	pending      map[uint64]*request // by id; like all maps here, nil while it is empty
	done         []*request          // requests whose answers aren't sent yet
	direct       []frame.Frame
	count        int   // number of requests that aren't answered yet
	active       int   // number of those that don't wait for a lock or a change, without pings
	held         int64 // total size of their messages
	watches      map[uint64]*subscription
	ready        []*subscription // watches that may have something to send
	recipes      recipes
	pong         *string // payload of the last WebSocket ping that isn't answered yet
	pingDue      bool
	bookmarksDue bool // for quiet watches
	limited      bool // there is a deadline for reading
	session      session
	ending       *ending // set only once
}

// input has the fields that only the reader uses.
type input struct {
	greeted   bool
	inMessage bool          // the rest of a message is expected
	busy      bool          // the last message came soon after the one before
	handed    bool          // the member may have requests that need to be driven
	sending   bool          // the reader is the sender, and will flush its output before it waits
	ending    bool          // the connection is ending; updated after each message
	now       time.Duration // arrival time of the current input; 0 if the clock wasn't read yet
	messageAt time.Duration // arrival time of the previous message
}

// batch has the fields that only the sender uses. It is returned to a pool when nothing is left to send.
type batch struct {
	buf     []byte
	frames  int        // number of frames in buf
	answers []*request // requests whose answers aren't encoded yet
	events  []op.Zxid  // the events in buf whose delivery time is measured
	taken   int64      // memory budget that large answers in buf use

	at time.Duration // when the latest answers were appended; 0 if the clock wasn't read yet

	knowsLeader, leads bool // whether this member leads; asked once for each message

	// Reused for each answer.
	reply frame.Reply
	now   request // a read that is answered at once
}

// ending describes how a connection ends.
type ending struct {
	code  int
	text  string
	frame frame.Frame // sent before err; may be nil
	id    uint64      // of the request that caused err; 0 if there is none
	err   error       // the last frame; may be nil
}

// request is a request in progress.
type request struct {
	frame   any   // frame.Frame or *recipeRequest
	op      op.Op // of a read or write
	start   time.Duration
	msg     *message
	bytes   int64         // counted in conn.held
	repeat  bool          // the request may be a retry, so an earlier copy may have taken effect
	abandon func() bool   // gives the request up; guarded by conn.mu; nil if it can't be given up
	watch   *subscription // the watch to start
	parked  bool          // an await that has waited; it no longer counts in conn.count
	active  bool          // counts in conn.active
	shared  bool          // counts as one of the client's pipelined requests
	audit   *access.Write // nil if the audit log needs no record
	ended   *subscription // the watch that this request ends

	res  *op.Result
	view *fsm.View
	info op.ReadInfo
	form any // answer to a recipeRequest
	err  error
}

// message is a message. Its memory is used until all of its requests are answered.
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

func (c *conn) who() *access.Caller { return c.caller.Load() }

func newConn(s *Server, ws *websocket.Conn, who access.Caller, requestBytes int64) *conn {
	c := &conn{s: s, ws: ws, sweep: schedule{next: &nextOfNone}}
	c.session.Heard(s.uptime())
	c.room.L = &c.mu
	c.caller.Store(&who)
	if s, ok := ws.NetConn().(*netConn); ok {
		s.reader = c
	}
	c.codec, c.limit = codec(&jsonCodec{messages: c.s.messages}), 2*requestBytes // JSON escapes and base64 make a message longer
	if ws.Subprotocol() == frame.Subprotocol {
		c.codec, c.limit = binCodec{}, requestBytes+64<<10
	}
	ws.SetPingHandler(func(data string) error { c.controlPing(data); c.sleep(); return nil })
	ws.SetPongHandler(func(string) error { c.received(); c.sleep(); return nil })
	ws.SetCloseHandler(func(int, string) error { return nil }) // readFailed sends the answer
	return c
}

func (c *conn) controlPing(data string) {
	c.received()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pong = &data // RFC 6455 requires only an answer to the latest ping
	c.signal()
}

// serve reads until the connection ends, and waits for all of its goroutines. If the connection is idle, the goroutine exits
// within runReader, and another one calls serve later.
func (c *conn) serve() {
	c.runReader()
	defer c.s.sockets.leave(c)
	defer c.ended()
	c.pause()
	c.stopWaiting()
	c.endWriting()
	c.ws.Close()
	if c.session.unfollow != nil {
		c.session.unfollow()
	}
	c.hangUp()
	c.s.guard.Unfollow(c.who())
	for _, r := range c.abandonAll() {
		r.audit.End(r.result())
	}
	c.dropWatches() // the reader may have added some after the writer ended
}

// signal makes sure that new output is sent. Call it with mu held, after adding something that takeWork returns.
func (c *conn) signal() {
	c.woken = true
	if !c.writing && !c.written && !c.atWork {
		c.writing = true
		c.s.senders.add(c)
	}
}

// pause is called before the reader waits. It drives the member and sends the output, which is cheaper than waking a
// writer. If the client doesn't read its answers, pause blocks until the write timeout, and no more requests are read.
func (c *conn) pause() {
	c.read.now = 0
	if c.read.handed {
		c.read.handed = false
		c.s.backend.Drive()
	}
	c.mu.Lock()
	c.atWork = false
	mine := c.read.sending || c.woken && !c.writing && !c.written
	if !mine {
		c.mu.Unlock()
		return
	}
	c.writing, c.read.sending = true, false
	w := c.takeWorkLocked()
	c.mu.Unlock()
	if c.send(w) {
		c.stopSending()
	}
}

// startSending makes the reader the sender until it pauses, so that it can answer the request itself. It returns false
// if there is another sender, or if the request can't be answered because of its id, its session or the end of the
// connection.
func (c *conn) startSending(id uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ending != nil || c.session.Ended() != nil || !c.isFreeLocked(id) {
		return false
	}
	if !c.read.sending && (c.writing || c.written) {
		return false
	}
	c.writing, c.woken, c.read.sending = true, true, true
	c.lendLocked()
	return true
}

// stopSending ends the reader's role as the sender. If there is new output, it starts a writer.
func (c *conn) stopSending() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.woken {
		c.s.senders.add(c)
		return
	}
	c.restLocked()
}

// resume is called after the reader has waited for input.
func (c *conn) resume() {
	c.mu.Lock()
	c.atWork = true
	c.read.ending = c.ending != nil
	c.mu.Unlock()
}

// awaitRoom waits while full returns true and the connection isn't ending. Only the reader calls it, with mu held.
func (c *conn) awaitRoom(full func() bool) {
	if c.ending != nil || !full() {
		return
	}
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
	c.awaitRoom(func() bool { return c.active > 0 })
}

// endWriting waits until the writer has sent the last frames, and prevents that another one starts. The timeout is
// short, because the client may no longer read.
func (c *conn) endWriting() {
	c.ws.NetConn().SetWriteDeadline(time.Now().Add(closeTimeout))
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.writing {
		c.room.Wait()
	}
	c.written = true
}

// end lets the writer send what is ready and the last frames, and close the connection. Only the first call has an
// effect.
func (c *conn) end(e ending) {
	c.mu.Lock()
	c.endLocked(e)
	c.mu.Unlock()
}

// endLocked is like end, but is called with mu held.
func (c *conn) endLocked(e ending) {
	if c.ending == nil {
		c.ending = &e
	}
	c.room.Broadcast()
	c.signal()
}

// fail ends the connection with an error.
func (c *conn) fail(code int, err *op.Error) { c.end(failure(code, err)) }

func failure(code int, err *op.Error) ending {
	return ending{code: code, text: err.Code.String(), err: err}
}

func (c *conn) isEnding() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ending != nil
}

func (c *conn) recoverReader() {
	if p := recover(); p != nil {
		c.panicked(p)
	}
}

func (c *conn) runReader() {
	defer c.recoverReader()
	c.resume() // the poller may have read input already
	for {
		msg, p, err := c.readMessage()
		if err != nil {
			c.readFailed(err)
			return
		}
		if msg == nil { // the connection is ending, so the message is ignored
			continue
		}
		c.take(msg, p)
		msg.release()
		c.received()
		c.sleepAfterMessage()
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
	c.read.inMessage = true
	defer func() { c.read.inMessage = false }()
	if c.read.ending {
		_, err := io.Copy(io.Discard, r)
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
		m.release()
		return nil, nil, err
	}
	return m, p, nil
}

// scratch has buffers of up to scratchBytes bytes, which readers use while a message arrives.
var scratch = sync.Pool{New: func() any { return new(make([]byte, 0, 512)) }}

// readAll reads a message within the limits. It counts the bytes that have arrived, not the announced length. A short
// message is copied out of the shared buffer.
func (c *conn) readAll(m *message, r io.Reader) ([]byte, error) {
	lent := scratch.Get().(*[]byte)
	defer scratch.Put(lent)
	p, err := c.readInto((*lent)[:0], m, r)
	if err != nil || p == nil || cap(p) > scratchBytes {
		return p, err
	}
	*lent = p
	return append(make([]byte, 0, len(p)), p...), nil
}

// readInto appends a message to p. It returns neither a message nor an error if the connection is ending.
func (c *conn) readInto(p []byte, m *message, r io.Reader) ([]byte, error) {
	for {
		if len(p) == cap(p) {
			p = append(p, make([]byte, cap(p))...)[:len(p)]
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
		case isRefused && !c.read.greeted:
			c.failHello(refused.id, refused.err)
			return
		case isRefused:
			c.refuse(refused.id, refused.op, refused.err)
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
	if c.read.now == 0 {
		c.read.now = c.s.uptime()
	}
	return c.read.now
}

// received records that the client is alive, which ends a deadline for reading. Before hello, it doesn't.
func (c *conn) received() {
	now := c.arrived()
	c.mu.Lock()
	c.session.Heard(now)
	c.read.ending = c.ending != nil
	if c.limited && c.ending == nil && c.read.greeted {
		c.limited = false
		c.ws.SetReadDeadline(time.Time{})
	}
	k := c.keepAliveLocked(now)
	c.mu.Unlock()
	k.send()
}

// limitLocked sets a deadline for reading, which the next frame ends. A client that sends frames regularly never gets a
// deadline, so its messages needn't move one.
func (c *conn) limitLocked(in time.Duration) {
	if c.limited || c.ending != nil {
		return
	}
	c.limited = true
	c.ws.SetReadDeadline(time.Now().Add(in))
}
