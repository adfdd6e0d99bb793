package ws

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/front/access"
	"github.com/coord-kv/coord/internal/front/audit"
	"github.com/coord-kv/coord/internal/front/handler"
	"github.com/coord-kv/coord/internal/front/metrics"
	"github.com/coord-kv/coord/internal/front/rest/bind"
	"github.com/coord-kv/coord/internal/front/rest/problem"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// session is the session of a connection and the state of its keep-alives. The reader sets id and epoch before any
// other goroutine reads them. The other fields are guarded by conn.mu.
//
// Every frame proves that the client is alive. The connection passes keep-alives to the member, one at a time, and at
// most every third of the timeout unless there is a ping. A ping is answered when a keep-alive that began after it was
// confirmed.
type session struct {
	id    op.SessionID // 0 if the connection has no session
	epoch uint64

	ttl     time.Duration
	leaving bool      // the client has sent bye
	ended   *op.Error // set if the session has ended without bye

	confirming bool          // a keep-alive waits for its confirmation
	began      time.Duration // start of the latest keep-alive
	waiting    time.Duration // start of the first keep-alive since the last confirmation; 0 if all are confirmed
	next       *keepAlive    // the next keep-alive if pings wait for it, otherwise nil
}

type ping struct {
	id    uint64
	start time.Duration
}

// lostAt returns when the connection is closed unless a keep-alive is confirmed before.
func (s *session) lostAt() time.Duration { return s.waiting + s.ttl/2 + 1 }

// silence returns the time without a frame after which the client gets a ping.
func (s *session) silence() time.Duration {
	if s.id == 0 {
		return pingAfter
	}
	return min(max(s.ttl/3, time.Second), pingAfter)
}

// hello opens or resumes a session if the client asks for one, and sends the welcome. It blocks the reader, because
// later requests depend on the session and the identity.
func (c *conn) hello(f *frame.Hello) bool {
	c.pause()
	start := c.s.uptime()
	w, err := c.greetOnNewStack(f)
	code := op.OK
	if err != nil {
		code = problem.Of(err).What.Code
	}
	c.s.metrics.RequestDone(metrics.WebSocket, "hello", code, c.s.uptime()-start)
	if err != nil {
		c.failHello(f.ID, err)
		return false
	}
	c.read.greeted = true
	c.show(w.Zxid)
	c.mu.Lock()
	c.direct = append(c.direct, w)
	c.signal()
	c.mu.Unlock()
	if c.session.id != 0 {
		c.read.stop = c.s.backend.FollowSession(c.session.id, c.sessionChanged)
	}
	return true
}

// failHello answers hello with an error, and ends the connection.
func (c *conn) failHello(id uint64, err error) {
	e := problem.Of(err).What
	code := websocket.CloseTryAgainLater
	switch e.Code {
	case op.SessionExpired:
		code = frame.CloseExpired
	case op.Denied, op.Unauthenticated:
		code = frame.CloseDenied
		c.s.metrics.AuthFailed("bad_hello")
		c.s.guard.Failed(c.who(), audit.Action{Op: "hello"}, e)
	case op.BadRequest, op.UnknownField, op.TooLarge:
		code = frame.CloseProtocol
	}
	c.end(ending{code: code, text: e.Code.String(), id: id, err: err})
}

// greetOnNewStack calls greet in a new goroutine. Opening a session may drive the member, which needs a large stack.
// The reader would keep that stack as long as the connection exists.
func (c *conn) greetOnNewStack(f *frame.Hello) (w *frame.Welcome, err error) {
	done := make(chan any)
	go func() {
		defer func() { done <- recover() }()
		w, err = c.greet(f)
	}()
	if p := <-done; p != nil {
		panic(p)
	}
	return w, err
}

func (c *conn) greet(f *frame.Hello) (*frame.Welcome, error) {
	if err := c.checkHello(f); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), c.s.limits.RequestTimeout)
	defer cancel()
	if err := c.signIn(ctx, f.Credentials); err != nil {
		return nil, err
	}
	st := c.s.status()
	limits := handler.StateLimits(ctx, c.s.backend)
	w := &frame.Welcome{
		ID: f.ID, Member: c.s.name, Cluster: st.Cluster, Oldest: st.Oldest, KeyWindow: limits.KeyWindow,
		Message: uint64(c.limit), Requests: uint64(c.s.limits.ConnRequests), Watches: uint64(c.s.limits.ConnWatches),
		Endpoints: c.s.endpoints,
	}
	o := sessionOp(f)
	if o == nil {
		v, _, err := c.s.backend.View(ctx, op.ReadOptions{Level: op.Eventual})
		if err != nil {
			return nil, handler.ReadError(err)
		}
		w.Zxid = v.Zxid()
		return w, nil
	}
	res := c.s.guard.Do(ctx, c.who(), &op.Request{Op: o})
	if res.Err != nil {
		return nil, explainHello(res.Err, f)
	}
	info := res.Session
	w.Session, w.Epoch, w.NextSeq, w.Zxid = info.ID, info.Epoch, info.NextSeq, res.Zxid
	w.TTL = time.Duration(info.Timeout) * time.Millisecond
	c.mu.Lock()
	c.session = session{id: info.ID, epoch: info.Epoch, ttl: w.TTL, began: c.s.uptime()}
	c.mu.Unlock()
	c.read.seq = info.NextSeq - 1
	c.read.resumed = f.Resume != nil
	return w, nil
}

func explainHello(err error, f *frame.Hello) error {
	if f.Resume != nil {
		return errcode.Explain(err, op.Denied, "that is not the secret of session %s, or another account has opened it", f.Resume.Session)
	}
	return errcode.Explain(err, op.Denied, "a live session has the identity %q; send its secret as previous_secret, or the "+
		"credentials of whoever opened it", f.Open.Identity)
}

// checkHello refuses an invalid hello.
func (c *conn) checkHello(f *frame.Hello) error {
	switch {
	case f.ID == 0:
		return op.Errorf(op.BadRequest, "hello must have an id above 0")
	case len(f.Client) > op.MaxLabel:
		return &op.Error{Code: op.TooLarge, Limit: op.MaxLabel, Have: int64(len(f.Client)), Detail: fmt.Sprintf("the name of the client has %d bytes, the limit is %d", len(f.Client), op.MaxLabel)}
	case f.Open != nil && (len(f.Open.Secret) != bind.SecretBytes || f.Open.ProofSecret != nil && len(f.Open.ProofSecret) != bind.SecretBytes):
		return op.Errorf(op.BadRequest, "a session's secret must have %d bytes", bind.SecretBytes)
	case f.Resume != nil && (len(f.Resume.Secret) != bind.SecretBytes || f.Resume.Nonce == 0 || f.Resume.Session == 0):
		return op.Errorf(op.BadRequest, "to resume a session, send its id, its secret of %d bytes, and a nonce above 0", bind.SecretBytes)
	}
	return nil
}

// signIn checks the credentials of hello, and makes sure that the connection lasts only as long as its client is admitted.
func (c *conn) signIn(ctx context.Context, credentials string) error {
	if credentials != "" {
		who := *c.who()
		user, secret := access.Split(credentials)
		if err := c.s.guard.Login(ctx, &who, user, secret); err != nil {
			return handler.ReadError(err)
		}
		c.caller.Store(&who)
	}
	c.s.guard.Count(c.who())
	if err := c.s.guard.Admit(ctx, c.who(), spec.ByRules); err != nil {
		return err
	}
	c.s.guard.Follow(c.who(), func(err *op.Error) { c.fail(frame.CloseDenied, err) })
	return nil
}

// sessionOp returns the operation that hello requires, or nil.
func sessionOp(f *frame.Hello) op.Op {
	switch {
	case f.Open != nil:
		o := &op.OpenSession{
			Secret: sha256.Sum256(f.Open.Secret), Timeout: f.Open.TTL, Name: f.Open.Name, Identity: f.Open.Identity,
			Metadata: f.Open.Metadata,
		}
		if o.Timeout == 0 {
			o.Timeout = op.DefaultSessionTimeout
		}
		if f.Open.ProofSecret != nil {
			o.Proof = sha256.Sum256(f.Open.ProofSecret)
		}
		return o
	case f.Resume != nil:
		return &op.Attach{Session: f.Resume.Session, Secret: sha256.Sum256(f.Resume.Secret), Nonce: f.Resume.Nonce}
	}
	return nil
}

// sessionOver returns an error if the session has ended. The end is reported here before the deletion of the session's
// nodes is visible in states and events. Check sessionOver after reading a state and before sending it: then a client
// never sees that the nodes are gone while its session seems to be alive.
func (c *conn) sessionOver() *op.Error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.session.ended
}

// sessionChanged is called by the goroutine that drives the member when the session has changed.
func (c *conn) sessionChanged(s fsm.SessionChange) {
	c.mu.Lock()
	if s.Ended {
		c.endRecipesLocked(c.session.leaving)
	}
	switch {
	case s.Ended && c.session.leaving:
	case s.Ended:
		err := &op.Error{Code: op.SessionExpired, Outcome: op.Decided, Detail: "the session has ended"}
		c.session.ended = err
		c.endLocked(sessionEnd(frame.CloseExpired, s.ID, err))
	case s.Epoch > c.session.epoch:
		err := op.Errorf(op.Superseded, "the session was resumed on another connection")
		c.endLocked(sessionEnd(frame.CloseSuperseded, s.ID, err))
		c.stopWaiting() // otherwise the session would compete with its own waits on the new connection
	default:
		c.session.ttl = s.Timeout
		c.sweep.next.Store(0)
	}
	c.mu.Unlock()
}

func sessionEnd(code int, id op.SessionID, err *op.Error) ending {
	return ending{code: code, text: err.Code.String(), frame: &frame.SessionEnded{Session: id, Err: err}}
}

// ping adds a ping to the next keep-alive, which is sent after the whole message was processed.
func (c *conn) ping(id uint64) bool {
	p := ping{id, c.s.uptime()}
	now := c.arrived()
	c.mu.Lock()
	c.receivedAt = now // the sweep may send the keep-alive before the message was processed
	c.awaitRoom(func() bool { return c.count >= c.s.limits.ConnRequests })
	ended := c.ending != nil
	switch {
	case ended:
	case id == 0:
		c.endLocked(failure(frame.CloseProtocol, op.Errorf(op.BadRequest, "a ping must have an id above 0")))
	case c.session.id == 0:
		c.count++
		c.answerLocked(pongRequest(p, 0, nil))
	default:
		c.count++
		if c.session.next == nil {
			c.session.next = newKeepAlive(c)
		}
		c.session.next.asked = append(c.session.next.asked, p)
		c.sweep.next.Store(0)
	}
	c.mu.Unlock()
	return !ended
}

// keepAlive is a keep-alive and the pings that wait for its confirmation. It is reused after they were answered.
type keepAlive struct {
	c     *conn
	asked []ping
	ago   time.Duration // time since the last frame when the keep-alive starts
	ttl   time.Duration // session timeout for the pongs

	onDone    func(error) // the methods done and confirm, stored to avoid an allocation
	onConfirm func(time.Duration, error)
}

var keepAlives = sync.Pool{New: func() any { return new(keepAlive) }}

func newKeepAlive(c *conn) *keepAlive {
	b := keepAlives.Get().(*keepAlive)
	if b.c = c; b.onDone == nil {
		b.onDone, b.onConfirm = b.done, b.confirm
	}
	return b
}

// free returns b to the pool.
func (b *keepAlive) free() {
	if cap(b.asked) > keptPings {
		b.asked = nil
	}
	b.c, b.asked = nil, b.asked[:0]
	keepAlives.Put(b)
}

// keptPings is the capacity for pings that a keepAlive in the pool may keep.
const keptPings = 8

// keepAlive sends a keep-alive if one is due.
func (c *conn) keepAlive() {
	c.mu.Lock()
	b := c.keepAliveLocked(c.s.uptime())
	c.mu.Unlock()
	b.give()
}

// keepAliveLocked returns the keep-alive that is due, or nil. The caller sends it with give, after it has unlocked mu.
func (c *conn) keepAliveLocked(now time.Duration) *keepAlive {
	b := c.takeKeepAliveLocked(now)
	c.sweep.next.Store(int64(c.nextLocked()))
	return b
}

func (c *conn) takeKeepAliveLocked(now time.Duration) *keepAlive {
	s := &c.session
	if s.id == 0 || s.confirming || c.ending != nil || s.next == nil && now-s.began < s.ttl/3 {
		return nil
	}
	s.confirming, s.began = true, now
	if s.waiting == 0 {
		s.waiting = now
	}
	b := s.next
	if s.next = nil; b == nil {
		b = newKeepAlive(c)
	}
	b.ago = now - c.receivedAt
	return b
}

// give passes the keep-alive to the member. b may be nil.
func (b *keepAlive) give() {
	switch {
	case b == nil:
	case len(b.asked) == 0:
		b.c.s.heard(b.c.session.id, b.ago, b.onDone, nil)
	default:
		b.c.s.heard(b.c.session.id, b.ago, b.onDone, b.onConfirm)
	}
}

// done is called by the goroutine that drives the member when the keep-alive was confirmed or has failed.
func (b *keepAlive) done(err error) {
	c := b.c
	c.mu.Lock()
	s := &c.session
	s.confirming = false
	if err == nil {
		s.waiting = 0
	}
	retry := err != nil && len(b.asked) > 0 && !errors.Is(err, &op.Error{Code: op.SessionExpired})
	if retry { // the sweep retries it
		if s.next != nil {
			b.asked = append(b.asked, s.next.asked...)
			s.next.free()
		}
		s.next = b
	}
	more := err == nil && s.next != nil
	c.sweep.next.Store(int64(c.nextLocked()))
	c.mu.Unlock()
	if !retry && (err != nil || len(b.asked) == 0) { // otherwise confirm is called as well
		b.free()
	}
	if more {
		c.keepAlive() // for pings that have arrived in the meantime
	}
}

// confirm answers the pings. If the session has ended, the client is informed by another message.
func (b *keepAlive) confirm(ttl time.Duration, err error) {
	if b.ttl = ttl; err == nil || !errors.Is(err, &op.Error{Code: op.SessionExpired}) {
		b.c.mu.Lock()
		b.answerLocked(err)
		b.c.mu.Unlock()
	}
	b.free()
}

// answerLocked passes the pongs to the writer.
func (b *keepAlive) answerLocked(err error) {
	for _, p := range b.asked {
		b.c.answerLocked(pongRequest(p, b.ttl, err))
	}
}

// pongs are reused, because they would otherwise be half of the garbage of idle sessions.
var pongs = sync.Pool{New: func() any { return &request{frame: new(frame.Pong)} }}

func pongRequest(p ping, ttl time.Duration, err error) *request {
	r := pongs.Get().(*request)
	*r.frame.(*frame.Pong), r.start, r.err = frame.Pong{ID: p.id, TTL: ttl}, p.start, nil
	if err != nil {
		r.err = &refusal{p.id, "ping", handler.ReadError(err)}
	}
	return r
}

// checkSession is called by the sweep. It sends a keep-alive if one is due. If no keep-alive was confirmed for half of
// the session timeout, it ends the connection, so that the client has time to try another member.
func (c *conn) checkSession(now time.Duration) {
	c.mu.Lock()
	s := &c.session
	lost := s.waiting != 0 && now >= s.lostAt()
	fresh := c.receivedAt > s.began || s.next != nil
	c.mu.Unlock()
	switch {
	case lost:
		err := op.Errorf(op.NoLeader, "no leader has confirmed the session for half of its timeout; reconnect to another member")
		c.end(ending{
			code: websocket.CloseServiceRestart, text: "unconfirmed", err: err,
			frame: &frame.Goaway{Reason: "unconfirmed", Endpoints: c.s.endpoints},
		})
	case fresh:
		c.keepAlive()
	}
}
