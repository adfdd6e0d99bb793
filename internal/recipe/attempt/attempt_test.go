package attempt_test

import (
	"context"
	"errors"
	"testing"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/attempt"
	"github.com/coord-kv/coord/op"
)

// retry is the Conn of a request whose idempotency key has a stored error.
type retry struct {
	recipe.Conn
	stored *op.Error
}

func (retry) Repeating() bool { return true }

func (c retry) Do(context.Context, op.Op) (*op.Result, error) { return nil, c.stored }

// TestStoredRefusals: a retry gets the recipe's error, in whichever format its refusal is stored.
func TestStoredRefusals(t *testing.T) {
	earlier := errors.New("the first attempt was refused")
	for _, stored := range []*op.Error{
		{Code: op.BadPath, Outcome: op.Decided, Path: "/.."},
		{Code: op.NodeExists, Outcome: op.Decided, Path: op.Root},
	} {
		_, err := attempt.Once(t.Context(), retry{stored: stored}, &op.Txn{}, nil, earlier)
		if err != earlier {
			t.Errorf("Once with the stored error %q: %v; want %q", stored, err, earlier)
		}
	}
}
