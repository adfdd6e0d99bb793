package clustertest

import (
	"crypto/sha256"
	"path"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/coordtest"
	"github.com/coord-kv/coord/internal/cluster/member"
	"github.com/coord-kv/coord/op"
)

// teams has the nodes of each top-level test that has called AsTeam, by its name.
var teams sync.Map

// AsTeam runs tests again, in clusters with a quota. All clients use an account that has write on
// the nodes, which are separated by spaces, and no other permission.
func AsTeam(t *testing.T, nodes string, tests ...func(*testing.T)) {
	teams.Store(t.Name(), strings.Fields(nodes))
	for _, test := range tests {
		name := runtime.FuncForPC(reflect.ValueOf(test).Pointer()).Name()
		t.Run(strings.TrimPrefix(path.Ext(name), ".Test"), test)
	}
}

func nodesOf(t testing.TB) []string {
	top, _, _ := strings.Cut(t.Name(), "/")
	found, _ := teams.Load(top)
	nodes, _ := found.([]string)
	return nodes
}

// Start starts a cluster in memory. In AsTeam, it has the team's rules.
func Start(t testing.TB, members int) *coordtest.Cluster {
	if nodesOf(t) != nil {
		t = team{t}
	}
	return coordtest.Start(t, members, coordtest.InMemory())
}

type team struct{ testing.TB }

// Administer closes a new cluster, and returns the credentials of its clients. coordtest calls it.
func (t team) Administer(m *member.Member) coord.Option {
	token := "coord-" + strings.Repeat("0", 43)
	ops := []op.Op{
		&op.SetAccount{Name: "shop"},
		&op.AddToken{Account: "shop", Token: op.Token{Name: "a", Hash: sha256.Sum256([]byte(token))}},
		&op.SetRule{Path: op.Root, ACL: []op.ACL{{Perms: op.AllPerm, Scheme: "x509", ID: "CN=ops"}}},
		&op.SetQuota{Path: op.Root, Quota: op.Quota{HardCount: 1000}},
	}
	for _, node := range nodesOf(t) {
		ops = append(ops, &op.SetRule{Path: node, ACL: []op.ACL{{Perms: op.AllPerm &^ op.Admin, Scheme: "user", ID: "shop"}}})
	}

	time.Sleep(time.Second) // virtual time, in which the leader raises the state version
	for _, o := range ops {
		if err := m.Do(t.Context(), &op.Request{Auth: []op.Identity{op.Super}, Op: o}).Err; err != nil {
			t.Fatalf("%+v: %v", o, err)
		}
	}
	return coord.WithToken(token)
}
