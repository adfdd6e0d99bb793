package coord

import (
	"context"
	"log/slog"

	"github.com/coord-kv/coord/coord/internal/background"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Conn returns the interface through which the recipe packages, such as lock, use the session. It executes operations of
// package op directly. Programs should use the methods of Session instead.
func (s *Session) Conn() recipe.Conn { return conn{s.tree} }

// Conn returns the interface through which recipe packages use the client if they need no session. It executes operations of
// package op directly. If the response to a write is lost, the write isn't retried. Programs should use the methods of Client
// instead.
func (c *Client) Conn() recipe.Conn { return conn{c.tree} }

type conn struct{ t tree }

var (
	_ recipe.Awaiter      = conn{}
	_ recipe.Endurer      = conn{}
	_ recipe.Keyer        = conn{}
	_ recipe.Forfeiter    = conn{}
	_ recipe.Identifier   = conn{}
	_ recipe.Tracer       = conn{}
	_ recipe.LossReporter = conn{}
)

func (c conn) Session() op.SessionID {
	c.t.e.mu.Lock()
	defer c.t.e.mu.Unlock()
	return c.t.e.session
}

func (c conn) Context() context.Context { return c.t.e.work }

func (c conn) Log() *slog.Logger { return c.t.e.cfg.log }

func (c conn) Do(ctx context.Context, o op.Op) (*op.Result, error) {
	return c.DoOnce(ctx, o, "")
}

func (c conn) DoOnce(ctx context.Context, o op.Op, key string) (*op.Result, error) {
	role, wanted := recipe.RoleOf(ctx), recipe.Wanted(ctx)
	if role == recipe.Acquires && wanted != nil {
		// Not at once: a call with a short deadline still gets a free lock.
		late, cancel := background.AlmostGraced(wanted)
		defer cancel()
		defer context.AfterFunc(late, c.t.e.signal)()
		wanted = late
	}

	for tries := 1; ; tries++ {
		a := c.t.e.do(ctx, &call{o: o, key: key, role: role, wanted: wanted})
		if key != "" || codeOf(a.err) != op.WindowFull || tries == windowTries {
			return a.result, a.err
		}
	}
}

// windowTries is how often a recipe sends a write for whose response the session's other writes
// have left no room. Such a write has no effect, so a release would leave its grant behind. Each
// try comes after the writes that were queued before it, so it needs no pause.
const windowTries = 8

func (c conn) Read(ctx context.Context, o op.Op, ro op.ReadOptions) (*op.Result, error) {
	ro.MinZxid = max(ro.MinZxid, c.t.Zxid())
	a := c.t.e.do(ctx, &call{o: o, read: &ro, ofRecipe: true})
	return a.result, a.err
}

func (c conn) Watch(ctx context.Context, f watch.Filter, from op.Zxid) (recipe.Events, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return events{c.follow(f, from, nil)}, nil
}

func (c conn) Await(ctx context.Context, f watch.Filter, from op.Zxid, o op.Op) (*op.Result, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	s := c.follow(f, from, o)
	it, err := s.nextOrGap(ctx)
	if err == errNoWatch {
		return c.Read(ctx, o, op.ReadOptions{Level: op.Eventual, MinZxid: from})
	}
	if err != nil {
		s.close()
		return nil, err
	}
	return it.answer.result, it.answer.err
}

// follow starts a watch or an await for a recipe.
func (c conn) follow(f watch.Filter, from op.Zxid, awaits op.Op) *subscription {
	want := frame.Watch{Path: f.Path, Scope: f.Scope, Types: f.Types, Start: frame.FromSince, Since: from}
	return c.t.e.subscribe(want, c.t.e.recipePolicy(true), awaits)
}

// Behind returns why no member serves the calls and watches, or nil. It is for following.Explain.
func (c conn) Behind() error {
	e := c.t.e
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.behind
}

// ClusterID implements recipe.Identifier.
func (c conn) ClusterID() uint64 {
	e := c.t.e
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.cluster
}
