package fsm

import (
	"bytes"
	"flag"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

func init() {
	flag.IntVar(&PackFrom, "pack-from", PackFrom, "number of nodes from which leaves are packed")
}

const never = math.MaxInt

// thresholds pack no leaf, all leaves, and those that come after a few other nodes.
var thresholds = []int{never, 0, 9}

// packFrom sets the threshold of the machines that a test creates or restores from now on.
func packFrom(t testing.TB, nodes int) {
	before := PackFrom
	t.Cleanup(func() { PackFrom = before })
	PackFrom = nodes
}

// twins are machines with the same history, but different thresholds. The first one packs nothing.
type twins struct {
	t        *testing.T
	seed     uint64
	machines []*machine
	views    []*View // earlier ones
	files    [][]byte
}

func newTwins(t *testing.T, seed uint64) *twins {
	w := &twins{t: t, seed: seed}
	for _, threshold := range thresholds {
		packFrom(t, threshold)
		w.machines = append(w.machines, initial())
	}
	return w
}

// observed is all that leaves the machine after a batch.
type observed struct {
	Applied
	old    []string // for Replaced, which points to nodes
	digest Digest
	counts Counts
	size   int64
}

func observe(m *machine, b *op.Batch) observed {
	o := observed{Applied: m.Apply(b)}
	for _, r := range o.Replaced {
		data, stat, inherited := r.Node()
		o.old = append(o.old, fmt.Sprint(r.Zxid, r.Path, r.Type, r.Quota, *r.ACL, r.NextSequence, r.Size(), data == nil, string(data), stat, inherited))
	}
	o.Replaced = nil
	o.digest, o.counts = m.Digest(), m.Counts()
	o.size = m.dataBytes + m.pathBytes + m.answerBytes + m.textBytes
	return o
}

func (w *twins) apply(b *op.Batch) {
	w.t.Helper()
	want := observe(w.machines[0], b)
	for _, m := range w.machines[1:] {
		if got := observe(m, b); !reflect.DeepEqual(got, want) {
			w.t.Fatalf("seed %d: with packing from %d nodes, Apply =\n%+v\nwant as without packing\n%+v", w.seed, m.packFrom, got, want)
		}
	}
}

// compare compares the whole states, and keeps their views.
func (w *twins) compare() {
	w.t.Helper()
	want := checkpoint(w.t, w.machines[0])
	for _, m := range w.machines[1:] {
		audit(w.t, m)
		if !bytes.Equal(checkpoint(w.t, m), want) {
			w.t.Fatalf("seed %d: with packing from %d nodes, the state is\n%s\nwant as without packing\n%s",
				w.seed, m.packFrom, dump(&m.state), dump(&w.machines[0].state))
		}
		w.views, w.files = append(w.views, m.View()), append(w.files, want)
	}
}

// restart loads the machines from a checkpoint, which moves nodes between the table and their parents.
func (w *twins) restart() {
	w.t.Helper()
	want := dump(&w.machines[0].state)
	for i, m := range w.machines {
		packFrom(w.t, m.packFrom)
		back, err := restore(checkpoint(w.t, m))
		if err != nil {
			w.t.Fatalf("seed %d: with packing from %d nodes, restore failed: %v", w.seed, m.packFrom, err)
		}
		if got := dump(&back.state); got != want {
			w.t.Fatalf("seed %d: with packing from %d nodes, the restored state is\n%s\nwant\n%s", w.seed, m.packFrom, got, want)
		}
		w.machines[i] = back
	}
}

// play applies batches, compares the states now and then, and finally checks that no view has changed.
func (w *twins) play(steps, between int, next func() *op.Batch) {
	w.t.Helper()
	packed := 0
	for i := range steps {
		w.apply(next())
		packed = max(packed, w.machines[1].nodes.packed)
		if i%between == 0 {
			w.compare()
		}
		if i%(4*between) == 2*between {
			w.restart()
		}
	}
	for i, v := range w.views {
		var file bytes.Buffer
		if _, err := v.WriteTo(&file); err != nil || !bytes.Equal(file.Bytes(), w.files[i]) {
			w.t.Fatalf("seed %d: WriteTo of view %d = %v, or wrote another state than before the later batches", w.seed, i, err)
		}
	}
	if packed == 0 || w.machines[0].nodes.packed > 0 {
		w.t.Errorf("seed %d: the machines packed %d and %d nodes, want none and some", w.seed, w.machines[0].nodes.packed, packed)
	}
}

var packingSeeds = flag.Uint64("packing-seeds", 0, "additional seeds for the tests of packing")

// Where a node is stored never shows, with any kind of request.
func TestPackingIsInvisible(t *testing.T) {
	for seed := range 3 + *packingSeeds {
		w, g := newTwins(t, seed), newGenerator(seed)
		w.apply(&op.Batch{Requests: []*op.Request{{Op: &op.SetLevel{Level: MaxLevel - uint32(seed)%MaxLevel}}}})
		w.play(120, 10, func() *op.Batch {
			g.look(w.machines[0])
			return g.batch(1 + g.IntN(5))
		})
	}
}

// The same for directories with many pages, for recipes with an ACL, and for sizes around the limit of packing.
func TestPackingIsInvisibleInWideTrees(t *testing.T) {
	testenv.Long(t)
	for seed := range 1 + *packingSeeds {
		w, g := newTwins(t, seed), newGenerator(seed)
		w.apply(&op.Batch{Requests: []*op.Request{{Op: &op.SetLevel{Level: MaxLevel}}}})
		w.play(200, 20, func() *op.Batch {
			b := &op.Batch{Wall: op.Time(g.Int64N(1 << 41)), Age: 10}
			for range 1 + g.IntN(60) {
				b.Requests = append(b.Requests, &op.Request{Op: g.wideOp(), Auth: pick(g, super, super, nil)})
			}
			return b
		})
	}
}

func (g *generator) widePath() string {
	dir := pick(g, "", "/a", "/a", "/a", "/a/7", "/locks", "/locks/1", "/queues/q/items")
	name := fmt.Sprint(g.IntN(pick(g, 3, 10, 600)))
	if g.one(30) {
		name += strings.Repeat("long", pick(g, 32, 300))
	}
	if g.one(20) { // no such path is valid
		return pick(g, "/"+dir+"/"+name, dir+"//"+name, dir+"/"+name+"/", name)
	}
	return dir + "/" + name
}

func (g *generator) wideOp() op.Op {
	path, acl := g.widePath(), pick(g, nil, nil, op.OpenACL, readWrite, readOnly)
	data := pick(g, nil, bytes.Repeat([]byte{byte(g.IntN(3))}, pick(g, 0, 1, 46, 46, 46, inlineHash, inlineHash+1)))
	switch g.IntN(16) {
	case 0, 1, 2:
		return &op.Set{Path: path, Data: data, If: op.Always}
	case 3, 4:
		return &op.Delete{Path: path, If: op.Always, Recursive: g.one(4)}
	case 5:
		return &op.SetACL{Path: path, ACL: acl, Version: op.AnyVersion}
	case 6:
		return &op.Get{Path: path}
	case 7:
		dir, _ := parentOf(path)
		return pick[op.Op](g, &op.Children{Path: dir, After: op.Base(path), Limit: 20, WithData: true}, &op.Subtree{Path: "/", After: path, Limit: 20})
	case 8:
		return pick[op.Op](g, &op.RaiseSequence{Path: path, Next: 5}, &op.SetQuota{Path: path, Quota: op.Quota{SoftCount: 5}})
	case 9:
		return &op.Txn{Then: []op.Op{g.wideOp(), g.wideOp(), g.wideOp()}} // most are undone
	}
	return &op.Create{Path: path, Data: data, ACL: acl, Parents: true, Sequence: g.one(8), Kind: pick(g, op.Persistent, op.Persistent, op.Persistent, op.Container)}
}

func TestWhatIsPacked(t *testing.T) {
	create := &op.Create{Path: "/a"}
	sets := func(n int) []op.Op {
		return append([]op.Op{create}, slices.Repeat([]op.Op{&op.Set{Path: "/a", If: op.Always}}, n)...)
	}
	for name, c := range map[string]struct {
		from, packed int
		ops          []op.Op
	}{
		"below the threshold":   {5, 0, sets(1)},
		"at the threshold":      {4, 1, sets(0)},
		"a few sets":            {4, 1, sets(busyVersion - 1)},
		"many sets":             {4, 0, sets(busyVersion)},
		"an ACL":                {4, 1, []op.Op{create, &op.SetACL{Path: "/a", ACL: readWrite}}},
		"data that grows":       {4, 0, []op.Op{create, &op.Set{Path: "/a", Data: make([]byte, inlineHash+1), If: op.Always}}},
		"only the child":        {4, 1, []op.Op{create, &op.Create{Path: "/a/b"}}},
		"a container":           {4, 0, []op.Op{&op.Create{Path: "/a", Kind: op.Container}}},
		"the items of a queue":  {4, 0, []op.Op{&op.Create{Path: "/queues/q/items/a", Parents: true}}},
		"an undone transaction": {4, 0, []op.Op{&op.Txn{Then: []op.Op{create, create}}}},
	} {
		packFrom(t, c.from)
		m := initial()
		for _, o := range c.ops {
			m.Apply(&op.Batch{Requests: []*op.Request{{Op: o}}})
		}
		audit(t, m)
		if m.nodes.packed != c.packed {
			t.Errorf("%s: %d nodes are packed, want %d", name, m.nodes.packed, c.packed)
		}
	}
}

// An imported node can have children although its counters are zero, so that it looks like a leaf at first.
func TestImportPacks(t *testing.T) {
	var nodes []*StoredNode
	for _, path := range []string{"/", "/a", "/a/b", "/a/b/c", "/a/b/d", "/a/e", "/f"} {
		nodes = append(nodes, &StoredNode{Path: path, Data: []byte(path), ACL: &op.ACLRef{List: readWrite}})
	}
	var states []string
	for threshold, want := range map[int]int{never: 0, 0: 4, 4: 3} {
		packFrom(t, threshold)
		imported, err := Import(1, nil, slices.Values(nodes), atOnce{})
		if err != nil {
			t.Fatalf("Import with packing from %d nodes: %v", threshold, err)
		}
		m := imported.writer.(*machine)
		m.setOrigin(Origin{Zxid: 1, Voters: []uint64{1}, Needed: 1}) // which computes ZooKeeper's digest of all nodes
		audit(t, &machine{state: withoutOrigin(m)})
		states = append(states, dump(&m.state))
		if m.nodes.packed != want || states[0] != dump(&m.state) {
			t.Errorf("Import with packing from %d nodes packed %d and has the state\n%s\nwant %d and\n%s", threshold, m.nodes.packed, dump(&m.state), want, states[0])
		}
	}
}

func withoutOrigin(m *machine) state {
	c := *m
	c.putOrigin(nil)
	return c.state
}

// The loader checks only the name of a node whose parent it has checked. That must refuse the same paths.
func TestLoaderChecksPaths(t *testing.T) {
	deepest := strings.Repeat("/a", op.MaxDepth)
	for _, last := range []string{"/a/a/", "/a/a//b", "/a/a/.", "/a/a/\x01", "/a/a/\xff", "//b", "b", "", deepest + "/a", "/a/a/" + strings.Repeat("b", op.MaxPathBytes)} {
		_, err := Import(1, nil, func(yield func(*StoredNode) bool) {
			for i := range op.MaxDepth + 1 {
				yield(&StoredNode{Path: deepest[:max(2*i, 1)], ACL: openACL})
			}
			yield(&StoredNode{Path: last, ACL: openACL})
		}, atOnce{})
		if want := fmt.Sprintf("%q is not a path", last); err == nil || err.Error() != want {
			t.Errorf("Import(%.20q) = %.60v, want an error that it is not a path", last, err)
		}
	}
}

// The walk before the nodes of a checkpoint advances with the writes, so that it is paced with them.
func TestWalkAdvancesInSteps(t *testing.T) {
	packFrom(t, 2*walkStep)
	m, _ := populate(t, 4*walkStep)
	walk := &tableWalk{table: m.nodes.table}
	written := 0
	for range walk.records {
		written++
		ended := walk.table.Len() == 0
		if ahead := written * walkSpeed; walk.passed > ahead+walkStep || (walk.passed < ahead && !ended) {
			t.Fatalf("after %d records the walk has passed %d nodes, want %d and at most one more step", written, walk.passed, ahead)
		}
	}
	if written != m.nodes.Len() {
		t.Errorf("the checkpoint has %d records of nodes, want %d", written, m.nodes.Len())
	}
}

func TestWalkSkipsPackedDirectories(t *testing.T) {
	packFrom(t, 0)
	m, _ := populate(t, 4*walkStep)
	walk := &tableWalk{table: m.nodes.table}
	written := 0
	for range walk.records {
		written++
	}
	if want := m.nodes.table.Len() - 1; walk.passed != want || written != m.nodes.Len() {
		t.Errorf("the walk has passed %d nodes for %d records, want %d for %d", walk.passed, written, want, m.nodes.Len())
	}
}

// A packed leaf has no object of its own, also while it is loaded.
func TestLoadingPackedLeavesAllocatesLittle(t *testing.T) {
	packFrom(t, 0)
	const nodes = 2000
	m, _ := populate(t, nodes)
	file := checkpoint(t, m)
	if got := testing.AllocsPerRun(1, func() { restore(file) }); got >= nodes {
		t.Errorf("restore of %d leaves has %v allocations, want less than one for each", nodes, got)
	}
}

// The look-up ahead of a batch sees unchecked paths, and nodes that the batch changes.
func TestSetsInPrefetchedTable(t *testing.T) {
	m, paths := populate(t, prefetchFrom)
	b := &op.Batch{Requests: []*op.Request{{Op: &op.Delete{Path: paths[0], If: op.Always}}}}
	want := []op.Code{0}
	set := func(path string, code op.Code) {
		b.Requests = append(b.Requests, &op.Request{Op: &op.Set{Path: path, If: op.Always}})
		want = append(want, code)
	}

	set(paths[0], op.NoNode)
	set("", op.BadPath)
	for _, path := range paths[1:2000] {
		set(path, 0)
		set(path+"-missing", op.NoNode)
	}

	for i, res := range m.Apply(b).Results {
		var got op.Code
		if res.Err != nil {
			got = res.Err.Code
		}
		if got != want[i] {
			t.Fatalf("%+v: got %v, want %v", b.Requests[i].Op, got, want[i])
		}
	}
}
