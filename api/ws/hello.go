package ws

import (
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/api/bind"
	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/frontend/access"
	"github.com/coord-kv/coord/internal/frontend/audit"
	"github.com/coord-kv/coord/internal/frontend/metrics"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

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
	if f.Open != nil {
		c.s.metrics.SampleWrites(&c.who().Caller, 1, code)
	}
	if err != nil {
		c.failHello(f.ID, err)
		return false
	}
	c.in.greeted = true
	c.show(w.Zxid)
	c.mu.Lock()
	c.queueFrameLocked(w)
	c.mu.Unlock()
	// After the welcome is queued, so that it precedes the news of a session that has ended already. The first call reports
	// the current state, so no change is missed.
	if c.session.ID() != 0 {
		c.session.unfollow = c.s.backend.FollowSession(c.session.ID(), c.sessionChanged)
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
	c.end(ending{code: code, text: e.Code.String(), id: id, err: c.explain(err)})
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
	v, err := c.s.guard.AwaitState(ctx)
	if err != nil {
		return nil, handler.ReadError(err)
	}
	if err := c.signIn(ctx, f.Credentials); err != nil {
		return nil, err
	}
	c.slot, err = c.s.guard.Connect(c.who(), f.Resume != nil)
	if err != nil {
		return nil, err
	}
	st := c.s.status()
	w := &frame.Welcome{
		ID: f.ID, Member: c.s.name, Cluster: st.Cluster, Oldest: st.Oldest, KeyWindow: v.Limits().KeyWindow,
		Message: uint64(c.limit), Requests: uint64(c.s.limits.ConnRequests), Watches: uint64(c.s.limits.ConnWatches),
		Endpoints: c.s.endpoints,
	}
	o := sessionOp(f)
	if o == nil {
		w.Zxid = v.Zxid()
		return w, nil
	}
	// The session's keep-alives would be refused here.
	if stale, _ := c.s.frontend.Stale(); stale != nil {
		return nil, stale
	}
	if f.Open != nil { // resuming keeps a session alive, and so it doesn't count
		if err := c.s.guard.Throttle(c.who()); err != nil {
			return nil, err
		}
	}
	res := handler.NameLimit(c.s.backend, c.who(), o, c.s.guard.Do(ctx, c.who(), &op.Request{Op: o}))
	if res.Err != nil {
		return nil, explainHello(res.Err, f)
	}
	info := res.Session
	w.Session = info.ID
	w.Epoch = info.Epoch
	w.NextSeq = info.NextSeq
	w.Zxid = res.Zxid
	w.TTL = time.Duration(info.Timeout) * time.Millisecond
	c.mu.Lock()
	c.session.Open(info.ID, info.Epoch, w.TTL, c.s.uptime())
	c.mu.Unlock()
	// Lower numbers were used on earlier connections, so a write with one of them is a repetition.
	c.session.seq.used.Store(info.NextSeq - 1)
	if f.Resume != nil {
		c.session.resumedAt = res.Zxid
	}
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
	case f.Open != nil && (len(f.Open.Secret) != bind.SecretBytes || (f.Open.ProofSecret != nil && len(f.Open.ProofSecret) != bind.SecretBytes)):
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
