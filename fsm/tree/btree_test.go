package tree

import (
	"cmp"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

// checkTree fails the test unless the tree is valid: its keys are ordered and counted correctly, all leaves have the
// same depth, and its nodes are within their limits. It returns the number of leaves.
func checkTree[K any, P page[K, P]](t *testing.T, root *node[K, P], compare func(a, b K) int) (leaves int) {
	t.Helper()
	if root == nil {
		return 0
	}
	if len(root.children) == 1 {
		t.Fatal("the root has a single child")
	}
	depth := -1
	var walk func(n *node[K, P], low, high *K, level int)
	walk = func(n *node[K, P], low, high *K, level int) {
		keys := slices.Collect(func(yield func(K) bool) { n.keys.each(0, yield) })
		for i, k := range keys {
			if (i > 0 && compare(keys[i-1], k) >= 0) || (low != nil && compare(k, *low) < 0) || (high != nil && compare(k, *high) >= 0) {
				t.Fatalf("%v is out of order or of bounds", k)
			}
			if got := n.keys.at(i); compare(got, k) != 0 {
				t.Fatalf("at(%d) = %v, want %v", i, got, k)
			}
		}
		if n.children == nil {
			if depth == -1 {
				depth = level
			}
			if n.n != len(keys) || n.n == 0 || level != depth {
				t.Fatalf("leaf at level %d of %d counts %d of %d keys", level, depth, n.n, len(keys))
			}
			leaves++
			return
		}
		if len(n.children) != len(keys)+1 || len(n.children) > maxChildren {
			t.Fatalf("an inner node has %d children and %d bounds, want one more child than bounds and at most %d children",
				len(n.children), len(keys), maxChildren)
		}
		sum := 0
		for i, child := range n.children {
			l, h := low, high
			if i > 0 {
				l = &keys[i-1]
			}
			if i < len(keys) {
				h = &keys[i]
			}
			walk(child, l, h, level+1)
			sum += child.n
		}
		if sum != n.n {
			t.Fatalf("an inner node counts %d keys, want %d, the sum of its children", n.n, sum)
		}
	}
	walk(root, nil, nil, 0)
	return leaves
}

func checkNames(t *testing.T, s Names, want []string) {
	t.Helper()
	checkTree(t, s.root, strings.Compare)
	if s.Len() != len(want) {
		t.Fatalf("Len() = %d, want %d", s.Len(), len(want))
	}
	if got := slices.Collect(s.After("")); !slices.Equal(got, want) {
		t.Fatalf("After(\"\") yields %q, want %q", got, want)
	}
}

// follow compares an iteration with the first elements of want.
func follow[K comparable](t *testing.T, got iter.Seq[K], want []K) {
	t.Helper()
	i := 0
	for k := range got {
		if i == len(want) || k != want[i] {
			t.Fatalf("the iterator yields %v at position %d, want the rest to be %v", k, i, want[min(i, len(want)):])
		}
		i++
		if i == 5 {
			return
		}
	}
	if i != len(want) {
		t.Fatalf("the iterator yields %d elements, want %d", i, len(want))
	}
}

// Each vocabulary generates names that are difficult in a different way.
var vocabularies = map[string]func(*rand.Rand) string{
	"single bytes": func(r *rand.Rand) string { return string([]byte{byte(r.IntN(256))}) },
	"all bytes": func(r *rand.Rand) string {
		b := make([]byte, 1+r.IntN(4))
		for i := range b {
			b[i] = byte(r.IntN(256))
		}
		return string(b)
	},
	"sequence numbers": func(r *rand.Rand) string { return fmt.Sprintf("lock-%010d", r.IntN(3000)) },
	"prefixes of each other": func(r *rand.Rand) string {
		return strings.Repeat("a", 1+r.IntN(300)) + strings.Repeat("b", r.IntN(2))
	},
	"long with a shared prefix": func(r *rand.Rand) string { return strings.Repeat("p", 1100) + fmt.Sprint(r.IntN(800)) },
	"long": func(r *rand.Rand) string {
		return fmt.Sprint(r.IntN(800)) + strings.Repeat("s", 1500)
	},
	"all lengths": func(r *rand.Rand) string {
		n := []int{1, 2, 10, 126, 127, 128, 129, 239, 240, 241, 1024, 16_383, 16_384, 20_000}[r.IntN(14)]
		return strings.Repeat(string(rune('a'+r.IntN(26))), n)
	},
}

// TestNamesVersions executes random operations on Names and on a sorted slice. It keeps old versions and checks at the
// end that they haven't changed.
func TestNamesVersions(t *testing.T) {
	testenv.Long(t)
	for vocabulary, word := range vocabularies {
		t.Run(vocabulary, func(t *testing.T) {
			type version struct {
				names Names
				want  []string
			}
			e, rng := new(Epoch), rand.New(rand.NewPCG(3, 4))
			s := Names{}
			model := []string{}
			versions := []version{}
			const ops = 9_000
			for op := range ops {
				name := word(rng)
				i, had := slices.BinarySearch(model, name)
				if s.Has(name) != had {
					t.Fatalf("op %d: Has(%q) = %v, want %v", op, name, !had, had)
				}
				after := i
				if had {
					after++
				}
				if op%7 == 0 {
					follow(t, s.After(name), model[after:])
				}
				growing := op/(ops/6)%2 == 0
				var ok bool
				if rng.IntN(10) < 2 == growing {
					s, ok = s.Delete(e, name)
					if ok != had {
						t.Fatalf("op %d: Delete(%q) = %v, want %v", op, name, ok, had)
					}
					if had {
						model = slices.Delete(model, i, i+1)
					}
				} else {
					s, ok = s.Insert(e, name)
					if ok == had {
						t.Fatalf("op %d: Insert(%q) = %v, want %v", op, name, ok, !had)
					}
					if !had {
						model = slices.Insert(model, i, name)
					}
				}
				if rng.IntN(20) == 0 {
					e.Bump()
					if rng.IntN(5) == 0 {
						versions = append(versions, version{s, slices.Clone(model)})
					}
				}
				if op%101 == 0 {
					checkNames(t, s, model)
				}
			}
			for _, v := range versions {
				checkNames(t, v.names, v.want)
			}
			for _, name := range model {
				s, _ = s.Delete(e, name)
			}
			if s != (Names{}) {
				t.Fatal("emptied, and not the zero value")
			}
		})
	}
}

// TestSetVersions does the same for Set, including the positions of keys.
func TestSetVersions(t *testing.T) {
	type key struct{ seq, czxid int64 }
	order := func(a, b key) int { return cmp.Or(cmp.Compare(a.seq, b.seq), cmp.Compare(a.czxid, b.czxid)) }
	type version struct {
		set  Set[key]
		want []key
	}
	check := func(s Set[key], want []key) {
		t.Helper()
		checkTree(t, s.root, order)
		if s.Len() != len(want) {
			t.Fatalf("Len() = %d, want %d", s.Len(), len(want))
		}
		for i, k := range want {
			if s.At(i) != k || s.Rank(k) != i || !s.Has(k) {
				t.Fatalf("At(%d) = %v, Rank(%v) = %d, Has = %v; want %v, %d, true", i, s.At(i), k, s.Rank(k), s.Has(k), k, i)
			}
		}
		low, okLow := s.Min()
		high, okHigh := s.Max()
		if okLow != (len(want) > 0) || okHigh != okLow || (okLow && (low != want[0] || high != want[len(want)-1])) {
			t.Fatalf("Min() = %v, %v, Max() = %v, %v; want the ends of %v, or false if it is empty", low, okLow, high, okHigh, want)
		}
	}
	e, rng := new(Epoch), rand.New(rand.NewPCG(5, 6))
	s := NewSet(order)
	model := []key{}
	versions := []version{}
	check(s, nil)
	const ops = 30_000
	for op := range ops {
		k := key{rng.Int64N(2000), rng.Int64N(3)}
		i, had := slices.BinarySearchFunc(model, k, order)
		if s.Has(k) != had || s.Rank(k) != i {
			t.Fatalf("op %d: Has(%v) = %v, Rank = %d, want %d", op, k, !had, s.Rank(k), i)
		}
		if op%7 == 0 {
			follow(t, s.Ascend(k), model[i:])
		}
		growing := op/(ops/6)%2 == 0
		var ok bool
		if rng.IntN(10) < 2 == growing {
			s, ok = s.Delete(e, k)
			if ok != had {
				t.Fatalf("op %d: Delete(%v) = %v, want %v", op, k, ok, had)
			}
			if had {
				model = slices.Delete(model, i, i+1)
			}
		} else {
			s, ok = s.Insert(e, k)
			if ok == had {
				t.Fatalf("op %d: Insert(%v) = %v, want %v", op, k, ok, !had)
			}
			if !had {
				model = slices.Insert(model, i, k)
			}
		}
		if rng.IntN(50) == 0 {
			e.Bump()
			if rng.IntN(10) == 0 {
				versions = append(versions, version{s, slices.Clone(model)})
			}
		}
		if op%501 == 0 {
			check(s, model)
		}
	}
	for _, v := range versions {
		check(v.set, v.want)
	}
	for _, k := range model {
		s, _ = s.Delete(e, k)
	}
	check(s, nil)
}

func TestSetPositionOutOfRange(t *testing.T) {
	s, _ := NewSet(cmp.Compare[int]).Insert(new(Epoch), 7)
	for _, i := range []int{-1, 1} {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("At(%d) of one key didn't panic", i)
				}
			}()
			s.At(i)
		}()
	}
}

func TestEmptyNameIsRefused(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("Insert of an empty name didn't panic")
		}
	}()
	Names{}.Insert(new(Epoch), "")
}

// TestEverySingleByte inserts all names of one byte into one set, and for each a longer name that begins with it.
func TestEverySingleByte(t *testing.T) {
	e := new(Epoch)
	s := Names{}
	want := []string{}
	for _, i := range rand.New(rand.NewPCG(1, 1)).Perm(256) {
		for _, name := range []string{string([]byte{byte(i)}), string([]byte{byte(i), 0})} {
			s, _ = s.Insert(e, name)
			want = append(want, name)
		}
	}
	slices.Sort(want)
	checkNames(t, s, want)
}

// manyNames returns a set of n names of eight digits, inserted in ascending order like from a checkpoint.
func manyNames(e *Epoch, n int) (s Names) {
	for i := range n {
		s, _ = s.Insert(e, fmt.Sprintf("%08d", i))
	}
	return s
}

// TestSpaceFollowsContent inserts 100,000 names in several orders and deletes most of them. The number of leaves must
// match the size of the names.
func TestSpaceFollowsContent(t *testing.T) {
	testenv.Long(t)
	const count, perLeaf = 100_000, leafBytes / 9
	rng := rand.New(rand.NewPCG(7, 8))
	for _, order := range []struct {
		name  string
		least int // percent of a leaf in use, on average
		at    func(i int) int
	}{
		{"ascending", 99, func(i int) int { return i }},
		{"descending", 49, func(i int) int { return count - 1 - i }},
		{"random", 60, func() func(int) int { p := rng.Perm(count); return func(i int) int { return p[i] } }()},
		// Descending names between two earlier ones, often after a full leaf.
		{"gaps", 45, func() func(int) int {
			var p []int
			for i := 0; i < count; i += 1000 {
				p = append(p, i)
			}
			for i := count - 1; i > 0; i-- {
				if i%1000 != 0 {
					p = append(p, i)
				}
			}
			return func(i int) int { return p[i] }
		}()},
	} {
		t.Run(order.name, func(t *testing.T) {
			e, s := new(Epoch), Names{}
			for i := range count {
				s, _ = s.Insert(e, fmt.Sprintf("%08d", order.at(i)))
				if i%64 == 0 {
					e.Bump()
				}
			}
			full := s
			e.Bump()
			used := func(leaves, n int) int { return n * 100 / (leaves * perLeaf) }
			if got := used(checkTree(t, s.root, strings.Compare), s.Len()); got < order.least {
				t.Errorf("after the inserts the leaves are %d %% full, want at least %d %%", got, order.least)
			}
			for _, i := range rng.Perm(count)[:count*99/100] {
				s, _ = s.Delete(e, fmt.Sprintf("%08d", i))
			}
			if got := used(checkTree(t, s.root, strings.Compare), s.Len()); got < 30 {
				t.Errorf("after deletes leaves are %d %% full", got)
			}
			if full.Len() != count || s.Len() != count/100 {
				t.Errorf("Len() = %d in the version before the deletes and %d after them, want %d and %d", full.Len(), s.Len(), count, count/100)
			}
			i := 0
			for name := range full.After("") {
				if name != fmt.Sprintf("%08d", i) {
					t.Fatalf("name %d of the old version is %q", i, name)
				}
				i++
			}
		})
	}
}

// TestLongBoundsAreFew uses long names. A node with 32 children would have 32 KiB, so nodes must have fewer.
func TestLongBoundsAreFew(t *testing.T) {
	e, s := new(Epoch), Names{}
	for _, i := range rand.New(rand.NewPCG(13, 14)).Perm(2000) {
		s, _ = s.Insert(e, strings.Repeat("x", 1020)+fmt.Sprintf("%04d", i))
	}
	checkTree(t, s.root, strings.Compare)
	var widest func(n *node[string, packed]) int
	widest = func(n *node[string, packed]) (most int) {
		most = len(n.children)
		for _, child := range n.children {
			most = max(most, widest(child))
		}
		return most
	}
	if got := widest(s.root); got > 3 {
		t.Errorf("a node with %d children", got)
	}
}

// FuzzNames executes the input as a program: one byte for the operation, one for the length of a name, then the name.
func FuzzNames(f *testing.F) {
	f.Add([]byte("\x00\x01a\x00\x01b\x00\x02ab\x01\x01a\x02\x00\x00\xc8zz"))
	f.Add([]byte("\x00\xffaaa\x00\xffbbb\x00\xffccc\x02\x00\x01\xffbbb"))
	f.Add(slices.Repeat([]byte("\x00\x05hello\x00\x05hullo\x02\x00\x01\x05hello"), 9))
	f.Fuzz(func(t *testing.T, program []byte) {
		type version struct {
			names Names
			want  []string
		}
		e := new(Epoch)
		s := Names{}
		model := []string{}
		versions := []version{}
		for len(program) >= 3 && len(versions) < 50 {
			op, n := program[0]%3, int(program[1])
			name := string(program[2:min(2+max(n%8, 1), len(program))])
			program = program[2+min(max(n%8, 1), len(program)-2):]
			name += strings.Repeat(name[:1], n/8*n/8) // up to 1 KiB longer
			i, had := slices.BinarySearch(model, name)
			var ok bool
			switch op {
			case 0:
				s, ok = s.Insert(e, name)
				if ok == had {
					t.Fatalf("Insert(%q) = %v, want %v", name, ok, !had)
				}
				if !had {
					model = slices.Insert(model, i, name)
				}
			case 1:
				s, ok = s.Delete(e, name)
				if ok != had {
					t.Fatalf("Delete(%q) = %v, want %v", name, ok, had)
				}
				if had {
					model = slices.Delete(model, i, i+1)
				}
			case 2:
				e.Bump()
				versions = append(versions, version{s, slices.Clone(model)})
			}
		}
		checkNames(t, s, model)
		for _, v := range versions {
			checkNames(t, v.names, v.want)
		}
	})
}

// FuzzPacked edits a packed page and a slice of strings alike. Three bytes are one edit: an operation, a position and
// the size of a string.
func FuzzPacked(f *testing.F) {
	f.Add([]byte{0, 0, 1, 0, 1, 200, 0, 0, 127, 0, 2, 128, 1, 1, 0, 2, 1, 0})
	f.Add(slices.Repeat([]byte{0, 3, 255}, 20))
	f.Fuzz(func(t *testing.T, edits []byte) {
		var p packed
		var model []string
		for ; len(edits) >= 3; edits = edits[3:] {
			size := int(edits[2])
			if size > 250 {
				size *= 70 // so that the length takes three bytes
			}
			at := int(edits[1])
			switch edits[0] % 3 {
			case 0: // insert in order
				s := strings.Repeat(string(edits[1:2]), 1+size)
				i, ok := p.find(s)
				if want, had := slices.BinarySearch(model, s); i != want || ok != had {
					t.Fatalf("find(%q) = %d, %v, want %d, %v", s, i, ok, want, had)
				}
				if !ok {
					p, model = p.insert(i, s), slices.Insert(model, i, s)
				}
			case 1: // remove a string
				if len(model) > 0 {
					i := at % len(model)
					p, model = p.remove(i), slices.Delete(model, i, i+1)
				}
			case 2: // split the page and join it again
				i := at % (len(model) + 1)
				l, r := p.cut(i)
				if got := slices.Collect(func(y func(string) bool) { l.each(0, y) }); !slices.Equal(got, model[:i]) {
					t.Fatalf("the left page of cut(%d) holds %q, want %q", i, got, model[:i])
				}
				if l.join(r) != p {
					t.Fatalf("cut(%d) and join differ", i)
				}
			}
			from := at % (len(model) + 1)
			if got := slices.Collect(func(y func(string) bool) { p.each(from, y) }); !slices.Equal(got, model[from:]) {
				t.Fatalf("each(%d) yields %q, want %q", from, got, model[from:])
			}
			if from < len(model) && p.at(from) != model[from] {
				t.Fatalf("at(%d) = %q, want %q", from, p.at(from), model[from])
			}
		}
	})
}
