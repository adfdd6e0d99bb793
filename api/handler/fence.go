package handler

import (
	"context"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/op"
)

// ReadFence answers spec.ReadFence.
func ReadFence(ctx context.Context, x Request, in *spec.Named) (*spec.Fence, error) {
	f, err := lock.ReadFence(ctx, x, in.Name)
	if err != nil {
		return nil, errcode.Explain(err, op.NoNode, "the register of %q has seen no token yet", in.Name)
	}
	return &spec.Fence{Resource: f.Resource, Token: f.Token, Since: &f.Since}, nil
}

// PassFence answers spec.PassFence.
func PassFence(ctx context.Context, x Request, in *spec.FenceToken) (*spec.Fence, error) {
	f, err := lock.Pass(ctx, x, in.Name, in.Token)
	if err != nil {
		return nil, err
	}
	return &spec.Fence{Resource: f.Resource, Token: f.Token}, nil
}
