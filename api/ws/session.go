package ws

import (
	"errors"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/ws/liveness"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// session connects the rules of package liveness to the member and the client.
type session struct {
	liveness.Session // guarded by conn.mu, except for ID and Epoch, which hello sets before anything else uses them

	seq sequence

	// Only the reader uses these.
	resumedAt op.Zxid // of the attachment; 0 if the connection has opened the session
	unfollow  func()  // ends the calls of sessionChanged; nil without a session
}

// silence returns the time without a frame after which the client gets a ping.
func (s *session) silence() time.Duration {
	if s.ID() == 0 {
		return pingAfter
	}
	return min(max(s.Timeout()/3, time.Second), pingAfter)
}

// sessionOver returns an error if the session has ended. Check it between taking a state and sending it: see
// [liveness.Session.Ended].
func (c *conn) sessionOver() *op.Error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.session.Ended()
}

// sessionChanged is called by the goroutine that drives the member when the session has changed.
func (c *conn) sessionChanged(s fsm.SessionChange) {
	c.mu.Lock()
	defer c.mu.Unlock()
	// Before the connection ends, so that the lost locks are reported ahead of the last frame.
	if s.Ended {
		c.endRecipesLocked(c.session.Leaving())
	}
	switch err := c.session.Apply(s); {
	case err == nil:
		c.sweep.soon() // the timeout may be shorter
	case err.Code == op.SessionExpired:
		c.endLocked(sessionEnd(frame.CloseExpired, s.ID, err))
	default:
		c.endLocked(sessionEnd(frame.CloseSuperseded, s.ID, err))
		c.stopWaiting() // otherwise the session would compete with its own waits on the new connection
	}
}

func sessionEnd(code int, id op.SessionID, err *op.Error) ending {
	return ending{code: code, text: err.Code.String(), frame: &frame.SessionEnded{Session: id, Err: err}}
}

// bye ends the session and the connection.
func (c *conn) bye(r *request) {
	if c.session.ID() == 0 {
		r.res = &op.Result{}
		c.finish(r)
		return
	}
	c.mu.Lock()
	c.session.Leave()
	c.mu.Unlock()
	c.doLater(r, op.Request{Session: c.session.ID(), Op: &op.CloseSession{Session: c.session.ID()}})
}

// ping adds a ping to the next keep-alive, which is sent after the whole message was processed.
func (c *conn) ping(id uint64) bool {
	p := liveness.Ping{ID: id, At: c.s.uptime()}
	now := c.arrived()
	c.mu.Lock()
	c.session.Heard(now) // the sweep may send the keep-alive before the message was processed
	c.awaitRoom(c.isFullLocked)
	ended := c.ending != nil
	switch {
	case ended:
	case id == 0:
		c.endLocked(failure(frame.CloseProtocol, op.Errorf(op.BadRequest, "a ping must have an id above 0")))
	case c.session.ID() == 0:
		c.requests.count++
		c.queueAnswerLocked(pongRequest(p, 0, nil))
	default:
		c.requests.count++
		// The pong promises that the session lives, so it waits for a leader's confirmation.
		c.session.Ping(p)
		c.sweep.soon()
	}
	c.mu.Unlock()
	return !ended
}

// keepAlive is a keep-alive that the member hasn't finished. It is reused after its pings were answered.
type keepAlive struct {
	liveness.KeepAlive
	c *conn

	onDone    func(error) // the methods done and confirm, stored to avoid an allocation
	onConfirm func(time.Duration, error)
}

var keepAlives = sync.Pool{New: func() any { return new(keepAlive) }}

// keptPings is the capacity for pings that a keepAlive in the pool may keep.
const keptPings = 8

func newKeepAlive(c *conn) *keepAlive {
	k := keepAlives.Get().(*keepAlive)
	k.c = c
	if k.onDone == nil {
		k.onDone, k.onConfirm = k.done, k.confirm
	}
	return k
}

// free returns k to the pool.
func (k *keepAlive) free() {
	k.c = nil
	if cap(k.Pings) > keptPings {
		k.Pings = nil
	}
	keepAlives.Put(k)
}

// keepAliveLocked returns the keep-alive that is due, or nil. The caller sends it after it has unlocked mu.
func (c *conn) keepAliveLocked(now time.Duration) (k *keepAlive) {
	if c.ending == nil && c.session.Due(now) {
		k = newKeepAlive(c)
		c.session.Start(&k.KeepAlive, now)
	}
	c.scheduleLocked()
	return k
}

// send passes the keep-alive to the member. k may be nil.
func (k *keepAlive) send() {
	switch {
	case k == nil:
	case len(k.Pings) == 0:
		// Only a pong needs the session's timeout, which costs a linearizable read.
		k.c.s.backend.KeepAliveHeard(k.c.session.ID(), k.Age, k.onDone, nil)
	default:
		k.c.s.backend.KeepAliveHeard(k.c.session.ID(), k.Age, k.onDone, k.onConfirm)
	}
}

// done is called by the goroutine that drives the member when the keep-alive was confirmed or has failed. With pings, it
// counts as confirmed only when they are answered: a member that is behind gets confirmations, but can't read the timeout.
func (k *keepAlive) done(err error) {
	if err != nil || len(k.Pings) == 0 { // otherwise confirm is called as well
		k.finish(err)
	}
}

func (k *keepAlive) finish(err error) {
	c := k.c
	var next *keepAlive
	c.mu.Lock()
	c.session.Finish(&k.KeepAlive, err)
	if err == nil && c.session.Pinged() { // in the meantime; after a failure, only the sweep tries again
		next = c.keepAliveLocked(c.s.uptime())
	}
	c.scheduleLocked()
	c.mu.Unlock()
	k.free()
	// Without mu, because the member may call back at once.
	next.send()
}

// confirm answers the pings. If the session has ended, the client is informed by another message.
func (k *keepAlive) confirm(ttl time.Duration, err error) {
	if err == nil || !errors.Is(err, &op.Error{Code: op.SessionExpired}) {
		k.c.mu.Lock()
		for _, p := range k.Pings {
			k.c.queueAnswerLocked(pongRequest(p, ttl, err))
		}
		k.c.mu.Unlock()
	}
	k.Pings = k.Pings[:0]
	k.finish(err)
}

// pongs are reused, because they would otherwise be half of the garbage of idle sessions.
var pongs = sync.Pool{New: func() any { return &request{frame: new(frame.Pong)} }}

func pongRequest(p liveness.Ping, ttl time.Duration, err error) *request {
	r := pongs.Get().(*request)
	*r.frame.(*frame.Pong) = frame.Pong{ID: p.ID, TTL: ttl}
	r.start = p.At
	r.err = nil
	if err != nil {
		r.err = &refusal{id: p.ID, op: "ping", err: handler.ReadError(err)}
	}
	return r
}

// checkSession is called by the sweep. It ends the connection if the session is unconfirmed for too long, and otherwise sends a
// keep-alive if one is due.
func (c *conn) checkSession() {
	c.mu.Lock()
	now := c.s.uptime() // the sweep's time may be before the latest frame
	if c.session.Lost(now) {
		err := op.Errorf(op.NoLeader, "no leader has confirmed the session for half of its timeout; reconnect to another member")
		c.endLocked(ending{
			code: websocket.CloseServiceRestart, text: "unconfirmed", err: err,
			frame: &frame.Goaway{Reason: "unconfirmed", Endpoints: c.s.endpoints},
		})
	}
	k := c.keepAliveLocked(now)
	c.mu.Unlock()
	k.send()
}
