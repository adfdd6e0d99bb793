package fsm

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/coord-kv/coord/op"
)

var importedSessions = []Session{{ID: 1 << 56, Secret: op.Hash{1}, Timeout: time.Second, Metadata: []byte("mark")}}

// importedNodes returns a tree with every kind of node, and with the fields that Import ignores.
func importedNodes() []*StoredNode {
	restricted := &op.ACLRef{ID: 1, List: readWrite}
	lock := op.Stat{Czxid: 7, Mzxid: 7, Pzxid: 7, Kind: op.Ephemeral, EphemeralOwner: 1 << 56}
	return []*StoredNode{
		{op.Node{Path: "/", Data: []byte{}, Stat: op.Stat{Pzxid: 9, Cversion: 3, NumChildren: 3}}, 3, openACL},
		{op.Node{Path: "/config", Stat: op.Stat{Czxid: 1, Mzxid: 1, Pzxid: 2, Cversion: 1, NumChildren: 1}}, 1, openACL},
		{op.Node{Path: "/config/x", Stat: op.Stat{Czxid: 2, Mzxid: 2, Pzxid: 3, Aversion: 4, Cversion: 1, NumChildren: 1}}, 1, restricted},
		{op.Node{Path: "/config/x/open", Data: make([]byte, 300), Stat: op.Stat{
			Czxid: 3, Mzxid: 8, Pzxid: 3, Ctime: 5, Mtime: 6, Version: 9, DataLength: 300, Kind: op.TTL, TTL: time.Hour,
		}}, 0, openACL},
		{op.Node{Path: "/d", Stat: op.Stat{Czxid: 4, Mzxid: 4, Pzxid: 7, Cversion: 7, NumChildren: 3, Kind: op.Container}}, 5, openACL},
		{op.Node{Path: "/d/a-0000000001", Stat: lock}, 0, openACL},
		{op.Node{Path: "/d/b-0000000001", Stat: lock}, 0, openACL},
		{op.Node{Path: "/d/c-0000000005", Stat: lock}, 0, openACL},
		{op.Node{Path: "/empty", Stat: op.Stat{Czxid: 5, Mzxid: 5, Pzxid: 6, Cversion: 2, Kind: op.Container}}, 1, openACL},
	}
}

func TestNodesOfAPackedTree(t *testing.T) {
	nodesWith := func(threshold int) (all []StoredNode, packed int) {
		packFrom(t, threshold)
		m := initial()
		for _, o := range []op.Op{
			&op.Create{Path: "/dir/null", Parents: true},
			&op.Create{Path: "/dir/empty", Data: []byte{}},
			&op.Create{Path: "/dir/value", Data: []byte("value"), ACL: readWrite},
			&op.Create{Path: "/dir/deleted"},
			&op.Delete{Path: "/dir/deleted"},
			&op.Create{Path: "/last", Data: []byte("another value")},
		} {
			if err := m.Apply(&op.Batch{Requests: []*op.Request{{Op: o, Auth: super}}}).Results[0].Err; err != nil {
				t.Fatalf("Apply(%+v) = %v, want no error", o, err)
			}
		}
		audit(t, m)

		for n := range m.Nodes() {
			all = append(all, *n)
		}
		return all, m.nodes.packed
	}

	want, _ := nodesWith(never)
	if got, packed := nodesWith(0); packed < 4 || !reflect.DeepEqual(got, want) {
		t.Errorf("with %d packed nodes, Nodes() = %+v, want %+v", packed, got, want)
	}
}

func TestImport(t *testing.T) {
	imported, err := Import(1<<56, importedSessions, slices.Values(importedNodes()), atOnce{})
	if err != nil {
		t.Fatal(err)
	}
	imported.RebaseWithSessions(2 << 56)
	audit(t, imported.writer.(*machine))
	m := revive(t, imported.writer.(*machine))
	var got []*StoredNode
	for n := range m.Nodes() {
		got = append(got, new(*n))
	}
	if want := importedNodes(); !reflect.DeepEqual(got, want) {
		t.Errorf("Nodes() after Import differs from importedNodes(), want them equal; the state is:\n%s", dump(&m.state))
	}
	if s, _ := m.Session(1 << 56); !s.ZooKeeper || s.EphemeralCount() != 3 || s.Timeout != time.Second || string(s.Metadata) != "mark" {
		t.Errorf("Session(1<<56) after Import = %+v, want a ZooKeeper session with 3 ephemeral nodes, a timeout of 1s and the metadata \"mark\"", s)
	}
	if order := slices.Collect(m.Order("/d")); len(order) != 1 || order[0].Name != "a-0000000001" {
		t.Errorf("Order(/d) after Import = %v, want only a-0000000001", order)
	}
	if now, later := m.Due(0, 9), m.Due(containerDelay, 9); len(now) > 0 || !slices.Equal(later, []string{"/empty"}) {
		t.Errorf("due now: %v, in a minute: %v", now, later)
	}
	done := m.Apply(&op.Batch{Requests: []*op.Request{
		{Op: &op.Create{Path: "/d/n-", Sequence: true}},
		{Op: &op.CloseSession{Session: 1 << 56, Killed: true}, Auth: super},
	}})
	if done.Results[0].Path != "/d/n-0000000005" || len(done.Events) != 4 {
		t.Errorf("Apply(create /d/n-, close the session) = %+v, want the path /d/n-0000000005 and 4 events", done)
	}
	audit(t, m)
}

func TestImportRefusesImpossibleStates(t *testing.T) {
	all := importedNodes()
	withoutTTL := importedNodes()
	withoutTTL[3].Stat.TTL = 0
	for name, c := range map[string]struct {
		zxid     op.Zxid
		sessions []Session
		nodes    []*StoredNode
	}{
		"no nodes":          {9, nil, nil},
		"no root":           {9, nil, all[1:2]},
		"unsorted":          {9, nil, []*StoredNode{all[0], all[4], all[1]}},
		"no owner":          {9, nil, all},
		"an id above zxid":  {9, importedSessions, all},
		"a session twice":   {1 << 56, slices.Repeat(importedSessions, 2), all},
		"a TTL node of 0 s": {1 << 56, importedSessions, withoutTTL},
	} {
		if _, err := Import(c.zxid, c.sessions, slices.Values(c.nodes), atOnce{}); err == nil {
			t.Errorf("Import with %s succeeded, want an error", name)
		}
	}
}
