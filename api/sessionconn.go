package api

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/front/access"
	"github.com/coord-kv/coord/internal/front/frontend"
	"github.com/coord-kv/coord/internal/front/handler"
	"github.com/coord-kv/coord/internal/front/rest/bind"
	"github.com/coord-kv/coord/op"
)

// sessionConn is the connection of a recipe that waits in a session while a request is served. Waiting keeps the session alive: a
// keep-alive is sent after each third of its timeout.
type sessionConn struct {
	handler.Conn
	c           *call
	ttl         time.Duration
	secret      string // if the session was opened for this request
	end         context.CancelCauseFunc
	stop        func()
	due         time.Time // time of the next keep-alive
	onKeepAlive func() error
	seen        op.Zxid // the newest state that was read or written
}

var (
	_ handler.Session = (*sessionConn)(nil)
	_ handler.Renewer = (*sessionConn)(nil)
)

// connect returns a connection for a session whose secret the caller has sent. The caller of connect must call close.
//
// The context of the connection doesn't end with the request, because a recipe must also clean up after a client that has
// disconnected.
func (c *call) connect(id op.SessionID, ttl time.Duration) *sessionConn {
	x := &sessionConn{c: c, ttl: ttl, due: time.Now().Add(ttl / 3), stop: func() {}}
	x.Conn = handler.Conn{Backend: c.s.backend, Guard: c.s.guard, Timeout: c.s.limits.RequestTimeout, Client: x, ID: id}
	x.Ctx, x.end = context.WithCancelCause(context.WithoutCancel(c.r.Context()))
	if id != 0 {
		x.stop = c.s.backend.FollowSession(id, func(s fsm.SessionChange) {
			if s.Ended {
				x.end(handler.ErrSessionEnded)
			}
		})
	}
	return x
}

func (x *sessionConn) close() {
	x.stop()
	x.end(nil)
}

// Caller implements handler.Client.
func (x *sessionConn) Caller() *access.Caller { return &x.c.who }

// Wrote implements handler.Client.
func (x *sessionConn) Wrote(z op.Zxid) { x.saw(z) }

// saw records the position of a state that the answer shows.
func (x *sessionConn) saw(z op.Zxid) {
	x.seen = max(x.seen, z)
	if !x.c.replied {
		x.c.setZxid(x.seen)
	}
}

// ReadFrom implements handler.Client.
func (x *sessionConn) ReadFrom(v *fsm.View, o op.Op) (*op.Result, error) {
	x.saw(v.Zxid())
	return x.c.readFrom(v, o)
}

// Names lists a directory in the newest state.
func (x *sessionConn) Names(dir, after string) (iter.Seq2[string, bool], error) {
	v, err := x.c.viewFor(op.Linearizable)
	if err != nil {
		return nil, err
	}
	x.saw(v.Zxid())
	return v.Names(dir, after, x.c.who.Auth)
}

// RenewAt implements handler.Renewer.
func (x *sessionConn) RenewAt() time.Time { return x.due }

// Renew sends a keep-alive. It ignores errors other than the end of the session, because the next keep-alive may succeed.
func (x *sessionConn) Renew(ctx context.Context) error {
	x.due = time.Now().Add(x.ttl / 3)
	if x.ID == 0 {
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
func (c *call) join(dir string, ttl time.Duration, hold bool) (*sessionConn, error) {
	x, err := c.sessionFor(dir, ttl)
	if err == nil {
		x.BeginClaim(hold)
	}
	return x, err
}

// conclude returns nil if the client gets what a recipe has acquired. Otherwise it removes all that the request has left. err is
// the error of the recipe.
func (x *sessionConn) conclude(err error) error {
	granted := err == nil
	if granted && x.Connected().Err() == nil {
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
func (x *sessionConn) closeOwn() {
	if x.Ctx.Err() != nil {
		return
	}
	err := x.endSession(false, 0)
	if err != nil && err.Outcome != op.Decided {
		x.CleanUp(&op.CloseSession{Session: x.ID})
	}
}

func (c *call) sessionFor(dir string, ttl time.Duration) (*sessionConn, error) {
	id, err := c.session()
	if err != nil {
		return nil, err
	}
	if id != 0 && ttl != 0 {
		c.q.Faults.Add("ttl", "can't be combined with Coord-Session, because that session has its own timeout")
	}
	if c.header("Idempotency-Key") != "" {
		c.q.Faults.Add("Idempotency-Key",
			"can't be used here; to repeat this request safely, send it in your own session, and check first what the session has")
	}
	c.refuseFencing()
	if err := c.q.Done(); err != nil {
		return nil, err
	}
	if id == 0 {
		return c.openFor(dir, ttl)
	}
	s, err := c.findSession(id, op.Eventual)
	if err != nil {
		return nil, err
	}
	return c.connect(id, s.Timeout), nil
}

// refuseFencing refuses fencing tokens and conditions, for requests that don't check them.
func (c *call) refuseFencing() {
	if len(c.fence()) > 0 {
		c.q.Faults.Add("Coord-Fencing-Token", "has no effect on this request")
	}
	c.refuseConditions()
}

func (c *call) openFor(dir string, ttl time.Duration) (*sessionConn, error) {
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
	x := c.connect(res.Session.ID, time.Duration(res.Session.Timeout)*time.Millisecond)
	x.secret = secret
	return x, nil
}

// Connected returns a context that ends with the request.
func (x *sessionConn) Connected() context.Context { return x.c.r.Context() }

func (x *sessionConn) Waiting(int) {}

func (x *sessionConn) Lease(renew string) spec.Lease {
	if renew == "" && x.secret != "" {
		renew = "/v1/leases/" + x.ID.String() + "/keepalive"
	}
	return spec.Lease{Session: x.ID, Secret: x.secret, ExpiresIn: spec.Duration(x.ttl), Renew: renew}
}

// Resume returns false, because a request can't continue an earlier one.
func (x *sessionConn) Resume(func(op.Zxid) error) (bool, error) { return false, nil }

// Withdraw does nothing, because a wait ends with its request.
func (x *sessionConn) Withdraw(_ string, token op.Zxid) (op.Zxid, bool, error) {
	return token, false, nil
}

func (x *sessionConn) Drop(dir string) {
	if err := x.abandon(dir); err != nil {
		x.c.s.log.Debug("couldn't end a session, which will expire", "session", x.ID.String(), "error", err)
	}
}

// dropSession ends a session that was opened for dir.
func (c *call) dropSession(id op.SessionID, dir string) {
	x := c.connect(id, 0)
	x.Drop(dir)
	x.close()
}

// Confirm sends a keep-alive, and returns the session's timeout after the leader has confirmed it.
func (x *sessionConn) Confirm(ctx context.Context) (time.Duration, error) {
	_, err := x.c.s.backend.KeepAlive(ctx, x.ID)
	return x.ttl, handler.ReadError(err)
}

// TimeLeft returns the time until a session expires without a keep-alive; nil if that is unknown.
func (x *sessionConn) TimeLeft(ctx context.Context, id op.SessionID) *spec.Duration {
	return x.c.timeLeft(ctx, id)
}

// Now returns the time of the server's clock.
func (x *sessionConn) Now() time.Time { return x.c.s.now() }

// abandon ends the session if it was opened for dir. This releases what it holds.
func (x *sessionConn) abandon(dir string) error {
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
func (x *sessionConn) endSession(killed bool, claim uint64) *op.Error {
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

// owner connects to the session of the request, which is required.
func (c *call) owner() (*sessionConn, error) {
	id, err := c.session()
	if err != nil {
		return nil, err
	}
	if id == 0 {
		c.q.Faults.Add("Coord-Session", "is required, with its secret; both are in the answer to the first request")
	}
	c.refuseFencing()
	if err := c.q.Done(); err != nil {
		return nil, err
	}
	s, err := c.findSession(id, op.Eventual)
	if err != nil {
		return nil, err
	}
	return c.connect(id, s.Timeout), nil
}

// anonymous returns a connection without a session. All parameters must have been read before.
func (c *call) anonymous() (*sessionConn, error) {
	c.refuseFencing()
	if err := c.q.Done(); err != nil {
		return nil, err
	}
	return c.connect(0, time.Hour), nil
}

// within returns the context of the request with a time limit.
func (c *call) within(wait time.Duration) (context.Context, context.CancelFunc) {
	if wait == handler.AsLongAsConnected {
		return context.WithCancel(c.r.Context())
	}
	return context.WithTimeout(c.r.Context(), wait)
}

// long serves a request that may wait for a long time, and counts it as a poll.
func (c *call) long(serve func() error) error {
	if err := c.s.frontend.Polls.Take(c.who.Client, 1); err != nil {
		return err
	}
	defer c.s.frontend.Polls.Give(c.who.Client, 1)
	if c.s.frontend.IsDraining() {
		return op.Errorf(op.Draining, "this member is stopping; retry on another one")
	}
	start := c.s.now()
	defer func() { c.waited = c.s.now().Sub(start) }()
	defer c.allowWrite()
	return serve()
}
