package api

import (
	"cmp"
	"context"
	"errors"
	"path"
	"time"

	"github.com/coord-kv/coord/api/bind"
	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/op"
)

// The part of conn that waits in a session, and ends a session that was opened for one request.

// watchSession keeps the session alive while the recipe waits, and ends the connection's context
// with the session.
func (x *conn) watchSession(ttl time.Duration) {
	x.ttl.Store(int64(ttl))
	x.due = x.nextKeepAlive(ttl)
	x.retimed = make(chan struct{}, 1)
	x.stop = x.c.s.backend.FollowSession(x.ID, func(s fsm.SessionChange) {
		if s.Ended {
			x.end(handler.ErrSessionEnded)
		} else if x.ttl.Swap(int64(s.Timeout)) != int64(s.Timeout) {
			select {
			case x.retimed <- struct{}{}:
			default:
			}
		}
	})
}

// nextKeepAlive also times the event "alive". The system closes the connection of a client that is
// cut off after WriteTimeout, which looks like a hang-up. That client must miss the event earlier.
func (x *conn) nextKeepAlive(ttl time.Duration) time.Time {
	return time.Now().Add(min(ttl, x.c.s.limits.WriteTimeout) / 3)
}

// watchNamedSession is watchSession for the session that the request names.
func (x *conn) watchNamedSession() error {
	s, err := x.c.findSession(x.ID, op.Eventual)
	if err == nil {
		x.watchSession(s.Timeout)
	}
	return err
}

// TTL returns the timeout of the session.
func (x *conn) TTL() time.Duration { return time.Duration(x.ttl.Load()) }

// RenewAt implements handler.Renewer.
//
// A session that the request names may be about to expire, so a wait begins with a keep-alive. That one isn't awaited: the member
// reports it until a leader has confirmed it.
func (x *conn) RenewAt() (time.Time, <-chan struct{}) {
	if !x.waited && !x.granted && !x.openedLease() && x.TTL() != 0 {
		x.c.s.backend.KeepAliveLater(x.ID, func(error) {}, nil)
	}
	x.waited = true
	x.c.room.Release() // the wait may be long
	return x.due, x.retimed
}

// Renew sends a keep-alive. It ignores errors other than the end of the session, because the next keep-alive may succeed.
func (x *conn) Renew(ctx context.Context) error {
	ttl := x.TTL()
	if ttl == 0 {
		x.due = time.Now().Add(time.Hour)
		return nil
	}
	x.due = x.nextKeepAlive(ttl)
	ctx, cancel := context.WithTimeout(ctx, ttl/3)
	defer cancel()
	_, err := x.c.s.backend.KeepAlive(ctx, x.ID)
	if errors.Is(err, &op.Error{Code: op.SessionExpired}) {
		x.end(handler.ErrSessionEnded)
		return err
	}
	if err == nil && x.onKeepAlive != nil {
		return x.onKeepAlive()
	}
	return nil
}

// sessionForAcquire connects to the session of the request. Without one, it opens a lease for dir.
// All parameters must have been read before.
//
// The connection makes a claim, so the caller must pass the result of its recipe to
// undoIfUndelivered. hold is as for BeginClaim.
func (c *call) sessionForAcquire(dir string, ttl, wait time.Duration, hold bool) (*conn, error) {
	if hold { // the connection renews the lease, so a shorter one does no harm
		limit, err := c.sessionMax()
		if err != nil {
			return nil, err
		}
		ttl = min(ttl, limit)
	}
	x, err := c.namedSession(ttl)
	if err != nil {
		return nil, err
	}

	if hold {
		wait = handler.AsLongAsConnected
	}
	err = c.takeSlot(wait, hold && x.holdsAgain(dir))
	if err == nil {
		err = x.beginAcquiring(dir, ttl, hold)
	}
	if err != nil {
		x.close()
		return nil, err
	}
	return x, nil
}

// holdsAgain reports whether the session already has the instance or the group's member that the
// request names, as it does after a failover.
func (x *conn) holdsAgain(dir string) bool {
	v := x.State()
	return x.ID != 0 && v != nil && v.Owner(op.Join(dir, path.Base(x.c.arg))) == x.ID
}

// beginAcquiring is the second half of sessionForAcquire, after namedSession.
func (x *conn) beginAcquiring(dir string, ttl time.Duration, hold bool) error {
	if x.ID == 0 {
		if err := x.openFor(dir, ttl); err != nil {
			return err
		}
	}
	x.BeginClaim(hold)
	return nil
}

// undoIfUndelivered returns nil if the client gets what a recipe has acquired. Otherwise it removes
// all that the request has left. err is the error of the handler.
func (x *conn) undoIfUndelivered(err error) error {
	if err == nil && x.Connected().Err() == nil {
		return nil
	}
	if x.openedLease() {
		x.Undo()
		x.closeOwn()
	} else {
		x.Undelivered(x.granted)
	}
	return cmp.Or(err, x.Connected().Err())
}

// closeOwn closes the session that was opened for this request, now or when the cluster is back. No client may be using it.
func (x *conn) closeOwn() {
	if x.Ctx.Err() != nil {
		return
	}
	err := x.endSession(false, x.Claim())
	if err != nil && err.Outcome != op.Decided {
		x.CleanUp(&op.CloseSession{Session: x.ID})
	}
}

// namedSession connects to the session that the request names, or to none. It checks ttl, which is
// for the lease that the request opens in that case.
func (c *call) namedSession(ttl time.Duration) (*conn, error) {
	id, err := c.session()
	if err != nil {
		return nil, err
	}
	if id != 0 && ttl != 0 {
		c.q.Faults.Add("ttl", "can't be combined with Coord-Session, because that session has its own timeout")
	}
	if err := c.q.Done(); err != nil {
		return nil, err
	}
	if err := c.checkTTL(ttl); err != nil {
		return nil, err
	}
	x := c.newConn(id)
	if id == 0 {
		return x, nil
	}
	return x, x.watchNamedSession()
}

func (x *conn) openFor(dir string, ttl time.Duration) error {
	o := &op.OpenSession{Timeout: ttl, Name: frontend.Label(dir), Metadata: handler.LeaseFor(dir), Lease: true}
	if o.Timeout == 0 {
		o.Timeout = op.DefaultSessionTimeout
	}
	secret := bind.NewSecret(&o.Secret)
	ctx, cancel := x.c.withTimeout()
	defer cancel()
	res := x.c.submit(ctx, &op.Request{Op: o})
	if res.Err != nil {
		return res.Err
	}
	x.ID = res.Session.ID
	x.watchSession(time.Duration(res.Session.Timeout) * time.Millisecond)
	x.secret = secret
	x.waited = false // in this lease
	return nil
}

// Connected returns a context that ends with the request.
func (x *conn) Connected() context.Context { return x.c.r.Context() }

func (x *conn) Waiting(int) {}

// Grant implements handler.Acquirer. The time that it reports counts from a keep-alive after the grant. A lease that the request
// has just opened needs none.
func (x *conn) Grant(urls handler.URLs) (lease spec.Lease, err error) {
	x.granted = true
	if err = x.Connected().Err(); err == nil {
		err = x.Deliver()
	}
	if err != nil {
		return lease, err
	}
	ttl := x.TTL()
	if x.waited || !x.openedLease() {
		ctx, cancel := x.c.withTimeout()
		defer cancel()
		x.due = x.nextKeepAlive(ttl)
		if ttl, err = x.c.s.backend.KeepAliveNow(ctx, x.ID); err != nil {
			return lease, handler.ReadError(err)
		}
	}
	lease = spec.Lease{Session: x.ID, Secret: x.secret, ExpiresIn: spec.Duration(ttl)}
	lease.Renew, lease.Release = urls.For(x.ID, x.openedLease())
	return lease, nil
}

// openedLease reports whether the session was opened for this request.
func (x *conn) openedLease() bool { return x.secret != "" }

// Resume returns false, because a request can't continue an earlier one.
func (x *conn) Resume(func(*lock.Participant) bool, func(op.Zxid) error) (bool, error) {
	return false, nil
}

// CancelWait does nothing, because a wait ends with its request.
func (x *conn) CancelWait(_ string, token op.Zxid) (op.Zxid, bool, error) {
	return token, false, nil
}

// CloseLeaseIfEmpty implements handler.Acquirer.
//
// The client has the secret of such a session, and another of its threads may acquire something in
// it at any moment. The state machine refuses to close a session that has only nodes of other
// claims, so a new claim makes the close conditional.
func (x *conn) CloseLeaseIfEmpty(id op.SessionID, dir string) {
	if id == 0 {
		return
	}
	if id != x.ID {
		x = x.c.newConn(id)
		defer x.close()
	}

	s, err := x.c.findSession(id, op.Eventual)
	if err != nil || s.EphemeralCount() > 0 {
		return
	}

	// A worker uses its lease for the next item, and an instance for its next registration.
	of := handler.OpenedFor(s)
	reused := op.Within(of, queue.Dir) || op.Within(of, discovery.Dir)
	if of == "" || (reused && of != dir) {
		return
	}

	if err := x.endSession(false, handler.NewClaim()); err != nil && err.Outcome != op.Decided {
		x.c.s.log.Debug("couldn't end a session, which will expire", "session", id.String(), "error", err)
	}
}

// Confirm sends a keep-alive, and returns the session's timeout after the leader has confirmed it.
func (x *conn) Confirm(ctx context.Context) (time.Duration, error) {
	ttl, err := x.c.s.backend.KeepAlive(ctx, x.ID)
	return ttl, handler.ReadError(err)
}

// TimeLeft returns the time until a session expires without a keep-alive; nil if that is unknown.
func (x *conn) TimeLeft(ctx context.Context, id op.SessionID) *spec.Duration {
	return x.c.timeLeft(ctx, id)
}

// endSession ends the session. If it is killed and not closed by its owner, nodes with a TTL stay for that time. A stale member
// doesn't try, so that the client needn't wait.
func (x *conn) endSession(killed bool, claim uint64) *op.Error {
	if stale, _ := x.c.s.frontend.Stale(); stale != nil {
		return stale
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(x.c.r.Context()), x.c.s.limits.RequestTimeout)
	defer cancel()
	o := &op.CloseSession{Session: x.ID, Killed: killed}
	err := x.c.submit(ctx, &op.Request{Session: x.ID, Claim: claim, Op: o}).Err
	if err == nil {
		x.end(handler.ErrSessionEnded)
	}
	return err
}
