package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

func prefixQuota(prefix string, q op.Quota) *op.SetQuota {
	return &op.SetQuota{Path: rulekey.OfPrefix(prefix), Quota: q}
}

func codeOfResult(res op.Result) op.Code {
	if res.Err == nil {
		return 0
	}
	return res.Err.Code
}

// auditPrefixes compares the size of each prefix with a count of all nodes.
func auditPrefixes(t *testing.T, s *state) {
	t.Helper()
	root, _ := s.nodes.Get(op.Root)
	for prefix, size := range s.prefixSizes.Snapshot().All() {
		var want amount
		for p := range s.postorder(op.Root, root) {
			if strings.HasPrefix(p.path, prefix) {
				want.add(p.node, 1)
			}
		}
		if _, limited := s.quotas.Get(size.key); !limited || size.amount != want {
			t.Errorf("the prefix %s has the size %+v, want %+v; it has a quota: %t", prefix, size.amount, want, limited)
		}
	}
}

// TestPrefixSizes has nested prefixes, failing transactions, deleted directories and restarts.
func TestPrefixSizes(t *testing.T) {
	r, c := rand.New(rand.NewPCG(1, 2)), newOldClient(t, MaxLevel)
	pick := func(all ...string) string { return all[r.IntN(len(all))] }
	random := func() op.Op {
		path := pick("/queues", "/config", "/x") + pick("/a", "/a-", "/a-1", "/a-b-1", "/ab-1", "/b-1") + pick("", "/i", "/i/a-1")
		switch data, n := make([]byte, r.IntN(200)), r.IntN(100); {
		case n < 50:
			return &op.Create{Path: path, Data: data, Parents: true, Kind: op.NodeKind(r.IntN(5) / 4)}
		case n < 75:
			return &op.Set{Path: path, Data: data, If: op.Always}
		case n < 92:
			return &op.Delete{Path: path, If: op.Always, Recursive: true}
		case n < 94:
			return &op.Delete{Path: pick("/queues", "/config"), If: op.Always, Recursive: true}
		}
		q := op.Quota{HardCount: 4 * r.Int64N(3), HardBytes: 400 * r.Int64N(3)}
		return prefixQuota(pick("/queues/a-", "/queues/a-b-", "/queues/b-", "/config/a-"), q)
	}

	refused := 0
	for step := 0; step < 10_000 && !t.Failed(); step++ {
		o := random()
		if step%3 == 0 {
			o = &op.Txn{Then: []op.Op{o, random()}}
		}
		if codeOfResult(c.try(o)) == op.QuotaExceeded {
			refused++
		}
		auditPrefixes(t, &c.m.state)

		if step%100 == 0 {
			c.die()
			var file bytes.Buffer
			if _, err := c.m.writeTo(&file); err != nil {
				t.Fatal(err)
			}
			loaded, err := readCheckpoint(&file, atOnce{})
			if err != nil || loaded.sum != c.m.sum || loaded.prefixSizes.Len() != c.m.prefixSizes.Len() {
				t.Fatalf("step %d: the checkpoint has another state: %v", step, err)
			}
			c.m = loaded
			audit(t, c.m)
		}
	}
	if refused < 100 {
		t.Errorf("only %d writes were refused", refused)
	}
}

// TestPrefixActsLikeDirectory sends the same writes to names with a prefix, and to a directory.
func TestPrefixActsLikeDirectory(t *testing.T) {
	withPrefix, withDir := newOldClient(t, MaxLevel), newOldClient(t, MaxLevel)
	withPrefix.do(prefixQuota("/counters/shop-", op.Quota{HardCount: 6, HardBytes: 300}))
	withDir.do(&op.Create{Path: "/shop"})
	withDir.do(&op.SetQuota{Path: "/shop", Quota: op.Quota{HardCount: 6 + 1, HardBytes: 300}})

	random := func(r *rand.Rand, start string) op.Op {
		txn := &op.Txn{}
		for range 1 + r.IntN(2) {
			path, data := fmt.Sprint(start, r.IntN(4), strings.Repeat("/a", r.IntN(3))), make([]byte, r.IntN(120))
			txn.Then = append(txn.Then, []op.Op{
				&op.Create{Path: path, Data: data, Parents: true}, &op.Create{Path: path, Data: data, Parents: true, Replace: true},
				&op.Set{Path: path, Data: data, If: op.Always}, &op.Delete{Path: path, If: op.Always, Recursive: true},
			}[r.IntN(4)])
		}
		return txn
	}

	refused := 0
	for seed := range uint64(5000) {
		got := codeOfResult(withPrefix.try(random(rand.New(rand.NewPCG(seed, 0)), "/counters/shop-")))
		want := codeOfResult(withDir.try(random(rand.New(rand.NewPCG(seed, 0)), "/shop/")))
		if got != want {
			t.Fatalf("write %d gets %v with a prefix, and %v in a directory", seed, got, want)
		}
		if got == op.QuotaExceeded {
			refused++
		}
	}
	if refused < 100 {
		t.Errorf("only %d writes were refused", refused)
	}
}

func TestSettingPrefixQuota(t *testing.T) {
	shop := []op.Identity{{Scheme: "x509", ID: "CN=shop"}}
	ops := []op.Identity{{Scheme: "x509", ID: "CN=ops"}}
	for _, test := range []struct {
		what         string
		stateVersion uint32
		who          []op.Identity
		set          *op.SetQuota
		want         op.Code
	}{
		{"an administrator", MaxLevel, ops, prefixQuota("/queues/shop-", op.Quota{HardCount: 1}), 0},
		{"admin on the prefix", MaxLevel, shop, prefixQuota("/queues/shop-", op.Quota{}), op.Denied},
		{"an older state", stateversion.PrefixQuotas - 1, ops, prefixQuota("/queues/shop-", op.Quota{HardCount: 1}), op.BadPath},
		{"no hyphen", MaxLevel, ops, prefixQuota("/queues/shop", op.Quota{HardCount: 1}), op.BadPath},
		{"no recipe", MaxLevel, ops, prefixQuota("/x/shop-", op.Quota{HardCount: 1}), op.BadPath},
		{"a negative limit", MaxLevel, ops, prefixQuota("/queues/shop-", op.Quota{HardCount: -1}), op.BadRequest},
	} {
		c := newOldClient(t, test.stateVersion)
		as := func(who []op.Identity, o op.Op) op.Code {
			return codeOfResult(c.m.Apply(&op.Batch{Requests: []*op.Request{{Auth: who, Op: o}}}).Results[0])
		}
		as([]op.Identity{op.Super}, &op.SetRule{Path: op.Root, ACL: []op.ACL{{Scheme: "x509", ID: "CN=ops", Perms: op.AllPerm}}})
		as(ops, &op.SetRule{Path: rulekey.OfPrefix("/queues/shop-"), ACL: []op.ACL{{Scheme: "x509", ID: "CN=shop", Perms: op.AllPerm}}})

		if got := as(test.who, test.set); got != test.want {
			t.Errorf("%s: got %v, want %v", test.what, got, test.want)
		}
	}
}

func TestLeftoversGiveWayWithinPrefix(t *testing.T) {
	c := newOldClient(t, MaxLevel)
	c.do(prefixQuota("/once/shop-", op.Quota{HardCount: 20}))
	leaveDirectory := func(job string) {
		c.txn(&op.Create{Path: job, Parents: true, Replace: true}, &op.Create{Path: job + "/run", Kind: op.Ephemeral})
		c.die()
		c.relieve()
	}

	others := []string{"/once/bank-1", "/once/shop", "/once/shopping"}
	for _, job := range others {
		leaveDirectory(job)
	}
	for i := range 100 {
		leaveDirectory(fmt.Sprint("/once/shop-", i))
	}

	for _, job := range others {
		if _, stays := c.m.nodes.Get(job); !stays {
			t.Errorf("%s has given way to the quota of another prefix", job)
		}
	}
	audit(t, c.m)
}

func TestLargestOfPrefix(t *testing.T) {
	many := func(n int) (paths []string) {
		for i := range n {
			paths = append(paths, fmt.Sprint("/queues/a-", i))
		}
		return paths
	}
	for _, test := range []struct {
		nodes []string
		want  limits.Use
	}{
		{nil, limits.Use{Kind: limits.Nothing}},
		{append(many(500), "/queues/a-z/items/1", "/queues/b/items/1/2/3"), limits.Use{Kind: limits.Items, Path: "/queues/a-z"}},
		{[]string{"/queues/a-/failed/1/about", "/queues/a-1/items/1"}, limits.Use{Kind: limits.FailedItems, Path: "/queues/a-"}},
		{[]string{"/queues/a-1", "/queues/a-2/items"}, limits.Use{Kind: limits.Recipe, Path: "/queues/a-2"}},
		{[]string{"/queues/a-$(x)/items/1"}, limits.Use{Kind: limits.Recipes, Path: "/queues"}},
		{append(many(maxRecipes), "/queues/a-z/items/1"), limits.Use{Kind: limits.Recipes, Path: "/queues"}},
	} {
		c := newOldClient(t, MaxLevel)
		c.do(prefixQuota("/queues/a-", op.Quota{SoftCount: 1}))
		for _, path := range test.nodes {
			c.do(&op.Create{Path: path, Parents: true})
		}

		got := c.m.View().LargestIn(rulekey.OfPrefix("/queues/a-"), true, nil)
		if got.Kind != test.want.Kind || got.Path != test.want.Path {
			t.Errorf("with %d nodes: got %+v, want %+v", len(test.nodes), got, test.want)
		}
	}
}
