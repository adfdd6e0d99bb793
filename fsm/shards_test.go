package fsm

import (
	"testing"

	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

func TestShardsDirectory(t *testing.T) {
	m := initial()
	ops, shop := op.Identity{Scheme: "x509", ID: "CN=ops"}, op.Identity{Scheme: "x509", ID: "CN=shop"}
	expect := func(want op.Code, who op.Identity, o op.Op) {
		t.Helper()
		got := op.OK
		if err := applyAs(m, who, o).Err; err != nil {
			got = err.Code
		}
		if got != want {
			t.Fatalf("%+v by %s = %s, want %s", o, who.ID, got, want)
		}
	}
	grant := func(who op.Identity, p op.Perm) []op.ACL { return []op.ACL{{Perms: p, Scheme: who.Scheme, ID: who.ID}} }

	key, quota := rulekey.OfPrefix("/shards/shop-"), op.Quota{HardCount: 9}
	expect(op.OK, op.Super, &op.SetLevel{Level: stateversion.ShardPrefixes - 1})
	expect(op.OK, op.Super, &op.SetRule{Path: "/", ACL: grant(ops, op.AllPerm)})
	for _, want := range []op.Code{op.BadPath, op.OK} {
		expect(want, ops, &op.SetRule{Path: key, ACL: grant(shop, op.AllPerm&^op.Admin)})
		expect(want, ops, &op.SetQuota{Path: key, Quota: quota})
		expect(op.OK, ops, &op.SetLevel{Level: stateversion.ShardPrefixes})
	}

	// The prefix rule protects the quota of a set, as it does that of a queue.
	expect(op.OK, shop, &op.Create{Path: "/shards/shop-a/inner", Parents: true})
	expect(op.Denied, shop, &op.SetQuota{Path: "/shards/shop-a", Quota: quota})

	// An ACL covers only its own node, because that may be another program's.
	expect(op.OK, ops, &op.SetACL{Path: "/shards/shop-a", ACL: grant(ops, op.AllPerm), Version: op.AnyVersion})
	expect(op.OK, shop, &op.Set{Path: "/shards/shop-a/inner", If: op.Always})
}
