package handler

import (
	"context"
	"log/slog"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/frontend/access"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Conn is the [recipe.Conn] of a recipe that this member runs in the session of a client. All fields are required, except ID and Epoch.
type Conn struct {
	Backend frontend.Backend
	Guard   *access.Guard
	Timeout time.Duration // of one read or write
	Client  Client
	ID      op.SessionID    // 0 for none
	Epoch   uint64          // of the attachment of the client's connection; 0 for none
	Ctx     context.Context // ends with the session, not with the client's connection, so that a recipe can still clean up

	claim claim
}

// Client is what differs between the front ends that use a Conn.
type Client interface {
	Caller() *access.Caller
	// Wrote reports the position of a successful write.
	Wrote(z op.Zxid)
	// ReadFrom executes the read o on v, with the identities of the caller.
	ReadFrom(v *fsm.View, o op.Op) (*op.Result, error)
}

// Renewer is a Client whose session is kept alive only while the recipe waits for events.
type Renewer interface {
	// RenewAt returns when Renew must be called next. It must also be called if the channel has a value.
	RenewAt() (time.Time, <-chan struct{})
	// Renew sends a keep-alive. An error ends the wait.
	Renew(ctx context.Context) error
}

var (
	_ lock.Owner    = (*Conn)(nil)
	_ recipe.Logger = (*Conn)(nil)
	_ lock.Adopter  = (*Conn)(nil)
	_ lock.Evictor  = (*Conn)(nil)
	_ lock.Expecter = (*Conn)(nil)
)

// Log returns the log of the member.
func (c *Conn) Log() *slog.Logger { return c.Guard.Log() }

// Session returns the session, or 0.
func (c *Conn) Session() op.SessionID { return c.ID }

// Context ends with the session.
func (c *Conn) Context() context.Context { return c.Ctx }

// Do executes o in the name of the session.
func (c *Conn) Do(ctx context.Context, o op.Op) (*op.Result, error) { return c.do(ctx, o, c.claim.id) }

// Evict executes o outside of the request's claim.
func (c *Conn) Evict(ctx context.Context, o op.Op) (*op.Result, error) { return c.do(ctx, o, 0) }

func (c *Conn) do(ctx context.Context, o op.Op, claim uint64) (*op.Result, error) {
	res := c.Submit(ctx, &op.Request{Claim: claim, Op: o})
	if res.Err != nil {
		return nil, res.Err
	}
	return res, nil
}

// Submit is Do for a caller that fills in the request, except for its session and epoch.
func (c *Conn) Submit(ctx context.Context, r *op.Request) *op.Result {
	o := r.Op
	if stale := c.sentAway(); stale != nil {
		c.claim.record(o, stale)
		return &op.Result{Err: stale}
	}
	ctx, cancel := c.step(ctx)
	defer cancel()
	r.Session = c.ID
	if c.Epoch != 0 {
		r.Epoch = c.Epoch
	}
	res := c.write(ctx, r)
	if res.Err != nil {
		c.claim.record(o, res.Err)
		return res
	}
	c.Client.Wrote(res.Zxid)
	c.claim.record(o, nil)
	return res
}

// Read reads from a state that is as fresh as ro requires.
func (c *Conn) Read(ctx context.Context, o op.Op, ro op.ReadOptions) (*op.Result, error) {
	v, err := c.view(ctx, ro)
	if err != nil {
		return nil, err
	}
	return c.Client.ReadFrom(v, o)
}

// Ephemerals returns the session's ephemeral nodes in a directory.
func (c *Conn) Ephemerals(ctx context.Context, dir string, token op.Zxid, ro op.ReadOptions) ([]string, error) {
	v, err := c.view(ctx, ro)
	if err != nil {
		return nil, err
	}
	return v.OwnNodes(c.ID, dir, token), nil
}

func (c *Conn) view(ctx context.Context, ro op.ReadOptions) (_ *fsm.View, err error) {
	defer func() { c.claim.record(nil, err) }()
	if err := c.sentAway(); err != nil {
		return nil, err
	}
	ctx, cancel := c.step(ctx)
	defer cancel()
	v, _, err := c.Backend.View(ctx, ro)
	return v, ReadError(err)
}

// sentAway returns an error if the member has become stale during a claim. The client then continues at another member at once,
// and doesn't wait for a cleanup that can't succeed now.
func (c *Conn) sentAway() *op.Error {
	if !c.claim.wrote {
		return nil
	}
	stale, _ := c.Guard.Frontend().Stale()
	return stale
}

// Watch returns the events after from, as this member applies them. Every recipe waits through it.
func (c *Conn) Watch(_ context.Context, f watch.Filter, from op.Zxid) (recipe.Events, error) {
	f.Auth = c.Client.Caller().Auth
	s, err := c.Backend.Watch(f, from)
	if err != nil {
		return nil, err
	}
	return &connEvents{s, c}, nil
}

// Taker is implemented by the events that Conn.Watch returns. Unlike Next, Take doesn't wait.
type Taker interface {
	Take(max int) ([]op.Event, op.Zxid, error)
}

type connEvents struct {
	*watch.Stream
	conn *Conn
}

// Next waits for events, or until the member drains or is stale.
func (e *connEvents) Next(ctx context.Context) (events []op.Event, pos op.Zxid, err error) {
	err = e.conn.await(ctx, e.Ready(), func() (_ bool, err error) {
		events, pos, err = e.Take(TakeEvents)
		return len(events) > 0, err
	})
	if len(events) > 0 && waitIsOver(ctx) { // or constant changes could prolong the wait
		return nil, pos, ctx.Err()
	}
	return events, pos, err
}

// await calls done now and after each value of ready, until it returns true or an error. Meanwhile it keeps the session alive.
func (c *Conn) await(ctx context.Context, ready <-chan struct{}, done func() (bool, error)) error {
	renewer, _ := c.Client.(Renewer)
	var due <-chan time.Time
	var early <-chan struct{}
	for {
		if ok, err := done(); ok || err != nil {
			return err
		}
		stale, changed := c.Guard.Frontend().Stale()
		if stale != nil {
			return stale
		}
		if err := c.beginWaiting(); err != nil {
			return err
		}
		if renewer != nil && due == nil {
			var at time.Time
			at, early = renewer.RenewAt()
			due = time.After(time.Until(at))
		}
		select {
		case <-ready:
		case <-changed:
		case <-early:
			due = time.After(0)
		case <-due:
			due = nil
			if err := c.renew(ctx, renewer, changed); err != nil {
				return err
			}
		case <-c.claim.placeLost():
			return errPlaceLost
		case <-c.Guard.Frontend().Draining():
			return op.Errorf(op.Draining, "this member is stopping; retry on another one")
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// renew stops waiting for the leader when the member becomes stale or drains, because the client
// must learn of that at once.
func (c *Conn) renew(ctx context.Context, r Renewer, stale <-chan struct{}) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	go func() {
		defer cancel()
		select {
		case <-stale:
		case <-c.Guard.Frontend().Draining():
		case <-ctx.Done():
		}
	}()
	return r.Renew(ctx)
}
