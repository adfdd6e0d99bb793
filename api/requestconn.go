package api

import (
	"cmp"
	"context"
	"iter"
	"strconv"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/front/handler"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/attempt"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// requestConn is the connection of a recipe for one HTTP request. The recipe acts with the identities of the caller, and each of
// its writes has the caller's fencing tokens as a condition.
//
// A recipe may write several times, for example if another client was faster. With an Idempotency-Key, each write has its own key:
// the caller's key and a number. A retry therefore gets the results of the first attempt in the same order. This works only if the
// recipe always sends writes of the same form, whatever it reads, and takes its answer only from their results. Recipes that
// only set a state can be repeated anyway, and refuse a key.
type requestConn struct {
	c       *call
	session op.SessionID
	state   *fsm.View // for reads that it is new enough for; may be nil
	key     *op.Key
	claim   uint64 // see op.Request
	fence   []op.Op
	writes  int
	wrote   op.Zxid
}

var (
	_ handler.Request   = (*requestConn)(nil)
	_ attempt.Repeating = (*requestConn)(nil)
)

// reading returns a connection that reads from a single state, which has the consistency that the caller requests. All parameters
// must have been read before.
func (c *call) reading() (*requestConn, error) {
	v, err := c.view()
	return &requestConn{c: c, state: v}, err
}

// writing returns a connection for writes that can be repeated safely without a key. All parameters must have been read before.
func (c *call) writing() (*requestConn, error) {
	x, err := c.newWriting()
	if err == nil && c.header("Idempotency-Key") != "" {
		c.q.Faults.Add("Idempotency-Key", "has no effect here: this request can be repeated without it")
	}
	return x, cmp.Or(err, c.q.Done())
}

// writingOnce returns a connection for writes that take effect once if the request has an Idempotency-Key.
func (c *call) writingOnce() (*requestConn, error) {
	x, err := c.newWriting()
	if err != nil {
		return nil, err
	}
	x.key = c.key(x.session)
	c.setKeyed(x.key)
	return x, c.q.Done()
}

func (c *call) newWriting() (*requestConn, error) {
	session, err := c.session()
	x := &requestConn{c: c, session: session, fence: c.fence()}
	c.refuseConditions()
	return x, err
}

func (x *requestConn) close() {}

// State returns the state from which the connection reads.
func (x *requestConn) State() *fsm.View { return x.state }

// Auth returns the identities of the caller.
func (x *requestConn) Auth() []op.Identity { return x.c.who.Auth }

// Now returns the time of the server's clock.
func (x *requestConn) Now() time.Time { return x.c.s.now() }

// Names lists a directory in the connection's state.
func (x *requestConn) Names(dir, after string) (iter.Seq2[string, bool], error) {
	return x.state.Names(dir, after, x.c.who.Auth)
}

// Saw sets the header with the position of the state that the answer reflects.
func (x *requestConn) Saw(z op.Zxid) { x.c.setZxid(max(x.wrote, z)) }

// DropSession ends a session that was opened for the recipe in dir.
func (x *requestConn) DropSession(id op.SessionID, dir string) { x.c.dropSession(id, dir) }

// Session returns the session of the request, or 0.
func (x *requestConn) Session() op.SessionID { return x.session }

// Context returns the context of the request. Each write checks whether the session still exists.
func (x *requestConn) Context() context.Context { return x.c.r.Context() }

// Do performs a request, with the fencing tokens as a condition.
func (x *requestConn) Do(ctx context.Context, o op.Op) (*op.Result, error) {
	checks := x.fence
	if !o.Verb().InTxn() && o.Verb() != op.VerbTxn {
		checks = nil // requests about sessions have no conditions
	}
	r := &op.Request{Session: x.session, Key: x.nextKey(), Claim: x.claim, Op: handler.Fenced(checks, o)}
	res := x.c.submit(ctx, r)
	x.wrote = max(x.wrote, res.Zxid)
	if res.Err != nil {
		return nil, res.Err
	}
	x.c.setZxid(x.wrote)
	return handler.Unfenced(len(checks), o, res), nil
}

// Repeating reports whether the request has a key, and may therefore have been performed before.
func (x *requestConn) Repeating() bool { return x.key != nil }

func (x *requestConn) nextKey() *op.Key {
	if x.key == nil {
		return nil
	}
	x.writes++
	k := *x.key
	k.Key += "/" + strconv.Itoa(x.writes)
	return &k
}

// Read reads from the connection's state if it is new enough, otherwise from a newer one.
func (x *requestConn) Read(_ context.Context, o op.Op, ro op.ReadOptions) (*op.Result, error) {
	v := x.state
	ro.MinZxid = max(ro.MinZxid, x.wrote)
	if v == nil || v.Zxid() < ro.MinZxid {
		var err error
		if v, _, err = x.c.viewAt(ro); err != nil {
			return nil, err
		}
	}
	return x.c.readFrom(v, o)
}

// Watch returns the events after from, as this member applies them.
func (x *requestConn) Watch(_ context.Context, f watch.Filter, from op.Zxid) (recipe.Events, error) {
	f.Auth = x.c.who.Auth
	return x.c.s.backend.Watch(f, from)
}

// pollReading waits for a change if the request asks for it, and then does what reading does. The answer has the new state and not
// the events, so it is no error if the history doesn't go back far enough.
func (c *call) pollReading(f watch.Filter, p *spec.Poll) (*requestConn, error) {
	if p.Since == nil {
		return c.reading()
	}
	since, wait, o := *p.Since, c.waitFor(&p.Patience, spec.PollWait), c.readOptions()
	if err := c.q.Done(); err != nil {
		return nil, err
	}
	pos, err := c.awaitChange(f, since, wait)
	if err != nil {
		return nil, err
	}
	o.MinZxid = max(o.MinZxid, pos)
	v, info, err := c.viewAt(o)
	if err != nil {
		return nil, err
	}
	c.setFreshness(info)
	return &requestConn{c: c, state: v}, nil
}

// awaitChange waits for a change after since that f matches, and returns its position. It returns since if there is no change in
// time, and 0 if the history doesn't go back to since.
func (c *call) awaitChange(f watch.Filter, since op.Zxid, wait time.Duration) (op.Zxid, error) {
	if err := c.s.frontend.Polls.Take(c.who.Client, 1); err != nil {
		return 0, err
	}
	defer c.s.frontend.Polls.Give(c.who.Client, 1)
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
