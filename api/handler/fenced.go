package handler

import "github.com/coord-kv/coord/op"

// Fenced puts the checks before the operations of the caller. A transaction gets them in both branches: otherwise, its else
// branch would run without a valid token. The caller's operations begin at the index len(checks).
func Fenced(checks []op.Op, o op.Op) op.Op {
	if len(checks) == 0 {
		return o
	}
	txn, ok := o.(*op.Txn)
	if !ok {
		return &op.Txn{Then: append(checks[:len(checks):len(checks)], o)}
	}
	out := &op.Txn{If: txn.If, Then: behind(checks, txn.Then)}
	if len(txn.Else) > 0 {
		out.Else = behind(checks, txn.Else)
	}
	return out
}

// behind returns ops after checks. It corrects operations that refer to another one by its index.
func behind(checks, ops []op.Op) []op.Op {
	out := append(make([]op.Op, 0, len(checks)+len(ops)), checks...)
	for _, o := range ops {
		if rank, ok := o.(*op.Rank); ok && rank.Of > 0 {
			o = &op.Rank{Path: rank.Path, Of: rank.Of + int32(len(checks))}
		}
		out = append(out, o)
	}
	return out
}

// LeadingChecks returns how many results at the start of res are empty, as those of checks are. The
// last result never counts. The length of the request is no guide, because a retry that the state
// refuses has another form than its first attempt.
func LeadingChecks(res *op.Result) (n int) {
	for ; n < len(res.Results)-1; n++ {
		if r := &res.Results[n]; r.Stat != nil || r.Count != 0 || len(r.Nodes) > 0 {
			break
		}
	}
	return n
}

// Unfenced removes the results of the n checks from res.
func Unfenced(n int, o op.Op, res *op.Result) *op.Result {
	if len(res.Results) < n || n == 0 {
		return res
	}
	out := *res
	out.Results = res.Results[n:]
	if o.Verb() == op.VerbTxn {
		return &out
	}
	only := out.Results[0]
	only.Zxid, only.Err = out.Zxid, out.Err
	return &only
}
