package server

import (
	"testing"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/server/config"
	"github.com/coord-kv/coord/op"
)

func TestStandbyNeedsPortAndLogins(t *testing.T) {
	m := fsm.New()
	plain := m.View()
	for _, o := range []op.Op{
		&op.SetLevel{Level: fsm.MaxLevel}, &op.Create{Path: "/kafka", ACL: []op.ACL{{Perms: op.Read, Scheme: "sasl", ID: "kafka"}}},
	} {
		if err := m.Apply(&op.Batch{Requests: []*op.Request{{Op: o}}}).Results[0].Err; err != nil {
			t.Fatalf("%s: %v", o.Verb(), err)
		}
	}
	for name, c := range map[string]struct {
		port   *zooKeeperPort
		view   *fsm.View
		serves bool
	}{
		"no port":                  {nil, plain, false},
		"no SASL names":            {&zooKeeperPort{options: &config.ZooKeeper{}}, plain, true},
		"SASL names, but no login": {&zooKeeperPort{options: &config.ZooKeeper{}}, m.View(), false},
		"SASL names and a keytab":  {&zooKeeperPort{options: &config.ZooKeeper{Keytab: "keytab"}}, m.View(), true},
	} {
		if err := c.port.canServe(c.view); (err == nil) != c.serves {
			t.Errorf("canServe with %s: %v, want success: %t", name, err, c.serves)
		}
	}
}
