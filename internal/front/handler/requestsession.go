package handler

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/coord-kv/coord/internal/front/frontend"
	"github.com/coord-kv/coord/internal/protocol/stateversion"
	"github.com/coord-kv/coord/op"
)

// A request that waits with a claim has a request session, which this member keeps alive. If the member fails, that session expires,
// and the state machine withdraws the claim; see fsm/requestsession.go. The calls come in this order:
//
//  1. [Conn.BeginClaim].
//  2. [Conn.Watch] opens the request session when the recipe first waits after a write. A request that needn't wait has none.
//  3. [Conn.Deliver] closes it. Only then may the client learn of its grant, because an expiry would take the grant away.
//  4. [Conn.Undelivered], if the recipe or Deliver has failed, or the client has left.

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

// beginWaiting opens the request session, unless the request has one or needs none. After an error the request must fail: a session
// that was opened nevertheless will expire, and withdraw the claim.
func (c *Conn) beginWaiting() error {
	k := &c.claim
	if !k.wrote || k.concluded || k.waiting != nil || k.id == 0 || c.Guard.StateVersion() < stateversion.RequestSessions {
		return nil
	}
	res, err := c.Do(c.Ctx, &op.OpenSession{Timeout: requestTimeout, Name: "a waiting request of " + c.ID.String()})
	if err != nil {
		return unconfirmed(err)
	}
	ctx, stop := context.WithCancel(c.Ctx)
	k.waiting = &requestSession{id: res.Session.ID, ended: make(chan struct{}), stop: stop}
	go k.waiting.keepAlive(ctx, c.Backend, time.Duration(res.Session.Timeout)*time.Millisecond/3)
	return nil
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

// conclude ends the time in which the request may wait. It returns the request that closes its request session, or nil.
func (k *claim) conclude() *op.Request {
	s := k.waiting
	k.concluded = true
	k.waiting = nil
	if s == nil {
		return nil
	}
	s.stop()
	return &op.Request{Session: s.id, Op: &op.CloseSession{Session: s.id}}
}

// Deliver makes what the recipe has acquired independent of this member. After an error, the client must not get it.
func (c *Conn) Deliver() error {
	closing := c.claim.conclude()
	if closing == nil {
		return nil
	}
	c.claim.failed = true // if the client doesn't get the grant after all
	if stale := c.sentAway(); stale != nil {
		return stale
	}
	ctx, cancel := context.WithTimeout(c.Ctx, c.Timeout)
	defer cancel()
	switch err := c.Guard.Do(ctx, c.Client.Caller(), closing).Err; {
	case err == nil:
		return nil
	case err.Code == op.SessionExpired:
		return errPlaceLost
	default:
		return unconfirmed(err)
	}
}
