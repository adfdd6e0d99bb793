package tree

import (
	"encoding/binary"
	"iter"
	"strings"
)

// Names is an ordered set of short, non-empty strings: the names of a node's children in byte order. The zero value is
// the empty set and needs only one pointer. Up to 240 bytes or eight names, the set is a single packed string. A larger set is a
// B+tree whose leaves are such strings.
//
// A name can have a value, which lies beside it in the leaf; see Put.
//
// Insert, Put and Delete return the new set. The old one stays valid if it belongs to an earlier epoch. Any number of
// goroutines can read a set.
type Names struct{ root *node[string, packed] }

// Len returns the number of names, in constant time.
func (s Names) Len() int { return s.root.len() }

// Has reports whether name is in the set.
func (s Names) Has(name string) bool { return has(s.root, name) }

// Insert returns the set with name, and whether name is new. It stores a copy of name. It panics if name is empty.
func (s Names) Insert(e *Epoch, name string) (Names, bool) {
	if name == "" {
		panic("tree: insert of an empty name")
	}
	root, ok := insert(e, s.root, "", name, nil)
	return Names{root}, ok
}

// Delete returns the set without name, and whether name was in it.
func (s Names) Delete(e *Epoch, name string) (Names, bool) {
	root, ok := remove(e, s.root, name)
	return Names{root}, ok
}

// After yields the names after name in ascending order. The name itself needn't be in the set. All names come after the
// empty string.
func (s Names) After(name string) iter.Seq[string] {
	return func(yield func(string) bool) { ascend(s.root, name, true, yield) }
}

// packed is a page of strings. Each string is a field: its length as a uvarint, followed by its bytes. A string with a value is the
// byte hasValue and two fields. A search reads the page from the start. With few short strings, that needs no table of offsets.
type packed string

// hasValue can't begin a field, because no name is empty.
const hasValue = 0

// The maximum sizes of a leaf are size classes of Go's allocator, so a full leaf wastes no memory. With values, a leaf is larger,
// so that it has about as many names.
const (
	leafBytes      = 240
	valueLeafBytes = 1024
)

// fill also takes a NUL in a name for a value, which only makes the leaf larger.
func (p packed) fill() int {
	if strings.IndexByte(string(p), hasValue) >= 0 {
		return len(p) * 100 / valueLeafBytes
	}
	return len(p) * 100 / leafBytes
}

// head returns the first string and the rest of the page.
func (p packed) head() (string, packed) {
	if n := int(p[0]); n != hasValue && n < 0x80 {
		return string(p[1 : 1+n]), p[1+n:]
	}
	name, _, rest := p.entry()
	return name, rest
}

// entry returns the first string, its value and the rest of the page.
func (p packed) entry() (name, value string, rest packed) {
	if p[0] != hasValue {
		name, rest = p.field()
		return name, "", rest
	}
	name, rest = p[1:].field()
	value, rest = rest.field()
	return name, value, rest
}

// field returns the field at the start of p, and what follows it.
func (p packed) field() (string, packed) {
	n := 0
	for i := 0; ; i++ {
		n |= int(p[i]&0x7f) << (7 * i)
		if p[i] < 0x80 {
			return string(p[i+1:][:n]), p[i+1+n:]
		}
	}
}

// tail returns the page without its first i strings.
func (p packed) tail(i int) packed {
	for ; i > 0; i-- {
		_, p = p.head()
	}
	return p
}

// find compares only every few strings until it has passed k, because skipping a string is much cheaper.
func (p packed) find(k string) (i int, ok bool) {
	const stride = 5
	for rest, skipped := p, 0; rest != ""; {
		var s string
		s, rest = rest.head()
		skipped++
		if skipped < stride {
			continue
		}
		if s >= k {
			break
		}
		p = rest
		i = i + stride
		skipped = 0
	}
	for ; p != ""; i++ {
		var s string
		s, p = p.head()
		if s >= k {
			return i, s == k
		}
	}
	return i, false
}

func (p packed) at(i int) string {
	s, _ := p.tail(i).head()
	return s
}

func (p packed) startsBelow(k string) bool { return p.at(0) < k }

func (p packed) each(from int, yield func(string) bool) bool {
	for p = p.tail(from); p != ""; {
		var s string
		s, p = p.head()
		if !yield(s) {
			return false
		}
	}
	return true
}

func (p packed) insert(i int, k string) packed {
	var size [binary.MaxVarintLen64]byte
	tail := p.tail(i)
	return p[:len(p)-len(tail)] + packed(binary.AppendUvarint(size[:0], uint64(len(k)))) + packed(k) + tail
}

func (p packed) remove(i int) packed {
	from := p.tail(i)
	_, tail := from.head()
	return p[:len(p)-len(from)] + tail
}

// cut copies both parts. A slice of the old string would keep all of it in memory.
func (p packed) cut(i int) (packed, packed) {
	tail := p.tail(i)
	return packed(strings.Clone(string(p[:len(p)-len(tail)]))), packed(strings.Clone(string(tail)))
}

func (p packed) join(right packed) packed { return p + right }
