package access

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/coord-kv/coord/internal/frontend"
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

// Begin gives a request the caller's identities, and translates the certificates in its ACLs. It returns nil if the request needs no record.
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

func (g *Guard) owner(path string) op.SessionID {
	if v := g.stateNow(); v != nil {
		return v.Owner(path)
	}
	return 0
}

// leader returns the session that has the term of the election in dir, or 0.
func (g *Guard) leader(dir string) op.SessionID {
	v := g.stateNow()
	if v == nil || v.Line(dir).Held == 0 { // first, because each write of a node comes here
		return 0
	}

	super := []op.Identity{op.Super}
	term := &op.Term{Dir: dir, Token: v.Read(&op.Exists{Path: dir}, super).Stat.Mzxid}
	if v.Read(term, super).Err == nil {
		for first := range v.Order(dir) {
			return v.Owner(op.Join(dir, first.Name))
		}
	}
	return 0
}

func (g *Guard) isTTL(path string) bool {
	v := g.stateNow()
	if v == nil {
		return false
	}
	stat := v.Read(&op.Exists{Path: path}, []op.Identity{op.Super}).Stat
	return stat != nil && stat.Kind == op.TTL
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

func isRefusal(err *op.Error) bool {
	return err != nil && (err.Code == op.Denied || err.Code == op.Unauthenticated)
}

// Record writes an action to the audit log. It is for what isn't a request to the state machine.
func (g *Guard) Record(c *Caller, a audit.Action, res *op.Result) {
	g.cfg.Audit.Write(g.newRecord(c, a, res))
}

func (g *Guard) newRecord(c *Caller, a audit.Action, res *op.Result) audit.Record {
	r := audit.Record{Request: c.Request.String(), Action: a, Err: res.Err, Zxid: res.Zxid}
	for _, id := range c.Auth {
		if id.Scheme == "ip" {
			r.Address = id.ID
		} else if r.Caller == "" {
			r.Caller = audit.Name(id.Scheme, id.ID)
		}
	}
	r.Caller = cmp.Or(r.Caller, "anyone")
	if c.token != nil {
		r.Token = c.token.Name
	}
	if r.Err != nil && a.Path == "" {
		r.Futile = !g.Current().Allows(op.Root, c.Auth, op.Admin)
	} else if r.Err != nil {
		r.Futile = !g.Current().Allows(a.Path, c.Auth, op.AllPerm&^op.Read)
	}
	return r
}

// Failed records a failed request if the caller was refused. The action's path is used if the error has none.
func (g *Guard) Failed(c *Caller, a audit.Action, err *op.Error) {
	if isRefusal(err) {
		a.Path, a.Detail = cmp.Or(err.Path, a.Path), err.Detail
		g.Record(c, a, &op.Result{Err: &op.Error{Code: err.Code}, Zxid: err.Zxid})
	}
}

// maxStrangers is the number of clients that the log names in a day.
const maxStrangers = 1000

// strangers are the clients without an account that the log has named today.
type strangers struct {
	mu    sync.Mutex
	named map[frontend.Client]bool
	since time.Time
}

// Count counts a request if its caller has no account or certificate. Between the first account and the first rule, the
// log also names these clients, so that the operator can give them tokens.
func (g *Guard) Count(c *Caller) {
	if c.signedIn() {
		return
	}
	g.cfg.Anonymous()
	if a := g.Current(); a.HasAccounts() && !a.HasRules() && g.strangers.isNew(c.Client, g.cfg.Now()) {
		g.cfg.Log.Info("a client has no token or certificate", "client", c.Client.Value())
	}
}

func (s *strangers) isNew(c frontend.Client, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.named == nil || now.Sub(s.since) >= 24*time.Hour {
		s.named, s.since = map[frontend.Client]bool{}, now
	}
	if s.named[c] || len(s.named) >= maxStrangers {
		return false
	}
	s.named[c] = true
	return true
}
