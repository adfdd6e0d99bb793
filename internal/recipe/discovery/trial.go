package discovery

import (
	"context"
	"errors"
	"slices"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
)

// MayRegister returns the error that RegisterAnew would return now, and changes nothing.
func (r *Registry) MayRegister(ctx context.Context, x Instance, replace bool) error {
	if _, err := New(trialConn{r.conn}).RegisterAnew(ctx, x, replace); !errors.Is(err, errWouldSucceed) {
		return err
	}
	return nil
}

var errWouldSucceed = errors.New("the write would succeed")

// trialConn lets the cluster judge the writes of a registration, without effect. Each of them ends
// by creating the instance's node, so a transaction that repeats this step fails there at the
// latest. Unlike a failing check, the repetition needs no further permission.
type trialConn struct{ recipe.Conn }

func (c trialConn) Do(ctx context.Context, o op.Op) (*op.Result, error) {
	steps := []op.Op{o}
	if txn, ok := o.(*op.Txn); ok {
		steps = txn.Then
	}

	_, err := c.Conn.Do(ctx, &op.Txn{Then: slices.Concat(steps, steps[len(steps)-1:])})
	if e, ok := errors.AsType[*op.Error](err); ok && int(e.Index) == len(steps) {
		return nil, errWouldSucceed
	}
	return nil, err
}
