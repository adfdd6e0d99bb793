package zkmove

import (
	"bytes"
	"strings"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// tree is ZooKeeper's state, as it stores it.
type tree struct {
	root     *node
	sessions map[int64]int32    // timeouts in milliseconds, by id
	owned    map[int64][]string // paths that a session has had; some may be gone, or belong to another one
	acls     []*op.ACLRef
	aclIndex map[string]int32 // by encoding
	names    strings.Builder  // the latest block of names
	zxid     int64            // of the last change that is certainly applied
	unfit    contradictions
	digest   *uint64 // what ZooKeeper has computed at zxid; nil if that is unknown
}

// node has 96 bytes. Its name is the key in its parent.
type node struct {
	data                       []byte
	children                   map[string]*node
	czxid, mzxid, pzxid        int64
	ctime, mtime               int64
	owner                      int64 // a session, or says that this is a container or TTL node
	version, creates, aversion int32
	acl                        int32 // index in tree.acls, or unknownACL
}

const (
	openACL    = 0
	unknownACL = -1

	containerOwner = jute.ContainerOwner
	ttlOwner       = jute.TTLOwner
	ttlBits        = jute.MaxTTL

	configPath = "/zookeeper/config"
)

// newTree returns the state of a new ZooKeeper, without the nodes that addBuiltIn adds.
func newTree() *tree {
	t := &tree{sessions: map[int64]int32{}, owned: map[int64][]string{}, aclIndex: map[string]int32{}, root: &node{data: []byte{}}}
	t.internACL(op.OpenACL)
	return t
}

// addBuiltIn adds the nodes that every tree has. Older releases of ZooKeeper have fewer.
func (t *tree) addBuiltIn() {
	for _, path := range []string{"/zookeeper", "/zookeeper/quota", configPath} {
		if t.find([]byte(path)) == nil {
			t.put([]byte(path), &node{data: []byte{}})
		}
	}
}

func (t *tree) internACL(list []op.ACL) int32 {
	key := jute.AppendACL(make([]byte, 0, 256), list)
	i, ok := t.aclIndex[string(key)]
	if !ok {
		i = int32(len(t.acls))
		t.acls, t.aclIndex[string(key)] = append(t.acls, &op.ACLRef{List: list}), i
	}
	return i
}

// find returns the node at path, or nil. The root is "" or "/".
func (t *tree) find(path []byte) *node {
	n := t.root
	if len(path) > 1 {
		for name := range bytes.SplitSeq(path[1:], []byte("/")) {
			n = n.children[string(name)]
			if n == nil {
				return nil
			}
		}
	}
	return n
}

// parent returns the parent of path, or nil, and the name in it.
func (t *tree) parent(path []byte) (*node, []byte) {
	slash := bytes.LastIndexByte(path, '/')
	if slash < 0 || slash == len(path)-1 || path[0] != '/' {
		return nil, nil
	}
	return t.find(path[:slash]), path[slash+1:]
}

// put adds a node, or replaces it with all that is below. It returns the parent, or nil if that doesn't exist.
func (t *tree) put(path []byte, n *node) *node {
	parent, name := t.parent(path)
	if parent == nil {
		return nil
	}
	if parent.children == nil {
		parent.children = map[string]*node{}
	}
	parent.children[t.keepName(name)] = n
	if t.kind(n) == op.Ephemeral {
		t.owned[n.owner] = append(t.owned[n.owner], string(path))
	}
	return parent
}

// blockBytes is the size of the blocks that hold names, and the nodes and data of a snapshot. With three objects for each node, the
// garbage collector took more time than all else.
const blockBytes = 256 << 10

func (t *tree) keepName(name []byte) string {
	if t.names.Cap()-t.names.Len() < len(name) {
		t.names.Reset()
		t.names.Grow(blockBytes)
	}
	t.names.Write(name)
	return t.names.String()[t.names.Len()-len(name):]
}

// remove deletes a node with all that is below. The parent counts the change even if the node is gone already.
func (t *tree) remove(path []byte, zxid int64) {
	delete(t.unfit.missing, string(path))
	if parent, name := t.parent(path); parent != nil {
		delete(parent.children, string(name))
		parent.pzxid = max(parent.pzxid, zxid)
	}
}

// kind looks at the sessions first, because the ids of server 255 can look like a TTL.
func (t *tree) kind(n *node) op.NodeKind {
	if n.owner == 0 {
		return op.Persistent
	}
	switch _, isSession := t.sessions[n.owner]; {
	case isSession:
	case n.owner == containerOwner:
		return op.Container
	case n.owner&^ttlBits == ttlOwner && n.owner != ttlOwner, n.owner&^ttlBits == containerOwner: // the latter in 3.5.3
		return op.TTL
	}
	return op.Ephemeral
}

func pathBuffer() []byte { return make([]byte, 0, op.MaxPathBytes) }

// digestVersion is the version of ZooKeeper's digest that jute.Digests computes. Releases since 3.6 write it.
const digestVersion = 2

func (t *tree) hasDigest(digest uint64) bool { return t.digests().Match(digest) }

func (t *tree) digests() *jute.Digests {
	d := new(jute.Digests)
	t.root.walk(pathBuffer(), func(path []byte, n *node) bool {
		d.Add(1, path, n.data, jute.StoredStat{
			Czxid: n.czxid, Mzxid: n.mzxid, Pzxid: n.pzxid, Ctime: n.ctime, Mtime: n.mtime,
			Version: n.version, Creates: n.creates, Aversion: n.aversion, Owner: n.owner,
		})
		return true
	})
	return d
}
