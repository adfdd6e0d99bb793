package fsm

import (
	"reflect"
	"runtime"
	"testing"
	"weak"

	"github.com/coord-kv/coord/op"
)

// A machine whose batches and results are released decides like one that gets new memory for everything.
func TestReleaseChangesNothing(t *testing.T) {
	batches, _ := history(1, 300)
	plain, reusing := initial(), initial()
	for i, p := range batches {
		b := decode(t, p)
		got, want := reusing.Apply(b), plain.Apply(decode(t, p))
		if !reflect.DeepEqual(got.Results, want.Results) || eventLines(got.Events) != eventLines(want.Events) {
			t.Fatalf("Apply(batch %d) =\n%+v\nwant\n%+v", i, got, want)
		}
		reusing.Release(got)
		b.Release()
	}
	if dump(&reusing.state) != dump(&plain.state) {
		t.Error("the states differ")
	}
}

type writerFunc func(p []byte)

func (f writerFunc) Write(p []byte) (int, error) { f(p); return len(p), nil }

// While a checkpoint is written, a replaced node is freed once it is written, and not before.
func TestCheckpointFreesWrittenNodes(t *testing.T) {
	packFrom(t, never)
	m, paths := populate(t, 2000) // several buffers of a checkpoint
	replace := func(path string) weak.Pointer[node] {
		n, _ := m.nodes.Get(path)
		m.Apply(&op.Batch{Requests: []*op.Request{{Op: &op.Set{Path: path, If: op.Always}}}})
		return weak.Make(n)
	}
	checked := false
	m.View().WriteTo(writerFunc(func([]byte) {
		if checked {
			return
		}
		checked = true
		written, unwritten := replace(paths[0]), replace(paths[len(paths)-1])
		runtime.GC()
		if written.Value() != nil || unwritten.Value() == nil {
			t.Errorf("the written node is at %p, and the unwritten one at %p", written.Value(), unwritten.Value())
		}
	}))
}
