package handler

import (
	"context"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/room"
	"github.com/coord-kv/coord/op"
)

// ListQuotas answers spec.ListQuotas.
func ListQuotas(ctx context.Context, x Request, _ *spec.None) (*spec.Quotas, error) {
	out := &spec.Quotas{Quotas: []spec.QuotaUse{}}
	for u := range x.State().Quotas() {
		if _, err := x.Read(ctx, &op.Get{Path: u.Path}, op.ReadOptions{}); err != nil { // the client may not read it
			continue
		}
		out.Quotas = append(out.Quotas, spec.QuotaUse{
			Path: u.Path, Quota: spec.Quota(u.Quota), Nodes: u.Nodes, Bytes: u.Bytes, Exceeded: u.OverSoft(), State: quotaState(u),
		})
	}
	return out, nil
}

// ReadQuota answers spec.ReadQuota. The caller needs permission to read the top node of the subtree.
func ReadQuota(ctx context.Context, x Request, in *spec.NodePath) (*spec.Usage, error) {
	if _, err := x.Read(ctx, &op.Get{Path: in.Path}, op.ReadOptions{}); err != nil {
		return nil, err
	}
	u, _ := x.State().Usage(in.Path)
	return &spec.Usage{Path: in.Path, Quota: spec.Quota(u.Quota), Nodes: u.Nodes, Bytes: u.Bytes, State: quotaState(u)}, nil
}

func quotaState(u fsm.Usage) string {
	if u.Quota == (op.Quota{}) {
		return ""
	}
	return room.StateOf(u.Quota, u.Nodes, u.Bytes).String()
}
