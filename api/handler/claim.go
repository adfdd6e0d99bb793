package handler

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
)

// A request that acquires something for a client makes a claim: the state machine marks the ephemeral nodes that the request
// creates. If the client doesn't get them, the recipe deletes them. In an outage it can't, and after a write with an unknown
// outcome it doesn't even have their paths. The member then withdraws the claim as soon as the cluster is back. That is safe at any
// later time, because a request that lets the client rely on such a node first takes it out of the claim; see [Conn.Adopt].
// If the member itself fails, a request session withdraws the claim; see requestsession.go.

// claim is the state of a claim. Only the goroutine that runs the recipe uses it.
type claim struct {
	id     uint64 // 0 before BeginClaim
	wrote  bool   // a write may have created a node
	failed bool   // a write has failed or a read has no result, so the recipe may have left nodes behind

	waiting     *requestSession // nil unless the recipe waits
	expectsWait bool            // the next write opens the request session
	lost        error           // why a request session couldn't be opened or closed
	concluded   bool            // Deliver or Undelivered was called

	undo func(context.Context) error // may be nil
}

// The lowest bits of a claim. The others are random.
const (
	untilHangUp = 1 << iota // the client's connection holds the node
	renewed                 // the node was renewed, and a connection may still hold it
	random                  // the lowest random bit
)

// NewClaim returns a value for op.Request.Claim.
func NewClaim() uint64 {
	return max(rand.Uint64()&^(untilHangUp|renewed), random)
}

// BeginClaim makes all further writes part of a new claim. From then on, only one goroutine at a time may use c. hold says that
// the client's connection will hold what the claim acquires.
func (c *Conn) BeginClaim(hold bool) {
	c.claim = claim{id: NewClaim()}
	if hold {
		c.claim.id |= untilHangUp
	}
}

// Claim returns the value of op.Request.Claim for the writes of c.
func (c *Conn) Claim() uint64 { return c.claim.id }

// record notes the result of a write, or with a nil o that of a read.
func (k *claim) record(o op.Op, err error) {
	if k.id == 0 {
		return
	}
	e, ok := errors.AsType[*op.Error](err)
	if err != nil && (o != nil || !ok || e.Outcome != op.Decided) {
		k.failed = true
	}
	if o == nil || (ok && e.Outcome != op.Unknown) {
		return
	}
	// A Set changes what the session has had before, such as a registration. That stays, unless it now ends with a connection.
	if o.Verb() != op.VerbSet || k.id&untilHangUp != 0 {
		k.wrote = true
	}
}

// UndoWith implements Acquirer.
func (c *Conn) UndoWith(undo func(context.Context) error) { c.claim.undo = undo }

// Undo takes back an undelivered grant with its period or minimum hold, which would outlast the
// claim. If that fails, they stay, as after the crash of a holder. A grant that the client has
// adopted stays too, because the write is part of the claim.
func (c *Conn) Undo() {
	if c.claim.undo != nil {
		recipe.CleanupFailed(c, c.claim.undo(c.Ctx))
	}
}

// Undelivered withdraws the claim of a request that grants its client nothing, and reports whether that is necessary. granted says
// that the recipe has succeeded, but the client has left.
func (c *Conn) Undelivered(granted bool) (withdrawn bool) {
	closing := c.claim.conclude()
	withdrawn = c.claim.wrote && (granted || c.claim.failed)
	switch {
	case withdrawn:
		c.Undo()
		c.CleanUp(new(op.Withdraw)) // which also ends the request session
	case closing != nil: // Withdraw would look at all nodes of the session
		c.cleanUp(0, closing)
	}
	return withdrawn
}

// Adopt takes a node of the session out of its claim, so that the member that has made the claim can't delete it any more. Without
// force, a node that a connection holds stays in its claim. With force, such a node gets a new claim every time; see
// [Conn.EndHold]. The error is not_holder if the node was deleted first.
func (c *Conn) Adopt(ctx context.Context, path string, force bool) error {
	v, err := c.view(ctx, op.ReadOptions{Level: op.Eventual}) // the caller has read the node
	if err != nil {
		return err
	}
	claim := v.Claim(path)
	switch held := claim&(untilHangUp|renewed) != 0; {
	case v.Owner(path) != c.ID:
		err = &op.Error{Code: op.NoNode}
	case held && force:
		_, err = c.do(ctx, &op.Adopt{Path: path}, NewClaim()|renewed)
	case !held && claim != 0:
		_, err = c.do(ctx, &op.Adopt{Path: path}, 0)
	}
	return notHeldIfGone(err, path)
}

// notHeldIfGone converts the error of an adoption of the node at path.
func notHeldIfGone(err error, path string) error {
	if is(err, op.NoNode) {
		return &op.Error{Code: op.NotHolder, Outcome: op.Decided, Path: op.Parent(path), Detail: "the session no longer holds it"}
	}
	return err
}

// EndHold is called when the connection that holds h ends, before the client can learn of that from this member. From then on, c
// acts in the claim that the node has now. The release therefore overrides all renewals so far, but no later one, however long an
// outage delays it. A node that another connection has taken over stays.
//
// The state is this member's own. A linearizable read could last until after an outage, and would include later renewals.
// Without a state, c keeps its claim, so a node that was renewed stays until its session ends or releases it.
func (c *Conn) EndHold(h *Held, hungUp bool) {
	v, _, err, ok := c.Backend.ViewNow(op.ReadOptions{Level: op.Eventual})
	if !ok || err != nil {
		return
	}
	if hungUp && h.Created != 0 {
		v = c.withRenewals(v, h.Path)
	}
	claim := v.Claim(h.Path)
	if claim == 0 || claim&untilHangUp != 0 {
		return
	}
	n := v.Read(&op.Exists{Path: h.Path}, c.Client.Caller().Auth)
	if h.Created == 0 || (n.Stat != nil && n.Stat.Czxid == h.Created) {
		c.claim.id = claim
	}
}

// withRenewals gives a member that lags a moment to learn of the renewals of a node. It returns v
// if the client has written the node since, because joining again takes it over. This isn't for a
// lock or term, whose holder may rely on a renewal in that moment.
func (c *Conn) withRenewals(v *fsm.View, path string) *fsm.View {
	ctx, cancel := context.WithTimeout(c.Ctx, time.Second)
	defer cancel()
	newer, err := c.view(ctx, op.ReadOptions{Level: op.Linearizable})
	if err != nil {
		return v
	}

	if n := newer.Read(&op.Exists{Path: path}, operator).Stat; n == nil || n.Mzxid > v.Zxid() {
		return v
	}
	return newer
}

// cleanUpPause is the time between two attempts of a cleanup while the member isn't stale.
const cleanUpPause = time.Second

// CleanUp executes operations of the claim in the background, in order. It repeats each one until it is decided, so they must be
// idempotent. They have no epoch, because they are also due after the session has moved.
func (c *Conn) CleanUp(ops ...op.Op) { c.CleanUpAfter(0, ops...) }

// CleanUpAfter is CleanUp after a delay. If the member stops before, the nodes stay until their session ends.
func (c *Conn) CleanUpAfter(delay time.Duration, ops ...op.Op) {
	var requests []*op.Request
	for _, o := range ops {
		requests = append(requests, &op.Request{Session: c.ID, Claim: c.claim.id, Op: o})
	}
	c.cleanUp(delay, requests...)
}

func (c *Conn) cleanUp(delay time.Duration, requests ...*op.Request) {
	if errors.Is(context.Cause(c.Ctx), ErrSessionEnded) {
		return
	}
	guard := c.Guard
	who := *c.Client.Caller()
	timeout := c.Timeout // the client's request ends first
	f := guard.Frontend()
	session := c.ID
	failed := func(err error) {
		guard.Log().Warn("couldn't clean up after a client; its nodes stay until its session ends", "session", session.String(), "error", err)
	}
	if err := f.Cleanups.Take(who.Client, 1); err != nil {
		failed(err)
		return
	}
	go func() {
		defer f.Cleanups.Give(who.Client, 1)
		if delay > 0 {
			select {
			case <-time.After(delay):
			case <-f.Draining():
				failed(errors.New("the member stops before the lock delay is over"))
				return
			}
		}
		for _, r := range requests {
			err := persist(f, func() *op.Error {
				ctx, cancel := context.WithTimeout(context.Background(), timeout)
				defer cancel()
				return guard.Do(ctx, &who, new(*r)).Err
			})
			if err != nil && err.Code != op.SessionExpired && err.Code != op.Superseded {
				failed(err)
				return
			}
		}
	}()
}

// persist repeats a write until its result is final or the member stops. It makes no attempt while the member is stale.
func persist(f *frontend.Frontend, write func() *op.Error) *op.Error {
	for {
		var pause <-chan time.Time
		err, changed := f.Stale()
		if err == nil {
			err = write()
			if err == nil || err.Outcome == op.Decided || (err.Outcome == op.Refused && errcode.Of(err.Code).Retry == errcode.Never) {
				return err
			}
			pause = time.After(cleanUpPause)
		}
		select {
		case <-pause:
		case <-changed:
		case <-f.Draining():
			return err
		}
	}
}
