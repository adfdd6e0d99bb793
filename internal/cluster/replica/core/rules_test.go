package core

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// TestHistoryObeysRules: the history gets the rules after a batch, with a snapshot, and at a start.
func TestHistoryObeysRules(t *testing.T) {
	c := newCluster(t, 1)
	running := c.cores[1]
	for _, o := range []op.Op{
		&op.Create{Path: "/old"}, &op.SetRule{Path: "/", ACL: []op.ACL{{Perms: op.Admin, Scheme: "x509", ID: "CN=ops"}}},
		&op.SetRule{Path: "/public", ACL: op.OpenACL},
	} {
		c.submit(1, &op.Request{Auth: []op.Identity{op.Super}, Op: o})
	}
	c.ticks(2)
	zxid := running.machine.Zxid()

	installed := newCluster(t, 1).cores[1]
	installed.machine = running.machine
	installed.replaceHistory(nil)

	started, err := New(running.cfg, Start{
		HardState: &raftpb.HardState{}, ConfState: c.disks[1].conf, Machine: running.machine, History: watch.New(watch.Limits{}, nil, 0, zxid),
	})
	if err != nil {
		t.Fatal(err)
	}
	for name, core := range map[string]*Core{"running": running, "installed": installed, "started": started} {
		event := func(path string) op.Event {
			return op.Event{Zxid: zxid + 1, Type: op.Created, Path: path, ACL: &op.ACLRef{}}
		}
		core.history.Publish([]op.Event{event("/private"), event("/public")}, zxid+1)
		stream, _ := core.history.Subscribe(watch.Filter{Path: "/", Scope: watch.Subtree}, core.history.Oldest())
		if events, _, err := stream.Take(10); len(events) != 1 || events[0].Path != "/public" {
			t.Errorf("%s core: Take(10) = %v, %v; want only the event of /public", name, events, err)
		}
	}
}
