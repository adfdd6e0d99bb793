package journal

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/internal/history/versions"
	"github.com/coord-kv/coord/internal/treefile"
	"github.com/coord-kv/coord/op"
)

func (r *rig) reader() *versions.Reader {
	return &versions.Reader{Journal: r.Journal, View: r.m.View(), Auth: super}
}

// play applies steps such as "app rm /a". The callers app and tool have a session, and http has none. "wait 5s" moves the clock.
func (r *rig) play(script string) {
	r.t.Helper()
	sessions := map[string]op.SessionID{}
	for _, name := range []string{"app", "tool"} {
		sessions[name] = r.send(0, &op.OpenSession{Timeout: time.Minute}).Session.ID
	}
	for step := range strings.SplitSeq(script, "; ") {
		words := strings.Fields(step)
		if d, err := time.ParseDuration(words[1]); err == nil {
			r.pause += op.Time(d.Milliseconds())
			continue
		}
		for _, path := range words[2:] {
			o := map[string]op.Op{
				"set": put(path, "v"), "rm": &op.Delete{Path: path, If: op.Always}, "rm-R": &op.Delete{Path: path, If: op.Always, Recursive: true},
			}[words[1]]
			if err := r.send(sessions[words[0]], o).Err; err != nil {
				r.t.Fatalf("%s failed at %s: %v", step, path, err)
			}
		}
	}
}

// TestCandidates: a deletion has only the requests that belong together, and each candidate brings back the nodes that it counts.
func TestCandidates(t *testing.T) {
	const shop = "app set /s/a /s/b /s/c /s/d; "
	for script, want := range map[string]string{
		"tool rm /s/a /s/b /s/c /s/d /s":                        "/s 5",
		"tool rm /s/a; app rm /s/b; tool rm /s/c /s/d /s":       "/s 4",
		"tool rm /s/a; app set /s/b; tool rm /s/b /s/c /s/d /s": "/s 5",
		"app rm /s/a /s/b; http rm-R /s":                        "/s 3",
		"app rm /s/a; app rm-R /s":                              "/s 4, /s 5",
		"tool rm /s/a; wait 5s; tool rm /s/b /s/c /s/d /s":      "/s 4, /s 5",
		"tool rm /s/a; wait 2m; tool rm /s/b /s/c /s/d /s":      "/s 4",
		"tool rm /s/a /s/b /s/c":                                "/s/c 1, /s 3",
		"http rm-R /s; http set /s/a; http rm-R /s":             "/s 2",
		"http rm /s/a; http set /s/d; http rm /s/b; http set /s/d; http rm /s/c; http set /s/d; http rm-R /s": "/s 2, /s 3, /s 5",
	} {
		r := newRig(t, 1<<20)
		r.play(shop + script)
		all, err := r.reader().Deletions(t.Context(), "/", 1)
		if err != nil || len(all) != 1 {
			t.Fatalf("%s: Deletions() = %v, %v; want one", script, all, err)
		}
		var got []string
		for _, e := range append([]versions.Extent{all[0].Extent}, all[0].Wider...) {
			got = append(got, fmt.Sprint(e.Path, " ", e.Nodes))
			tree, err := r.reader().Deleted(t.Context(), e.Path, e.Before+1, all[0].Last)
			if err != nil {
				t.Fatalf("%s: Deleted(%+v) failed: %v", script, e, err)
			}
			if page, _, err := tree.Source(t.Context())(""); len(page) != e.Nodes {
				t.Errorf("%s: Deleted(%+v) has %d nodes, %v; want %d", script, e, len(page), err, e.Nodes)
			}
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s: the candidates are %q; want %q", script, got, want)
		}
	}
}

// TestNamesFurtherMember: a listing that ends at the horizon names a member with more history, and so does a member without a journal.
func TestNamesFurtherMember(t *testing.T) {
	r := newRig(t, 1<<20)
	r.fill("/a", 2000)
	reader := r.reader()
	reader.Further = func(context.Context, string, bool) (string, history.Moment) { return "n2", history.Moment{} }
	listing := versions.Listing{Path: "/a", Deleted: true, Limit: 10}
	if page, err := reader.List(t.Context(), listing); err != nil || !strings.Contains(page.Horizon.Why, "member n2") {
		t.Errorf("List() = %+v, %v; want a horizon that names n2", page, err)
	}
	reader.Journal = nil
	if _, err := reader.List(t.Context(), listing); err == nil || !strings.Contains(err.Error(), "member n2") {
		t.Errorf("List() without a journal = %v; want an error that names n2", err)
	}
}

// deletedFile returns the file that brings back the latest deletion.
func (r *rig) deletedFile() string {
	r.t.Helper()
	all, err := r.reader().Deletions(r.t.Context(), "/", 100)
	if err != nil {
		r.t.Fatal(err)
	}
	d := all[slices.IndexFunc(all, func(d *versions.Deletion) bool { return d.Caller != "" })]
	tree, err := r.reader().Deleted(r.t.Context(), d.Path, d.Before+1, d.Last)
	var file strings.Builder
	if err == nil {
		err = treefile.Write(&file, d.Path, tree.ForRestore(r.t.Context(), r.wall()), treefile.YAML)
	}
	if err != nil {
		r.t.Fatal(err)
	}
	return d.Path + "\n" + file.String()
}

func TestDeletedNodes(t *testing.T) {
	remove := func(path string) op.Op { return &op.Delete{Path: path, If: op.Always, Recursive: true} }
	delayed := func(d time.Duration) op.Op {
		return &op.Txn{Then: []op.Op{
			&op.Create{Path: "/queues/q/items/99-", Sequence: true, Parents: true},
			&op.Create{Path: "/queues/q/claims/due-", Sequence: true, Parents: true, Kind: op.TTL, TTL: d},
		}}
	}
	for name, test := range map[string]struct {
		ops  []op.Op
		want string
	}{
		"a transaction changes what it deletes": {
			[]op.Op{put("/a", "old"), &op.Txn{Then: []op.Op{put("/a", "new"), put("/a/b", "x"), remove("/a")}}},
			"/a\n.:\n  data: old\n  next_sequence: 1\n",
		},
		"a container goes after its last child": {
			[]op.Op{&op.Create{Path: "/c", Data: []byte("top"), Kind: op.Container}, put("/c/x", "v"), remove("/c/x"), &op.Reap{Paths: []string{"/c"}}},
			"/c\n.:\n  data: top\n  kind: container\n  next_sequence: 1\nx: v\n",
		},
		"a delay has the time that is left": {
			[]op.Op{delayed(time.Millisecond), delayed(time.Hour), remove("/queues/q/items/99-0000000000"), put("/queues/q", "v"), remove("/queues/q")},
			"/queues/q\n.:\n  data: v\n  next_sequence: 2\nclaims:\n  data: null\n  next_sequence: 2\n" +
				"claims/99-0000000001:\n  data: null\n  kind: ttl\n  ttl: \"59m59.996s\"\nitems:\n  data: null\n  next_sequence: 2\nitems/99-0000000001: null\n",
		},
	} {
		r := newRig(t, 1<<20)
		for _, o := range test.ops {
			b := &op.Batch{Wall: r.wall(), Requests: []*op.Request{{Op: o}}}
			if !o.Verb().Internal() {
				b.Requests[0].Auth = super
			}
			r.apply(b)
		}
		if got := r.deletedFile(); got != test.want {
			t.Errorf("%s: the file is\n%s\nwant\n%s", name, got, test.want)
		}
	}
}

// TestRecordOfRelease04: its records end after the quota, and say nothing about rules and sequences.
func TestRecordOfRelease04(t *testing.T) {
	raw := slices.Concat(make([]byte, frameBytes), []byte{
		7, 20, 2, byte(op.Deleted), 2, '/', 'a', // zxid, time, place, type, path
		0, 2, 'v', // no caller; the data
		1, 6, 18, byte(op.Persistent), 0, 0, // the stat
		1, 0, // the open ACL, and no quota
	})
	x := decode(raw)
	if x.Complete || x.Path != "/a" || !bytes.Equal(x.Data, []byte("v")) || x.Moment != (history.Moment{Zxid: 7, Time: 10}) || x.Stat.Mzxid != 1 {
		t.Errorf("decode() = %+v; want the incomplete record of the deletion of /a at zxid 7", x)
	}
}
