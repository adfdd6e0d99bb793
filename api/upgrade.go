package api

import (
	"strings"

	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/frontend/audit"
	"github.com/coord-kv/coord/op"
)

// raiseStateVersion raises the state version now, for an operator who doesn't wait until the cluster does it. This requires the
// permission Admin on the root, because members of an older release can't start afterwards.
func (c *call) raiseStateVersion(*spec.None) error {
	if err := c.mayAdminister(); err != nil {
		return err
	}
	ctx, cancel := c.withTimeout()
	defer cancel()
	older, err := c.s.backend.Upgrade(ctx)
	if err != nil { // it may still take effect
		c.s.guard.Record(&c.who, audit.Action{Op: "upgrade"}, &op.Result{Err: problem.Of(err).What})
		return err
	}
	if len(older) > 0 {
		return op.Errorf(op.PreconditionFailed, "%s: an older release runs there, which doesn't support the new version of the state; "+
			"upgrade it first", strings.Join(older, ", "))
	}
	c.s.guard.Record(&c.who, audit.Action{Op: "upgrade"}, &op.Result{})
	st := c.s.backend.Status()
	out := spec.Raised{StateLevel: st.Level, Down: []string{}}
	for _, m := range st.Members {
		if m.Speaks == 0 {
			out.Down = append(out.Down, m.Name)
		}
	}
	c.respondJSON(spec.RaiseLevel.Status, out)
	return nil
}

// mayAdminister returns an error if the caller doesn't have the permission Admin on the root.
func (c *call) mayAdminister() error {
	v, err := c.viewFor(op.Eventual)
	if err != nil {
		return err
	}
	if !v.May(op.Root, c.who.Auth, op.Admin) {
		return &op.Error{Code: op.Denied, Path: op.Root, Detail: "this requires the permission to administer the root node"}
	}
	return nil
}
