package move

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/zookeeper/servers"
)

var update = flag.Bool("update", false, "replace the files in internal/zk/zkmove/testdata by those of TestSample")

// TestSample lets ZooKeeper write every kind of node into small files, and checks them while it runs.
func TestSample(t *testing.T) {
	t.Parallel()
	z := servers.ZooKeeper(t, servers.Options{Config: []string{longSessions, "snapCount=16", "preAllocSize=1"}}).Members[0]
	holder, other := connect(t, z.Addr, zkclient.Session{}), connect(t, z.Addr, zkclient.Session{})
	persistent := func(path, data string) request {
		return request{jute.OpCreate, create(path, []byte(data), op.OpenACL, jute.Persistent)}
	}
	for _, r := range []request{
		persistent("/app", "first"),
		{jute.OpCreate2, create("/app/null", nil, op.OpenACL, jute.Persistent)},
		{jute.OpCreate, create("/secret", []byte("x"), []op.ACL{testerACL}, jute.Persistent)},
		{jute.OpCreateContainer, create("/lock", nil, op.OpenACL, jute.Container)},
		{jute.OpCreate, create("/lock/n-", nil, op.OpenACL, jute.EphemeralSequential)},
		{jute.OpCreateTTL, jute.AppendLong(create("/ttl", nil, op.OpenACL, jute.PersistentWithTTL), int64(3_600_000))},
		persistent("/zookeeper/quota/app", ""),
		persistent("/zookeeper/quota/app/zookeeper_limits", "count=-1,bytes=-1=;byteHardLimit=-1;countHardLimit=50"),
		persistent("/zookeeper/quota/app/zookeeper_stats", "count=0,bytes=0"),
	} {
		call(t, holder, r.opcode, r.body)
	}
	for i := range 30 {
		call(t, holder, jute.OpSetData, set("/app", fmt.Append(nil, i)))
	}
	call(t, other, jute.OpCreate, create("/lock/n-", nil, op.OpenACL, jute.EphemeralSequential))
	other.Call(jute.OpCloseSession, nil)
	for _, r := range []request{
		multi(persistent("/gone", ""), request{jute.OpDelete, jute.AppendInt(text("/gone"), -1)}),
		multi(persistent("/never", ""), persistent("/app", "")),
		persistent("/app", "exists"),
		{jute.OpSetACL, jute.AppendInt(jute.AppendACL(text("/app/null"), []op.ACL{testerACL, {Perms: op.Read, Scheme: "ip", ID: "10.0.0.0/8"}}), -1)},
		{jute.OpSetData, set("/app", []byte("last"))},
	} {
		_, _, err := holder.Call(r.opcode, r.body)
		must(t, err)
	}
	if !coord(t, "zookeeper", "import", "--check", z.Dir).DigestMatches {
		t.Error("no digest proves the import")
	}
	z.Stop()
	if *update {
		const dir = "../../../internal/zk/zkmove/testdata/version-2"
		must(t, os.RemoveAll(dir))
		must(t, os.CopyFS(dir, os.DirFS(filepath.Join(z.Dir, "version-2"))))
		t.Logf("session %#x has the password %x", uint64(holder.Session.ID), holder.Session.Password)
	}
}
