package fsm

import (
	"iter"
	"slices"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

// acl is an entry in the table of ACLs, which nodes with the same ACL share. A number is never reused for another ACL,
// so old events that contain it stay valid. The open ACL has number 0 and isn't in the table.
type acl struct {
	ref  *op.ACLRef
	refs int64 // number of nodes that have it; derived
}

// checkACL checks the ACL of a request. It checks the length first, because resolving takes quadratic time.
func (m *machine) checkACL(list []op.ACL, auth []op.Identity) *op.Error {
	have := int64(len(list))
	if have <= m.limits.ACLEntries {
		resolved, ok := resolveACL(list, auth)
		if !ok || !m.knowsACL(list) {
			return &op.Error{Code: op.InvalidACL}
		}
		have = int64(len(resolved))
	}
	if have > m.limits.ACLEntries {
		return &op.Error{Code: op.TooLarge, Limit: m.limits.ACLEntries, Have: have}
	}
	return nil
}

// resolveACL is op.ResolveACL without garbage for the open ACL, which ZooKeeper's clients spell out in each create.
func resolveACL(list []op.ACL, auth []op.Identity) ([]op.ACL, bool) {
	if slices.Equal(list, op.OpenACL) {
		return op.OpenACL, true
	}
	return op.ResolveACL(list, auth)
}

// WithACL yields the path and the ACL of each node whose own ACL isn't the open one, and satisfies match. It walks the
// tree only if there is such a node. The ACLs must not be changed.
func (s *state) WithACL(match func([]op.ACL) bool) iter.Seq2[string, []op.ACL] {
	return func(yield func(string, []op.ACL) bool) {
		matching := map[uint64]bool{}
		for id, a := range s.nodes.acls.Snapshot().All() {
			if match(a.ref.List) {
				matching[id] = true
			}
		}
		if root, _ := s.nodes.Get(op.Root); len(matching) > 0 {
			s.preorder(op.Root, root, func(p treeNode) bool { return !matching[p.node.acl().ID] || yield(p.path, p.node.acl().List) })
		}
	}
}

// intern returns the shared copy of an ACL, and counts one more node that has it.
func (m *machine) intern(list []op.ACL) *op.ACLRef {
	if slices.Equal(list, op.OpenACL) {
		return openACL
	}
	id, ok := m.aclNumbers.Get(string(op.AppendACL(nil, list)))
	if !ok {
		m.lastACL++
		id = m.lastACL
		// A copy, because the caller may reuse the batch.
		m.putACLRef(&op.ACLRef{ID: id, List: slices.Clone(list)})
	}
	return m.retain(id)
}

// retain counts one more node that has the ACL, and returns it.
func (m *machine) retain(id uint64) *op.ACLRef {
	a, _ := m.nodes.acls.Get(id)
	a.refs++
	m.nodes.acls.Set(id, a)
	return a.ref
}

// release counts one node less, and deletes an ACL that no node has.
func (m *machine) release(ref *op.ACLRef) {
	if ref == openACL {
		return
	}
	a, _ := m.nodes.acls.Get(ref.ID)
	a.refs--
	if a.refs > 0 {
		m.nodes.acls.Set(ref.ID, a)
		return
	}
	m.nodes.acls.Delete(ref.ID)
	m.aclNumbers.Delete(string(op.AppendACL(nil, ref.List)))
	m.textBytes -= aclBytes(ref)
	m.sum.Sub(hash(tagACL, appendACL(nil, ref)))
}

func (m *machine) putACLRef(ref *op.ACLRef) {
	m.nodes.acls.Set(ref.ID, acl{ref: ref})
	m.aclNumbers.Set(string(op.AppendACL(nil, ref.List)), ref.ID)
	m.textBytes += aclBytes(ref)
	m.sum.Add(hash(tagACL, appendACL(nil, ref)))
}

func appendACL(b []byte, ref *op.ACLRef) []byte { return op.AppendACL(wire.Uint(b, ref.ID), ref.List) }

// aclBytes returns the memory that an ACL uses. It is stored twice.
func aclBytes(ref *op.ACLRef) (n int64) {
	for _, a := range ref.List {
		n += 2 * int64(len(a.Scheme)+len(a.ID)+entryBytes)
	}
	return n
}

// entryBytes is the size of an ACL entry without its strings.
const entryBytes = 24
