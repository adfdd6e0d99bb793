package tree

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"unsafe"

	"github.com/coord-kv/coord/test/testenv"
)

// checkSnap fails the test unless s has exactly the content of want, with every way of reading.
func checkSnap(t *testing.T, s Snap[string, int], want map[string]int) {
	t.Helper()
	if s.Len() != len(want) {
		t.Fatalf("Len() = %d, want %d", s.Len(), len(want))
	}
	for k, v := range want {
		if got, ok := s.Get(k); !ok || got != v {
			t.Fatalf("Get(%q) = %d, %v, want %d", k, got, ok, v)
		}
	}
	seen := 0
	for k, v := range s.All() {
		if w, ok := want[k]; !ok || w != v {
			t.Fatalf("All() yields %q = %d, want %d, %v", k, v, w, ok)
		}
		seen++
	}
	if seen != len(want) {
		t.Fatalf("All() yields %d entries, want %d", seen, len(want))
	}
}

// checkShape fails the test unless every entry is in its bucket, no other entry is left, and the directory has no
// unused nodes.
func checkShape(t *testing.T, s *table[string, entry[string, int]]) {
	t.Helper()
	n := 0
	for i := range s.buckets {
		for b := s.bucket(i); b != nil; b = b.next {
			if b.n == 0 || (b != s.bucket(i) && b.n < bucketSize) {
				t.Fatalf("bucket with %d entries in the chain of %d", b.n, i)
			}
			for j, x := range b.entries {
				switch {
				case j >= int(b.n) && x != entry[string, int]{}:
					t.Fatalf("%q is kept behind the end of its bucket", x.key)
				case j < int(b.n) && (s.index(s.hash(x.key)) != i || b.tags[j] != tag(s.hash(x.key))):
					t.Fatalf("%q lies in bucket %d, and is looked for in %d", x.key, i, s.index(s.hash(x.key)))
				}
			}
			n += int(b.n)
		}
	}
	if n != s.n || uint64(n) > meanLoad*s.buckets || (s.buckets > 1 && uint64(2*n) < meanLoad*s.buckets) {
		t.Fatalf("%d entries in %d buckets, counted %d", n, s.buckets, s.n)
	}
	level := []unsafe.Pointer{s.dir.root}
	for shift := s.dir.bits; shift > 0; shift -= fanBits {
		if len(level) != int((s.buckets-1)>>shift)+1 || (s.buckets-1)>>(s.dir.bits-fanBits) == 0 {
			t.Fatalf("%d nodes at bit %d of %d, for %d buckets", len(level), shift, s.dir.bits, s.buckets)
		}
		var below []unsafe.Pointer
		for _, p := range level {
			below = append(below, (*radixNode)(p).children[:]...)
		}
		level = slices.DeleteFunc(below, func(p unsafe.Pointer) bool { return p == nil })
	}
}

// TestMapVersions executes random operations on a Map and on a Go map. It keeps old versions and checks repeatedly that
// they haven't changed.
func TestMapVersions(t *testing.T) {
	type version struct {
		snap Snap[string, int]
		want map[string]int
	}
	const ops, span = 60_000, 8_000
	e, rng := new(Epoch), rand.New(rand.NewPCG(1, 2))
	m := NewMap[string, int](e)
	model := map[string]int{}
	versions := []version{}
	for op := range ops {
		growing := op/(ops/6)%2 == 0
		k := strconv.Itoa(rng.IntN(span))
		want, had := model[k]
		if got, ok := m.Get(k); ok != had || got != want {
			t.Fatalf("op %d: Get(%q) = %d, %v, want %d, %v", op, k, got, ok, want, had)
		}
		if rng.IntN(10) < 2 == growing {
			if got, ok := m.Delete(k); ok != had || got != want {
				t.Fatalf("op %d: Delete(%q) = %d, %v, want %d, %v", op, k, got, ok, want, had)
			}
			delete(model, k)
		} else {
			m.Set(k, op)
			model[k] = op
		}
		if rng.IntN(50) == 0 {
			snap := m.Snapshot()
			e.Bump()
			if rng.IntN(40) == 0 {
				versions = append(versions, version{snap, maps.Clone(model)})
			}
		}
		if op%(ops/3) == 0 {
			for _, v := range versions {
				checkSnap(t, v.snap, v.want)
			}
		}
		if op%97 == 0 {
			checkShape(t, &m.now)
		}
	}
	for k := range model {
		m.Delete(k)
	}
	checkShape(t, &m.now)
	if m.now.buckets != 1 {
		t.Fatalf("emptied, and has %d buckets", m.now.buckets)
	}
	for _, v := range versions {
		checkSnap(t, v.snap, v.want)
		checkShape(t, &v.snap.table)
	}
}

// TestDirectoryGrowsAndShrinks grows the directory to five levels and shrinks it again.
func TestDirectoryGrowsAndShrinks(t *testing.T) {
	testenv.Long(t)
	const n = (meanLoad + 1) << (4 * fanBits)
	e := new(Epoch)
	m := NewMap[string, int](e)
	for i := range n {
		m.Set(strconv.Itoa(i), i)
	}
	checkShape(t, &m.now)
	if m.now.dir.bits < 5*fanBits {
		t.Fatalf("%d entries, and an index has %d bits", n, m.now.dir.bits)
	}
	full := m.Snapshot()
	e.Bump()
	for i := range n {
		if v, ok := m.Delete(strconv.Itoa(i)); !ok || v != i {
			t.Fatalf("Delete(%d) = %d, %v; want %d, true", i, v, ok, i)
		}
		if i%(n/20) == 0 {
			checkShape(t, &m.now)
		}
	}
	checkShape(t, &m.now)
	checkShape(t, &full.table)
	for i := range n {
		if v, ok := full.Get(strconv.Itoa(i)); !ok || v != i {
			t.Fatalf("old version: Get(%d) = %d, %v; want %d, true", i, v, ok, i)
		}
	}
}

// TestChainVersions gives all keys the same address, and in a second run also the same tag. This is the worst case of a
// hash function.
func TestChainVersions(t *testing.T) {
	for name, tag := range map[string]func(int) uint8{
		"tags differ": func(k int) uint8 { return uint8(k) },
		"one tag":     func(int) uint8 { return 42 },
	} {
		t.Run(name, func(t *testing.T) {
			type version struct {
				first *bucket[int, entry[int, int]]
				want  map[int]int
			}
			e, rng := new(Epoch), rand.New(rand.NewPCG(11, 12))
			var first *bucket[int, entry[int, int]]
			model, versions := map[int]int{}, []version{}
			check := func(first *bucket[int, entry[int, int]], want map[int]int) {
				t.Helper()
				n := 0
				for b := first; b != nil; b = b.next {
					for _, x := range b.entries[:b.n] {
						if v, ok := want[x.key]; !ok || v != x.val {
							t.Fatalf("chain has %d = %d, want %d, %v", x.key, x.val, v, ok)
						}
						n++
					}
				}
				if n != len(want) {
					t.Fatalf("chain has %d entries, want %d", n, len(want))
				}
			}
			const ops = 6_000
			for op := range ops {
				k, growing := rng.IntN(60), op/(ops/6)%2 == 0
				b, i := find(first, tag(k), k)
				if _, had := model[k]; had != (b != nil) {
					t.Fatalf("op %d: find(%d) found the key: %v, want %v", op, k, b != nil, had)
				}
				switch remove := rng.IntN(10) < 2 == growing; {
				case remove && b != nil:
					removeEntry(&first, writableChain(e, &first, b), i)
					delete(model, k)
				case !remove && b != nil:
					writableChain(e, &first, b).entries[i].val = op
					model[k] = op
				case !remove:
					add(e, &first, tag(k), entry[int, int]{k, op})
					model[k] = op
				}
				if rng.IntN(10) == 0 {
					e.Bump()
					versions = append(versions, version{first, maps.Clone(model)})
				}
				check(first, model)
			}
			for _, v := range versions {
				check(v.first, v.want)
			}
		})
	}
}

func TestMapKeys(t *testing.T) {
	type point struct{ x, y int32 }
	m := NewMap[point, string](new(Epoch))
	for i := range int32(1000) {
		m.Set(point{i, -i}, strconv.Itoa(int(i)))
	}
	m.Set(point{7, -7}, "seven")
	if v, ok := m.Get(point{7, -7}); !ok || v != "seven" {
		t.Errorf("Get({7, -7}) = %q, %v; want \"seven\", true", v, ok)
	}
	if v, ok := m.Delete(point{7, -7}); !ok || v != "seven" {
		t.Errorf("Delete({7, -7}) = %q, %v; want \"seven\", true", v, ok)
	}
	if v, ok := m.Get(point{7, -7}); ok {
		t.Errorf("Get({7, -7}) after Delete = %q, true; want false", v)
	}
	if _, ok := m.Delete(point{7, 7}); ok || m.Len() != 999 {
		t.Errorf("Delete of what isn't there: %v, then Len = %d", ok, m.Len())
	}
}

func TestZeroSnapIsEmpty(t *testing.T) {
	var s Snap[string, int]
	if _, ok := s.Get("x"); ok || s.Len() != 0 {
		t.Error("zero Snap isn't empty")
	}
	for range s.All() {
		t.Error("zero Snap yields an entry")
	}
}

func TestAllStops(t *testing.T) {
	e := new(Epoch)
	m := NewMap[int, int](e)
	for i := range 10_000 {
		m.Set(i, i)
	}
	s := m.Snapshot()
	e.Bump()
	n := 0
	for range s.All() {
		n++
		if n == 100 {
			break
		}
	}
	if n != 100 {
		t.Errorf("All() yielded %d entries to a loop that breaks at 100, want 100", n)
	}
}

// TestWritesInPlace checks that a second write to the same place copies nothing within an epoch, and the first write
// after a Bump does.
func TestWritesInPlace(t *testing.T) {
	e := new(Epoch)
	m := NewMap[int, int](e)
	for i := range 10_000 {
		m.Set(i, i)
	}
	m.Snapshot()
	e.Bump()
	if allocs := testing.AllocsPerRun(100, func() { m.Set(1, 1) }); allocs != 0 {
		t.Errorf("Set within an epoch: %v allocations", allocs)
	}
	if allocs := testing.AllocsPerRun(100, func() { e.Bump(); m.Set(1, 1) }); allocs == 0 {
		t.Error("Set after a Bump copied nothing")
	}
	names := manyNames(e, 10_000)
	within := testing.AllocsPerRun(100, func() {
		names, _ = names.Insert(e, "00005000x")
		names, _ = names.Delete(e, "00005000x")
	})
	across := testing.AllocsPerRun(100, func() {
		e.Bump()
		names, _ = names.Insert(e, "00005000x")
		e.Bump()
		names, _ = names.Delete(e, "00005000x")
	})
	if within > 2 || across < 8 { // one page each, and a path of several nodes each
		t.Errorf("insert and delete of a name: %v allocations within an epoch, %v across", within, across)
	}
}

func asTable[K comparable, V any](m *Map[K, V]) *Table[K, entry[K, V]] {
	return (*Table[K, entry[K, V]])(&m.now)
}
