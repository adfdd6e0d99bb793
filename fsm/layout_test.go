package fsm

import (
	"bytes"
	"fmt"
	"reflect"
	"runtime"
	"testing"

	"github.com/coord-kv/coord/op"
)

// The garbage collector wouldn't see a new pointer in an inline node.
func TestNodeHasNoOtherPointers(t *testing.T) {
	for f := range reflect.TypeFor[node]().Fields() {
		if f.Type.Kind() > reflect.Uint64 && f.Name != "text" && f.Name != "rare" {
			t.Errorf("node.%s belongs in nodeExtra", f.Name)
		}
	}
}

// Nodes of every size keep their content while the memory of their earlier forms is collected and used again. The tree is large
// enough for lookups to be prefetched.
func TestNodesSurviveCollection(t *testing.T) {
	m, _ := populate(t, 20_000)
	data := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, i) }
	for _, step := range []func(path string, i int) op.Op{
		func(path string, i int) op.Op { return &op.Create{Path: path, Data: data(i)} },
		func(path string, i int) op.Op { return &op.Set{Path: path, Data: data(i), If: op.Always} },
		func(path string, _ int) op.Op { return &op.Create{Path: path + "/child"} },
		func(path string, _ int) op.Op { return &op.SetACL{Path: path, ACL: readWrite} },
		func(path string, i int) op.Op { return &op.Set{Path: path, Data: data(i), If: op.Always} },
	} {
		b := new(op.Batch)
		for i := range 2 * inlineHash {
			b.Requests = append(b.Requests, &op.Request{Op: step(fmt.Sprint("/", i), i)})
		}
		done := m.Apply(b)
		v := m.View()
		runtime.GC()
		for i := range 50_000 {
			garbage = bytes.Repeat([]byte{0xff}, i%600)
		}
		for i, res := range done.Results {
			if got := v.Read(&op.Get{Path: fmt.Sprint("/", i)}, nil); res.Err != nil || got.Data == nil || !bytes.Equal(got.Data, data(i)) {
				t.Fatalf("Apply(%T) = %v, and after a garbage collection Get(/%d) = %+v; want no error and the data %q",
					b.Requests[i].Op, res.Err, i, got, data(i))
			}
		}
	}
	if back, err := restore(checkpoint(t, m)); err != nil || back.Digest() != m.Digest() {
		t.Errorf("restore(checkpoint) failed or changed the digest (error: %v); want no error and the digest %s", err, m.Digest())
	}
}

var garbage []byte
