package coord

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/op"
)

// join waits for the first connection.
func (e *engine) join(ctx context.Context) error {
	e.mu.Lock()
	e.joinBy, _ = ctx.Deadline()
	e.mu.Unlock()

	e.want(1)
	defer e.want(-1)
	select {
	case <-e.joined:
		return nil
	case <-e.life.Done():
		return context.Cause(e.life)
	case <-ctx.Done():
		e.mu.Lock()
		trouble := e.lastErr
		e.mu.Unlock()
		return interrupt("", false, context.Cause(ctx), trouble)
	}
}

func (e *engine) want(n int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.demand += n
	e.signal()
}

// do sends a request, waits for the response, and counts and traces it.
func (e *engine) do(ctx context.Context, c *call) answer {
	end := e.cfg.trace.beginRequest(ctx, c.o.Verb().String(), pathOf(c.o))
	began := time.Now()
	a := e.await(ctx, c)
	e.cfg.counters.count(c.o.Verb(), a.err, time.Since(began))
	if err, ok := errors.AsType[*Error](a.err); ok {
		err.Path = cmp.Or(err.Path, pathOf(c.o))
		errcode.ExplainMismatch(err, c.o)
	}
	end(a.err)
	return a
}

func (e *engine) await(ctx context.Context, c *call) answer {
	c.done = make(chan answer, 1)
	if err := e.submit(ctx, c); err != nil {
		return answer{err: err}
	}
	select {
	case a := <-c.done:
		return a
	case <-ctx.Done():
	}
	e.mu.Lock()
	select {
	case a := <-c.done:
		e.mu.Unlock()
		return a
	default:
		trouble := cmp.Or(e.lastErr, e.p.limitOf(c))
		unknown := e.p.abandon(c)
		e.mu.Unlock()
		e.signal()
		return answer{err: interrupt("", unknown, context.Cause(ctx), trouble)}
	}
}

func (e *engine) submit(ctx context.Context, c *call) error {
	if ctx.Err() != nil {
		return interrupt("", false, context.Cause(ctx), nil)
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case e.ended != nil:
		return interrupt("", false, e.ended, nil)
	case e.p.bye != nil:
		return interrupt("", false, ErrClosed, nil)
	}
	if c.read != nil && c.read.Level == op.Sequential {
		c.read.MinZxid = max(c.read.MinZxid, e.seen, Position(ctx))
	}
	e.p.add(c)
	e.signal()
	return nil
}

// closeSession ends the session at the service after all its requests have been answered.
func (e *engine) closeSession(ctx context.Context) (err error) {
	e.mu.Lock()
	if e.ended != nil {
		e.mu.Unlock()
		return nil
	}
	if e.p.bye == nil {
		e.p.bye = &call{done: make(chan answer, 1)}
	}
	e.p.drained = nil
	e.signal()
	bye := e.p.bye
	e.mu.Unlock()

	end := e.cfg.trace.beginRequest(ctx, "close_session", "")
	defer func() { end(err) }()
	select {
	case a := <-bye.done:
		return a.err
	case <-e.life.Done():
		return nil
	case <-ctx.Done():
		return interrupt("", true, context.Cause(ctx), nil)
	}
}

// closing returns an error if the session is being closed. A recipe would otherwise take the
// deletion of its node for the act of another client.
func (e *engine) closing() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.p.bye == nil {
		return nil
	}
	return interrupt("", false, ErrClosed, nil)
}

// pathOf returns the path of an operation, or "" if it has several paths or none.
func pathOf(o op.Op) string {
	switch x := o.(type) {
	case *op.Create:
		return x.Path
	case *op.Set:
		return x.Path
	case *op.Delete:
		return x.Path
	case *op.SetACL:
		return x.Path
	case *op.Get:
		return x.Path
	case *op.Exists:
		return x.Path
	case *op.Children:
		return x.Path
	case *op.Subtree:
		return x.Path
	case *op.GetACL:
		return x.Path
	case *op.Rank:
		return x.Path
	}
	return ""
}
