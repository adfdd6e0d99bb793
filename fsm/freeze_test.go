package fsm_test

import (
	"testing"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// TestApplyFreezing: a frozen view has exactly the requests before its own, and freezing changes no decision.
func TestApplyFreezing(t *testing.T) {
	batch := func() *op.Batch {
		b := &op.Batch{Requests: []*op.Request{{Op: &op.Create{Path: "/a"}}}}
		for range 3 {
			b.Requests = append(b.Requests, &op.Request{Op: &op.Set{Path: "/a", If: op.Always}})
		}
		return b
	}
	version := func(v *fsm.View) int32 { return v.Read(&op.Exists{Path: "/a"}, nil).Stat.Version }
	plain, freezing := fsm.New(), fsm.New()
	plain.Apply(batch())
	frozen := freezing.ApplyFreezing(batch(), []int{1, 3}).Frozen
	if len(frozen) != 2 || frozen[1].Request != 3 || version(frozen[0].View) != 0 || version(frozen[1].View) != 2 {
		t.Errorf("ApplyFreezing(batch, [1 3]).Frozen = %+v, want two views with the node at versions 0 and 2, the second for request 3", frozen)
	}
	if v := freezing.View(); version(v) != 3 || v.Digest() != plain.View().Digest() {
		t.Errorf("after the batch, the version is %d, or the digest differs", version(v))
	}
}
