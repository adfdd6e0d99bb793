package fsm

import (
	"strings"

	"github.com/coord-kv/coord/fsm/tree"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

// partialTree is the tree while its nodes are loaded, parents before children and siblings in order. A packed node causes no
// allocation of its own, so loading a large tree leaves little garbage.
type partialTree struct {
	ancestors []ancestor
	nodes     tree.TableBuilder[string, *node] // until the last node is loaded
	inTable   int                              // number of nodes in it
	unhashed  []*node
	nodeSum   sum
	path      []byte // of the record that is being read

	// The latest node. One that is to be packed waits here for the next node, which may be its child: /zookeeper and imported nodes
	// can have children although their counters are zero.
	leaf     node
	leafText []byte
	waiting  bool
}

// ancestor is an ancestor of the node that was added last, or that node itself if it is in the table.
type ancestor struct {
	treeNode
	last  []byte            // name of its last child so far
	names tree.NamesBuilder // of its children
}

func (l *loader) node(r *wire.Reader) {
	path, fields := l.readNode(r)
	data := r.Bytes()
	if r.Err() != nil {
		return
	}
	if why := l.misplaced(path, &fields); why != "" {
		r.Fail("%q %s", path, why)
		return
	}
	l.addNode(path, &fields, data)
}

func (l *loader) endNodes() {
	l.endLeaf("")
	l.ascend("")
	l.hashNodes()
	l.nodes.MoveTo(&l.m.nodes.table)
	l.jobs.Wait()
	l.m.sum.Add(l.nodeSum)
}

// addNode adds a node that isn't misplaced. It keeps neither path nor data.
func (l *loader) addNode(path string, fields *node, data []byte) {
	if len(data) <= inlineHash {
		l.leaf = fields.in(&l.leafText, path, data)
		l.waiting = l.m.packs(&l.leaf, l.inTable)
	}
	if !l.waiting {
		l.addToTable(fields.with(path, data))
	}
}

// endLeaf adds the waiting node, if there is one. next is the parent of the node that follows it.
func (l *loader) endLeaf(next string) {
	if !l.waiting {
		return
	}
	l.waiting = false
	n, path := &l.leaf, l.leaf.Key()
	if path == next {
		l.addToTable(n.with(path, n.bytes()))
		return
	}
	l.m.count(path, n)
	l.m.nodes.packed++
	l.m.sum.Add(n.statHash(path))
	l.m.sum.Add(n.dataHash(path))
	l.linkChild(path, n, l.m.pack(n))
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
		l.linkChild(path, n, "")
	}
	l.ancestors = append(l.ancestors, ancestor{treeNode: treeNode{path, n}})
}

// parent returns the last of the ancestors.
func (l *loader) parent() *ancestor { return &l.ancestors[len(l.ancestors)-1] }

// linkChild adds a node to the last of the ancestors. value is empty unless the node is packed.
func (l *loader) linkChild(path string, n *node, value string) {
	parent, name := l.parent(), op.Base(path)
	parent.last = append(parent.last[:0], name...)
	parent.names.Put(name, value)
	if parent.node.dir() == nil {
		parent.node = parent.node.clone()
		parent.node.newDir(l.m.version)
		l.nodes.Add(parent.node)
	}
	parent.node.dir().sequence = parent.node.sequence().with(&l.m.epoch, path, n)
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

// misplaced returns why a node can't come next in the tree, or "". It makes the node's parent the last of the ancestors.
func (l *loader) misplaced(path string, n *node) string {
	if path == op.Root {
		if len(l.ancestors) > 0 || n.kind != op.Persistent {
			return "is out of order"
		}
		return ""
	}
	dir := op.Parent(path)
	l.endLeaf(dir)
	l.ascend(dir)
	switch {
	case !l.isPath(path, dir):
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

// isPath reports whether path is valid. If there are ancestors, the last one is dir, which was checked before. Far from the limits
// on a path, only the name is left to check then. Checking long paths in full would be a third of the work.
func (l *loader) isPath(path, dir string) bool {
	depth := len(l.ancestors)
	if depth < 2 || depth >= op.MaxDepth || len(path) > smallPathBytes {
		return l.m.isPath(path)
	}
	last := path[len(dir):]
	return last != "/" && op.CheckPath(last) == nil
}

// endsInNumber reports whether a name ends in the digits of a sequence number.
func endsInNumber(path string) bool {
	name := op.Base(path)
	return len(name) >= digits && strings.Trim(name[len(name)-digits:], "0123456789") == ""
}
