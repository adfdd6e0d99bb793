package handler

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/front/frontend"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/op"
)

// A request that acquires something for a client makes a claim: the state machine marks the ephemeral nodes that the request
// creates. If the client doesn't get them, the recipe deletes them. In an outage it can't, and after a write with an unknown
// outcome it doesn't even have their paths. The member then withdraws the claim as soon as the cluster is back. That is safe at any
// later time, because a request that lets the client rely on such a node first takes it out of the claim; see [Conn.Adopt].

// claim is the state of a claim. Only the goroutine that runs the recipe uses it.
type claim struct {
	id     uint64 // 0 before state version 4
	active bool
	wrote  bool // a write may have created a node
	failed bool // the recipe lacks the result of a read or write, and may have left nodes behind
}

// untilHangUp is set in the claims of what is held until the client's connection ends.
const untilHangUp = 1

// HasClaims reports whether requests may have a claim, or an epoch without a sequence number.
func HasClaims(b frontend.Backend) bool {
	v, _, err, ok := b.ViewNow(op.ReadOptions{Level: op.Eventual})
	return ok && err == nil && v.Level() >= fsm.ClaimLevel
}

// NewClaim returns a value for op.Request.Claim, which is 0 before state version 4.
func NewClaim(b frontend.Backend) uint64 {
	if !HasClaims(b) {
		return 0
	}
	return max(rand.Uint64()&^untilHangUp, 2)
}

// BeginClaim makes all further writes part of a new claim. From then on, only one goroutine at a time may use c. hold says that
// the client's connection will hold what the claim acquires.
func (c *Conn) BeginClaim(hold bool) {
	c.claim = claim{id: NewClaim(c.Backend), active: true}
	if hold && c.claim.id != 0 {
		c.claim.id |= untilHangUp
	}
}

// Claim returns the value of op.Request.Claim for the writes of c.
func (c *Conn) Claim() uint64 { return c.claim.id }

// record notes the result of a write, or with a nil o that of a read.
func (k *claim) record(o op.Op, err error) {
	if !k.active {
		return
	}
	e, ok := errors.AsType[*op.Error](err)
	if err != nil && (!ok || e.Outcome != op.Decided) {
		k.failed = true
	}
	// A Set changes what the session has had before, such as a registration. Its failure must not remove that.
	if o != nil && o.Verb() != op.VerbSet && (!ok || e.Outcome != op.Refused) {
		k.wrote = true
	}
}

// Undelivered withdraws the claim of a request that grants its client nothing, and reports whether that is necessary. granted says
// that the recipe has succeeded, but the client has left.
func (c *Conn) Undelivered(granted bool) (withdrawn bool) {
	if c.claim.id == 0 || !c.claim.wrote || !granted && !c.claim.failed {
		return false
	}
	c.CleanUp(new(op.Withdraw))
	return true
}

// Adopt takes a node of the session out of its claim, so that the member that has made the claim can't delete it any more. Without
// force, a node that a connection holds stays in its claim. The error is not_holder if the node was deleted first.
func (c *Conn) Adopt(ctx context.Context, path string, force bool) error {
	v, err := c.view(ctx, op.ReadOptions{Level: op.Eventual}) // the caller has read the node
	if err != nil {
		return err
	}
	switch claim := v.Claim(path); {
	case v.Owner(path) != c.ID:
		err = &op.Error{Code: op.NoNode}
	case claim != 0 && (force || claim&untilHangUp == 0):
		_, err = c.Do(ctx, &op.Adopt{Path: path})
	}
	if errors.Is(err, &op.Error{Code: op.NoNode}) {
		return &op.Error{Code: op.NotHolder, Outcome: op.Decided, Path: op.Parent(path), Detail: "the session no longer holds it"}
	}
	return err
}

// cleanUpPause is the time between two attempts of a cleanup while the member isn't stale.
const cleanUpPause = time.Second

// CleanUp executes operations of the claim in the background, in order. It repeats each one until it is decided, so they must be
// idempotent. They have no epoch, because they are also due after the session has moved.
func (c *Conn) CleanUp(ops ...op.Op) {
	if errors.Is(context.Cause(c.Ctx), ErrSessionEnded) {
		return
	}
	guard, who, timeout := c.Guard, *c.Client.Caller(), c.Timeout // the client's request ends first
	f, session, claim := guard.Frontend(), c.ID, c.claim.id
	failed := func(err error) {
		guard.Log().Warn("couldn't clean up after a client; its nodes stay until its session ends", "session", session.String(), "error", err)
	}
	if err := f.Cleanups.Take(who.Client, 1); err != nil {
		failed(err)
		return
	}
	go func() {
		defer f.Cleanups.Give(who.Client, 1)
		for _, o := range ops {
			err := persist(f, func() *op.Error {
				ctx, cancel := context.WithTimeout(context.Background(), timeout)
				defer cancel()
				return guard.Do(ctx, &who, &op.Request{Session: session, Claim: claim, Op: o}).Err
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
			if err == nil || err.Outcome == op.Decided || err.Outcome == op.Refused && errcode.Of(err.Code).Retry == errcode.Never {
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
