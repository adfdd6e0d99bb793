package api

import (
	"cmp"
	"context"
	"strings"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/op"
)

// do executes o for the caller, with the checks that Coord-Fencing-Token asks for. All parameters
// of the query must have been read before.
func (c *call) do(o op.Op) (*op.Result, error) {
	var guard op.SessionID
	if id, ok := strings.CutSuffix(c.r.Header.Get("Coord-Session"), ";guard"); ok && guard.UnmarshalText([]byte(id)) == nil {
		return c.doGuarded(guard, o)
	}

	session, err := c.session()
	if err != nil {
		return nil, err
	}
	return c.propose(session, o)
}

// doGuarded executes o only while a session lives, with a key that outlives the session.
func (c *call) doGuarded(id op.SessionID, o op.Op) (*op.Result, error) {
	// Linearizable, because for another account this is the only check that the session lives.
	s, err := c.findSession(id, op.Linearizable)
	if err != nil {
		return nil, err
	}

	if !s.UsableBy(c.who.Auth) { // another account needs the secret too, but doesn't act in the session
		id, s.Principal = 0, ""
	}
	if err := c.checkOwner(s, "Coord-Session-Secret", c.header("Coord-Session-Secret")); err != nil {
		return nil, err
	}
	return c.proposeWithKey(id, c.key(0), o)
}

func (c *call) propose(session op.SessionID, o op.Op) (*op.Result, error) {
	return c.proposeWithKey(session, c.key(session), o)
}

func (c *call) proposeWithKey(session op.SessionID, key *op.Key, o op.Op) (*op.Result, error) {
	checks := c.fence()
	if err := c.q.Done(); err != nil {
		return nil, err
	}
	c.setKeyed(key)
	if err := cmp.Or(c.checkKey(key, o), c.checkRate(session, o)); err != nil {
		return nil, err
	}
	ctx, cancel := c.withTimeout()
	defer cancel()
	res := c.submit(ctx, &op.Request{Session: session, Key: key, Op: handler.Fenced(checks, o)})
	if res.Err != nil {
		return nil, problem.Located(c.withCurrent(res), o, len(checks))
	}
	c.setZxid(res.Zxid)

	// The result of a key may be that of a request with another number of fencing tokens.
	own := 1
	if t, ok := o.(*op.Txn); ok && res.Else {
		own = len(t.Else)
	} else if ok {
		own = len(t.Then)
	}
	return handler.Unfenced(max(0, len(res.Results)-own), o, res), nil
}

// submit sends a request with the identities of the caller. All writes go through it.
func (c *call) submit(ctx context.Context, r *op.Request) *op.Result {
	return handler.Submit(ctx, c.s.backend, c.s.guard, &c.who, r)
}

// withCurrent adds the stat of the existing node to a node_exists error, if the caller may read the
// node. This member has applied the request, so its state has the node unless the node has been
// deleted since.
func (c *call) withCurrent(res *op.Result) *op.Result {
	if res.Err.Code != op.NodeExists || res.Err.Stat != nil {
		return res
	}
	v, err := c.viewFor(op.Eventual)
	if err != nil {
		return res
	}
	out, e := *res, *res.Err
	e.Stat = v.Read(&op.Exists{Path: e.Path}, c.who.Auth).Stat
	out.Err = &e
	return &out
}
