package fsm

import (
	"math/rand/v2"
	"testing"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

// TestGrantsAgainstRules compares the answers of the index with those of reading all rules.
func TestGrantsAgainstRules(t *testing.T) {
	paths := []string{"/a", "/a/b", "/a/b/c", "/a-", "/a0", "/ab/c", "/b"}
	entries := []op.ACL{
		{Scheme: "world", ID: "anyone"}, {Scheme: "sasl", ID: "ann"}, {Scheme: "sasl", ID: "bob"}, {Scheme: "ip", ID: "10.1.2.3"},
		{Scheme: "ip", ID: "10.1.2.3/32"}, {Scheme: "ip", ID: "10.9.9.9/8"}, {Scheme: "ip", ID: "10.0.0.0/8"}, {Scheme: "ip", ID: "0.0.0.0/0"},
		{Scheme: "ip", ID: "fd00::/8"}, {Scheme: "ip", ID: "::ffff:10.0.0.0/104"},
	}
	callers := [][]op.Identity{
		nil, {{Scheme: "user", ID: "ops"}}, {{Scheme: "ip", ID: "10.1.2.3"}}, {{Scheme: "ip", ID: "::ffff:10.1.2.3"}},
		{{Scheme: "ip", ID: "11.0.0.1"}, {Scheme: "sasl", ID: "ann"}}, {{Scheme: "ip", ID: "fd00::1"}}, {{Scheme: "ip", ID: "fd00::1%eth0"}},
	}
	m, random := closed(t, &op.SetLevel{Level: MaxLevel}), rand.New(rand.NewPCG(1, 2))
	for range 300 {
		path := paths[random.IntN(len(paths))]
		var change op.Op = &op.RemoveRule{Path: path}
		if random.IntN(4) == 0 {
			list := []op.ACL{entries[random.IntN(len(entries))], entries[random.IntN(len(entries))]}
			list[0].Perms, list[1].Perms = op.Read, op.Write
			change = &op.SetRule{Path: path, ACL: list}
		}
		m.Apply(&op.Batch{Requests: []*op.Request{{Auth: []op.Identity{op.Super}, Op: change}}})
		for _, auth := range callers {
			named, below := false, map[string]bool{}
			for r := range m.access.Rules() {
				if !grants(r.ACL, auth, op.AllPerm) {
					continue
				}
				named = true
				for dir := op.Parent(r.Path); dir != ""; dir = op.Parent(dir) {
					below[dir] = true
				}
			}
			if got := m.access.Admits(auth); got != named {
				t.Fatalf("after %+v, Admits(%v) = %t, want %t", change, auth, got, named)
			}
			for _, dir := range append(paths, op.Root, "/ab") {
				if got := m.access.GrantsBelow(dir, auth); got != below[dir] {
					t.Fatalf("after %+v, GrantsBelow(%s, %v) = %t, want %t", change, dir, auth, got, below[dir])
				}
			}
		}
	}
}

// TestPrincipalOfPortableSession: only the first login counts, only if anybody can compute the password, and only in its state version.
func TestPrincipalOfPortableSession(t *testing.T) {
	for _, test := range []struct {
		version uint32
		secret  op.Hash
		want    string
	}{
		{stateversion.PortableOwners, jute.Portable, "sasl:ann"},
		{stateversion.PortableOwners, op.Hash{1}, ""},
		{stateversion.PortableOwners - 1, jute.Portable, ""},
	} {
		m := initial()
		apply := func(r *op.Request) op.Result { return m.Apply(&op.Batch{Requests: []*op.Request{r}}).Results[0] }
		apply(&op.Request{Op: &op.SetLevel{Level: test.version}})
		id := apply(&op.Request{Op: &op.OpenSession{Secret: test.secret, ZooKeeper: true}}).Session.ID
		for _, caller := range []op.Identity{{Scheme: "ip", ID: "10.0.0.1"}, {Scheme: "sasl", ID: "ann"}, {Scheme: "sasl", ID: "eve"}} {
			apply(&op.Request{Session: id, Auth: []op.Identity{caller}, Op: &op.SetTimeout{Session: id}})
			audit(t, m)
		}
		if s, _ := m.Session(id); s.Principal != test.want {
			t.Errorf("in version %d, the session with the secret %x has the principal %q, want %q", test.version, test.secret[:4], s.Principal, test.want)
		}
	}
}

// TestAccountOfZooKeeperSession: the first account counts, and doesn't become the principal.
func TestAccountOfZooKeeperSession(t *testing.T) {
	for version, want := range map[uint32]string{stateversion.SessionAccounts - 1: "", stateversion.SessionAccounts: "shop"} {
		m := initial()
		apply := func(r *op.Request) op.Result { return m.Apply(&op.Batch{Requests: []*op.Request{r}}).Results[0] }
		apply(&op.Request{Op: &op.SetLevel{Level: version}})
		id := apply(&op.Request{Op: &op.OpenSession{Secret: op.Hash{1}, ZooKeeper: true}}).Session.ID
		for _, caller := range []op.Identity{{Scheme: "sasl", ID: "ann"}, {Scheme: "user", ID: "shop"}, {Scheme: "user", ID: "mail"}} {
			apply(&op.Request{Session: id, Auth: []op.Identity{caller}, Op: &op.SetTimeout{Session: id}})
			audit(t, m)
		}

		loaded, err := restore(checkpoint(t, m))
		if err != nil {
			t.Fatal(err)
		}
		if s, _ := loaded.Session(id); s.Account != want || s.Principal != "" {
			t.Errorf("version %d: account %q and principal %q, want %q and none", version, s.Account, s.Principal, want)
		}
	}
}
