package handler

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/op"
)

// A request that waits with a claim has a request session, which this member keeps alive. If the member fails, that session expires,
// and the state machine withdraws the claim; see fsm/requestsession.go. The calls come in this order:
//
//  1. [Conn.BeginClaim].
//  2. The request session is opened when the recipe waits after a write, or already with that write; see [Conn.ExpectWait].
//  3. It is closed with the recipe's next write, which usually takes the grant or leaves the line. Another wait opens another one.
//  4. [Conn.Deliver] closes it if there was no such write. Only then may the client learn of its grant, because an expiry would take it away.
//  5. [Conn.Undelivered], if the recipe or Deliver has failed, or the client has left.
//
// Requests that are sent together share a log entry and its sync, so the request session usually costs none of its own.

// requestTimeout is the timeout of a request session. A member that is cut off ends its waiting requests earlier, when it is stale.
const requestTimeout = 10 * time.Second

// errPlaceLost ends a request whose request session has ended. It isn't session_expired, because the client's session goes on.
var errPlaceLost = &op.Error{
	Code: op.Timeout, Outcome: op.Decided,
	Detail: "the request has lost its place: this member was out of touch with the leader for too long, or an operator has ended the wait",
}

// unconfirmed returns the error of a request whose request session couldn't be opened or closed. Even if the outcome of that write is
// unknown, the client's isn't: the claim is withdrawn, and it may ask again, as after any outage.
func unconfirmed(err error) error {
	if e, ok := errors.AsType[*op.Error](err); ok && e.Outcome == op.Unknown {
		return &op.Error{Code: op.NoQuorum, Outcome: op.Unknown, Detail: "the cluster hasn't confirmed the request's place in time; send it again"}
	}
	return err
}

// requestSession is the request session of a claim.
type requestSession struct {
	id    op.SessionID
	ended chan struct{} // closed when a keep-alive shows that
	stop  func()        // ends the keep-alives
}

// ExpectWait implements lock.Expecter.
func (c *Conn) ExpectWait() { c.claim.expectsWait = c.claim.id != 0 }

// mayOpen reports whether the request has no request session, and needs one to wait.
func (c *Conn) mayOpen() bool {
	k := &c.claim
	return k.id != 0 && !k.concluded && k.waiting == nil
}

func (c *Conn) opening() op.Op {
	return &op.OpenSession{Timeout: requestTimeout, Name: "a waiting request of " + c.ID.String()}
}

// beginWaiting opens the request session, unless the request has one or needs none. After an error the request must fail: a session
// that was opened nevertheless will expire, and withdraw the claim.
func (c *Conn) beginWaiting() error {
	if !c.claim.wrote || !c.mayOpen() {
		return nil
	}
	if c.claim.lost != nil {
		return c.claim.lost
	}
	res, err := c.Do(c.Ctx, c.opening())
	if err != nil {
		return unconfirmed(err)
	}
	c.opened(res.Session)
	return nil
}

func (c *Conn) opened(s *op.SessionInfo) {
	ctx, stop := context.WithCancel(c.Ctx)
	c.claim.waiting = &requestSession{id: s.ID, ended: make(chan struct{}), stop: stop}
	go c.claim.waiting.keepAlive(ctx, c.Backend, time.Duration(s.Timeout)*time.Millisecond/3)
}

// write sends a write of the recipe, together with the one that opens or closes the request session if that is due.
func (c *Conn) write(ctx context.Context, r *op.Request) *op.Result {
	k := &c.claim
	switch {
	case k.expectsWait:
		k.expectsWait = false
		if !c.mayOpen() {
			break
		}
		open, res := c.submitPair(ctx, &op.Request{Session: r.Session, Epoch: r.Epoch, Claim: k.id, Op: c.opening()}, r)
		if open.Err == nil {
			c.opened(open.Session)
		} else if open.Err.Outcome == op.Unknown { // otherwise beginWaiting tries again
			k.lose(open.Err)
		}
		return res
	case k.waiting != nil:
		closed, res := c.submitPair(ctx, k.closing(), r)
		if closed.Err != nil {
			k.lose(closed.Err)
		}
		return res
	}
	return Submit(ctx, c.Backend, c.Guard, c.Client.Caller(), r)
}

// submitPair queues a request about the request session, and then sends r, which takes it along.
func (c *Conn) submitPair(ctx context.Context, own, r *op.Request) (ofOwn, res *op.Result) {
	audited := c.Guard.Begin(c.Client.Caller(), own)
	defer func() { audited.End(ofOwn) }()
	done := make(chan *op.Result, 1)
	abandon := c.Backend.DoLater(own, func(res *op.Result) { done <- res })
	res = Submit(ctx, c.Backend, c.Guard, c.Client.Caller(), r)
	if res.Err == nil || res.Err.Outcome == op.Decided { // otherwise the client must not wait for an outage to end
		select {
		case ofOwn = <-done:
			return ofOwn, res
		case <-ctx.Done():
		}
	}
	select {
	case ofOwn = <-done:
		return ofOwn, res
	default:
		abandon()
		return &op.Result{Err: &op.Error{Code: op.OutcomeUnknown, Outcome: op.Unknown}}, res
	}
}

// lose records that a request session may expire, or has. The request must then neither wait nor deliver.
func (k *claim) lose(err *op.Error) {
	k.failed = true
	k.lost = unconfirmed(err)
	if err.Code == op.SessionExpired {
		k.lost = errPlaceLost
	}
}

// keepAlive has a goroutine, because the request's own may be writing to a slow client. It doesn't wait for confirmations, and ignores
// errors other than the end of the session, because the next keep-alive may succeed.
func (s *requestSession) keepAlive(ctx context.Context, b frontend.Backend, every time.Duration) {
	end := sync.OnceFunc(func() { close(s.ended) })
	done := func(err error) {
		if errors.Is(err, &op.Error{Code: op.SessionExpired}) {
			end()
		}
	}
	for tick := time.Tick(every); ; {
		select {
		case <-tick:
			b.KeepAliveLater(s.id, done, nil)
		case <-ctx.Done():
			return
		}
	}
}

// placeLost returns a channel that is closed when the request session has ended. It is nil if there is no such session.
func (k *claim) placeLost() <-chan struct{} {
	if k.waiting == nil {
		return nil
	}
	return k.waiting.ended
}

// closing ends the keep-alives of the request session, and returns the request that closes it, or nil.
func (k *claim) closing() *op.Request {
	s := k.waiting
	if s == nil {
		return nil
	}
	k.waiting = nil
	s.stop()
	return &op.Request{Session: s.id, Op: &op.CloseSession{Session: s.id}}
}

// conclude ends the time in which the request may wait, and returns the result of closing.
func (k *claim) conclude() *op.Request {
	k.concluded = true
	return k.closing()
}

// Deliver makes what the recipe has acquired independent of this member. After an error, the client must not get it.
func (c *Conn) Deliver() error {
	k := &c.claim
	closing := k.conclude()
	if closing == nil {
		return k.lost
	}
	k.failed = true // if the client doesn't get the grant after all
	if stale := c.sentAway(); stale != nil {
		return stale
	}
	ctx, cancel := context.WithTimeout(c.Ctx, c.Timeout)
	defer cancel()
	if err := c.Guard.Do(ctx, c.Client.Caller(), closing).Err; err != nil {
		k.lose(err)
	}
	return k.lost
}

// ExpireClaim has the claim withdrawn after a timeout, also if this member is gone by then. It
// opens a request session that nobody keeps alive, if necessary after an outage.
func (c *Conn) ExpireClaim(timeout time.Duration) {
	timer := &op.OpenSession{Timeout: timeout, Name: "an ended connection of " + c.ID.String()}
	if _, err := c.Do(c.Ctx, timer); err != nil {
		c.CleanUp(timer) // a second timer does no harm
	}
}
