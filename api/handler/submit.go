package handler

import (
	"context"
	"slices"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/frontend/access"
	"github.com/coord-kv/coord/op"
)

// Submit sends a write for a caller, and waits for its result. It keeps a value above the limit
// out of the log.
func Submit(ctx context.Context, b frontend.Backend, g *access.Guard, who *access.Caller, r *op.Request) *op.Result {
	o := r.Op
	if SeemsTooLarge(b, o) {
		if v, _, err := b.View(ctx, op.ReadOptions{Level: op.Linearizable}); err == nil {
			if e := CheckData(v, o); e != nil {
				return &op.Result{Err: e}
			}
		}
	}
	return NameLimit(b, who, o, g.Do(ctx, who, r))
}

// smallData is the size up to which a refused value costs the log less than checking it costs all
// other writes.
const smallData = 64 << 10

// SeemsTooLarge reports whether o has a large value that exceeds the limit in this member's state.
// That limit may have just been raised, so the caller must refuse o only after CheckData with a
// linearizable state.
func SeemsTooLarge(b frontend.Backend, o op.Op) bool {
	if !slices.ContainsFunc(certainOps(o, new([1]op.Op)), func(o op.Op) bool { _, data := dataOf(o); return len(data) > smallData }) {
		return false
	}
	v, _, err, ok := b.ViewNow(op.ReadOptions{Level: op.Eventual})
	return ok && err == nil && CheckData(v, o) != nil
}

// CheckData returns an error if o would store a value above the limit of v.
func CheckData(v *fsm.View, o op.Op) *op.Error {
	limit := v.Limits().DataBytes
	for i, o := range certainOps(o, new([1]op.Op)) {
		if path, data := dataOf(o); int64(len(data)) > limit {
			e := &op.Error{Code: op.TooLarge, Path: path, Index: int32(i), Limit: limit, Have: int64(len(data))}
			e.Detail = exceeds(e, dataLimit)
			return e
		}
	}
	return nil
}

// certainOps returns the operations of o that don't depend on a condition. one is memory for the
// result.
func certainOps(o op.Op, one *[1]op.Op) []op.Op {
	txn, ok := o.(*op.Txn)
	switch {
	case !ok:
		one[0] = o
		return one[:]
	case len(txn.If) > 0:
		return nil
	}
	return txn.Then
}

func dataOf(o op.Op) (path string, data []byte) {
	switch x := o.(type) {
	case *op.Create:
		return x.Path, x.Data
	case *op.Set:
		return x.Path, x.Data
	}
	return "", nil
}
