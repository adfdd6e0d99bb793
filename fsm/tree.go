package fsm

import (
	"iter"
	"strings"

	"github.com/coord-kv/coord/fsm/tree"
	"github.com/coord-kv/coord/op"
)

// The functions in this file change the tree. Their callers have checked that the change is allowed.

// treeNode is a node with its path.
type treeNode struct {
	path string
	node *node
}

// add creates a node whose parent exists. The parent's counter skips the given number of sequence numbers.
func (m *machine) add(path string, n *node, skipped uint64) {
	m.insert(path, n)
	m.linkChild(path, n, 1+skipped)
	m.addPrefixSize(path, 1, int64(n.dataLen))
	if n.kind == op.Ephemeral {
		m.addEphemeral(n.rare.owner, path)
	}
	m.emit(op.Created, path, n)
	m.remember(op.Created, n)
	m.lockNodeCreated(path, n)
}

// deleteSubtree deletes the nodes of a subtree, which are listed with children before parents.
func (m *machine) deleteSubtree(all []treeNode) {
	top := all[len(all)-1]
	for _, p := range all {
		m.lockNodeDeleted(p.path, p.node)
		quota, hadQuota := m.quotas.Get(p.path)
		m.erase(p.path, p.node)
		m.addPrefixSize(p.path, -1, -int64(p.node.dataLen))
		if p.node.kind == op.Ephemeral {
			m.removeEphemeral(p.node.rare.owner, p.path)
		}
		m.emit(op.Deleted, p.path, p.node)
		r := m.remember(op.Deleted, p.node)
		if r != nil && hadQuota {
			r.Quota = new(quota)
		}
	}
	// Only the top has a parent that stays. It still has the size of the whole subtree, which unlinkChild subtracts.
	m.unlinkChild(top.path, top.node)
	m.grantNext(top.path, top.node)
}

// insert adds a node to the counts and the digest, and linkChild then stores it. erase deletes its record, with the quota and the
// term of the node.
func (m *machine) insert(path string, n *node) {
	m.count(path, n)
	m.sum.Add(n.statHash(path))
	m.sum.Add(n.dataHash(path))
}

func (m *machine) count(path string, n *node) {
	n.cacheHash(path)
	m.schedule(path, n)
	m.indexQueue(path, n.czxid, true)
	m.tally(path, n)
}

// tally adds a node to the totals. The node needn't have its text.
func (m *machine) tally(path string, n *node) {
	m.kinds[n.kind]++
	m.dataBytes += int64(n.dataLen)
	m.pathBytes += int64(n.pathLen)
	m.nodeMemory += n.memory(path)
}

func (m *machine) erase(path string, n *node) {
	m.deleteNode(path)
	m.removeFromDigest(path, n)
	m.sum.Sub(n.dataHash(path))
	m.indexQueue(path, n.czxid, false)
	m.kinds[n.kind]--
	m.dataBytes -= int64(n.dataLen)
	m.pathBytes -= int64(len(path))
	m.replacedMemory += n.memory(path)
	m.release(n.acl())
	m.dropQuota(path)
	m.dropTerm(path)
}

// swap replaces old by n. The caller updates the hashes of their data.
func (m *machine) swap(path string, old, n *node) {
	n.cacheHash(path)
	m.removeFromDigest(path, old)
	m.replaceNode(n)
	m.addToDigest(path, n)
	m.replacedMemory += old.memory(path)
}

// linkChild stores a new node, and adds it to its parent. creates is the number by which it raises the parent's count of created children.
func (m *machine) linkChild(path string, n *node, creates uint64) {
	dir := op.Parent(path)
	p, d := m.mutableDir(dir)
	m.removeFromDigest(dir, p)
	d.creates += creates
	d.pzxid = m.zxid
	m.storeNode(d, n)
	d.nameBytes += int64(len(op.Base(path)))
	d.sequence = d.sequence.with(&m.epoch, path, n)
	m.addToDigest(dir, p)
	nodes, bytes := n.subtreeSize()
	m.addSize(dir, nodes, bytes)
}

// unlinkChild removes a node, whose record is already deleted, from its parent.
func (m *machine) unlinkChild(path string, n *node) {
	dir := op.Parent(path)
	p, d := m.mutableDir(dir)
	m.removeFromDigest(dir, p)
	d.pzxid = m.zxid
	switch { // rare is as new as d
	case p.rare.delayed:
		p.rare.touched = m.age
	case p.rare.implicit && n.endsUse(path):
		p.rare.touched = m.calendar.at(m.age)
	}
	d.names, _ = d.names.Delete(&m.epoch, op.Base(path))
	d.nameBytes -= int64(len(op.Base(path)))
	d.sequence = d.sequence.without(&m.epoch, path, n)
	m.addToDigest(dir, p)
	nodes, bytes := n.subtreeSize()
	m.addSize(dir, -nodes, -bytes)
}

// removeFromDigest removes a node's stat from the digest, the reap index and the count of memory. Call it before the stat
// changes, and addToDigest afterwards.
func (m *machine) removeFromDigest(path string, n *node) {
	m.sum.Sub(n.statHash(path))
	m.unschedule(path, n)
	m.nodeMemory -= n.memory(path)
}

func (m *machine) addToDigest(path string, n *node) {
	m.sum.Add(n.statHash(path))
	m.schedule(path, n)
	m.nodeMemory += n.memory(path)
}

// mutableDir returns the existing node at path, and its dir, which can be changed in place.
func (m *machine) mutableDir(path string) (*node, *dir) {
	n, _ := m.nodes.Get(path)
	if d := n.dir(); d != nil && d.stamp == m.version {
		return n, d
	}
	// A view may have this node and its dir. Both are copied once in each version, and then changed in place.
	n = n.clone()
	d := n.newDir(m.version)
	m.replaceNode(n)
	return n, d
}

// newDir gives n a new dir or a copy of its old one, with this version. n must not be in the tree yet.
func (n *node) newDir(version uint64) *dir {
	r := n.mutableExtra()
	d := &dir{stamp: version, pzxid: n.czxid, nodes: 1, bytes: int64(n.dataLen)}
	if r.dir != nil {
		*d = *r.dir
		d.stamp = version
	}
	r.dir = d
	return d
}

// addSize adds to the subtree sizes of the node at path and all its ancestors. It skips a leaf, which has no stored
// size.
func (m *machine) addSize(path string, nodes, bytes int64) {
	if nodes == 0 && bytes == 0 {
		return
	}
	for ; path != ""; path = op.Parent(path) {
		n, ok := m.nodes.table.Get(path)
		if !ok { // a packed leaf
			continue
		}
		d := n.dir()
		switch {
		case d == nil:
			continue
		case d.stamp != m.version:
			_, d = m.mutableDir(path)
		}
		d.nodes += nodes
		d.bytes += bytes
	}
}

// parentOf returns the path of the parent like ZooKeeper, also for paths that may be invalid: everything before the
// last slash. It returns false if there is no slash, or a NUL.
func parentOf(path string) (dir string, ok bool) {
	slash := strings.LastIndexByte(path, '/')
	switch {
	case slash < 0 || strings.IndexByte(path, 0) >= 0:
		return "", false
	case slash == 0:
		return op.Root, true
	}
	return path[:slash], true
}

// undeletable reports whether the node at path can't be deleted.
func undeletable(path string) bool {
	switch path {
	case op.Root, "/zookeeper", "/zookeeper/config", "/zookeeper/quota":
		return true
	}
	return false
}

// postorder yields the subtree of n, which is at path: children before parents, siblings in order. preorder calls yield
// for parents before children, until yield returns false.
func (s *state) postorder(path string, n *node) iter.Seq[treeNode] {
	return func(yield func(treeNode) bool) { s.walk(path, n, func(treeNode) bool { return true }, yield) }
}

func (s *state) preorder(path string, n *node, yield func(treeNode) bool) {
	s.walk(path, n, yield, func(treeNode) bool { return true })
}

func (s *state) walk(path string, n *node, before, after func(treeNode) bool) bool {
	if !before(treeNode{path, n}) {
		return false
	}
	return (n.children() == 0 || s.walkChildren(path, n.dir().names, before, after)) && after(treeNode{path, n})
}

func (s *state) walkChildren(dir string, names tree.Names, before, after func(treeNode) bool) bool {
	for name, value := range names.All() {
		path := op.Join(dir, name)
		var n *node
		if value != "" {
			n = s.nodes.unpack(path, value)
		} else {
			n, _ = s.nodes.table.Get(path)
		}
		if !s.walk(path, n, before, after) {
			return false
		}
	}
	return true
}
