package move

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/zookeeper/servers"
)

// TestLargest raises data_bytes as far as it goes. The largest requests then pass between members, and what they have written
// survives a snapshot, a restart, a backup and both kinds of export.
func TestLargest(t *testing.T) {
	t.Parallel()
	cluster := servers.Coord(t, servers.Options{Members: 3, Flags: append([]string{"--request-timeout", "3m"}, longSessionFlags...)})
	first := slices.Index(cluster.Members, cluster.Leader())
	leader := cluster.Members[first]
	follower := cluster.Members[(first+1)%3]
	late := cluster.Members[(first+2)%3]
	run := func(m *servers.Member, args ...string) {
		t.Helper()
		_, err := try(t, append(args, "-e", "unix:"+filepath.Join(m.Dir, "admin.sock"), "--timeout", "3m")...)
		must(t, err)
	}
	run(follower, "limits", fmt.Sprint("data_bytes=", op.MaxDataBytes))
	late.Stop()

	c := connect(t, follower.Addr, zkclient.Session{})
	long, data := "/app/"+strings.Repeat("n", op.MaxPathBytes-5), bytes.Repeat([]byte("x"), op.MaxDataBytes-100)
	for _, path := range []string{"/app", "/app/large", long} {
		call(t, c, jute.OpCreate, create(path, nil, op.OpenACL, jute.Persistent))
	}
	for range 3 { // with the other requests, enough for a checkpoint
		call(t, c, jute.OpSetData, set("/app/large", data))
	}
	changes := multi(slices.Repeat([]request{{jute.OpSetData, set(long, nil)}}, 255)...) // 16 MiB of events
	if first := jute.Opcode(call(t, c, changes.opcode, changes.body).Body.Int()); first != jute.OpSetData {
		t.Fatal("the multi has failed")
	}
	check := func(what string, m *servers.Member, root string) {
		t.Helper()
		c := connect(t, m.Addr, zkclient.Session{})
		call(t, c, jute.OpSync, text("/"))
		call(t, c, jute.OpExists, jute.AppendBool(text(root+long[4:]), false))
		if got := call(t, c, jute.OpGetData, jute.AppendBool(text(root+"/large"), false)).Body.Buffer(); !bytes.Equal(got, data) {
			t.Fatalf("%s: the node has %d bytes", what, len(got))
		}
	}
	dir := t.TempDir()
	tree := filepath.Join(dir, "app.yaml")
	backup := filepath.Join(dir, "backup")
	again := filepath.Join(dir, "again")
	run(follower, "export", "/app", tree)
	run(follower, "import", "/new", tree)
	check("export and import", leader, "/new")

	for range 200 { // a checkpoint waits for a round index
		call(t, c, jute.OpSetData, set("/app", nil))
	}
	servers.Until(t, "the leader has dropped its log", func() bool { return strings.Contains(leader.Log(), "msg=checkpoint") })
	call(t, c, jute.OpSetData, set("/app/large", data))
	cluster.Start()
	check("snapshot", late, "/app")
	follower.Kill()
	cluster.Start()
	check("restart", follower, "/app")
	if !strings.Contains(late.Log(), "received a snapshot") {
		t.Error("the member has caught up without a snapshot")
	}

	run(late, "backup", backup)
	cluster.Stop()
	_, err := try(t, "zookeeper", "export", backup, filepath.Join(dir, "zookeeper"), "--jute-maxbuffer", fmt.Sprint(op.MaxDataBytes))
	must(t, err)
	_, err = try(t, "zookeeper", "import", "--snapshot-only", filepath.Join(dir, "zookeeper"), again)
	must(t, err)
	check("backup, and the move to ZooKeeper and back", restored(t, again), "/app")
}
