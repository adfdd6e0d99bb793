package server

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/server/config"
	"github.com/coord-kv/coord/internal/zk/zkmove"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// watchedLog calls a function for each line.
type watchedLog func(line string)

func (w watchedLog) Write(b []byte) (int, error) {
	w(string(b))
	return len(b), nil
}

// A fenced member doesn't start, and one that must join creates no cluster, even if it lists only itself.
func TestMarksOfAMove(t *testing.T) {
	testenv.Long(t)
	t.Chdir(t.TempDir())
	o, err := writeAndLoad(t, map[string]string{"data-dir": "data", "listen": testenv.FreeAddr(t), "segment-size": "1MiB", "space-mark": "1MiB"})
	must(t, err)
	must(t, os.MkdirAll("data/"+zkmove.MemberFence, 0o700))
	if _, refused := errors.AsType[*storage.RefusedError](startOnce(t, o, true)); !refused {
		t.Fatal("a fenced member has started")
	}

	must(t, os.Rename("data/"+zkmove.MemberFence, "data/"+zkmove.JoinMark))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	log := watchedLog(func(line string) {
		if strings.Contains(line, "cluster created") {
			t.Error("a member with the mark has created a cluster")
		}
		if strings.Contains(line, "cluster created") || strings.Contains(line, zkmove.JoinMark) {
			cancel()
		}
	})
	must(t, Run(ctx, Config{Options: o, Log: slog.New(slog.NewTextHandler(log, nil)), Guest: true}))
	if !errors.Is(ctx.Err(), context.Canceled) {
		t.Error("the log doesn't name the mark for which the member waits")
	}
	if storage.HasLog("data") {
		t.Error("a member that waits to join has a log, so move.sh takes it for one with data")
	}
}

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
