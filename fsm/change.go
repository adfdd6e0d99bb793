package fsm

import (
	"cmp"

	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

// set replaces a node's data. Order of checks: path, existence, permission, size, quota, version.
func (m *machine) set(c *caller, x *op.Set) op.Result {
	n, err := m.valid(x.Path, c.auth, op.Write)
	if err == nil {
		err = m.checkData(x.Data)
	}
	if err == nil {
		err = m.checkGrowth(c, x.Path, n, x.Data)
	}
	if err == nil {
		err = m.checkCond(x.Path, n, x.If, c.auth)
	}
	if err == nil {
		n, err = m.overwrite(x.Path, m.makePersistent(x.Path, n), x.Data)
	}
	if err != nil {
		return failed(err, x.Path)
	}
	if c.claims(n) {
		m.setClaim(x.Path, n, c.claim)
	}
	return op.Result{Stat: m.resultStat(n)}
}

// checkCond checks a condition. The error includes the node's stat only if the caller may read the node.
func (s *state) checkCond(path string, n *node, c op.Cond, auth []op.Identity) *op.Error {
	code := op.BadVersion
	switch {
	case c.Absent:
		code = op.NodeExists
	case c.Version != op.AnyVersion && c.Version != n.version, c.Mzxid != 0 && n.mzxid > c.Mzxid:
	case c.Version != op.AnyVersion && n.mzxid < c.Mzxid && s.stateVersion >= stateversion.ExactETags:
		// The ETag is of another node, or of a history that a restore has lost.
	default:
		return nil
	}
	err := &op.Error{Code: code}
	if s.May(path, auth, op.Read) {
		err.Stat = n.stat()
	}
	return err
}

// checkGrowth returns an error if the quota has no room for new data of n, which is at path.
func (m *machine) checkGrowth(c *caller, path string, n *node, data []byte) *op.Error {
	grown := int64(len(data)) - int64(n.dataLen)
	if err := m.checkQuota(c, path, 0, grown); err != nil {
		return err
	}
	return m.checkPrefixQuotas(c, path, 0, grown)
}

func (m *machine) putData(path string, old *node, data []byte) (*node, *op.Error) {
	if err := m.checkBudget(1, eventBytes(path)); err != nil {
		return nil, err
	}
	// A new node, because views may have the old one. with also copies data, which belongs to the batch.
	n := old.clone().with(path, data)
	n.mzxid = m.zxid
	n.mtime = m.wall
	n.version = nextVersion(n.version)
	if n.kind == op.TTL {
		n.rare.touched = m.clockOf(n.kind, path)
	}
	m.swap(path, old, n)
	m.sum.Sub(old.dataHash(path))
	m.sum.Add(n.dataHash(path))
	grown := int64(n.dataLen) - int64(old.dataLen)
	m.dataBytes += grown
	m.addSize(path, 0, grown)
	m.addPrefixSize(path, 0, grown)
	m.emit(op.Changed, path, n)
	m.remember(op.Changed, old)
	return n, nil
}

// setACL replaces a node's ACL. Order of checks: path, ACL, existence, permission, version.
func (m *machine) setACL(c *caller, x *op.SetACL) op.Result {
	if !m.isPath(x.Path) {
		return fail(op.BadPath, x.Path)
	}
	err := m.checkACL(x.ACL, c.auth)
	var n *node
	if err == nil {
		n, err = m.node(x.Path, c.auth, op.Admin)
	}
	if err == nil && x.Version != op.AnyVersion && x.Version != n.extra().aversion {
		err = &op.Error{Code: op.BadVersion}
		if m.May(x.Path, c.auth, op.Read) {
			err.Stat = n.stat()
		}
	}
	if err == nil {
		err = m.checkKeyACL(c, x.Path, x.ACL)
	}
	if err == nil {
		err = m.checkBudget(1, eventBytes(x.Path))
	}
	if err != nil {
		return failed(err, x.Path)
	}
	n = m.putACL(c, x, m.makePersistent(x.Path, n))
	return op.Result{Stat: n.stat()}
}

func (m *machine) putACL(c *caller, x *op.SetACL, old *node) *node {
	list, _ := op.ResolveACL(x.ACL, c.auth)
	before := m.aclOf(x.Path, old)
	n := old.clone()
	r := n.mutableExtra()
	r.acl, r.aversion = m.intern(list), nextVersion(r.aversion)
	// An ACL that covers keeps doing so. Otherwise, repeating a setAcl in ZooKeeper's shell would open the nodes below.
	restricts := r.acl != openACL && m.isRecipe(x.Path)
	r.ownACL = restricts && (c.asZooKeeper[x.Path].ACL || (c.zooKeeper && old.coveringACL() == openACL))
	if n.kind == op.Container && restricts && !r.ownACL {
		// A container is deleted when it is empty, so a lock would lose its ACL as soon as it is free.
		n.kind = op.Persistent
		r.touched = 0
		r.delayed = false
		m.kinds[old.kind]--
		m.kinds[n.kind]++
	}
	// The new ACL was interned before the old one is released, so setting the same ACL again keeps its number.
	m.swap(x.Path, old, n)
	m.release(old.acl())
	m.emit(op.ACLChanged, x.Path, n)
	m.done.Events[len(m.done.Events)-1].OldACL = before
	m.remember(op.ACLChanged, old)
	return n
}

// delete deletes a node, and with Recursive everything below it. Order of checks: path, rules, the parent's existence and
// permission, existence, version, children.
func (m *machine) delete(c *caller, x *op.Delete) op.Result {
	dir, ok := parentOf(x.Path)
	if !ok || undeletable(x.Path) {
		return fail(op.BadPath, x.Path)
	}
	parent, ok := m.nodes.Get(dir)
	n, exists := m.nodes.Get(x.Path)
	own := exists && m.ownsEphemeral(c, n)
	switch {
	case own:
	case !m.access.Allows(x.Path, c.auth, op.Remove), !m.recipePermits(dir, x.Path, c.auth, op.Remove):
		return fail(op.Denied, x.Path)
	case !ok:
		return fail(op.NoNode, dir)
	case !m.permits(dir, parent, c.auth, op.Remove):
		return fail(op.Denied, dir)
	case !exists:
		return fail(op.NoNode, x.Path)
	}
	err := m.checkCond(x.Path, n, x.If, c.auth)
	// Another request of the session has taken the node over; see claim.go.
	if err == nil && c.claims(n) && n.claim() != c.claim {
		err = &op.Error{Code: op.Superseded}
	}
	if err == nil && !x.Recursive && n.children() > 0 {
		err = &op.Error{Code: op.NotEmpty}
	}
	var nodes []treeNode
	switch {
	case err != nil:
	case own:
		nodes, err = []treeNode{{x.Path, n}}, m.checkBudget(1, eventBytes(x.Path))
	default:
		nodes, err = m.deletableSubtree(x.Path, n, c.auth)
	}
	if err != nil {
		return failed(err, x.Path)
	}
	// Nothing has changed up to here. Outside a transaction there is no undoing, so no check may follow.
	m.endReason = c.deleteReason(n)
	m.deleteSubtree(nodes)
	return op.Result{Count: int64(len(nodes))}
}

// deletableSubtree lists the subtree of n, which is at path, children before parents. It returns an error if the caller
// may not delete all of it.
func (m *machine) deletableSubtree(path string, n *node, auth []op.Identity) (all []treeNode, err *op.Error) {
	nodes, _ := n.subtreeSize()
	// A lower bound, which refuses a huge subtree without walking it.
	if err := m.checkBudget(nodes, nodes*eventBytes(path)); err != nil {
		return nil, err
	}
	var bytes int64
	for p := range m.postorder(path, n) {
		if !m.access.Allows(p.path, auth, op.Remove) || !m.recipePermits(op.Parent(p.path), p.path, auth, op.Remove) {
			return nil, &op.Error{Code: op.Denied} // without the path, which the caller may have no right to see
		}
		if _, ok := m.quotas.Get(p.path); ok && m.fixesQuota(p.path, auth) {
			return nil, &op.Error{Code: op.Denied, Path: p.path}
		}
		if p.node.children() > 0 && !m.permits(p.path, p.node, auth, op.Remove) {
			return nil, &op.Error{Code: op.Denied, Path: cmp.Or(m.recipeOf(p.path), p.path)}
		}
		all = append(all, p)
		bytes += eventBytes(p.path)
	}
	return all, m.checkBudget(nodes, bytes)
}
