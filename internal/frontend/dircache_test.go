package frontend

import (
	"fmt"
	"testing"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

func eighthOfCache() (string, int, error) { return "value", maxDirCacheBytes / 8, nil }

func TestDirCacheHasBound(t *testing.T) {
	var c DirCache[string]
	v := fsm.New().View()
	for i := range 100 {
		c.Get(v, fmt.Sprint("/d", i%20), eighthOfCache)
	}
	c.Get(v, "/denied", func() (string, int, error) { return "", 0, &op.Error{Code: op.Denied} })

	if len(c.entries) != 8 || c.bytes != maxDirCacheBytes {
		t.Errorf("the cache has %d entries and %d bytes, want 8 and %d", len(c.entries), c.bytes, maxDirCacheBytes)
	}
}

func TestDirCacheReportsNewerValue(t *testing.T) {
	var c DirCache[string]
	m := fsm.New()
	old := m.View()
	m.Apply(&op.Batch{Requests: []*op.Request{{Op: &op.Create{Path: "/d"}}}})

	for _, v := range []*fsm.View{m.View(), old, m.View()} {
		if _, newer, err := c.Get(v, "/d", eighthOfCache); err != nil || newer != (v == old) {
			t.Errorf("at zxid %d: got newer=%t and the error %v, want newer only for the old state", v.Zxid(), newer, err)
		}
	}
}
