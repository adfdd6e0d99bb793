package core

import (
	"testing"

	"github.com/coord-kv/coord/op"
)

// TestFrees: a full cluster accepts requests that free space, and those that end something and write a short note about
// it.
func TestFrees(t *testing.T) {
	gone := &op.Delete{Path: "/a"}
	note := &op.Set{Path: "/b", Data: []byte("ended")}
	large := &op.Set{Path: "/b", Data: make([]byte, 2000)}
	txn := func(ops ...op.Op) op.Op { return &op.Txn{Then: ops} }
	for _, test := range []struct {
		o    op.Op
		want bool
	}{
		{gone, true},
		{note, false},
		{&op.Create{Path: "/a"}, false},
		{&op.OpenSession{}, false},
		{&op.CloseSession{}, true},
		{&op.OpenStandby{}, true},
		{&op.SetLimits{}, true},
		{&op.SetQuota{}, true},
		{txn(&op.SetQuota{}), true},
		{txn(&op.SetQuota{}, note), false},
		{txn(gone, gone), true},
		{txn(gone, note), true},
		{txn(gone, &op.Create{Path: "/last", Data: []byte("ended")}, &op.Get{Path: "/a"}), true},
		{txn(gone, note, note), false},
		{txn(gone, large), false},
		{txn(gone, &op.Receive{}), false},
		{txn(note), false},
		{&op.Txn{Then: []op.Op{gone}, Else: []op.Op{note}}, false},
	} {
		if frees(test.o) != test.want {
			t.Errorf("frees(%s %+v) = %t, want %t", test.o.Verb(), test.o, !test.want, test.want)
		}
	}
}
