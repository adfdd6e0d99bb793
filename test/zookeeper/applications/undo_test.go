package applications

import (
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/coord-kv/coord/test/zookeeper/servers"
)

// inserter inserts one row after the other, and notes which ones ClickHouse has acknowledged.
type inserter struct {
	mu    sync.Mutex
	acked []string

	refused atomic.Int64
}

func (in *inserter) run(replicas []*servers.Member, stop <-chan struct{}) {
	for n := 0; ; n++ {
		if _, err := replicas[n%2].Query(fmt.Sprintf("insert into t values (%d)", n)); err == nil {
			in.mu.Lock()
			in.acked = append(in.acked, strconv.Itoa(n))
			in.mu.Unlock()
		} else {
			in.refused.Add(1)
		}
		select {
		case <-stop:
			return
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func (in *inserter) count() int {
	in.mu.Lock()
	defer in.mu.Unlock()
	return len(in.acked)
}

func (in *inserter) awaitMore(t *testing.T, n int) {
	t.Helper()
	want := in.count() + n
	servers.Until(t, fmt.Sprintf("%d inserts are acknowledged", want), func() bool { return in.count() >= want })
}

// deleteAll deletes a subtree in the way of ZooKeeper's tools: node by node in one session, children first, and again if a child is new.
func deleteAll(c *zk.Conn, path string) error {
	for {
		names, _, err := c.Children(path)
		for i := 0; i < len(names) && err == nil; i++ {
			err = deleteAll(c, path+"/"+names[i])
		}
		if err == nil {
			err = c.Delete(path, -1)
		}
		if err == zk.ErrNoNode {
			return nil
		}
		if err != zk.ErrNotEmpty {
			return err
		}
	}
}

// TestUndoUnderClickHouse deletes the tree of a replicated table under inserts, and runs the undo that coord history prints. Both replicas
// must then have every acknowledged row.
func TestUndoUnderClickHouse(t *testing.T) {
	if *on != "coord" {
		t.Skip("run with -on coord; needs clickhouse-server")
	}
	for _, tool := range []string{"coord", "zookeeper"} {
		t.Run(tool, func(t *testing.T) { undoUnderClickHouse(t, tool) })
	}
}

func undoUnderClickHouse(t *testing.T, tool string) {
	service := servers.Coord(t, servers.Options{Flags: []string{"--journal-size", "64MiB"}})
	coord := func(args ...string) string {
		t.Helper()
		out, err := exec.Command(servers.Binary(t), append(args, "-e", "http://"+service.Members[0].HTTP)...).CombinedOutput()
		if err != nil {
			t.Fatalf("coord %q failed: %v\n%s", args, err, out)
		}
		return string(out)
	}
	replicas := servers.ClickHouse(t, service.Connect()).Members
	for _, r := range replicas {
		eventually(t, r.Query, "create table t (n UInt64) engine ReplicatedMergeTree('/tables/t', '"+r.Name+"') order by n "+
			"settings zookeeper_session_expiration_check_period = 1", "")
	}
	in, stop := &inserter{}, make(chan struct{})
	var inserting sync.WaitGroup
	inserting.Go(func() { in.run(replicas, stop) })
	stopInserts := sync.OnceFunc(func() { close(stop); inserting.Wait() })
	defer stopInserts()
	in.awaitMore(t, 30)

	if tool == "coord" {
		coord("rm", "-R", "/tables/t")
	} else {
		c, _, err := zk.Connect([]string{service.Members[0].Addr}, 30*time.Second, zk.WithLogInfo(false))
		if err == nil {
			defer c.Close()
			err = deleteAll(c, "/tables/t")
		}
		if err != nil {
			t.Fatalf("couldn't delete the table's nodes: %v", err)
		}
	}
	said := coord("history", "/tables", "-R")
	advice := regexp.MustCompile(`coord (undo /tables/t --deleted \S+)`).FindStringSubmatch(said)
	if advice == nil {
		t.Fatalf("coord history has printed no undo for /tables/t:\n%s", said)
	}
	said = coord(strings.Fields(advice[1])...)
	t.Log(advice[0], "\n", said[max(0, len(said)-600):])

	// ClickHouse drops an insert whose block number was used before if that part is merged, and refuses it otherwise.
	before := in.refused.Load()
	in.awaitMore(t, 10)
	if n := in.refused.Load() - before; n > 1 {
		t.Fatalf("after the undo, ClickHouse has refused %d inserts; want at most the one that was under way", n)
	}

	// The ephemeral nodes of the replicas don't come back, so docs/operate/history.md says to
	// restart such programs.
	for _, r := range replicas {
		r.Stop()
		r.Start()
		r.WaitReady()
	}
	in.awaitMore(t, 10)
	stopInserts()
	for _, r := range replicas {
		eventually(t, r.Query, "select uniqExact(n) from t where n in ("+strings.Join(in.acked, ",")+")", strconv.Itoa(len(in.acked)))
	}
}
