package cli

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coord-kv/coord/api"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/cluster/member"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/frontend/metrics"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/protocol/acltext"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/schema/recipenode"
	"github.com/coord-kv/coord/internal/zk"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
	"github.com/coord-kv/coord/watch"
)

// TestRoundTrip builds an application's nodes through both ports, also in the directories of the
// recipes. After a loss, each way back must restore all attributes but zxids, times and versions.
func TestRoundTrip(t *testing.T) {
	seeds := 2
	dirs := strings.Fields(`/app /config /locks /elections /queues /services /counters /once /barriers
		/double-barriers /latches /fences /groups`)
	if testenv.Sample(t) {
		seeds = 1
	}

	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := &roundTrip{T: t}
			r.url, r.member = serveMember(t, watch.Limits{})
			r.dialZooKeeper()

			for i, dir := range dirs {
				t.Run(dir[1:], func(t *testing.T) {
					r.T, r.Rand = t, rand.New(rand.NewPCG(seed, uint64(i)))
					r.run("", "create", dir)
					r.grow(dir + "/a")
					r.grow(dir + "/b")

					r.check(dir, "undo --deleted", r.undoDeletion)
					r.check(dir, "undo --to", r.undoChanges)
					r.check(dir, "import", r.importFile)
					r.check(dir, "upload", r.uploadFile)
				})
			}
		})
	}
}

type roundTrip struct {
	*testing.T
	*rand.Rand
	url       string
	member    *member.Member
	zooKeeper net.Conn
}

// check calls f for a random subtree, and compares the whole directory before and after.
func (r *roundTrip) check(dir, way string, f func(path string)) {
	want := r.attributes(dir)
	path := oneOf(r, slices.Sorted(maps.Keys(want))...)
	for path != dir && (r.IntN(2) == 0 || want[op.Parent(path)].kind == op.Container) {
		path = op.Parent(path) // an emptied container could be reaped meanwhile
	}
	f(path)

	got := r.attributes(dir)
	for p, n := range want {
		n.next = max(n.next, got[p].next) // numbers may be skipped
		if got[p] != n {
			r.Fatalf("after %s of %s, %s is\n%+v, want\n%+v", way, path, p, got[p], n)
		}
	}
	if len(got) != len(want) {
		r.Fatalf("after %s of %s, there are %d nodes, want %d", way, path, len(got), len(want))
	}
}

func (r *roundTrip) undoDeletion(path string) {
	r.run("", "rm", "-R", path, "-y")
	r.run("", "undo", path, "-y", "--deleted", fmt.Sprint(uint64(r.view().Zxid())))
}

func (r *roundTrip) undoChanges(path string) {
	zxid := fmt.Sprint(uint64(r.view().Zxid()))
	r.run("", "set", path, "wrong")
	if r.attributes(path)[path].kind != op.Container { // it would become persistent
		r.setACL(path)
	}
	if r.IntN(3) == 0 {
		r.run("", "rm", "-R", path, "-y")
	}
	r.run("", "undo", path, "-y", "--to", zxid)
}

func (r *roundTrip) importFile(path string) {
	file := r.run("", "export", path, "--for-restore", "-o", oneOf(r, "json", "yaml"))
	r.run("", "rm", "-R", path, "-y")
	r.run(file, "import", path, "-", "-y")

	if again := r.run(file, "import", path, "-", "-y", "--prune"); again != "" {
		r.Fatalf("a second import of %s changes:\n%s", path, again)
	}
}

func (r *roundTrip) uploadFile(path string) {
	zxid := fmt.Sprint(uint64(r.view().Zxid()))
	r.run("", "rm", "-R", path, "-y")
	file := r.run("", "export", path, "--for-restore", "--at", zxid)

	var shown struct{ Tag string }
	json.Unmarshal(r.post("/ui/views/import?path="+path, file), &shown)
	r.post("/ui/views/import?path="+path+"&apply="+shown.Tag, file)
}

type nodeAttributes struct {
	data, acl             string
	null, covers, delayed bool
	kind                  op.NodeKind
	ttl                   time.Duration
	quota                 op.Quota
	next                  uint64
}

func (r *roundTrip) attributes(dir string) map[string]nodeAttributes {
	v, all := r.view(), map[string]nodeAttributes{}
	for _, n := range v.Read(&op.Subtree{Path: dir}, nil).Nodes {
		acl := v.Read(&op.GetACL{Path: n.Path}, nil)
		usage, _ := v.Usage(n.Path)
		delayed, _ := v.AsZooKeeper(n.Path)
		all[n.Path] = nodeAttributes{
			string(n.Data), fmt.Sprint(acl.ACL), n.Data == nil, recipenode.ACLCovers(&acl), delayed,
			n.Stat.Kind, n.Stat.TTL, usage.Quota, v.NextSequence(n.Path),
		}
	}
	return all
}

// grow creates a subtree whose names and data resemble those of recipes.
func (r *roundTrip) grow(path string) {
	data := oneOf(r, "", "text", "\xff\x00", `{"version":3,"db":"x"}`, `{"version":1}`)
	value := "-"
	if data == "" {
		value = ""
	}
	switch kind := oneOf(r, op.Persistent, op.Persistent, op.Container, op.TTL); {
	case kind == op.TTL && op.Base(path) != "period": // that would be the mark of a job
		r.run(data, "create", path, value, "--ttl", "1h")
	case r.IntN(3) > 0:
		body := jute.AppendBuffer(jute.AppendString(nil, path), oneOf(r, []byte(data), []byte(data), nil))
		body = jute.AppendACL(body, r.acl())
		if kind == op.Container {
			r.call(jute.OpCreateContainer, jute.AppendInt(body, 4))
		} else {
			r.call(jute.OpCreate, jute.AppendInt(body, 0))
		}
	case kind == op.Container:
		r.run(data, "create", path, value, "--container")
	default:
		r.run(data, "create", path, value)
	}

	if r.IntN(3) == 0 {
		r.setACL(path)
	}
	if r.IntN(8) == 0 {
		r.run("", "quotas", "set", path, "--hard-count", "500")
	}

	for _, name := range []string{"items", "failed", "last", "period", "12-0000000003"} {
		if depth := op.Depth(path); depth < 4 && r.IntN(3*depth-3) == 0 {
			r.grow(op.Join(path, name))
		}
	}
}

func (r *roundTrip) acl() []op.ACL {
	local := op.ACL{Perms: op.AllPerm, Scheme: "ip", ID: "127.0.0.1"}
	readable := []op.ACL{local, {Perms: op.Read, Scheme: "world", ID: "anyone"}}
	return oneOf(r, op.OpenACL, readable, []op.ACL{local, op.OpenACL[0]})
}

func (r *roundTrip) setACL(path string) {
	if r.IntN(2) == 0 {
		r.call(jute.OpSetACL, jute.AppendInt(jute.AppendACL(jute.AppendString(nil, path), r.acl()), -1))
		return
	}

	args := []string{"acls", "set", "-y", path}
	for _, entry := range r.acl() {
		args = append(args, acltext.Format(entry))
	}
	r.run("", args...)
}

func oneOf[T any](r *roundTrip, list ...T) T { return list[r.IntN(len(list))] }

func (r *roundTrip) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *roundTrip) view() *fsm.View {
	v, _, err := r.member.View(r.Context(), op.ReadOptions{Level: op.Linearizable})
	r.must(err)
	return v
}

func (r *roundTrip) run(input string, args ...string) string {
	r.Helper()
	res := execute(r.Context(), input, append(args, "--endpoints", r.url)...)
	if res.code != 0 {
		r.Fatalf("coord %s: exit %d\n%s%s", strings.Join(args, " "), res.code, res.out, res.err)
	}
	return res.out
}

func (r *roundTrip) post(target, body string) []byte {
	res, err := http.Post(r.url+target, "application/octet-stream", strings.NewReader(body))
	r.must(err)
	defer res.Body.Close()

	text, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		r.Fatalf("POST %s: %s, %v: %s", target, res.Status, err, text)
	}
	return text
}

// dialZooKeeper gives the member a ZooKeeper port, and opens a session there.
func (r *roundTrip) dialZooKeeper() {
	log, metrics := slog.New(slog.DiscardHandler), metrics.New()
	server := zk.New(zk.Config{
		Options: zk.DefaultOptions(), Member: r.member, Log: log, Conditions: condition.NewList(log),
		Metrics: metrics, Limits: frontend.Limits(api.DefaultLimits()),
		Guard: api.NewGuard(api.Config{Backend: r.member, Metrics: metrics}),
	})
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	r.must(err)

	var port sync.WaitGroup
	ctx := r.Context()
	port.Go(func() { server.Run(ctx) })
	port.Go(func() { server.Serve(ctx, ln, nil) })
	r.Cleanup(port.Wait)

	r.zooKeeper, err = net.Dial("tcp", ln.Addr().String())
	r.must(err)
	r.Cleanup(func() { r.zooKeeper.Close() })
	hello := jute.AppendInt(make([]byte, 12), 40_000) // version, zxid and timeout
	r.exchange(jute.AppendBuffer(jute.AppendLong(hello, int64(0)), make([]byte, 16)))
}

func (r *roundTrip) call(o jute.Opcode, body []byte) {
	reply := r.exchange(append(jute.AppendInt(jute.AppendInt(nil, 1), o), body...))
	if code := jute.NewReader(reply[12:]).Int(); code != 0 {
		r.Fatalf("%s %q: error %d", o, body, code)
	}
}

func (r *roundTrip) exchange(frame []byte) []byte {
	_, err := r.zooKeeper.Write(jute.AppendBuffer(nil, frame))
	r.must(err)

	var length int32
	r.must(binary.Read(r.zooKeeper, binary.BigEndian, &length))
	reply := make([]byte, length)
	_, err = io.ReadFull(r.zooKeeper, reply)
	r.must(err)
	return reply
}
