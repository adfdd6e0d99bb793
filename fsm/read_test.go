package fsm

import (
	"fmt"
	"testing"

	"github.com/coord-kv/coord/op"
)

func TestListingAllocatesItsPageOnce(t *testing.T) {
	const children = 500
	m, auth := closed(t), []op.Identity{op.Super}
	for i := range children {
		create := &op.Create{Path: fmt.Sprint("/dir/", i), Parents: true}
		m.Apply(&op.Batch{Requests: []*op.Request{{Auth: auth, Op: create}}})
	}

	var res op.Result
	got := testing.AllocsPerRun(3, func() { res = m.Read(&op.Children{Path: "/dir"}, auth) })
	if want := children + 10.0; len(res.Nodes) != children || got > want { // a path for each
		t.Errorf("a listing of %d children allocates %v times, want at most %v", len(res.Nodes), got, want)
	}
}
