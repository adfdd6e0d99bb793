package fsm

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

var (
	modelPrefixes = []string{"/queues/a-", "/queues/a-b-", "/queues/a--", "/queues/-", "/double-barriers/a-"}
	modelExact    = []string{
		"/queues", "/queues/a-", "/queues/a-*", "/queues/a-b", "/queues/a-b-c/a-x", "/history", "/history/queues/a-b-c",
	}

	// modelNames has, for each prefix, a name that no other rule can take from it.
	modelNames = []string{
		"/queues/a", "/queues/ab", "/queues/a-", "/queues/a-*", "/queues/a-b", "/queues/a-x", "/queues/a-b-c", "/queues/a-b-x",
		"/queues/a--x", "/queues/-x", "/queues/x-a-x", "/queues/A-x", "/double-barriers/a-x", "/locks/a-x",
	}
)

func anyOf[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

func applyAs(m *machine, who op.Identity, o op.Op) op.Result {
	return m.Apply(&op.Batch{Requests: []*op.Request{{Auth: []op.Identity{who}, Op: o}}}).Results[0]
}

// ruleModel has rules by their keys.
type ruleModel map[string][]op.ACL

// change sets or removes a random rule, and returns the operation that does the same.
func (rules ruleModel) change(r *rand.Rand) op.Op {
	key := anyOf(r, anyOf(r, modelExact...), rulekey.OfPrefix(anyOf(r, modelPrefixes...)))
	if rules[key] != nil && r.IntN(2) == 0 {
		delete(rules, key)
		return &op.RemoveRule{Path: key}
	}

	perms := anyOf(r, op.Read, op.AllPerm&^op.Admin, op.AllPerm)
	rules[key] = []op.ACL{{Perms: perms, Scheme: "x509", ID: anyOf(r, "CN=a", "CN=a", "CN=b")}}
	return &op.SetRule{Path: key, ACL: rules[key]}
}

// spelledOut returns the same rights without prefix rules.
func (rules ruleModel) spelledOut() (ops []op.Op) {
	for _, name := range modelNames {
		for _, prefix := range slices.Sorted(slices.Values(modelPrefixes)) { // a longer one comes later
			if acl := rules[rulekey.OfPrefix(prefix)]; acl != nil && strings.HasPrefix(name, prefix) {
				ops = append(ops, &op.SetRule{Path: name, ACL: acl})
			}
		}
	}

	for _, path := range modelExact {
		if rules[path] != nil {
			ops = append(ops, &op.SetRule{Path: path, ACL: rules[path]})
		}
	}
	return ops
}

func randomNodeOp(r *rand.Rand) op.Op {
	name := anyOf(r, modelNames...)
	path := anyOf(r, "", "", "", "/history", "/waiting", "/app") + anyOf(r, name, name, name+"/a-x", op.Parent(name))
	onlyB := []op.ACL{{Perms: op.AllPerm, Scheme: "x509", ID: "CN=b"}}
	return anyOf[op.Op](r,
		&op.Create{Path: path, Parents: true}, &op.Create{Path: path, Parents: true, Replace: true},
		&op.Set{Path: path, If: op.Always}, &op.Delete{Path: path, If: op.Always, Recursive: true},
		&op.SetQuota{Path: path, Quota: op.Quota{HardCount: 100}}, &op.ClearHistory{Path: path},
		&op.SetACL{Path: path, ACL: anyOf(r, onlyB, op.OpenACL), Version: op.AnyVersion},
		&op.Get{Path: path}, &op.Subtree{Path: path},
	)
}

// A prefix rule acts like a rule on each matching name, also after a checkpoint.
func TestPrefixRulesAgainstModel(t *testing.T) {
	seen := map[string]bool{}
	for seed := range uint64(100) {
		r, rules := rand.New(rand.NewPCG(seed, 0)), ruleModel{}
		var changes []op.Op
		for range 1 + r.IntN(12) {
			changes = append(changes, rules.change(r))
		}

		// Both machines get equally many writes, so that their zxids agree.
		exact, filler := rules.spelledOut(), []op.Op{&op.SetAccount{Name: "ops"}}
		m := closed(t, append(slices.Repeat(filler, len(exact)), changes...)...)
		model := closed(t, append(slices.Repeat(filler, len(changes)), exact...)...)
		if seed%2 == 0 {
			m = throughCheckpoint(t, m)
		}

		for range 500 {
			who, o := anyOf(r, op.Super, op.Identity{Scheme: "x509", ID: "CN=a"}), randomNodeOp(r)
			got, want := applyAs(m, who, o), applyAs(model, who, o)
			if describe(got) != describe(want) {
				t.Fatalf("seed %d, rules %q: %s %+v = %s, want %s", seed, rules, o.Verb(), o, describe(got), describe(want))
			}
			if who != op.Super && (got.Err == nil || got.Err.Code == op.Denied) {
				seen[fmt.Sprint(o.Verb(), " ", got.Err == nil)] = true
			}
		}
		audit(t, m)
	}

	if len(seen) != 2*8 {
		t.Errorf("the outcomes are %q, want each of eight verbs allowed and denied", slices.Sorted(maps.Keys(seen)))
	}
}

func throughCheckpoint(t *testing.T, m *machine) *machine {
	loaded, err := restore(checkpoint(t, m))
	if err != nil {
		t.Fatal(err)
	}
	return loaded
}

// Before its state version, a prefix rule fails, so an old log is replayed with the same results.
// The upgrade gives no rule a new meaning.
func TestPrefixRulesAndUpgrade(t *testing.T) {
	m := initial()
	expect := func(want op.Code, o op.Op) {
		t.Helper()
		got := op.OK
		if err := applyAs(m, op.Super, o).Err; err != nil {
			got = err.Code
		}
		if got != want {
			t.Fatalf("%+v in version %d = %s, want %s", o, m.stateVersion, got, want)
		}
	}
	open := func(key string) op.Op { return &op.SetRule{Path: key, ACL: op.OpenACL} }

	expect(op.OK, &op.SetLevel{Level: stateversion.PrefixRules - 1})
	expect(op.OK, &op.SetRule{Path: "/", ACL: []op.ACL{{Perms: op.Admin, Scheme: "x509", ID: "CN=ops"}}})
	for _, path := range []string{"/queues/shop-*", "/queues/shop-", "/queues/*"} {
		expect(op.OK, open(path))
	}
	expect(op.BadPath, open(rulekey.OfPrefix("/queues/shop-")))

	expect(op.OK, &op.SetLevel{Level: stateversion.PrefixRules})
	longest := "/queues/" + strings.Repeat("-", op.MaxRulePathBytes-len("/queues/"))
	for _, prefix := range []string{
		"", "-", "/", "/shop-", "/app/shop-", "/queues/", "/queues/shop", "/queues/shop-*", "/queues/a/b-",
		"/history/queues/shop-", "/queues/a-\x01-", longest + "-",
	} {
		expect(op.BadPath, open(rulekey.OfPrefix(prefix)))
	}
	expect(op.OK, open(rulekey.OfPrefix(longest)))

	for path, want := range map[string]bool{
		"/queues/shop-jobs": false, "/queues/shop-*": true, "/history" + longest + "jobs/items": true,
	} {
		if got := m.access.Allows(path, nil, op.Read); got != want {
			t.Errorf("Allows(%s) = %t, want %t", path, got, want)
		}
	}
}

// A new account with the name of a removed one gets none of its prefixes, nor does anybody else.
func TestPrefixOfRemovedAccount(t *testing.T) {
	shop := []op.Identity{{Scheme: "user", ID: "shop"}}
	m := closed(t, &op.SetAccount{Name: "shop"}, &op.SetRule{Path: "/queues", ACL: op.OpenACL},
		&op.SetRule{Path: rulekey.OfPrefix("/queues/shop-"), ACL: []op.ACL{{Perms: op.Read, Scheme: "user", ID: "shop"}}})
	old := m.Access()

	applyAs(m, op.Super, &op.RemoveAccount{Name: "shop"})
	before, after := old.Allows("/queues/shop-a", shop, op.Read), m.access.Allows("/queues/shop-a", shop, op.Read)
	if !before || after {
		t.Errorf("shop may read before its removal: %t, after it: %t; want only before", before, after)
	}
}

func BenchmarkPrefixRules(b *testing.B) {
	for name, key := range map[string]string{"exact": "/queues/shop-eu-jobs", "prefix": rulekey.OfPrefix("/queues/shop-")} {
		a := closed(b, &op.SetRule{Path: key, ACL: op.OpenACL}).Access()
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				a.Allows("/queues/shop-eu-jobs/items/1", nil, op.Read)
			}
		})
	}
}
