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

// TestRankOfItemsInTxn: in a transaction, which is logged, the response must not change.
func TestRankOfItemsInTxn(t *testing.T) {
	x := &op.Txn{Then: []op.Op{&op.Create{Path: "/queues/a/items/99-0", Parents: true}, &op.Rank{Path: "/queues/a/items"}}}
	res := New().Apply(&op.Batch{Requests: []*op.Request{{Op: x}}}).Results[0]
	if res.Err == nil || res.Err.Code != op.BadRequest {
		t.Errorf("Apply(a transaction that creates and ranks a queue item) = %+v, want the code %v", res, op.BadRequest)
	}
}

// TestReceiveRights: a receipt needs the rights to what it reads and writes, and a refused one changes nothing. Package test/check
// has the model of Receive.
func TestReceiveRights(t *testing.T) {
	const queue, id = "/queues/q", "/99-0"
	eve := []op.Identity{{Scheme: "user", ID: "eve"}}
	grant := func(path string, perms op.Perm) op.Op {
		return &op.SetRule{Path: path, ACL: []op.ACL{{Perms: perms, Scheme: "user", ID: "eve"}}}
	}
	all := grant(queue, op.Read|op.Write|op.Make)
	push := &op.Create{Path: queue + "/items" + id, Parents: true}
	for name, test := range map[string]struct {
		ops  []op.Op
		want op.Code
	}{
		"all rights":         {[]op.Op{all, push}, op.OK},
		"no rule":            {[]op.Op{push}, op.Denied},
		"no rule, no queue":  {nil, op.Denied},
		"only reading":       {[]op.Op{grant(queue, op.Read), push}, op.Denied},
		"a hidden item":      {[]op.Op{all, push, grant(push.Path, op.Make)}, op.Denied},
		"no right to count":  {[]op.Op{all, push, grant(queue+"/attempts", op.Read)}, op.Denied},
		"the ACL of a queue": {[]op.Op{all, push, &op.SetACL{Path: queue, ACL: readOnly}}, op.Denied},
		"a quota":            {[]op.Op{all, push, &op.SetQuota{Path: queue, Quota: op.Quota{HardCount: 5}}}, op.OK},
	} {
		m := closed(t, append([]op.Op{&op.SetAccount{Name: "eve"}, grant("/other", op.Read)}, test.ops...)...)
		apply := func(session op.SessionID, o op.Op) op.Result {
			return m.Apply(&op.Batch{Requests: []*op.Request{{Session: session, Auth: eve, Op: o}}}).Results[0]
		}
		session := apply(0, &op.OpenSession{}).Session.ID
		res := apply(session, &op.Txn{Then: []op.Op{&op.Receive{Queue: queue, Attempts: 5}}})
		got := op.OK
		if res.Err != nil {
			got = res.Err.Code
		}
		if owner := m.View().Owner(queue + "/claims" + id); got != test.want || (owner == session) != (got == op.OK) {
			t.Errorf("%s: Receive = %v, and session %v has the claim; want %v, and a claim only after success", name, res.Err, owner, test.want)
		}
	}
}
