package fsm

import (
	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/op"
)

// This file counts the memory that a state takes, for the limit max-data. TestSizeIsRealMemory compares the count with the heap.
//
// The count depends on which nodes are packed, so members may differ in it, and no result may depend on it.

// Size returns the memory that the state takes, in constant time.
func (s *state) Size() int64 {
	a := s.access
	others := s.quotas.Len() + s.prefixSizes.Len() + s.terms.Len() +
		a.accounts.Len() + a.owners.Len() + a.rules.Len() + a.grants.Len() + a.prefixes.Len()
	records := sessionBytes*int64(s.sessions.Len()) + aclRecordBytes*int64(s.nodes.acls.Len()) + otherBytes*int64(others)
	// The counts of responses and texts have no allowance for the allocator.
	return s.nodeMemory + records + (s.answerBytes+s.textBytes)*5/4
}

// ReplacedSize implements State. An old View keeps at most as much of its own as this has grown
// since.
func (s *state) ReplacedSize() int64 { return s.replacedMemory }

// The memory of a record without its strings, including its part of the tables and indexes.
const (
	tableNodeBytes  = 100
	packedNodeBytes = 32
	extraBytes      = 80  // a nodeExtra
	dirBytes        = 144 // a dir, and the first leaf of its names
	indexEntryBytes = 48  // in a tree.Set whose leaves are two thirds full
	sessionBytes    = 512 // also in the leader's tracker
	aclRecordBytes  = 128
	otherBytes      = 192 // a quota, a term, an account, a token, a rule, or an entry of a rule
)

// memory returns what the node takes in the table, with its entries in all indexes. It reads only fields that a checkpoint has, so
// a node counts the same when it is removed as when it was added.
func (n *node) memory(path string) int64 {
	bytes := tableNodeBytes + allocated(len(path)+int(n.dataLen)) + inNames(op.Base(path))
	plain := n.kind == op.Persistent && n.acl() == openACL && n.dataLen <= inlineHash
	switch {
	case n.creates() > 0:
		bytes += extraBytes + dirBytes
	case !plain:
		bytes += extraBytes
	}
	indexed := indexEntryBytes + allocated(len(path))
	switch {
	case n.kind == op.Ephemeral:
		bytes += inNames(path) // in its session
	case n.kind != op.Persistent:
		bytes += indexed // among the nodes to reap, whenever it is empty
	}
	switch {
	case n.numbered && n.kind == op.Persistent:
		bytes += 2*indexEntryBytes + allocated(len(op.Base(path)))
	case n.numbered:
		bytes += indexEntryBytes + indexed
	}
	if op.Within(path, queuenode.Dir) {
		bytes += indexed
	}
	return bytes
}

// countPacked records that the node at path is now packed (+1), or no longer is (-1). parent must be mutable.
//
// A packed node still counts for its whole path, which it may have again in memory after a restart.
func (m *machine) countPacked(parent *dir, path string, by int) {
	saved := tableNodeBytes + min(int64(len(path))-packedNodeBytes, inNames(op.Base(path)))
	parent.packed += by
	m.nodes.packed += by
	m.nodeMemory -= int64(by) * saved
}

// allocated returns what an allocation of n bytes takes. Go rounds small ones up to a size class, and large ones to pages.
func allocated(n int) int64 {
	const largestClass, page = 32 << 10, 8 << 10
	if n > largestClass {
		return int64(n+page-1) / page * page
	}
	return int64(n + n/16)
}

// inNames returns what a name takes in a tree.Names. About every fifth name is a bound between two leaves too.
func inNames(name string) int64 {
	const ofLeaf = 8 // its part of the leaf's header
	return ofLeaf + int64(len(name))*21/16
}
