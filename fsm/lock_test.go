package fsm

import (
	"fmt"
	"testing"
	"time"

	"github.com/coord-kv/coord/op"
)

// With 10,000 waiters, each has the right position and neighbours, and a deletion in the middle moves all those behind
// it.
func TestLongWaitQueue(t *testing.T) {
	const n = 10_000
	m := initial()
	m.Apply(&op.Batch{Requests: []*op.Request{{Op: &op.Create{Path: "/l"}}}})
	name := func(i int) string {
		if i%10 == 0 {
			return fmt.Sprintf("__WRIT__%010d", i)
		}
		return fmt.Sprintf("__READ__%010d", i)
	}
	b := &op.Batch{}
	for i := range n {
		b.Requests = append(b.Requests, &op.Request{Op: &op.Create{Path: "/l/" + name(i)[:8], Sequence: true}})
	}
	first := m.Apply(b).Results[0].Zxid
	check := func(i, at, writers int, predecessor, writer string) {
		t.Helper()
		want := op.RankInfo{
			Position: int32(at), Exclusive: int32(writers), Len: m.Read(&op.Exists{Path: "/l"}, nil).Stat.NumChildren,
			Token: first + op.Zxid(i), Predecessor: predecessor, Writer: writer, First: name(0),
		}
		if got := m.Read(&op.Rank{Path: "/l/" + name(i)}, nil); got.Err != nil || *got.Rank != want {
			t.Errorf("Rank of waiter %d = %+v, %v; want %+v", i, got.Rank, got.Err, want)
		}
	}
	check(0, 0, 0, "", "")
	check(5005, 5005, 501, name(5004), name(5000))
	check(n-1, n-1, n/10, name(n-2), name(n-10))
	m.Apply(&op.Batch{Requests: []*op.Request{
		{Op: &op.Delete{Path: "/l/" + name(5004), If: op.Always}}, {Op: &op.Delete{Path: "/l/" + name(5000), If: op.Always}},
	}})
	check(5005, 5003, 500, name(5003), name(4990))
	check(n-1, n-3, n/10-1, name(n-2), name(n-10))
}

// The largest request: the end of a session with the maximum number of ephemeral nodes. The test's log shows how long
// it takes.
func TestLargestRequests(t *testing.T) {
	m := initial()
	n := int(m.Limits().ChangedNodes)
	id := m.Apply(&op.Batch{Requests: []*op.Request{{Op: &op.OpenSession{Secret: op.Hash{1}}}}}).Results[0].Session.ID
	b := &op.Batch{}
	for i := range n {
		b.Requests = append(b.Requests, &op.Request{
			Session: id, Op: &op.Create{Path: fmt.Sprintf("/services/group-%02d/instance-%05d", i%100, i), Kind: op.Ephemeral, Parents: true},
		})
	}
	for i, res := range m.Apply(b).Results {
		if res.Err != nil {
			t.Fatalf("creating ephemeral node %d: %v", i, res.Err)
		}
	}
	m.View()
	start := time.Now()
	done := m.Apply(&op.Batch{Requests: []*op.Request{{Session: id, Op: &op.CloseSession{Session: id}}}})
	t.Logf("the end of a session with %d ephemeral nodes took %s", len(done.Events), time.Since(start))
	if len(done.Events) != n || m.Counts().Nodes[op.Ephemeral] != 0 {
		t.Errorf("CloseSession gave %d events and left %+v; want %d events and no ephemeral nodes", len(done.Events), m.Counts(), n)
	}
	audit(t, m)
}
