package handler

import (
	"github.com/coord-kv/coord/internal/front/access"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/internal/protocol/stateversion"
	"github.com/coord-kv/coord/op"
)

// RequireExpiry changes a write from JSON, so that a create with "replace" can't put data that
// should expire into a node that never does.
//
// The state machine can't have that rule for all clients, because the Go client's OrSet promises
// to set any node. Requiring the same TTL, as PUT does, would break programs that vary it.
func RequireExpiry(g *access.Guard, o op.Op) {
	switch x := o.(type) {
	case *op.Create:
		expires := x.Kind == op.TTL || x.Kind == op.Ephemeral
		if x.Replace && expires && g.StateVersion() >= stateversion.CreateMatch {
			x.Match = op.MatchExpiring
		}
	case *op.Txn:
		for _, branch := range [...][]op.Op{x.Then, x.Else} {
			for _, o := range branch {
				RequireExpiry(g, o)
			}
		}
	}
}

// ExplainExpiry adds the reason to a result of o that has failed because of RequireExpiry.
func ExplainExpiry(o op.Op, res *op.Result) *op.Result {
	if res.Err == nil || res.Err.Code != op.NodeExists {
		return res
	}

	if t, ok := o.(*op.Txn); ok {
		branch := t.Then
		if res.Else {
			branch = t.Else
		}
		if i := int(res.Err.Index) - len(t.If); i >= 0 && i < len(branch) {
			o = branch[i]
		}
	}
	if x, ok := o.(*op.Create); !ok || x.Match != op.MatchExpiring {
		return res
	}

	out, e := *res, *res.Err
	e.Detail = e.Path + errcode.OtherKind + ", and would never expire"
	out.Err = &e
	return &out
}
