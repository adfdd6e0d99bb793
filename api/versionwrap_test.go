package api

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// withVersion returns a member whose node /a has that version of its data and its ACL.
func withVersion(t *testing.T, version int32) *fixture {
	f := newFixture(t)
	f.must("PUT", "/v1/nodes/a", "")
	f.must("PUT", "/v1/nodes/a", "")

	f.m.tell(func() {
		nodes := func(yield func(*fsm.StoredNode) bool) {
			for n := range f.m.machine.Nodes() {
				n.Stat.Version, n.Stat.Aversion = version, version
				if !yield(n) {
					return
				}
			}
		}
		m, err := fsm.Import(f.m.machine.Zxid(), nil, nodes, new(sync.WaitGroup))
		if err != nil {
			t.Fatal(err)
		}
		f.m.machine = m
	})
	return f
}

// TestWrappedVersion: a negative version is a condition like any other.
func TestWrappedVersion(t *testing.T) {
	const acl = `"acl":[{"scheme":"world","id":"anyone","perms":"rwcda"}]`
	for name, test := range map[string]struct{ method, target, body, header string }{
		"set":         {method: "PUT", target: "/v1/nodes/a?version=$V"},
		"delete":      {method: "DELETE", target: "/v1/nodes/a?version=$V"},
		"ETag":        {method: "PUT", target: "/v1/nodes/a", header: `If-Match: "2.$V"`},
		"ACL":         {method: "PUT", target: "/v1/nodes/a?acl&version=$V", body: "{" + acl + "}"},
		"transaction": {method: "POST", target: "/v1/txn", body: `{"ops":[{"op":"set","path":"/a","data":"x","version":$V}]}`},
		"WebSocket":   {body: `{"id":2,"op":"set_acl","path":"/a","version":$V,` + acl + "}"},
	} {
		t.Run(name, func(t *testing.T) {
			f := withVersion(t, math.MinInt32)
			write := func(version int64) (code string) {
				fill := strings.NewReplacer("$V", fmt.Sprint(version)).Replace
				if test.method != "" {
					return f.send(test.method, fill(test.target), fill(test.body), fill(cmp.Or(test.header, "Accept: */*"))).code()
				}

				c, _ := f.dialJSON(`{"id":1,"op":"hello"}`)
				if s := c.ask(fill(test.body)); s.Error != nil {
					return s.Error.Code
				}
				return ""
			}

			if code := write(-2); code != op.BadVersion.String() {
				t.Errorf("another version got %q, want bad_version", code)
			}
			if write(-1<<32-1) == "" {
				t.Error("a version whose low 32 bits are -1 was accepted")
			}
			if code := write(math.MinInt32); code != "" {
				t.Errorf("the node's version got %q, want success", code)
			}
		})
	}
}

func TestForeignETagAtHighestVersion(t *testing.T) {
	r := withVersion(t, math.MaxInt32).send("PUT", "/v1/nodes/a", "", `If-Match: "other"`)
	if r.StatusCode != 412 {
		t.Errorf("a write with a foreign ETag got %s, want 412", r.Status)
	}
}
