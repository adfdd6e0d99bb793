package fsm

import (
	"strings"

	"github.com/coord-kv/coord/fsm/tree"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

// partialTree is the tree while its nodes are loaded from a checkpoint or an import: parents before children, and siblings in order.
// For each node, the caller runs these steps in this order, and endNodes after the last node:
//
//  1. advance completes the subtrees that end before the node, so that its parent is the last of the ancestors.
//  2. misplaced checks the node against that parent. It changes nothing, and a new rule for nodes goes there.
//  3. add puts the node into the table, or keeps it as the leaf until the next advance.
//
// The steps share the ancestors and the leaf. A packed node causes no allocation, so loading a large tree leaves little garbage.
type partialTree struct {
	ancestors []ancestor
	nodes     tree.TableBuilder[string, *node] // until the last node is loaded
	inTable   int                              // number of nodes in it
	unhashed  []*node
	nodeSum   sum
	path      []byte // buffer for the path of the record that is being read

	// A node that is to be packed waits as the leaf for the next node, which may be its child: /zookeeper and imported nodes can
	// have children although their counters are zero. Its path is empty if no node waits.
	leaf     borrowedNode
	leafText []byte // buffer for its path and data
}

// borrowedNode is a node whose path and data are in buffers that the next node overwrites. Whatever stays in the state needs a
// copy: string(path), or fields.with. stringOf(path) may only go to functions that keep nothing.
type borrowedNode struct {
	fields     node // has the lengths of path and data, but no text
	path, data []byte
}

func borrow(fields node, path, data []byte) borrowedNode {
	fields.setLengths(len(path), data)
	return borrowedNode{fields, path, data}
}

// owned returns the node with its own copy of the path and the data.
func (x *borrowedNode) owned() *node { return x.fields.with(stringOf(x.path), x.data) }

// ancestor is an ancestor of the node that was added last, or that node itself if it is in the table.
type ancestor struct {
	treeNode
	last  []byte            // name of its last child so far
	names tree.NamesBuilder // of its children
}

// node loads one record of a checkpoint.
func (l *loader) node(r *wire.Reader) {
	x := l.readNode(r)
	if r.Err() != nil {
		return
	}
	l.advance(&x)
	if why := l.misplaced(&x); why != "" {
		r.Fail("%q %s", x.path, why)
		return
	}
	l.add(&x)
}

func (l *loader) endNodes() {
	l.endLeaf("")
	l.ascend("")
	l.hashNodes()
	l.nodes.MoveTo(&l.m.nodes.table)
	l.jobs.Wait()
	l.m.sum.Add(l.nodeSum)
}

// advance makes the parent of x the last of the ancestors. If x has no parent in the tree, no ancestor remains.
func (l *loader) advance(x *borrowedNode) {
	// The root has no parent to ascend to. If it comes twice, the ancestors stay, and misplaced refuses it for that.
	if dir := op.Parent(stringOf(x.path)); dir != "" {
		l.endLeaf(dir)
		l.ascend(dir)
	}
}

// misplaced returns why x can't come next in the tree, or "". It judges checkpoints, and also imports from ZooKeeper.
func (l *loader) misplaced(x *borrowedNode) string {
	path, n := stringOf(x.path), &x.fields
	if path == op.Root {
		if len(l.ancestors) > 0 || n.kind != op.Persistent {
			return "is out of order"
		}
		return ""
	}
	switch {
	case !l.isPath(path):
		return "is not a path"
	case len(l.ancestors) == 0:
		return "has no parent"
	case l.parent().node.kind == op.Ephemeral:
		return "is the child of an ephemeral node"
	case op.Base(path) <= string(l.parent().last):
		return "is out of order"
	case n.numbered && !endsInNumber(path):
		return "has no number"
	case n.kind == op.Ephemeral && !l.m.Alive(n.extra().owner):
		return "belongs to no session"
	}
	return ""
}

// add adds a node that isn't misplaced.
func (l *loader) add(x *borrowedNode) {
	if !l.m.packs(stringOf(x.path), &x.fields, l.inTable) {
		l.addToTable(x.owned())
		return
	}
	l.leafText = append(append(l.leafText[:0], x.path...), x.data...)
	l.leaf = borrowedNode{fields: x.fields, path: l.leafText[:len(x.path)]}
	if x.data != nil { // null data differs from empty data
		l.leaf.data = l.leafText[len(x.path):]
	}
}

// endLeaf stores the waiting leaf, if there is one. next is the parent of the node that follows it.
func (l *loader) endLeaf(next string) {
	switch x := &l.leaf; {
	case len(x.path) == 0:
	case string(x.path) == next:
		l.addToTable(x.owned())
	default:
		l.addPacked(x)
	}
	l.leaf.path = nil
}

// addPacked stores a leaf in the names of its parent, which copy it.
func (l *loader) addPacked(x *borrowedNode) {
	path, n := stringOf(x.path), &x.fields
	l.m.tally(path, n)
	l.m.sum.Add(n.statHash(path))
	if !n.null {
		l.m.sum.Add(hashData(path, x.data))
	}
	l.linkChild(op.Base(path), stringOf(l.m.pack(n, x.data)))
	l.m.countPacked(l.parent().node.dir(), path, +1) // only now is the parent sure to have a dir
	if n.numbered {
		l.addToSequence(string(x.path), n)
	}
	l.addSize(n)
}

func (l *loader) addToTable(n *node) {
	path := n.Key()
	if n.kind != op.Persistent {
		path = strings.Clone(path) // or an index would keep the data in memory after it is replaced
	}
	if d := n.dir(); d != nil {
		d.bytes = int64(n.dataLen)
	}
	l.m.count(path, n)
	l.nodes.Add(n)
	l.inTable++
	l.unhashed = append(l.unhashed, n)
	if len(l.unhashed) == hashedTogether {
		l.hashNodes()
	}
	if n.kind == op.Ephemeral {
		l.m.addEphemeral(n.rare.owner, path)
	}
	if len(l.ancestors) > 0 {
		l.linkChild(op.Base(path), "")
		l.addToSequence(path, n)
	}
	l.ancestors = append(l.ancestors, ancestor{treeNode: treeNode{path, n}})
}

// parent returns the last of the ancestors.
func (l *loader) parent() *ancestor { return &l.ancestors[len(l.ancestors)-1] }

// linkChild adds copies of a name and its value to the last of the ancestors. value is empty unless the node is packed.
func (l *loader) linkChild(name, value string) {
	parent := l.parent()
	parent.last = append(parent.last[:0], name...)
	parent.names.Put(name, value)
	if parent.node.dir() == nil {
		parent.node = parent.node.clone()
		parent.node.newDir(l.m.version)
		l.nodes.Add(parent.node)
	}
	parent.node.dir().nameBytes += int64(len(name))
}

// addToSequence adds a linked child to the index of its parent's sequence nodes, if it is one.
func (l *loader) addToSequence(path string, n *node) {
	d := l.parent().node.dir()
	d.sequence = d.sequence.with(&l.m.epoch, path, n)
}

// addSize adds the size of a complete subtree to the last of the ancestors.
func (l *loader) addSize(n *node) {
	nodes, bytes := n.subtreeSize()
	d := l.parent().node.dir()
	d.nodes += nodes
	d.bytes += bytes
}

// ascend removes the ancestors below dir, which have all their children.
func (l *loader) ascend(dir string) {
	for len(l.ancestors) > 0 && l.parent().path != dir {
		a := l.parent()
		if len(a.last) > 0 {
			l.m.unschedule(a.path, a.node) // only an empty node can be reaped
			a.node.dir().names = a.names.Names()
		}
		l.ancestors = l.ancestors[:len(l.ancestors)-1]
		if len(l.ancestors) > 0 {
			l.addSize(a.node)
		}
	}
}

// isPath reports whether path is valid. If there are ancestors, the last one is its parent, which was checked before. Far from the
// limits on a path, only the name is left to check then. Checking long paths in full would be a third of the work.
func (l *loader) isPath(path string) bool {
	depth := len(l.ancestors)
	if depth < 2 || depth >= op.MaxDepth || len(path) > smallPathBytes {
		return l.m.isPath(path)
	}
	last := path[len(l.parent().path):]
	return last != "/" && op.CheckPath(last) == nil
}

// endsInNumber reports whether a name ends in the digits of a sequence number.
func endsInNumber(path string) bool {
	name := op.Base(path)
	return len(name) >= digits && strings.Trim(name[len(name)-digits:], "0123456789") == ""
}
