package handler

import (
	"slices"

	"github.com/coord-kv/coord/internal/schema/recipenode"
	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/op"
)

// nameACL returns res, or a copy with the reason for a denial that only the operation shows.
// From the error's path alone, Guard.Explain would ask for a rule that doesn't help.
// It also explains why a key of a configuration can't be protected.
func nameACL(o op.Op, res *op.Result) *op.Result {
	if res.Err == nil || res.Err.Path == "" || (res.Err.Code != op.Denied && res.Err.Code != op.InvalidConfig) {
		return res
	}

	out, e := *res, *res.Err
	out.Err = &e
	if e.Code == op.InvalidConfig {
		e.Detail = recipenode.ExplainKey(&e)
		return &out
	}
	if t, ok := o.(*op.Txn); ok {
		branch := t.Then
		if res.Else {
			branch = t.Else
		}
		if all := slices.Concat(t.If, branch); int(e.Index) < len(all) {
			o = all[e.Index]
		}
	}

	switch x := o.(type) {
	case *op.Create:
		if x.Path != e.Path && op.Within(x.Path, e.Path) {
			e.Detail = "the ACL of " + e.Path + " doesn't grant create"
		}
	case *op.Delete:
		if op.Parent(x.Path) == e.Path {
			e.Detail = "the ACL of " + e.Path + " doesn't grant delete"
		}
	case *op.SetQuota:
		if _, isPrefix := rulekey.Split(x.Path); isPrefix {
			e.Detail = "only an administrator may change the quota of a prefix, so others must take prefix_quotas out of a file to import"
		}
	case *op.SetACL:
		e.Detail = "changing the ACL of " + e.Path + " needs admin"
	}
	return &out
}
