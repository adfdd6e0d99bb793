package api

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/front/frontend"
	"github.com/coord-kv/coord/internal/front/handler"
	"github.com/coord-kv/coord/internal/front/rest/bind"
	"github.com/coord-kv/coord/op"
)

// The part of conn that waits in a session, and ends a session that was opened for one request.

// follow keeps the session alive while the recipe waits, and ends the connection's context with the session.
func (x *conn) follow(ttl time.Duration) {
	x.ttl, x.due = ttl, time.Now().Add(ttl/3)
	x.stop = x.c.s.backend.FollowSession(x.ID, func(s fsm.SessionChange) {
		if s.Ended {
			x.end(handler.ErrSessionEnded)
		}
	})
}

// followOwn is follow for the session that the request names.
func (x *conn) followOwn() error {
	s, err := x.c.findSession(x.ID, op.Eventual)
	if err == nil {
		x.follow(s.Timeout)
	}
	return err
}

// RenewAt implements handler.Renewer.
func (x *conn) RenewAt() time.Time { return x.due }

// Renew sends a keep-alive. It ignores errors other than the end of the session, because the next keep-alive may succeed.
func (x *conn) Renew(ctx context.Context) error {
	x.due = time.Now().Add(x.ttl / 3)
	if x.ttl == 0 {
		x.due = time.Now().Add(time.Hour)
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, x.ttl/3)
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

// ownSession returns the metadata of a session that was opened for one lock or candidate, and ends with it.
func ownSession(dir string) []byte { return []byte("coord: for " + dir) }

// join connects to the session of the request. Without one, it opens a lease for dir. All parameters must have been read before.
//
// The connection makes a claim, so the caller must pass the result of its recipe to conclude. hold is as for BeginClaim.
func (c *call) join(dir string, ttl time.Duration, hold bool) (*conn, error) {
	x, err := c.sessionFor(dir, ttl)
	if err == nil {
		x.BeginClaim(hold)
	}
	return x, err
}

// conclude returns nil if the client gets what a recipe has acquired. Otherwise it removes all that the request has left. err is
// the error of the recipe.
func (x *conn) conclude(err error) error {
	granted := err == nil
	if granted && x.Connected().Err() == nil {
		err = x.Deliver()
	}
	if err == nil && x.Connected().Err() == nil { // again, because Deliver may have taken a round trip
		return nil
	}
	if x.secret != "" {
		x.closeOwn()
	} else {
		x.Undelivered(granted)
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

func (c *call) sessionFor(dir string, ttl time.Duration) (*conn, error) {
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
	if id == 0 {
		return c.openFor(dir, ttl)
	}
	x := c.newConn(id)
	return x, x.followOwn()
}

func (c *call) openFor(dir string, ttl time.Duration) (*conn, error) {
	o := &op.OpenSession{Timeout: ttl, Name: frontend.Label(dir), Metadata: ownSession(dir), Lease: true}
	if o.Timeout == 0 {
		o.Timeout = op.DefaultSessionTimeout
	}
	secret := bind.NewSecret(&o.Secret)
	ctx, cancel := c.withTimeout()
	defer cancel()
	res := c.submit(ctx, &op.Request{Op: o})
	if res.Err != nil {
		return nil, res.Err
	}
	x := c.newConn(res.Session.ID)
	x.follow(time.Duration(res.Session.Timeout) * time.Millisecond)
	x.secret = secret
	return x, nil
}

// Connected returns a context that ends with the request.
func (x *conn) Connected() context.Context { return x.c.r.Context() }

func (x *conn) Waiting(int) {}

func (x *conn) Lease(renew string) spec.Lease {
	if renew == "" && x.secret != "" {
		renew = "/v1/leases/" + x.ID.String() + "/keepalive"
	}
	return spec.Lease{Session: x.ID, Secret: x.secret, ExpiresIn: spec.Duration(x.ttl), Renew: renew}
}

// Resume returns false, because a request can't continue an earlier one.
func (x *conn) Resume(func(op.Zxid) error) (bool, error) { return false, nil }

// Withdraw does nothing, because a wait ends with its request.
func (x *conn) Withdraw(_ string, token op.Zxid) (op.Zxid, bool, error) {
	return token, false, nil
}

func (x *conn) Drop(dir string) {
	if err := x.abandon(dir); err != nil {
		x.c.s.log.Debug("couldn't end a session, which will expire", "session", x.ID.String(), "error", err)
	}
}

// DropSession ends a session that was opened for dir.
func (x *conn) DropSession(id op.SessionID, dir string) {
	other := x.c.newConn(id)
	defer other.close()
	other.Drop(dir)
}

// Confirm sends a keep-alive, and returns the session's timeout after the leader has confirmed it.
func (x *conn) Confirm(ctx context.Context) (time.Duration, error) {
	_, err := x.c.s.backend.KeepAlive(ctx, x.ID)
	return x.ttl, handler.ReadError(err)
}

// TimeLeft returns the time until a session expires without a keep-alive; nil if that is unknown.
func (x *conn) TimeLeft(ctx context.Context, id op.SessionID) *spec.Duration {
	return x.c.timeLeft(ctx, id)
}

// abandon ends the session if it was opened for dir. This releases what it holds.
func (x *conn) abandon(dir string) error {
	if x.ID == 0 {
		return nil
	}
	s, err := x.c.findSession(x.ID, op.Eventual)
	if err != nil || string(s.Metadata) != string(ownSession(dir)) {
		return err
	}
	if err := x.endSession(false, x.Claim()); err != nil {
		return err
	}
	return nil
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
