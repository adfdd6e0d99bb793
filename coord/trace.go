package coord

import (
	"context"

	"github.com/coord-kv/coord/internal/recipe"
)

// Call describes a request or a wait, for a [Trace].
type Call struct {
	// Operation has few values, so it suits the name of a span or the label of a metric:
	//
	//   - a request: its verb, such as "get" or "txn", or "open_session" or "close_session"
	//   - a request over HTTP: the route of [Ask], such as "GET /v1/locks", or else the method
	//   - a wait: "lock", "read_lock", "semaphore", "lock_all", "election", "queue", "once",
	//     "barrier", "latch", "barrier_enter", "barrier_leave", "discovery", "config" or "cache"
	Operation string
	// Name is the path, or the name that the recipe was given. It may be empty, as for a
	// transaction.
	Name string
	// Wait is true for a wait and for a long poll, whose durations say little about the cluster.
	Wait bool
}

// Trace is called when a request or a recipe's wait begins, with the context of its caller. It
// returns that context or one derived from it, which the requests of a wait then get. end is called
// once, with the result. A request includes its retries, and a wait doesn't include the work under
// its grant. The events of watches and the keep-alives of sessions aren't traced.
//
// Many goroutines call both functions, which should return quickly.
type Trace func(ctx context.Context, call Call) (_ context.Context, end func(error))

// WithTrace makes the Client and its sessions report each request and wait, for spans or
// histograms. If the option is given several times, each Trace gets the context that the one before
// has returned.
func WithTrace(t Trace) Option {
	return func(c *config) {
		if t != nil {
			c.trace = c.trace.around(t)
		}
	}
}

func (t Trace) around(inner Trace) Trace {
	return func(ctx context.Context, call Call) (context.Context, func(error)) {
		ctx, endOuter := t.begin(ctx, call)
		ctx, endInner := inner(ctx, call)
		return ctx, func(err error) {
			endInner(err)
			endOuter(err)
		}
	}
}

// begin calls t, which may be nil.
func (t Trace) begin(ctx context.Context, call Call) (context.Context, func(error)) {
	if t == nil {
		return ctx, func(error) {}
	}
	return t(ctx, call)
}

// beginRequest is begin for a request of an engine, whose context may be that of a callConn.
func (t Trace) beginRequest(ctx context.Context, operation, path string) (end func(error)) {
	if t != nil {
		ctx = callerOf(ctx)
	}
	_, end = t.begin(ctx, Call{Operation: operation, Name: path})
	return end
}

// Trace implements recipe.Tracer.
func (c conn) Trace(ctx context.Context, operation, name string) (context.Context, func(error)) {
	return c.t.e.cfg.trace.begin(ctx, Call{Operation: operation, Name: name, Wait: true})
}

// ForCall implements recipe.Tracer.
func (c conn) ForCall(ctx context.Context) recipe.Conn {
	if c.t.e.cfg.trace == nil {
		return c
	}
	return callConn{c, context.WithValue(c.Context(), callerKey{}, callerOf(ctx))}
}

// callConn is a conn whose Context refers to the context of one call. It doesn't inherit that
// context's values, so a Trace can't change what a recipe does.
type callConn struct {
	conn
	ctx context.Context
}

func (c callConn) Context() context.Context { return c.ctx }

type callerKey struct{}

// callerOf returns the context of the call for which a recipe uses ctx.
func callerOf(ctx context.Context) context.Context {
	if caller, ok := ctx.Value(callerKey{}).(context.Context); ok {
		return caller
	}
	return ctx
}
