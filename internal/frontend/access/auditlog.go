package access

import (
	"cmp"

	"github.com/coord-kv/coord/internal/frontend/audit"
	"github.com/coord-kv/coord/op"
)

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

// Failed records a failed request if the caller was refused. The action's path is used if the error
// has none.
func (g *Guard) Failed(c *Caller, a audit.Action, err *op.Error) {
	if isRefusal(err) {
		a.Path, a.Detail = cmp.Or(err.Path, a.Path), err.Detail
		g.Record(c, a, &op.Result{Err: &op.Error{Code: err.Code}, Zxid: err.Zxid})
	}
}
