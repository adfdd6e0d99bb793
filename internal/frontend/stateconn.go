package frontend

import (
	"context"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
)

// StateConn lets a recipe read from one state.
type StateConn struct {
	recipe.Conn // nil: only Read may be called

	State *fsm.View
	Auth  []op.Identity
}

// Read implements recipe.Reader.
func (c StateConn) Read(_ context.Context, o op.Op, _ op.ReadOptions) (*op.Result, error) {
	res := c.State.Read(o, c.Auth)
	if res.Err != nil {
		return nil, res.Err
	}
	return &res, nil
}
