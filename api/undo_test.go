package api

import (
	"fmt"
	"strings"
	"testing"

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
	f.administer(fill, &op.SetLimits{Limits: op.Limits{TxnOps: 100}},
		&op.Delete{Path: dir, If: op.Always, Recursive: true})

	body := strings.TrimSpace(string(f.must("POST", fmt.Sprint("/v1/undo", dir, "?deleted=", f.m.machine.Zxid()), "").body))
	end := body[strings.LastIndex(body, "\n")+1:]
	restored := f.m.machine.View().Read(&op.Subtree{Path: dir}, nil).Nodes
	if len(restored) != 1+nodes || strings.Contains(end, `"error"`) {
		t.Errorf("the undo has restored %d nodes, and ends with %s; want %d, and no error", len(restored), end, 1+nodes)
	}
}

// TestRefusedUndoFails: a client that checks only the status learns that nothing has come back.
func TestRefusedUndoFails(t *testing.T) {
	f := newFixture(t)
	f.must("POST", "/v1/counters/seats?add=1", "")
	undo := fmt.Sprint("/v1/undo/counters/seats?to=", f.m.machine.Zxid())
	f.must("POST", "/v1/counters/seats?add=1", "")

	if r := f.send("POST", undo, ""); r.StatusCode != 400 || !strings.Contains(string(r.body), "--force") {
		t.Errorf("the undo of a counter in use: got %d %s; want 400, and a hint", r.StatusCode, r.body)
	}
	if r := f.must("POST", undo+"&dry_run", ""); !strings.Contains(string(r.body), `"refusal"`) {
		t.Errorf("the dry run: got %s; want the refusal", r.body)
	}
	if r := f.must("POST", undo+"&force", ""); !strings.Contains(string(r.body), `"changes":1`) {
		t.Errorf("the undo with force: got %s; want one change", r.body)
	}
}
