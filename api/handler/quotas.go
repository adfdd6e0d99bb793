package handler

import (
	"context"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/internal/treefile"
	"github.com/coord-kv/coord/op"
)

// ListQuotas answers spec.ListQuotas.
func ListQuotas(ctx context.Context, x Request, _ *spec.None) (*spec.Quotas, error) {
	out := &spec.Quotas{Quotas: []spec.QuotaUse{}}
	for u := range x.State().Quotas() {
		if mayRead(ctx, x, u) {
			out.Quotas = append(out.Quotas, NewQuotaUse(u))
		}
	}
	return out, nil
}

// NewQuotaUse returns a quota as responses have it.
func NewQuotaUse(u fsm.Usage) spec.QuotaUse {
	path, isPrefix := rulekey.Split(u.Path)
	return spec.QuotaUse{
		Path: path, Prefix: isPrefix, Quota: spec.Quota(u.Quota), Nodes: u.Nodes, Bytes: u.Bytes,
		Exceeded: u.OverSoft(), State: quotaState(u),
	}
}

// PrefixQuotasIn returns the quotas of the prefixes in a subtree that the caller may read.
func PrefixQuotasIn(v *fsm.View, root string, auth []op.Identity) treefile.PrefixQuotas {
	if !treefile.MayHavePrefixes(root) {
		return nil
	}

	all := treefile.PrefixQuotas{}
	for u := range v.Quotas() {
		prefix, isPrefix := rulekey.Split(u.Path)
		if isPrefix && op.Within(prefix, root) && v.Access().Allows(u.Path, auth, op.Read) {
			all[prefix] = u.Quota
		}
	}
	return all
}

func mayRead(ctx context.Context, x Request, quota fsm.Usage) bool {
	if _, isPrefix := rulekey.Split(quota.Path); isPrefix {
		return x.State().Access().Allows(quota.Path, x.Auth(), op.Read)
	}
	_, err := x.Read(ctx, &op.Get{Path: quota.Path}, op.ReadOptions{})
	return err == nil
}

// PutPrefixQuota answers spec.PutPrefixQuota.
func PutPrefixQuota(ctx context.Context, x Request, in *spec.QuotaWrite) (*spec.QuotaAnswer, error) {
	if err := checkPrefix(in.Path, "quota"); err != nil {
		return nil, err
	}

	_, err := x.Do(ctx, &op.SetQuota{Path: rulekey.OfPrefix(in.Path), Quota: op.Quota(in.Quota)})
	err = errcode.Explain(explainShards(err, in.Path), op.BadPath, "a prefix has at most %d bytes", op.MaxRulePathBytes)
	err = errcode.Explain(err, op.QuotaExceeded, "the maximum of %d prefixes have a quota; remove one", op.MaxRules)
	return &spec.QuotaAnswer{Path: in.Path, Quota: in.Quota}, err
}

// DeletePrefixQuota answers spec.DeletePrefixQuota.
func DeletePrefixQuota(ctx context.Context, x Request, in *spec.NodePath) (*spec.QuotaAnswer, error) {
	return PutPrefixQuota(ctx, x, &spec.QuotaWrite{NodePath: *in})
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
	return limits.StateOf(u.Quota, u.Nodes, u.Bytes).String()
}
