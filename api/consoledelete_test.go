package api

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/coord-kv/coord/op"
)

// deletion returns the request of a dialog that opens now, without its body.
func (c consoleConn) deletion(path string) string {
	var node struct{ Stat struct{ Mzxid string } }
	a := c.want(200, "ops", "GET /v1/nodes"+path)
	json.Unmarshal([]byte(a.Body), &node)
	return fmt.Sprintf("POST /ui/views/delete?path=%s&mzxid=%s&counted=%s ", path, node.Stat.Mzxid, a.Zxid)
}

func TestConsoleDeletesWhatWasCounted(t *testing.T) {
	var log lockedBuffer
	f := newClosed(t, func(c *Config) { c.Audit = &log })
	f.administer(&op.SetRule{Path: "/n", ACL: append(only("shop"), op.ACL{Scheme: "user", ID: "eve", Perms: op.Read})})
	c := f.dialConsole()
	for _, path := range []string{"/other", "/n/a/old", "/n/b/old"} {
		c.want(201, "ops", "PUT /v1/nodes"+path+"?parents")
	}

	// The new node is beyond the first page of the search, and the caller may not read it.
	var many []string
	for i := range 1500 {
		many = append(many, fmt.Sprintf(`{"op":"create","path":"/n/a/%d"}`, i))
	}
	c.want(200, "ops", `POST /v1/txn {"ops":[`+strings.Join(many, ",")+`]}`)
	stale := c.deletion("/n")
	c.want(201, "ops", "PUT /v1/nodes/n/b/new?acl=user:ops:cdrwa")

	c.want(401, "", stale+"{}")
	c.want(403, "eve", stale+"{}")
	c.want(409, "shop", stale+"{}")
	c.want(409, "shop", stale+`{"parts":["/n/b"]}`)
	c.want(400, "ops", stale+`{"parts":["/other"]}`)
	c.want(200, "shop", stale+`{"parts":["/n/a"]}`)

	// A step that is too large is refused before the search would find the new node.
	c.want(200, "ops", `PUT /v1/cluster/limits {"changed_nodes":2}`)
	c.want(413, "shop", stale+`{"parts":["/n/b"]}`)
	c.want(200, "ops", `PUT /v1/cluster/limits {"changed_nodes":10000}`)

	stale = c.deletion("/n")
	c.want(200, "ops", "PUT /v1/nodes/n changed")
	c.want(412, "shop", stale+"{}")

	// A new value below the top doesn't count.
	current := c.deletion("/n")
	c.want(200, "ops", "PUT /v1/nodes/n/b/old changed")
	if a := c.want(200, "shop", current+"{}"); !strings.Contains(a.Body, `"deleted":4`) {
		t.Errorf("the deletion of 4 nodes has answered %s", a.Body)
	}

	if a := c.want(400, "ops", c.deletion("/zookeeper")+"{}"); !strings.Contains(a.Body, "is built in") {
		t.Errorf("the deletion of /zookeeper has answered %s", a.Body)
	}

	f.s.audit.Flush()
	if n := strings.Count(log.String(), "delete_recursive"); n < 2 {
		t.Errorf("the audit log has %d of 2 recursive deletions: %s", n, &log)
	}
}

// TestConsoleNamesItsCluster: a caller without credentials gets only the beginning of the id.
func TestConsoleNamesItsCluster(t *testing.T) {
	c := newClosed(t).dialConsole()
	var status, pulse struct{ Cluster string }
	json.Unmarshal([]byte(c.want(200, "ops", "GET /v1/cluster").Body), &status)
	json.Unmarshal([]byte(c.want(200, "", "GET /ui/views/pulse?quick").Body), &pulse)

	if len(pulse.Cluster) != 10 || !strings.HasPrefix(status.Cluster, pulse.Cluster) {
		t.Errorf("the pulse names the cluster %s as %q", status.Cluster, pulse.Cluster)
	}
}
