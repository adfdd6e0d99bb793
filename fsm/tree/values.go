package tree

import (
	"encoding/binary"
	"iter"
)

// Put returns the set with name and its value, which replaces an earlier one. The empty value takes no space, and is that of a name
// from Insert. Put stores copies of both strings. It panics if name is empty.
//
// A change copies the name's leaf, so values should be below a few hundred bytes.
func (s Names) Put(e *Epoch, name, value string) Names {
	if name == "" {
		panic("tree: put of an empty name")
	}
	root, _ := insert(e, s.root, "", name, func(p packed, i int, found bool) packed {
		after := p.tail(i)
		before := p[:len(p)-len(after)]
		if found {
			_, after = after.head()
		}
		var buf [256]byte
		return before + packed(appendEntry(buf[:0], name, value)) + after
	})
	return Names{root}
}

// Value returns the value of name, or "" if name has none or isn't in the set. The value shares memory with its neighbours.
func (s Names) Value(name string) string {
	n := s.root
	if n == nil {
		return ""
	}
	for n.children != nil {
		n = n.children[n.child(name)]
	}
	for p := n.keys; p != ""; {
		have, value, rest := p.entry()
		if have == name {
			return value
		}
		p = rest
	}
	return ""
}

// All yields the names in ascending order, each with its value.
func (s Names) All() iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		if s.root != nil {
			entries(s.root, yield)
		}
	}
}

func entries(n *node[string, packed], yield func(name, value string) bool) bool {
	if n.children != nil {
		prefetch(n.children)
	}
	for _, child := range n.children {
		if !entries(child, yield) {
			return false
		}
	}
	for p := n.keys; p != "" && n.children == nil; {
		name, value, rest := p.entry()
		if !yield(name, value) {
			return false
		}
		p = rest
	}
	return true
}

const cacheLine = 64

// prefetch reads the pages of nodes into the processor's cache. In a page, the place of each entry depends on the one before, so a
// plain walk through a large tree waits for the memory of one entry after the other. These reads are independent, and wait together.
//
// The result and the directive only keep the compiler from dropping the reads.
//
//go:noinline
func prefetch(nodes []*node[string, packed]) (sum byte) {
	for line, more := 0, true; more; line += cacheLine {
		more = false
		for _, n := range nodes {
			if line < len(n.keys) {
				sum += n.keys[line]
				more = true
			}
		}
	}
	return sum
}

// valueOverhead is the usual number of bytes that a value takes besides its own: hasValue and its length.
const valueOverhead = 3

func appendEntry(b []byte, name, value string) []byte {
	if value == "" {
		return appendField(b, name)
	}
	return appendField(appendField(append(b, hasValue), name), value)
}

func appendField(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}
