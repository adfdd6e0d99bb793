package zk

import (
	"context"
	"crypto/tls"
	"net"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/coord-kv/coord/internal/base/socket"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/frontend/access"
	"github.com/coord-kv/coord/internal/zk/kerberos"
)

// The states of a connection. It only moves down this list, and may skip states. Each move has a reason.
//
//	state     takes frames  answers  sends  begins when
//	open      yes           yes      yes    it is accepted; the goroutine of the handshake is its first owner
//	leaving   no            yes      yes    the input ends or is invalid, or the member stops
//	flushing  no            no       yes    all requests are answered, or one can't be, or one was the last
//	closed    no            no       no     all output is sent, or the session or the member is in danger
//
// A closed connection gives back what it holds as soon as it has neither a reader nor an owner.
const (
	open int32 = iota
	leaving
	flushing
	closed
)

// conn is a connection of a client. Each of its parts says who may use which field.
type conn struct {
	s      *Server
	raw    *frontend.Conn
	stream net.Conn        // raw, or TLS on it
	socket syscall.RawConn // nil with TLS
	poller *socket.Poller  // nil if the reader must stay while the connection is idle
	onEnd  []func()        // for cleanUp

	session
	admission
	watcher
	in    input
	queue queue
	out   output
	holds holders

	// Only the owner changes these.
	who         *access.Caller     // only while the queue is empty, so the cursor of the watches may read it for a queued read
	slot        access.Slot        // of who
	pausedUntil time.Duration      // no frame is admitted before; see pause
	saslNonce   string             // of the challenge that the client has yet to answer
	exchange    *kerberos.Exchange // nil unless a login with Kerberos is in progress
	recent      traffic            // that isn't in total yet

	state atomic.Int32 // changes only under mu

	mu       sync.Mutex
	changed  sync.Cond       // the reader waits for room, and cleanUp for the reader and the owner
	ending   ending          // why the state isn't open
	turn     turn            // of the owner
	client   frontend.Client // of who
	waitsFor *reason         // the limit for which a timer will wake the connection; nil if there is none
	starved  bool            // since the last sweep, which waitsFor can't show: it is nil between the timer and the next try
	total    traffic
}

// turn says whether a connection has an owner, or is about to get one.
type turn struct {
	owned  bool // a goroutine is the owner
	again  bool // the owner may have missed a change
	queued bool // a sender will call SendAll
}

func (s *Server) newConn(raw *frontend.Conn, secure *tls.Config) *conn {
	s.mu.Lock()
	s.accepted++
	id := access.RequestID{Server: s.Name + "-zk", Number: s.accepted}
	s.mu.Unlock()
	c := &conn{s: s, raw: raw, stream: raw, turn: turn{owned: true}}
	c.who = &access.Caller{Caller: *frontend.CallerAt(frontend.AddrOf(raw.RemoteAddr())), Request: id}
	c.client, c.changed.L = c.who.Client, &c.mu
	if secure != nil {
		c.stream = tls.Server(raw, secure)
	}
	c.socket = socket.Of(c.stream)
	c.out.direct = socket.NewWriter(c.socket)
	return c
}

// serve makes the handshake. The reader is another goroutine, because opening a session may drive the member, which takes a
// large stack.
func (c *conn) serve(ctx context.Context) {
	c.greet(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.startReaderLocked()
	c.ownLocked()
}

// SendAll implements frontend.Sender.
func (c *conn) SendAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.turn.queued = false
	c.workLocked()
}

// workLocked makes the caller the owner for a moment, and unlocks mu meanwhile. If there is an owner, that takes another step instead.
func (c *conn) workLocked() {
	if c.turn.owned {
		c.turn.again = true
		return
	}
	c.turn.owned = true
	c.ownLocked()
}

// stepsInTurn limits the steps of one owner: a reader must return to its socket, and a sender to other connections. The second
// step answers the writes that the first one has driven through a single member.
const stepsInTurn = 2

// ownLocked takes the steps of an owner, and ends the ownership. It unlocks mu meanwhile.
func (c *conn) ownLocked() {
	c.turn.again = true
	for steps := 0; steps < stepsInTurn && c.turn.again && c.state.Load() != closed; steps++ {
		c.turn.again = false
		c.mu.Unlock()
		c.step()
		c.mu.Lock()
	}
	c.total.add(c.recent)
	c.recent, c.turn.owned = traffic{}, false
	c.changed.Broadcast()
	// The steps are used up. A sender continues, because whoever set again has woken nobody.
	if c.turn.again {
		c.wakeLocked()
	}
}

// step does everything that is possible without waiting.
func (c *conn) step() {
	defer c.closeOnPanic()
	c.out.jammed = false
	if c.behind.Load() && c.behind.Swap(false) {
		c.view() // fetches the notifications
	}
	// Responses first: they free places in the queue, and a barrier waits until it is empty.
	c.answerAll()
	for c.admitNext() {
		c.answerAll()
	}
	// Only with an empty queue: a waiting request may get a lower zxid than a notification, and must then precede it.
	if c.queue.empty() && c.state.Load() < flushing {
		c.notify(noZxid)
	}
	if c.state.Load() == leaving && c.queue.empty() && c.nextFrame() == nil && !c.out.jammed {
		c.enter(flushing, nil)
	}
	c.flush()
	// After flush, so that what is ready doesn't wait for the disk. One Drive serves all requests of this step.
	if c.queue.undriven {
		c.queue.undriven = false
		c.s.Member.Drive()
	}
	if c.state.Load() == flushing && c.sent() {
		c.enter(closed, nil)
	}
}

// wake makes an owner take a step. It doesn't block.
func (c *conn) wake() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wakeLocked()
}

func (c *conn) wakeLocked() {
	switch {
	case c.turn.owned:
		c.turn.again = true
	case c.turn.queued, c.state.Load() == closed:
	case c.noted.Load():
		c.turn.queued = true
		c.s.notifiers.Add(c)
	default:
		c.turn.queued = true
		c.s.senders.Add(c)
	}
}

// pollInterval is the time between two attempts to get a share of a pool or a rate, which don't signal when there is room. It
// grows with each pollersPerInterval connections that wait, so that all of them together take bounded time.
const (
	pollInterval       = 5 * time.Millisecond
	pollersPerInterval = 50
)

// retryLater wakes the owner and the reader in a moment, because one of them has met a limit.
func (c *conn) retryLater(limit *reason) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.retryLaterLocked(limit)
}

func (c *conn) retryLaterLocked(limit *reason) {
	if c.starvesLocked(limit) {
		c.starved = true
		c.s.starved.Store(true)
	}
	if c.waitsFor != nil {
		return
	}
	c.waitsFor = limit
	time.AfterFunc(pollInterval*time.Duration(1+c.s.pollers.Add(1)/pollersPerInterval), func() {
		c.s.pollers.Add(-1)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.waitsFor = nil
		c.changed.Broadcast()
		c.wakeLocked()
	})
}

// leave ends the connection when the requests that have arrived are answered. attrs go to the log.
func (c *conn) leave(why *reason, attrs ...any) { c.enter(leaving, why, attrs...) }

// finish ends the connection when the responses that it has so far are sent.
func (c *conn) finish(why *reason, attrs ...any) { c.enter(flushing, why, attrs...) }

// close ends the connection at once.
func (c *conn) close(why *reason, attrs ...any) { c.enter(closed, why, attrs...) }

// enter moves to a later state. With a nil reason, the earlier one stays. It doesn't block.
func (c *conn) enter(state int32, why *reason, attrs ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if state <= c.state.Load() {
		return
	}
	c.state.Store(state)
	// A client that hangs up on a connection that is ending anyway isn't the cause.
	if why != nil && (why != hungUp || c.ending.reason == nil) {
		c.ending = ending{why, attrs}
	}
	c.changed.Broadcast()
	c.wakeLocked()
	if state == closed {
		c.forgetSocketLocked()
		// On its own goroutine, because it waits for the owner and the reader, and the caller may be one of them.
		go c.cleanUp()
	}
}

// closeOnPanic keeps a bug that one request meets from ending the member, after which the client would try the next member.
func (c *conn) closeOnPanic() {
	if p := recover(); p != nil {
		c.close(panicked, "panic", p, "stack", string(debug.Stack()))
	}
}

func (c *conn) cleanUp() {
	if tcp, ok := c.raw.Conn.(interface{ SetLinger(int) error }); ok && c.ending.resets {
		tcp.SetLinger(0)
	}
	// First, because it ends the reader's Read, and the loop below waits for the reader.
	c.raw.Close()
	c.mu.Lock()
	for c.turn.owned || c.in.reading {
		c.changed.Wait()
	}
	c.turn.owned = true // for good
	c.mu.Unlock()
	c.s.Guard.Unfollow(c.who)
	c.s.Guard.Disconnect(c.slot)
	c.dropQueue()
	c.dropInput()
	c.dropOutput()
	c.closeSessionIfAsked()
	c.turnAwayStranger()
	c.s.watches.removeAll(c) // late, because it may wait for the watches of many other connections
	c.s.remove(c)
	c.s.ended(c.origin(), c.ending)
	for _, f := range slices.Backward(c.onEnd) {
		f()
	}
}
