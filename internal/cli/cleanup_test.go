package cli

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/op"
)

// tappedConn shows a function what the client is about to send.
type tappedConn struct {
	net.Conn
	tap func([]byte)
}

func (c tappedConn) Write(p []byte) (int, error) {
	c.tap(p)
	return c.Conn.Write(p)
}

// cleanUp runs a command that must succeed, and returns how many idempotency keys it has sent.
// It calls before ahead of each write.
func (d *drill) cleanUp(line string, before func()) int {
	d.Helper()
	_, keys := d.tapWrites(line, before)
	return keys
}

// tapWrites is cleanUp, but also returns the output.
func (d *drill) tapWrites(line string, before func()) (result, int) {
	d.Helper()
	var keys atomic.Int32
	tap := func(p []byte) {
		keys.Add(int32(bytes.Count(p, []byte("Idempotency-Key:"))))
		if bytes.HasPrefix(p, []byte("POST ")) || bytes.HasPrefix(p, []byte("DELETE ")) {
			before()
		}
	}
	dialer := coord.WithDialer(func(_ context.Context, _, addr string) (net.Conn, error) {
		c, err := d.dial(nil, addr)
		return tappedConn{c, tap}, err
	})

	ctx := command.WithClientOptions(d.Context(), dialer)
	r := execute(ctx, "", strings.Fields(line)...)
	if r.code != 0 {
		d.Fatalf("coord %s exits with %d, want 0: %s", line, r.code, r.err)
	}
	return r, int(keys.Load())
}

// createEach creates n nodes, and their parents. format has a verb for the number.
func (d *drill) createEach(format string, n int) {
	txn := &op.Txn{}
	for i := range n {
		txn.Then = append(txn.Then, &op.Create{Path: fmt.Sprintf(format, i), Parents: true})
	}
	d.do(txn)
}

func (d *drill) expectDeleted(path string) {
	d.Helper()
	if w := d.nodes[0].request("GET", "/v1/nodes"+path, ""); w.Code != http.StatusNotFound {
		d.Errorf("reading %s gives status %d, want 404", path, w.Code)
	}
}

func TestDeletionNeedsFewKeys(t *testing.T) {
	const nodes, maxKeys = 1200, 40
	for _, test := range []struct {
		name    string
		formats []string
		vanish  int // children that another client deletes before each write
		arrive  bool
	}{
		{name: "small directories", formats: []string{"/a/%04d/record"}},
		{name: "deep directories", formats: []string{"/a/%04d/b/c/d/e"}},
		{name: "uneven tree", formats: []string{"/a/%04d/b", "/a/0300/b/c/%04d/d"}},
		{name: "one node vanishes at a time", formats: []string{"/a/%04d"}, vanish: 1},
		{name: "many nodes vanish", formats: []string{"/a/%04d/b"}, vanish: 100},
		{name: "nodes keep arriving", formats: []string{"/a/%04d"}, arrive: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			runDrill(t, 1, nil, func(d *drill) {
				for _, format := range test.formats {
					d.createEach(format, nodes)
				}
				d.must("coord limits changed_nodes=1100 txn_ops=1100 ephemerals=100")

				gone, arrived := 0, 0
				keys := d.cleanUp("rm -R /a --if-version 0", func() {
					for range test.vanish {
						d.nodes[0].request("DELETE", fmt.Sprintf("/v1/nodes/a/%04d?recursive", gone), "")
						gone++
					}
					if test.arrive && arrived <= maxKeys {
						d.nodes[0].request("POST", "/v1/nodes/a?sequence=new-", "")
						arrived++
					}
				})

				d.expectDeleted("/a")
				if keys > maxKeys {
					t.Errorf("coord rm -R has sent %d keys, want at most %d", keys, maxKeys)
				}
			})
		})
	}
}

func TestSettlingAllNeedsNoKeys(t *testing.T) {
	for _, verb := range []string{"drop", "retry"} {
		t.Run(verb, func(t *testing.T) {
			runDrill(t, 1, nil, func(d *drill) {
				d.must("coord queues push jobs x")
				d.createEach("/queues/jobs/failed/50-%010d", 5)

				keys := d.cleanUp("queues "+verb+" jobs --all", func() {
					d.nodes[0].request("DELETE", "/v1/nodes/queues/jobs/failed/50-0000000002", "")
				})

				d.expectDeleted("/queues/jobs/failed/50-0000000004")
				if keys != 0 {
					t.Errorf("coord queues %s --all has sent %d keys, want none", verb, keys)
				}
			})
		})
	}
}

// TestDeletionWithKeysUsedUp: the caller has used up its keys, and their reserve for deletions.
func TestDeletionWithKeysUsedUp(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) {
		d.must("coord queues push jobs x")
		d.createEach("/queues/jobs/failed/50-%010d", 1200)
		d.createEach("/a/%d", 200)
		d.must("coord limits changed_nodes=100 txn_ops=100 ephemerals=100 principal_keys=10")

		drop := []string{"coord queues drop jobs"}
		for i := range 1050 {
			drop = append(drop, fmt.Sprintf("50-%010d", i))
		}
		d.must(strings.Join(drop, " "))

		d.shows(d.shell("coord rm /a/7 --idempotency-key mine"), "wait until older idempotency keys")
		d.must("coord rm /a/7")
		d.must("coord rm -R /a")
		d.must("coord queues cancel jobs 99-0000000000")
		d.must("coord queues rm jobs -y")
		d.expectDeleted("/a")
		d.expectDeleted("/queues/jobs")
	})
}

// TestDeletionInStepsHasOneUndo also checks the order, which says what an interruption leaves.
func TestDeletionInStepsHasOneUndo(t *testing.T) {
	runDrill(t, 1, func(_ *drill, n *drillNode) { n.cfg.JournalBytes = 4 << 20 }, func(d *drill) {
		d.createEach("/a/%04d", 200)
		d.must("coord limits changed_nodes=100 txn_ops=100 ephemerals=100")

		status := func(name string) int { return d.nodes[0].request("GET", "/v1/nodes/a/"+name, "").Code }
		d.cleanUp("rm -R /a", func() {
			if status("0000") == http.StatusOK && status("0199") != http.StatusOK {
				d.Error("the last child was deleted before the first")
			}
		})

		d.shows(d.shell("coord history /a -R"), "to bring back 201 nodes")
	})
}

func TestImportKeepsParentsAfterADenial(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) {
		d.do(&op.Create{Path: "/app/closed/box", Kind: op.Container, Parents: true})
		readOnly := []op.ACL{{Perms: op.Read, Scheme: "world", ID: "anyone"}}
		d.do(&op.SetACL{Path: "/app/closed", ACL: readOnly, Version: op.AnyVersion})

		file := "closed/box: null\n"
		for i := range 200 { // more than the import sends at a time
			d.must(fmt.Sprintf("coord locks acquire /app/order-%03d/lock", i))
			file += fmt.Sprintf("order-%03d: null\n", i)
		}

		ctx := command.WithClientOptions(d.Context(), d.dialer())
		d.shows(execute(ctx, file, "import", "/app", "-", "--user", "eve"), "denied")
		d.shows(d.shell("coord stat /app/order-199"), "persistent")
	})
}
