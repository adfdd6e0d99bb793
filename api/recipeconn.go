package api

import (
	"context"
	"encoding/hex"
	"iter"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/frontend/access"
	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/internal/protocol/opjson"
	"github.com/coord-kv/coord/internal/recipe/attempt"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// conn is the connection of a recipe for one HTTP request. The Headers of the route in package spec say what it has: a session,
// fencing tokens as the condition of each write, an idempotency key, or one state to read from.
//
// A recipe may write several times, for example if another client was faster. With an
// Idempotency-Key, each write has its own key: the caller's key and a number. A retry therefore
// gets the results of the first attempt in the same order. This works only if the recipe always
// sends writes of the same form, whatever it reads, and takes its response only from their results.
// On a route with keys and fencing tokens, it must not count on the results of checks with which
// its write begins.
type conn struct {
	handler.Conn
	c      *call
	fresh  op.ReadOptions // what the caller of a GET request asks for
	state  *fsm.View      // for reads that it is new enough for; may be nil
	key    *op.Key
	fence  []op.Op
	writes int
	wrote  op.Zxid // of the last write, even if it failed
	seen   op.Zxid // the newest state that was read or written

	// Waiting in a session keeps it alive; see nextKeepAlive.
	ttl         atomic.Int64  // the session's timeout; 0 if the connection doesn't follow a session
	retimed     chan struct{} // has a value after the timeout has changed
	secret      string        // if the session was opened for this request
	end         context.CancelCauseFunc
	stop        func()
	due         time.Time // time of the next keep-alive
	onKeepAlive func() error
	waited      bool // the recipe has waited for an event
	granted     bool // the recipe has succeeded
}

var (
	_ handler.Request   = (*conn)(nil)
	_ handler.Renewer   = (*conn)(nil)
	_ attempt.Repeating = (*conn)(nil)
)

// newConn returns a connection for a session, or for none if id is 0. The caller must call close.
//
// The context of the connection doesn't end with the request, because a recipe must also clean up after a client that has
// disconnected.
func (c *call) newConn(id op.SessionID) *conn {
	x := &conn{c: c, due: time.Now().Add(time.Hour), stop: func() {}}
	x.Conn = handler.Conn{Backend: c.s.backend, Guard: c.s.guard, Timeout: c.s.limits.RequestTimeout, Client: x, ID: id}
	x.Ctx, x.end = context.WithCancelCause(context.WithoutCancel(c.r.Context()))
	return x
}

func (x *conn) close() {
	x.stop()
	x.end(nil)
}

// connect returns the connection that the route describes. All parameters must have been read before. The caller must call close.
func (c *call) connect() (_ *conn, err error) {
	r, x := c.route.spec, c.newConn(0)
	if r.Method == http.MethodGet {
		x.state, err = c.view()
		return x, err
	}
	if slices.Contains(r.Headers.Request, "inSession") {
		x.ID, err = c.session()
		if err != nil {
			return nil, err
		}
	}
	owner := slices.Contains(r.Headers.Request, "inSession") && r.Headers.Answer == nil // see spec.InSession
	if owner && x.ID == 0 {
		c.q.Faults.Add("Coord-Session", "is required, with its secret; both are in the response to the first request")
	}
	x.key, x.fence = c.key(x.ID), c.fence()
	if err := c.q.Done(); err != nil {
		return nil, err
	}
	c.setKeyed(x.key)
	if x.key != nil { // before the recipe begins, because a refusal must have no effect
		if err := c.checkKey(x.keyOfWrite(1), nil); err != nil {
			return nil, err
		}
	}
	switch {
	case owner:
		err = x.watchNamedSession()
	case r.Needs == spec.Administrator:
		x.state, err = c.viewFor(op.Linearizable) // a change of the cluster needs the newest state
	}
	return x, err
}

// connectAfter is connect for a read that first waits. wait returns the zxid of the oldest state that the response may show.
func (c *call) connectAfter(wait func(*conn) (op.Zxid, error)) (*conn, error) {
	x := c.newConn(0)
	x.fresh = c.readOptions()
	if err := c.q.Done(); err != nil {
		return nil, err
	}
	at, err := wait(x)
	if err != nil {
		return nil, err
	}
	x.fresh.MinZxid = max(x.fresh.MinZxid, at)
	v, info, err := c.viewAt(x.fresh)
	if err != nil {
		return nil, err
	}
	c.setFreshness(info)
	x.state = v
	return x, nil
}

// Do performs a request, with the fencing tokens as a condition.
func (x *conn) Do(ctx context.Context, o op.Op) (*op.Result, error) {
	checks := x.fence
	if !o.Verb().InTxn() && o.Verb() != op.VerbTxn {
		checks = nil // requests about sessions have no conditions
	}
	res := x.Submit(ctx, &op.Request{Key: x.nextKey(), Claim: x.Claim(), Op: handler.Fenced(checks, o)})
	x.wrote = max(x.wrote, res.Zxid)
	if res.Err != nil {
		return nil, res.Err
	}

	// The result of a key may be that of a request with another number of fencing tokens.
	n := len(checks)
	if x.key != nil && slices.Contains(x.c.route.spec.Headers.Request, "fencingToken") {
		n = handler.LeadingChecks(res)
	}
	return handler.Unfenced(n, o, res), nil
}

// Repeating reports whether the request has a key, and may therefore have been performed before.
func (x *conn) Repeating() bool { return x.key != nil }

// ForgetKey implements handler.Acquirer.
func (x *conn) ForgetKey() { x.key = nil }

// SeparateKey implements handler.Acquirer.
func (x *conn) SeparateKey() {
	x.writes = 0

	// A response that was stored up to state version 7 has the plain key.
	if v, err := x.c.viewFor(op.Eventual); err == nil {
		if _, repeated := v.Answer(&op.Request{Key: x.keyOfWrite(1)}); repeated {
			return
		}
	}

	k := *x.key
	k.Key += " " + hex.EncodeToString(k.Hash[:]) // a client's key has no space
	x.key = &k
}

func (x *conn) nextKey() *op.Key {
	if x.key == nil {
		return nil
	}
	x.writes++
	return x.keyOfWrite(x.writes)
}

func (x *conn) keyOfWrite(n int) *op.Key {
	k := *x.key
	k.Key += "/" + strconv.Itoa(n)
	return &k
}

// Read reads from the connection's state if it is new enough, otherwise from a newer one. A caller's weaker consistency level
// replaces the recipe's.
func (x *conn) Read(ctx context.Context, o op.Op, ro op.ReadOptions) (*op.Result, error) {
	ro.MinZxid = max(ro.MinZxid, x.wrote, x.fresh.MinZxid)
	if x.state != nil && x.state.Zxid() >= ro.MinZxid {
		return x.readState(o)
	}
	x.c.endBuild()
	if ro.Level == op.Linearizable {
		ro.Level, ro.Max = x.fresh.Level, x.fresh.Max
	}
	return x.Conn.Read(ctx, o, ro)
}

// readState reads from the connection's state. What a GET request reads is for its response.
func (x *conn) readState(o op.Op) (*op.Result, error) {
	c := x.c
	if c.route.spec.Method != http.MethodGet {
		return c.readFrom(x.state, o)
	}
	if err := c.weigh(handler.Listed(x.state, o)); err != nil {
		return nil, err
	}
	res, err := c.readFrom(x.state, o)
	if err != nil {
		return nil, err
	}
	return res, c.weighData(res)
}

// respondOnce responds with the JSON of what show returns, and shares that as shareRead does.
func (x *conn) respondOnce(show func() (any, error)) error {
	b, err := x.c.shareRead(x.state, "", func(v *fsm.View) (*sharedBody, error) {
		x.state = v
		out, err := show()
		if err != nil {
			return nil, err
		}
		return &sharedBody{bytes: opjson.Marshal(out)}, nil
	})
	if err != nil {
		return err
	}
	return x.c.respondShared(jsonType, b, frontend.WholeState, nil)
}

// ReadFrom implements handler.Client.
func (x *conn) ReadFrom(v *fsm.View, o op.Op) (*op.Result, error) {
	if x.key == nil { // a retry gets the zxid of the first response
		x.Saw(v.Zxid())
	}
	return x.c.readFrom(v, o)
}

// Wrote implements handler.Client.
func (x *conn) Wrote(z op.Zxid) { x.Saw(z) }

// Saw sets the header with the zxid of the state that the response shows.
func (x *conn) Saw(z op.Zxid) {
	x.seen = max(x.seen, x.wrote, z)
	if !x.c.replied {
		x.c.setZxid(x.seen)
	}
}

// Caller implements handler.Client.
func (x *conn) Caller() *access.Caller { return &x.c.who }

// Auth returns the identities of the caller.
func (x *conn) Auth() []op.Identity { return x.c.who.Auth }

// IsSuper implements handler.Request.
func (x *conn) IsSuper(id op.Identity) bool { return x.c.s.frontend.IsSuper(id) }

// OwnSession implements handler.Request.
func (x *conn) OwnSession() (fsm.Session, error) {
	if x.ID == 0 {
		return fsm.Session{}, nil
	}
	return x.c.findSession(x.ID, op.Eventual)
}

// State implements handler.Request.
func (x *conn) State() *fsm.View {
	if x.state == nil {
		v, _ := x.c.viewFor(op.Eventual) // not kept, because the recipe's reads would then be stale
		return v
	}
	return x.state
}

// Use implements handler.Request.
func (x *conn) Use(account string) limits.AccountUse { return x.Guard.Use(x.State(), account) }

// Names lists a directory in the connection's state.
func (x *conn) Names(dir, after string) (iter.Seq2[string, bool], error) {
	return x.state.Names(dir, after, x.c.who.Auth)
}

// Weigh implements handler.Lister.
func (x *conn) Weigh(entries int) error { return x.c.weigh(entries) }

// Now returns the time of the server's clock.
func (x *conn) Now() time.Time { return x.c.s.now() }

// within returns the context of the request with a time limit.
func (c *call) within(wait time.Duration) (context.Context, context.CancelFunc) {
	return handler.Within(c.r.Context(), wait)
}

// long serves a request that may wait for a long time, and counts it as a poll.
func (c *call) long(serve func() error) error {
	give, err := c.takePoll()
	if err != nil {
		return err
	}
	defer give()
	if c.s.frontend.IsDraining() {
		return op.Errorf(op.Draining, "this member is stopping; retry on another one")
	}
	start := c.s.now()
	defer func() { c.waited = c.s.now().Sub(start) }()
	defer c.allowWrite()
	return serve()
}

// pollReading waits for a change if the request asks for it, and then connects. The response has the new state and not the events,
// so it is no error if the history doesn't go back far enough.
func (c *call) pollReading(f watch.Filter, p *spec.Poll) (*conn, error) {
	if p.Since == nil {
		return c.connect()
	}
	wait := c.waitFor(&p.Patience, spec.PollWait)
	return c.connectAfter(func(*conn) (op.Zxid, error) { return c.awaitChange(f, *p.Since, wait) })
}

// awaitChange waits for a change after since that f matches, and returns its position. It returns since if there is no change in
// time, and 0 if the history doesn't go back to since.
func (c *call) awaitChange(f watch.Filter, since op.Zxid, wait time.Duration) (op.Zxid, error) {
	if err := c.takeSlot(wait, false); err != nil {
		return 0, err
	}
	give, err := c.takePoll()
	if err != nil {
		return 0, err
	}
	defer give()
	// This returns an error if the position belongs to another history.
	if _, _, err := c.viewAt(op.ReadOptions{Level: op.Eventual, MinZxid: since}); err != nil {
		return 0, err
	}
	f.Auth = c.who.Auth
	stream, err := c.s.backend.Watch(f, since)
	if handler.PositionLost(err) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	defer stream.Close()
	defer c.s.metrics.WatchBegan(f.Scope)()
	defer c.allowWrite()
	w := &watching{c: c, stream: stream, wait: wait}
	if _, err = w.await(); handler.PositionLost(err) {
		return 0, nil
	}
	return max(since, w.pos), err
}
