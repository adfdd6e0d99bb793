package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/coord-kv/coord/op"
)

// TestQueueIndex compares the index with the nodes, after random transactions, failed ones and checkpoints.
func TestQueueIndex(t *testing.T) {
	rng, m := rand.New(rand.NewPCG(1, 1)), New()
	queues := []string{"/queues/a", "/queues/a-b", "/queues/a0"}
	randomOp := func(queue string) op.Op {
		path := queue + fmt.Sprintf([]string{"/items/98-%d", "/items/99-%d", "/items/x%d", "/claims/99-%d", "/claims/due-%d", "/items/99-%d/x"}[rng.IntN(6)], rng.IntN(3))
		switch n := rng.IntN(40); {
		case n == 0:
			return &op.Delete{Path: queue, If: op.Always, Recursive: true}
		case n < 18:
			return &op.Delete{Path: path, If: op.Always, Recursive: true}
		}
		return &op.Create{Path: path, Parents: true, Replace: true}
	}
	delayed := 0
	for step := range 5000 {
		queue, x := queues[rng.IntN(len(queues))], &op.Txn{}
		for range 1 + rng.IntN(3) {
			x.Then = append(x.Then, randomOp(queue))
		}
		m.Apply(&op.Batch{Wall: op.Time(step + 1), Requests: []*op.Request{{Op: x}}})
		if step%100 == 0 {
			var file bytes.Buffer
			_, err := m.View().WriteTo(&file)
			if err == nil {
				m, err = Restore(&file)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		v := m.View()
		items := v.Read(&op.Children{Path: queue + "/items", WithStat: true}, nil)
		claims := v.Read(&op.Children{Path: queue + "/claims", WithStat: true}, nil).Nodes
		var want op.RankInfo
		var oldest op.Time
		firstOf := map[string]bool{}
		for _, n := range items.Nodes {
			id := op.Base(n.Path)
			free := id[0] != 'x'
			for _, c := range claims {
				due := strings.Contains(c.Path, "due-") && c.Stat.Czxid == n.Stat.Czxid
				if due {
					delayed++
				}
				free = free && op.Base(c.Path) != id && !due
			}
			if !free {
				continue
			}
			if want.Len == 0 {
				want.First, oldest = id, n.Stat.Ctime
			}
			if !firstOf[id[:2]] {
				oldest, firstOf[id[:2]] = min(oldest, n.Stat.Ctime), true
			}
			want.Len++
		}
		got := v.Read(&op.Rank{Path: queue + "/items"}, nil)
		if (got.Err == nil) != (items.Err == nil) || (got.Err == nil && *got.Rank != want) {
			t.Fatalf("step %d: the index has %+v, %v, and the nodes %+v", step, got.Rank, got.Err, want)
		}
		if n, since := v.Backlog(queue); n != int(want.Len) || since != oldest {
			t.Fatalf("step %d: a backlog of %d since %d, want %d since %d", step, n, since, want.Len, oldest)
		}
	}
	if delayed == 0 {
		t.Error("no item had a push delay")
	}
}

// TestQueueIndexDecidesNothing: in a transaction, the response is that of earlier releases.
func TestQueueIndexDecidesNothing(t *testing.T) {
	x := &op.Txn{Then: []op.Op{&op.Create{Path: "/queues/a/items/99-0", Parents: true}, &op.Rank{Path: "/queues/a/items"}}}
	res := New().Apply(&op.Batch{Requests: []*op.Request{{Op: x}}}).Results[0]
	if res.Err == nil || res.Err.Code != op.BadRequest {
		t.Errorf("Apply(a transaction that creates and ranks a queue item) = %+v, want the code %v", res, op.BadRequest)
	}
}
