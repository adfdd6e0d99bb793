package tree

import "slices"

// page is a sorted, immutable list of keys.
type page[K, P any] interface {
	find(k K) (i int, ok bool) // number of keys below k, and whether k is in the page
	at(i int) K
	startsBelow(k K) bool
	each(from int, yield func(K) bool) bool // returns false if yield does
	insert(i int, k K) P
	remove(i int) P
	cut(i int) (P, P)
	join(right P) P
	fill() int // size in percent of the maximum for a leaf
}

// node is the root of a persistent B+tree that knows the number of its keys. The page of a leaf has keys of the tree.
// The page of an inner node has the bounds between its children: children[i] has the keys from keys[i-1] on and below
// keys[i].
//
// A split halves a node, but leaves the last leaf of the tree full, because checkpoints are loaded in order and
// sequence numbers ascend. (If this applied to every leaf that grows at its end, descending keys would get a leaf
// each.) If a deletion leaves a small node, it is joined with a neighbour, provided that both fit into one node. Keys
// are never moved from a larger neighbour: no guarantee needs a minimum size.
//
// The operations are functions, because Go would compile each method twice for each kind of Set,
// whether it is called or not.
type node[K any, P page[K, P]] struct {
	stamp    uint64
	n        int // keys of the tree, here and below
	keys     P
	children []*node[K, P]
}

const (
	maxChildren = 32
	// Size of an inner node's page, in leaves. Many long bounds would cost each search more than another level.
	innerPages = 4
	// A joined node is at most that full, so that the next insert doesn't split it again.
	joinPercent = 75
	// A leaf has room for this many keys, however long they are. Each leaf adds a copy of its first key to the inner nodes, so with
	// one key in a leaf, the tree would have all keys twice.
	minLeafKeys = 8
)

// edit returns the page of a leaf with a key at position i. found says that the page has the key already.
type edit[P any] func(p P, i int, found bool) P

// insert returns the tree with k, and whether k is new. none is an empty page. If write isn't nil, it puts k into the leaf, also if
// k isn't new.
func insert[K any, P page[K, P]](e *Epoch, root *node[K, P], none P, k K, write edit[P]) (*node[K, P], bool) {
	if root == nil {
		root = &node[K, P]{stamp: e.n, keys: none}
	}
	before := root.n
	left, right, bound := insertBelow(e, root, k, true, write)
	switch {
	case left == nil:
		return root, false
	case right != nil:
		children := []*node[K, P]{left, right}
		left = &node[K, P]{stamp: e.n, n: left.n + right.n, keys: none.insert(0, bound), children: children}
	}
	return left, left.n > before
}

// remove returns the tree without k, or nil if it would be empty, and whether k was in it.
func remove[K any, P page[K, P]](e *Epoch, root *node[K, P], k K) (*node[K, P], bool) {
	if root == nil {
		return nil, false
	}
	n := removeBelow(e, root, k)
	if n == nil {
		return root, false
	}
	if n.n == 0 {
		return nil, true
	}
	for len(n.children) == 1 {
		n = n.children[0]
	}
	return n, true
}

// insertBelow returns n with k, or nil if nothing changes. If n had to be split, it returns two nodes and the bound
// between them. last says that n is the last node of its level.
func insertBelow[K any, P page[K, P]](e *Epoch, n *node[K, P], k K, last bool, write edit[P]) (left, right *node[K, P], bound K) {
	if n.children == nil {
		return insertLeaf(e, n, k, last, write)
	}
	i := len(n.children) - 1
	if !last || !startsBelow(n.children[i], k) { // ascending keys need no search
		i = n.child(k)
	}
	before := n.children[i].n
	child, second, bound := insertBelow(e, n.children[i], k, last && i == len(n.children)-1, write)
	if child == nil {
		return nil, nil, bound
	}
	n = writable(e, n)
	n.n += child.n + second.len() - before
	n.children[i] = child
	if second == nil {
		return n, nil, bound
	}
	n.keys = n.keys.insert(i, bound)
	n.children = slices.Insert(n.children, i+1, second)
	if len(n.children) > maxChildren || (len(n.children) > 3 && n.keys.fill() > innerPages*100) {
		return splitInner(n)
	}
	return n, nil, bound
}

func insertLeaf[K any, P page[K, P]](e *Epoch, n *node[K, P], k K, last bool, write edit[P]) (left, right *node[K, P], bound K) {
	i, found := n.keys.find(k)
	if found && write == nil {
		return nil, nil, bound
	}
	n = writable(e, n)
	if write == nil {
		n.keys = n.keys.insert(i, k)
	} else {
		n.keys = write(n.keys, i, found)
	}
	if !found {
		n.n++
	}
	if n.n <= minLeafKeys || n.keys.fill() <= 100 {
		return n, nil, bound
	}
	at := n.n / 2
	if last && i == n.n-1 {
		at = n.n - 1
	}
	right = &node[K, P]{stamp: n.stamp, n: n.n - at}
	n.n = at
	n.keys, right.keys = n.keys.cut(at)
	return n, right, right.keys.at(0)
}

// splitInner halves n, which must be writable. The bound between the halves moves to the parent.
func splitInner[K any, P page[K, P]](n *node[K, P]) (left, right *node[K, P], bound K) {
	half := len(n.children) / 2
	low, high := n.keys.cut(half - 1)
	right = &node[K, P]{stamp: n.stamp, keys: high.remove(0), children: slices.Clone(n.children[half:])}
	for _, child := range right.children {
		right.n += child.n
	}
	n.n -= right.n
	n.keys, n.children = low, slices.Clone(n.children[:half])
	return n, right, high.at(0)
}

// removeBelow returns n without k, or nil if k isn't there. The result may be empty or have a single child.
func removeBelow[K any, P page[K, P]](e *Epoch, n *node[K, P], k K) *node[K, P] {
	if n.children == nil {
		i, ok := n.keys.find(k)
		if !ok {
			return nil
		}
		n = writable(e, n)
		n.n--
		n.keys = n.keys.remove(i)
		return n
	}
	i := n.child(k)
	child := removeBelow(e, n.children[i], k)
	if child == nil {
		return nil
	}
	n = writable(e, n)
	n.n--
	n.children[i] = child
	switch {
	case child.n == 0:
		dropChild(n, i)
	case i > 0 && fitTogether(n.children[i-1], child):
		joinChildren(e, n, i-1)
	case i+1 < len(n.children) && fitTogether(child, n.children[i+1]):
		joinChildren(e, n, i)
	}
	return n
}

// dropChild removes the empty child at i and its lower bound. The first child has none, so the next one takes over its
// range.
func dropChild[K any, P page[K, P]](n *node[K, P], i int) {
	if len(n.children) > 1 {
		n.keys = n.keys.remove(max(i-1, 0))
	}
	n.children = slices.Delete(n.children, i, i+1)
}

// fitTogether reports whether n and its right neighbour fit into one node with some space left.
func fitTogether[K any, P page[K, P]](n, right *node[K, P]) bool {
	fill := n.keys.fill() + right.keys.fill()
	if n.children == nil {
		return fill <= joinPercent || n.n+right.n <= minLeafKeys*joinPercent/100
	}
	return fill <= innerPages*joinPercent && len(n.children)+len(right.children) <= maxChildren*joinPercent/100
}

// joinChildren joins the children at i and i+1.
func joinChildren[K any, P page[K, P]](e *Epoch, n *node[K, P], i int) {
	left, right := writable(e, n.children[i]), n.children[i+1]
	if left.children != nil {
		left.keys = left.keys.insert(len(left.children)-1, n.keys.at(i))
		left.children = append(left.children, right.children...)
	}
	left.keys = left.keys.join(right.keys)
	left.n += right.n
	n.keys = n.keys.remove(i)
	n.children = slices.Delete(n.children, i+1, i+2)
	n.children[i] = left
}

// writable returns n if it belongs to the current epoch, otherwise a copy that does.
func writable[K any, P page[K, P]](e *Epoch, n *node[K, P]) *node[K, P] {
	if n.stamp == e.n {
		return n
	}
	return &node[K, P]{stamp: e.n, n: n.n, keys: n.keys, children: slices.Clone(n.children)}
}

// child returns the index of the child whose range includes k.
func (n *node[K, P]) child(k K) int {
	i, ok := n.keys.find(k)
	if ok {
		i++
	}
	return i
}

// startsBelow reports whether the lowest key is below k.
func startsBelow[K any, P page[K, P]](n *node[K, P], k K) bool {
	for n.children != nil {
		n = n.children[0]
	}
	return n.keys.startsBelow(k)
}

// len returns the number of keys. Like has, rankOf and ascend, it accepts nil for an empty tree.
func (n *node[K, P]) len() int {
	if n == nil {
		return 0
	}
	return n.n
}

func has[K any, P page[K, P]](n *node[K, P], k K) bool {
	if n == nil {
		return false
	}
	for n.children != nil {
		n = n.children[n.child(k)]
	}
	_, ok := n.keys.find(k)
	return ok
}

// rankOf returns the number of keys below k.
func rankOf[K any, P page[K, P]](n *node[K, P], k K) (rank int) {
	if n == nil {
		return 0
	}
	for n.children != nil {
		i := n.child(k)
		for _, child := range n.children[:i] {
			rank += child.n
		}
		n = n.children[i]
	}
	i, _ := n.keys.find(k)
	return rank + i
}

// keyAt returns the key at position i.
func keyAt[K any, P page[K, P]](n *node[K, P], i int) K {
	for n.children != nil {
		j := 0
		for ; i >= n.children[j].n; j++ {
			i -= n.children[j].n
		}
		n = n.children[j]
	}
	return n.keys.at(i)
}

// ascend yields the keys from k on, or only those after k.
func ascend[K any, P page[K, P]](n *node[K, P], k K, after bool, yield func(K) bool) bool {
	if n == nil {
		return true
	}
	if n.children == nil {
		i, ok := n.keys.find(k)
		if ok && after {
			i++
		}
		return n.keys.each(i, yield)
	}
	i := n.child(k)
	if !ascend(n.children[i], k, after, yield) {
		return false
	}
	for _, child := range n.children[i+1:] {
		if !allKeys(child, yield) {
			return false
		}
	}
	return true
}

func allKeys[K any, P page[K, P]](n *node[K, P], yield func(K) bool) bool {
	if n.children == nil {
		return n.keys.each(0, yield)
	}
	for _, child := range n.children {
		if !allKeys(child, yield) {
			return false
		}
	}
	return true
}
