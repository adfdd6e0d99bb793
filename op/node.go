package op

import (
	"strconv"
	"time"
)

// Zxid numbers the decisions of the state machine. It has 63 bits and grows by one for every write request that is
// decided, also for a rejected one, as in ZooKeeper. In JSON it is a decimal string, because JavaScript loses precision
// above 2^53.
type Zxid uint64

// SessionID identifies a session or lease. It is the zxid that opened the session, so it is never reused. Its text form
// is "s-" and lower-case hexadecimal.
type SessionID uint64

// Time is a reading of a wall clock, usually the leader's, in milliseconds since 1970 UTC.
type Time int64

// NodeKind says when coord deletes a node by itself.
type NodeKind uint8

const (
	Persistent NodeKind = iota // never
	Ephemeral                  // when the session that created it ends; can't have children; see also Create.Lingering
	Container                  // when its last child has been deleted
	TTL                        // when it has no children and hasn't been changed for its time to live
	numNodeKinds
)

// String returns "persistent", "ephemeral", "container" or "ttl".
func (k NodeKind) String() string {
	if k < numNodeKinds {
		return [...]string{"persistent", "ephemeral", "container", "ttl"}[k]
	}
	return "kind_" + strconv.Itoa(int(k))
}

// Stat has ZooKeeper's eleven fields, the kind and the TTL. Versions start at 0 and wrap around after 32 bits, without
// -1, which means "any" in conditions.
type Stat struct {
	Czxid          Zxid      // of the creation
	Mzxid          Zxid      // of the last change of the data
	Pzxid          Zxid      // of the last creation or deletion of a child; Czxid if there was none
	Ctime          Time      // of the creation
	Mtime          Time      // of the last change of the data
	Version        int32     // number of changes of the data
	Cversion       int32     // number of creations and deletions of children
	Aversion       int32     // number of changes of the ACL
	EphemeralOwner SessionID // 0 unless ephemeral
	DataLength     int32     // bytes; 0 for null data too
	NumChildren    int32
	Kind           NodeKind
	TTL            time.Duration // of a TTL node, or of an ephemeral node that can become one; in whole milliseconds
}

// ETag returns "mzxid.version". It identifies one state of the node at this path, also after the node was deleted and
// created again, which the version alone doesn't.
func (s *Stat) ETag() string {
	return string(s.AppendETag(make([]byte, 0, 32)))
}

// AppendETag appends the ETag to b.
func (s *Stat) AppendETag(b []byte) []byte {
	b = append(strconv.AppendUint(b, uint64(s.Mzxid), 10), '.')
	return strconv.AppendInt(b, int64(s.Version), 10)
}

// Perm is a set of permissions.
type Perm uint8

// The permissions, with ZooKeeper's numbers.
const (
	Read    Perm = 1 << iota // read data, stat and children
	Write                    // set the data
	Make                     // create children (ZooKeeper's CREATE)
	Remove                   // delete children (ZooKeeper's DELETE)
	Admin                    // set the ACL and quota
	AllPerm = Read | Write | Make | Remove | Admin
)

// String returns the letters and order of ZooKeeper's shell: "cdrwa" for all permissions.
func (p Perm) String() string {
	s := ""
	for i, perm := range [...]Perm{Make, Remove, Read, Write, Admin} {
		if p&perm != 0 {
			s += "cdrwa"[i : i+1]
		}
	}
	return s
}

// Identity is an identity that a caller has proven under a scheme: ("digest", "ann:hash"), ("ip", "10.0.0.5"),
// ("super", ""), ...
type Identity struct{ Scheme, ID string }

// Super is the identity that may do everything.
var Super = Identity{Scheme: "super"}

// Issued reports whether an operator has given out the identity: an account, a certificate, or Super. Anybody can make up
// a digest identity.
func (id Identity) Issued() bool { return id.Scheme == "user" || id.Scheme == "x509" || id == Super }

// ACL grants permissions to an identity: world:anyone, auth (the creator's identities), user:account,
// x509:subject, sasl:name, digest:user:hash or ip:addr[/bits].
type ACL struct {
	Perms      Perm
	Scheme, ID string
}

// OpenACL grants everything to everyone. It is the default for a new node.
var OpenACL = []ACL{{Perms: AllPerm, Scheme: "world", ID: "anyone"}}

// Node is a node in the result of a read.
type Node struct {
	Path string
	Data []byte // nil for null, which differs from empty data
	Stat Stat
}

// Unreadable reports whether a listing with stats has only the path of the node, because the caller may not read it.
// /zookeeper/quota is the only node whose real stat can be zero.
func (n *Node) Unreadable() bool { return n.Stat == Stat{} && n.Path != "/zookeeper/quota" }

// Quota limits the subtree of a node, including the node. A limit of 0 means no limit. Exceeding a soft limit is only
// reported; writes that exceed a hard limit are rejected.
type Quota struct {
	SoftCount, HardCount int64 // nodes
	SoftBytes, HardBytes int64 // bytes of data
}
