package access

import (
	"context"
	"slices"

	"github.com/coord-kv/coord/internal/frontend/audit"
	"github.com/coord-kv/coord/op"
)

// Do sends a request with the caller's identities, and records it in the audit log if necessary.
func (g *Guard) Do(ctx context.Context, c *Caller, r *op.Request) *op.Result {
	w := g.Begin(c, r)
	if err := g.checkSessions(c, r); err != nil {
		return &op.Result{Err: err}
	}

	res := g.cfg.Member.Do(ctx, r)
	w.End(res)
	return res
}

// Write is a request whose result goes to the audit log.
type Write struct {
	g               *Guard
	caller          *Caller
	then, otherwise []audit.Step
}

// Begin gives a request the caller's identities, and translates the certificates in its ACLs. It
// returns nil if the request needs no record.
func (g *Guard) Begin(c *Caller, r *op.Request) *Write {
	r.Auth = c.Auth
	c.translateACLs(r.Op)
	var then, otherwise []audit.Step
	if txn, ok := r.Op.(*op.Txn); ok {
		then, otherwise = g.selector.Actions(r.Session, txn.Then...), g.selector.Actions(r.Session, txn.Else...)
	} else {
		then = g.selector.Actions(r.Session, r.Op)
	}
	if then == nil && otherwise == nil {
		return nil
	}
	return &Write{g, c, then, otherwise}
}

// End records the result. It may block. w may be nil.
func (w *Write) End(res *op.Result) {
	if w == nil || isRefusal(res.Err) { // Failed records that
		return
	}
	actions := w.then
	switch {
	case res.Else:
		actions = w.otherwise
	case res.Err != nil && res.Err.Outcome == op.Unknown:
		actions = slices.Concat(w.then, w.otherwise)
	}
	for _, a := range actions {
		if !w.g.selector.Minor(a, res) {
			r := w.g.newRecord(w.caller, a.Done(res), res)
			r.Routine = a.Routine
			w.g.cfg.Audit.Write(r)
		}
	}
}
