package api

import (
	"fmt"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/protocol/stateversion"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// TestUndoLargerThanFreeJournal: the records of an undo don't push out those that it still needs. The deletion takes most of the
// journal, and the client's memory is so small that the undo reads it in several parts.
func TestUndoLargerThanFreeJournal(t *testing.T) {
	testenv.Long(t)
	const nodes = 1900
	f := newFixture(t, func(c *Config) { c.Limits.AnswerBytes = 1200 << 10 })
	dir := "/" + strings.Repeat("d", 300)
	fill := &op.Txn{}
	for i := range nodes {
		fill.Then = append(fill.Then, &op.Create{Path: fmt.Sprintf("%s/%04d", dir, i), Parents: true})
	}
	f.administer(&op.SetLevel{Level: stateversion.Newest}, fill, &op.SetLimits{Limits: op.Limits{TxnOps: 100}},
		&op.Delete{Path: dir, If: op.Always, Recursive: true})

	body := strings.TrimSpace(string(f.must("POST", fmt.Sprint("/v1/undo", dir, "?deleted=", f.m.machine.Zxid()), "").body))
	end := body[strings.LastIndex(body, "\n")+1:]
	restored := f.m.machine.View().Read(&op.Subtree{Path: dir}, nil).Nodes
	if len(restored) != 1+nodes || strings.Contains(end, `"error"`) {
		t.Errorf("the undo has restored %d nodes, and ends with %s; want %d, and no error", len(restored), end, 1+nodes)
	}
}
