package move

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/zookeeper/servers"
)

var seed = flag.Uint64("seed", 1, "seed of the random operations and faults")

// randomPath has few values, so that nodes are deleted and created again while a snapshot is written. The names sort differently
// as paths, and /config has a meaning in coord.
func randomPath(r *rand.Rand) (path string) {
	names := []string{"a", "a-b", "config", "é日本", "n-0000000001"}
	for range 1 + r.IntN(3) {
		path += "/" + names[r.IntN(len(names))]
	}
	return path
}

func randomData(r *rand.Rand) []byte {
	if r.IntN(5) == 0 {
		return nil
	}
	return []byte(strings.Repeat(fmt.Sprint(r.Uint32()), r.IntN(3)*r.IntN(20)))
}

// randomACL often returns a new ACL, which a snapshot's table may lack.
func randomACL(r *rand.Rand) []op.ACL {
	if r.IntN(2) == 0 {
		return op.OpenACL
	}
	return []op.ACL{testerACL, {Perms: op.Perm(r.IntN(32)), Scheme: "ip", ID: fmt.Sprint("10.0.0.", r.IntN(200))}}
}

// randomWrite returns an operation that a multi can contain.
func randomWrite(r *rand.Rand) request {
	path := randomPath(r)
	switch r.IntN(8) {
	case 0, 1:
		return request{jute.OpCreate, create(path, randomData(r), randomACL(r), jute.Persistent)}
	case 2:
		if op.Depth(path) == 1 { // sequence nodes would keep their parents for ever
			return request{jute.OpCreate, create("/queue"+path, randomData(r), randomACL(r), jute.CreateMode(2+r.IntN(2)))}
		}
		return request{jute.OpCreate, create(path, randomData(r), randomACL(r), jute.Ephemeral)}
	case 3, 4:
		return request{jute.OpDelete, jute.AppendInt(text(path), -1)}
	case 5:
		return request{jute.OpCheck, jute.AppendInt(text(path), -1)}
	}
	return request{jute.OpSetData, set(path, randomData(r))}
}

func randomRequest(r *rand.Rand) request {
	switch r.IntN(16) {
	case 0:
		return request{jute.OpCreateContainer, create(randomPath(r), randomData(r), randomACL(r), jute.Container)}
	case 1:
		return request{jute.OpCreateTTL, jute.AppendLong(create(randomPath(r), nil, randomACL(r), jute.PersistentWithTTL), (24 * time.Hour).Milliseconds())}
	case 2:
		return request{jute.OpCreate2, create(randomPath(r), randomData(r), randomACL(r), jute.Persistent)}
	case 3:
		return request{jute.OpSetACL, jute.AppendInt(jute.AppendACL(text(randomPath(r)), randomACL(r)), -1)}
	case 4, 5, 6:
		return multi(randomWrite(r), randomWrite(r))
	}
	if w := randomWrite(r); w.opcode != jute.OpCheck {
		return w
	}
	return multi()
}

// load sends random requests, several at a time, until it has sent n or the connection ends.
func load(c *zkclient.Conn, r *rand.Rand, n int) {
	const window = 10
	for ; n > 0; n -= window {
		for range window {
			x := randomRequest(r)
			c.Send(x.opcode, x.body)
		}
		c.Flush()
		for range window {
			reply, err := c.Receive()
			if err != nil {
				return
			}
			c.Session.LastZxid = reply.Zxid
		}
	}
}

// TestSeeded runs random operations while ZooKeeper takes snapshots and is killed. It then compares every node and session after
// an import from files, a live import, and an export.
func TestSeeded(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(*seed, 0))
	z := servers.ZooKeeper(t, servers.Options{Stopped: true, Config: []string{longSessions, "snapCount=400", "preAllocSize=64"}}).Members[0]
	java := z.Args
	start := func(options ...string) {
		z.Args = slices.Insert(slices.Clone(java), 1, options...)
		z.Start()
		z.WaitReady()
	}
	sessions := make([]zkclient.Session, 3)
	for round, options := range [][]string{
		{"-Dfile.encoding=UTF-8"}, // which ZooKeeper's digest depends on
		{"-Dfile.encoding=US-ASCII", "-Dzookeeper.snapshot.compression.method=gz"},
		{"-Dfile.encoding=ISO-8859-1"},
	} {
		start(append(options, "-Dznode.container.checkIntervalMs=50")...)
		if round == 0 {
			fill(t, connect(t, z.Addr, zkclient.Session{}))
		}
		var background sync.WaitGroup
		for i, s := range sessions {
			c, own := connect(t, z.Addr, s), rand.New(rand.NewPCG(r.Uint64(), 0))
			background.Go(func() { load(c, own, 3000); sessions[i] = c.Session })
		}
		for range 8 + r.IntN(4) {
			c := connect(t, z.Addr, zkclient.Session{})
			load(c, r, 60)
			c.Call(jute.OpCloseSession, nil)
		}
		z.Kill()
		background.Wait()
		importFromEachSnapshot(t, z.Dir)
		if round < 2 {
			forgetSnapshots(t, z.Dir)
		}
	}

	dir := t.TempDir()
	whole := filepath.Join(dir, "whole")
	withoutSessions := filepath.Join(dir, "without")
	live := filepath.Join(dir, "live")
	coord(t, "zookeeper", "import", z.Dir, whole)
	coord(t, "zookeeper", "import", z.Dir, withoutSessions, "--no-sessions")
	forgetSnapshots(t, z.Dir)
	start("-Dznode.container.checkIntervalMs=86400000")
	want, _ := dump(t, connect(t, z.Addr, sessions[0]))
	m := restored(t, whole)
	var c *zkclient.Conn
	for _, s := range sessions { // with ZooKeeper's passwords
		c = connect(t, m.Addr, s)
	}
	got, _ := dump(t, c)
	expectSame(t, "import", got, want)
	t.Logf("%d nodes", len(want))

	if _, err := try(t, "zookeeper", "import", z.Addr, live); err == nil || !strings.Contains(err.Error(), "--digest-file") {
		t.Errorf("a live import without permissions: %v", err)
	}
	coord(t, "zookeeper", "import", z.Addr, live, "--timeout", "3m", "--digest-file", writeFile(t, filepath.Join(dir, "digest"), tester+"\r\n"))
	got, _ = dump(t, connect(t, restored(t, live).Addr, zkclient.Session{}))
	want, _ = dump(t, connect(t, restored(t, withoutSessions).Addr, zkclient.Session{}))
	expectSame(t, "live import", got, want)

	load(c, r, 1000)
	last := filepath.Join(dir, "last")
	servers.Until(t, "coord deletes no container between the reads and the backup", func() bool {
		var zxid op.Zxid
		want, zxid = dump(t, c)
		return coord(t, "backup", last, "--timeout", "3m", "--endpoints", "unix:"+filepath.Join(m.Dir, "admin.sock")).Zxid == zxid
	})
	z.Kill()
	must(t, os.RemoveAll(filepath.Join(z.Dir, "version-2"))) // it has writes from after the import, which an export doesn't replace
	coord(t, "zookeeper", "export", last, z.Args[len(z.Args)-1])
	start("-Dznode.container.checkIntervalMs=86400000")
	c = connect(t, z.Addr, c.Session)
	got, _ = dump(t, c)
	expectSame(t, "export", got, want)

	load(c, r, 100)
	z.Kill()
	if !coord(t, "zookeeper", "import", z.Dir, whole).DigestMatches {
		t.Error("no digest proves the second import")
	}
}

// fill creates enough nodes that many writes overlap each snapshot. Only this function sets the data of the root: ZooKeeper records
// wrong digests while such a write is in progress together with a change of the root's children.
func fill(t *testing.T, c *zkclient.Conn) {
	call(t, c, jute.OpSetData, set("/", []byte("root")))
	call(t, c, jute.OpCreate, create("/queue", nil, op.OpenACL, jute.Persistent))
	var all []request
	for i := range 2000 {
		all = append(all, request{jute.OpCreate, create(fmt.Sprint("/filler", i), []byte("x"), op.OpenACL, jute.Persistent)})
	}
	call(t, c, jute.OpMulti, multi(all...).body)
}

// importFromEachSnapshot checks that each snapshot leads with the logs to the same state, which has ZooKeeper's digest. The states
// are compared too, because that digest leaves out ACLs.
func importFromEachSnapshot(t *testing.T, dataDir string) {
	t.Helper()
	snapshots := files(t, dataDir, "snapshot")
	slices.SortFunc(snapshots, func(a, b string) int { return zxidOf(a) - zxidOf(b) })
	dir := t.TempDir()
	backup := filepath.Join(t.TempDir(), "backup")
	want := ""
	for _, name := range snapshots {
		must(t, os.Symlink(name, filepath.Join(dir, filepath.Base(name))))
		if !coord(t, "zookeeper", "import", dir, backup, "--log-dir", dataDir, "--no-sessions").DigestMatches {
			t.Fatalf("no digest proves the import from %s", name)
		}
		if got := coord(t, "backup", "verify", backup).Digest; want == "" {
			want = got
		} else if got != want {
			t.Fatalf("%s leads to another state than %s", name, snapshots[0])
		}
	}
	t.Logf("%d snapshots", len(snapshots))
}

func zxidOf(file string) int {
	n, _ := strconv.ParseInt(strings.Split(filepath.Base(file), ".")[1], 16, 64)
	return int(n)
}

// forgetSnapshots lets ZooKeeper start from its first, empty snapshot, so that its tree is beyond doubt: release 3.8 can lose ACLs
// and counters when it replays over a fuzzy one. It also removes a log without a header, with which that release doesn't start.
func forgetSnapshots(t *testing.T, dataDir string) {
	for _, name := range files(t, dataDir, "snapshot") {
		if zxidOf(name) != 0 {
			must(t, os.Remove(name))
		}
	}
	for _, name := range files(t, dataDir, "log") {
		if info, err := os.Stat(name); err == nil && info.Size() == 0 {
			must(t, os.Remove(name))
		}
	}
}
