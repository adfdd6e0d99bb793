package e2e

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// nodes returns n nodes below dir, whose paths have that many bytes.
func nodes(dir string, n, pathBytes int) (list []*op.Create) {
	for i := range n {
		list = append(list, &op.Create{Path: fmt.Sprintf("%s/%0*d", dir, pathBytes-len(dir)-1, i)})
	}
	return list
}

func value(dir string, b byte, n int) []*op.Create {
	return []*op.Create{{Path: dir + "/v", Data: bytes.Repeat([]byte{b}, n)}}
}

// large is more than one response of a watch has. In base64, it is more than a client's share of a member with 160 MiB.
const large = 4<<20 + 512<<10

// limitTests has the limits that apply on all ports.
var limitTests = []struct {
	name   string
	limits string // of the cluster
	named  string // in the refusal
	// request returns a request that reaches the limit, or exceeds it if over is 1. dir exists.
	request func(dir string, over int) []*op.Create
}{
	{"path", "", "65535 bytes", func(dir string, over int) []*op.Create {
		// A URL has three bytes for each of these.
		return []*op.Create{{Path: dir + "/" + strings.Repeat(" ", op.MaxPathBytes-len(dir)-1+over), Data: []byte("x")}}
	}},
	{"depth", "", "256 segments", func(dir string, over int) (list []*op.Create) {
		for path := dir + "/d"; strings.Count(path, "/") <= op.MaxDepth+over; path += "/d" {
			list = append(list, &op.Create{Path: path})
		}
		return list
	}},
	{"data_bytes", "", "data_bytes", func(dir string, over int) []*op.Create { return value(dir, 'x', 1<<20+over) }},
	{"large binary", fmt.Sprintf(`{"data_bytes":%d}`, large), "data_bytes", func(dir string, over int) []*op.Create {
		return value(dir, 0xff, large+over)
	}},
	{"large zeros", fmt.Sprintf(`{"data_bytes":%d}`, large), "data_bytes", func(dir string, over int) []*op.Create {
		return value(dir, 0, large+over)
	}},
	{"request_bytes", `{"data_bytes":65536,"request_bytes":131072}`, "request_bytes", func(dir string, over int) []*op.Create {
		list := nodes(dir, 4, 10)
		for _, o := range list {
			o.Data = bytes.Repeat([]byte{'x'}, 32<<10-256+256*over) // each port encodes a request differently
		}
		return list
	}},
	{"txn_ops", `{"txn_ops":20}`, "txn_ops", func(dir string, over int) []*op.Create { return nodes(dir, 20+over, 10) }},
	{"changed_nodes", `{"changed_nodes":20,"ephemerals":20}`, "changed_nodes", func(dir string, over int) []*op.Create {
		return nodes(dir, 20+over, 10)
	}},
	{"event_bytes", `{"event_bytes":524288,"session_results":1048576}`, "event_bytes", func(dir string, over int) []*op.Create {
		list := nodes(dir, 16, 32<<10-32) // an event has 32 bytes besides its path
		list[15].Path += strings.Repeat("x", over)
		return list
	}},
	{"acl_entries", "", "acl_entries", func(dir string, over int) []*op.Create {
		acl := slices.Clone(op.OpenACL)
		for i := range op.MaxACLEntries - 1 + over {
			acl = append(acl, op.ACL{Perms: op.Read, Scheme: "ip", ID: fmt.Sprintf("10.0.%d.%d", i/256, i%256)})
		}
		return []*op.Create{{Path: dir + "/a", ACL: acl}}
	}},
}

// TestLimitsOnAllPorts crosses each limit with each port. Just above the limit, the refusal is final and names the limit. What just
// reaches it can be read, listed, watched, exported and deleted on all ports.
func TestLimitsOnAllPorts(t *testing.T) {
	for _, test := range limitTests {
		t.Run(test.name, func(t *testing.T) {
			if test.name != "request_bytes" && test.name != "txn_ops" { // these two need little data
				testenv.Long(t)
			}
			t.Parallel()

			c := (&cluster{t: t, env: []string{"GOMEMLIMIT=160MiB", "COORD_MAX_DATA=1GiB"}, prepare: withZooKeeperPort(t)}).startMembers(t, 1)
			if test.limits != "" {
				c.members[0].must(t, "PUT", "/v1/cluster/limits", test.limits, nil)
			}
			ports := []port{zkPort{c}, httpPort{c}, newGoPort(c), commandPort{c}}
			for i, writer := range ports {
				dir := fmt.Sprint("/", i)
				_, header := c.members[0].must(t, "PUT", "/v1/nodes"+dir, "", nil)
				named, stored := test.named, test.request(dir, 0)
				if _, ok := writer.(zkPort); ok {
					named = "" // its errors have no text
					if data := &stored[0].Data; len(*data) >= 1<<20 {
						*data = (*data)[128:] // like jute.maxbuffer, data_bytes limits the whole request
					}
				}
				if err := writer.create(test.request(dir, 1)); err == nil || !strings.Contains(err.Error(), named) {
					t.Errorf("%T, above the limit: %.300v; want a refusal with %q", writer, err, named)
				}
				if err := writer.create(stored); err != nil {
					t.Fatalf("%T, at the limit: %.300v", writer, err)
				}
				for _, reader := range ports {
					useStored(t, reader, stored, header.Get("Coord-Zxid"), fmt.Sprintf("%T after %T", reader, writer))
				}
				deleter, last := ports[(i+1)%len(ports)], stored[len(stored)-1].Path
				if err := deleter.delete(last); err != nil {
					t.Errorf("%T after %T: delete: %.300v", deleter, writer, err)
				}
				c.command("rm", "-R", dir).says(0)
			}
		})
	}
}

// useStored reads, lists, watches and exports the last of the nodes that were created after the zxid since.
func useStored(t *testing.T, p port, stored []*op.Create, since, who string) {
	t.Helper()
	last := stored[len(stored)-1]
	if data, err := p.get(last.Path); err != nil || !bytes.Equal(data, last.Data) {
		t.Errorf("%s: get: %d bytes, %.300v; want %d bytes", who, len(data), err, len(last.Data))
	}
	if listing, err := p.list(last.Path); err != nil || !strings.Contains(listing, op.Base(last.Path)) {
		t.Errorf("%s: list: %.100q, %.300v; want the node", who, listing, err)
	}
	if w, ok := p.(watcher); ok {
		if data, err := w.watch(last.Path, since); err != nil || !bytes.Equal(data, last.Data) {
			t.Errorf("%s: watch: %d bytes, %.300v; want %d bytes", who, len(data), err, len(last.Data))
		}
	}
	if e, ok := p.(exporter); ok {
		if file, err := e.export(last.Path); err != nil || len(file) <= len(last.Data) {
			t.Errorf("%s: export: %d bytes, %.300v; want more than %d", who, len(file), err, len(last.Data))
		}
	}
}
