package zkmove

import (
	"cmp"
	"encoding/binary"
	"runtime"
	"slices"
	"strings"

	"github.com/coord-kv/coord/op"
)

// Nodes lie in memory in the order of the snapshot, which is neither that of a map nor that of their names. In a large tree, each
// step to a name, a node or its data therefore misses the processor's caches, and the walks are built around that.

type child struct {
	name string
	*node
	rank uint64 // orders most siblings without their names; see sortChildren
}

// together is the number of children that are prefetched at once.
const together = 32

// prefetch reads a byte of each name, node and data. The processor waits for all of them at the same time, not one after the other.
func prefetch(children []child) {
	var sum byte
	for _, c := range children {
		sum += c.name[0] + byte(len(c.data)) + byte(c.acl)
	}
	for _, c := range children {
		if len(c.data) > 0 {
			sum += c.data[0] + c.data[len(c.data)-1]
		}
	}
	runtime.KeepAlive(sum)
}

// walk calls visit for a subtree, parents first and siblings in any order. It skips the nodes below one for which visit returns
// false. The path of the root is empty, and a path is valid during the call. visit may remove the node that it gets, but no other.
func (n *node) walk(path []byte, visit func(path []byte, n *node) bool) {
	if visit(path, n) && len(n.children) > 0 {
		n.walkChildren(append(path, '/'), visit)
	}
}

func (n *node) walkChildren(prefix []byte, visit func(path []byte, n *node) bool) {
	next := make([]child, 0, together)
	flush := func() {
		prefetch(next)
		for _, c := range next {
			c.walk(append(prefix, c.name...), visit)
		}
		next = next[:0]
	}
	for name, c := range n.children {
		next = append(next, child{name: name, node: c})
		if len(next) == together {
			flush()
		}
	}
	flush()
}

// drain visits a subtree in the order of fsm.Import, until visit returns false. It releases the nodes on its way, because the
// state needs about as much memory again.
func (n *node) drain(path string, visit func(string, *node) bool) bool {
	if !visit(path, n) {
		return false
	}
	children := make([]child, 0, len(n.children))
	for name, c := range n.children {
		children = append(children, child{name: name, node: c})
	}
	n.children = nil
	sortChildren(children)
	for next := range slices.Chunk(children, together) {
		prefetch(next)
		for _, c := range next {
			if !c.drain(op.Join(path, c.name), visit) {
				return false
			}
		}
		clear(next)
	}
	return true
}

// sortChildren sorts by name. The rank of a child is the first eight bytes of its name after the prefix that all have in common.
// Comparing only names would read each one some twenty times.
func sortChildren(children []child) {
	if len(children) < 2 {
		return
	}
	common := children[0].name
	for _, c := range children {
		for !strings.HasPrefix(c.name, common) {
			common = common[:len(common)-1]
		}
	}
	for i, c := range children {
		var first [8]byte
		copy(first[:], c.name[len(common):])
		children[i].rank = binary.BigEndian.Uint64(first[:])
	}
	slices.SortFunc(children, func(a, b child) int {
		if a.rank != b.rank {
			return cmp.Compare(a.rank, b.rank)
		}
		return strings.Compare(a.name, b.name)
	})
}
