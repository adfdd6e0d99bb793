package fsm

import (
	"time"

	"github.com/coord-kv/coord/fsm/tree"
	"github.com/coord-kv/coord/op"
)

// node is a node of the tree. Once it is in the tree, only its dir may change; any other change replaces the node. Most
// nodes are leaves with an open ACL, and a million of them should fit into 256 MB. Fields that few nodes need are
// therefore in nodeExtra.
type node struct {
	czxid, mzxid op.Zxid
	ctime, mtime op.Time
	text         *byte      // the path, then the data; see layout.go
	rare         *nodeExtra // nil if it would be zero
	version      int32
	dataLen      uint32
	pathLen      uint16
	kind         op.NodeKind
	null         bool
	inline       bool
	numbered     bool // the state machine has appended a sequence number to the name
}

// nodeExtra has the fields that few nodes need. Like node, it is immutable.
type nodeExtra struct {
	acl      *op.ACLRef // nil for the open ACL
	dir      *dir       // nil if the node never had a child
	owner    op.SessionID
	ttl      uint64 // milliseconds; also of an ephemeral node that can outlive its session
	touched  uint64 // when a container was created, a delayed or implicit one lost a child, or the data of a TTL node was last changed (see clockOf); the claim of an ephemeral node
	aversion int32
	ownACL   bool // the node is that of a recipe, but a ZooKeeper client has set its ACL, which therefore covers nothing else
	delayed  bool // a ZooKeeper client has created the container; see containerDelay
	implicit bool // a recipe has created the container on its way; see implicit.go
	dataHash sum  // of data above inlineHash
}

// dir has the fields of a node that has or had children. It may be changed in place only in the version that created
// it.
type dir struct {
	stamp     uint64
	creates   uint64  // number of children ever created: the cversion that ZooKeeper stores, and the next sequence number
	pzxid     op.Zxid // of the last creation or deletion of a child
	names     tree.Names
	nameBytes int64          // sum of the lengths of names
	packed    int            // number of names that have a packed node
	nodes     int64          // number of nodes in the subtree, including this one
	bytes     int64          // size of their data
	sequence  *sequenceNodes // nil if there are none
}

var (
	noExtra = new(nodeExtra)
	openACL = &op.ACLRef{List: op.OpenACL}
)

// extra returns n.rare for reading, or zero values.
func (n *node) extra() *nodeExtra {
	if n.rare == nil {
		return noExtra
	}
	return n.rare
}

func (n *node) acl() *op.ACLRef {
	if acl := n.extra().acl; acl != nil {
		return acl
	}
	return openACL
}

func (n *node) dir() *dir { return n.extra().dir }

func (n *node) sequence() *sequenceNodes {
	if d := n.dir(); d != nil {
		return d.sequence
	}
	return nil
}

func (n *node) children() int {
	if d := n.dir(); d != nil {
		return d.names.Len()
	}
	return 0
}

// creates returns the number of children that were ever created.
func (n *node) creates() uint64 {
	if d := n.dir(); d != nil {
		return d.creates
	}
	return 0
}

func (n *node) pzxid() op.Zxid {
	if d := n.dir(); d != nil {
		return d.pzxid
	}
	return n.czxid
}

// subtreeSize returns the number of nodes in the subtree and the size of their data.
func (n *node) subtreeSize() (nodes, bytes int64) {
	if d := n.dir(); d != nil {
		return d.nodes, d.bytes
	}
	return 1, int64(n.dataLen)
}

func (n *node) stat() *op.Stat {
	s := new(op.Stat)
	n.describe(s)
	return s
}

func (n *node) describe(s *op.Stat) {
	x := n.extra()
	children := n.children()
	*s = op.Stat{
		Czxid: n.czxid, Mzxid: n.mzxid, Pzxid: n.pzxid(), Ctime: n.ctime, Mtime: n.mtime,
		// Clients see creations plus deletions, as in ZooKeeper. The deletions are the creations minus the children.
		Version: n.version, Cversion: int32(2*n.creates() - uint64(children)), Aversion: x.aversion,
		EphemeralOwner: x.owner, DataLength: int32(n.dataLen), NumChildren: int32(children), Kind: n.kind,
		TTL: time.Duration(x.ttl) * time.Millisecond,
	}
}

// nextVersion returns the version after v. It skips -1, which means "any" in conditions.
func nextVersion(v int32) int32 {
	v++
	if v == op.AnyVersion {
		v++
	}
	return v
}
