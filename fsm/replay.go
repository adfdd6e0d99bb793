package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"math"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// Within one epoch, the logs of all servers of ZooKeeper are prefixes of one sequence. So it doesn't matter which follower delivers a
// change first, and no change is ever undone. An election ends the standby.
//
// Nodes get ZooKeeper's zxids and times, as in an import. Their events have the zxid of the request, because those of the event
// history must grow.

// replay applies the changes that come next.
func (m *machine) replay(o *origin, changes []op.Replayed) {
	zxid := m.zxid
	wall := m.wall
	events := len(m.done.Events)
	turns := len(m.done.Turns)
	for i := range changes {
		c := &changes[i]
		order := cmp.Or(cmp.Compare(c.Zxid, o.zxid+1), cmp.Compare(c.Part, o.parts))
		if order < 0 {
			continue
		}
		if order > 0 || (m.spent.nodes > 0 && m.checkBudget(m.cost(c)) != nil) {
			break
		}
		m.zxid, m.wall = c.Zxid, c.Time
		err := m.replayOne(o, c)
		if err != nil {
			o.end(fmt.Sprintf("the record with zxid %#x (%s %.200q) %v", uint64(c.Zxid), c.Verb, c.Path, err))
			break
		}
	}
	m.zxid = zxid
	m.wall = wall
	m.done.Turns = m.done.Turns[:turns]
	for i := range m.done.Events[events:] {
		m.done.Events[events+i].Zxid = zxid
	}
}

// cost returns what a change takes of the limits on one request.
func (m *machine) cost(c *op.Replayed) (nodes, bytes int64) {
	if s, ok := m.sessions.Get(c.Session); ok && c.Verb == op.VerbCloseSession {
		return int64(s.ephemerals.Len()), s.endBytes
	}
	return 1, eventBytes(c.Path)
}

var errContradicts = errors.New("contradicts the tree")

// replayOne applies a change, and keeps ZooKeeper's digest up to date. That costs two CRCs for each changed node, and proves the
// tree after every record. A walk through a view would have to leave out the last seconds before the opening.
func (m *machine) replayOne(o *origin, c *op.Replayed) error {
	if c.Zxid >= m.floor {
		return errors.New("isn't below the zxids of this cluster")
	}
	if c.Verb == 0 {
		o.zxid = c.Zxid
		o.parts = 0
		o.time = c.Time
		o.checksum = c.Checksum
		if c.HasDigest {
			o.compare(c.Digest)
		}
		return nil
	}
	paths := m.changedBy(c)
	count := func(sign int64) {
		for path := range paths {
			if n, ok := m.nodes.Get(path); ok {
				o.count(sign, n)
			}
		}
	}
	count(-1)
	defer count(1)
	o.parts++
	switch c.Verb {
	case op.VerbOpenSession:
		return m.replayOpen(c)
	case op.VerbCloseSession:
		if m.Alive(c.Session) { // ZooKeeper can close a session twice
			m.end(c.Session, ClosedByOwner)
		}
		return nil
	}
	return m.replayNode(c)
}

// changedBy returns the paths of the nodes whose data or stat a change can alter.
func (m *machine) changedBy(c *op.Replayed) map[string]bool {
	paths := map[string]bool{}
	if m.isPath(c.Path) {
		paths[c.Path], paths[op.Parent(c.Path)] = true, true
	}
	if s, ok := m.sessions.Get(c.Session); ok && c.Verb == op.VerbCloseSession {
		for path := range s.ephemerals.After("") {
			paths[path], paths[op.Parent(path)] = true, true
		}
	}
	return paths
}

func (m *machine) replayOpen(c *op.Replayed) error {
	if c.Session == 0 || op.Zxid(c.Session) > m.floor || c.TTL <= 0 || len(c.Data) != len(op.Hash{}) {
		return fmt.Errorf("opens the session %s, which is of no server in zoo.cfg", c.Session)
	}
	if !m.Alive(c.Session) {
		s := importSession(Session{
			ID: c.Session, Secret: op.Hash(c.Data), Timeout: c.TTL, Name: jute.ImportedName, Metadata: jute.ImportMark(c.Zxid), Opened: c.Time,
		})
		m.putSession(s)
		m.reportSession(s, SessionChange{Opened: true})
	}
	return nil
}

func (m *machine) replayNode(c *op.Replayed) error {
	switch {
	case !m.isPath(c.Path):
		return errors.New("has a path that coord can't hold")
	case m.checkACL(c.ACL, nil) != nil:
		return errors.New("has an ACL that coord can't hold")
	case !m.makeRoom(int64(len(c.Data))):
		return errors.New("has more data than coord can hold")
	}
	old, exists := m.nodes.Get(c.Path)
	switch {
	case c.Verb == op.VerbCreate && !exists:
		return m.replayCreate(c)
	case !exists:
		return errContradicts
	case c.Verb == op.VerbSet && c.Version == nextVersion(old.version):
		_, err := m.putData(c.Path, old, c.Data)
		if err != nil {
			return err
		}
	case c.Verb == op.VerbSetACL && c.Version == nextVersion(old.extra().aversion):
		m.putACL(&caller{zooKeeper: true}, &op.SetACL{Path: c.Path, ACL: c.ACL}, old)
	case c.Verb == op.VerbDelete && old.children() == 0 && !undeletable(c.Path):
		m.deleteSubtree([]treeNode{{c.Path, old}})
	default:
		return errContradicts
	}
	return nil
}

func (m *machine) replayCreate(c *op.Replayed) error {
	parent, ok := m.nodes.Get(op.Parent(c.Path))
	switch {
	case ok && parent.creates() == math.MaxInt32:
		return errors.New("overflows the sequence counter of the parent")
	case !ok || parent.kind == op.Ephemeral || int64(c.Version) != int64(parent.creates())+1:
		return errContradicts
	case !validExtra(&node{kind: c.Kind}, &nodeExtra{owner: c.Session, ttl: uint64(c.TTL.Milliseconds())}):
		return errors.New("creates an impossible node")
	}
	if c.Kind == op.Ephemeral {
		s, ok := m.sessions.Get(c.Session)
		if !ok {
			return errors.New("creates a node for a session that has ended")
		}
		if !m.makeRoom(DataBytesFor(int64(s.ephemerals.Len())+1, s.endBytes+eventBytes(c.Path))) || m.checkEphemerals(c.Session, c.Path) != nil {
			return errors.New("gives a session more ephemeral nodes than coord can hold")
		}
	}
	n := m.importNode(&StoredNode{ACL: &op.ACLRef{List: c.ACL}, Path: c.Path, Stat: op.Stat{
		Czxid: c.Zxid, Mzxid: c.Zxid, Pzxid: c.Zxid, Ctime: c.Time, Mtime: c.Time, Kind: c.Kind, EphemeralOwner: c.Session, TTL: c.TTL,
	}})
	switch c.Kind {
	case op.Ephemeral: // the record doesn't say whether ZooKeeper has appended the number
		n.numbered = endsInNumber(c.Path) && sequenceNodeOf(c.Path, &n).Seq == parent.creates()
	case op.Container, op.TTL:
		n.rare.touched = m.clockOf(c.Kind, c.Path)
	}
	m.add(c.Path, n.with(c.Path, c.Data), 0)
	return nil
}

// makeRoom raises the limit DataBytes to at least that much, as an import does, and reports whether that is possible.
func (m *machine) makeRoom(dataBytes int64) bool {
	const mebibyte = 1 << 20
	if dataBytes <= m.limits.DataBytes {
		return true
	}
	m.limits, _ = ChangeLimits(m.stateVersion, m.limits, op.Limits{DataBytes: min((dataBytes/mebibyte+1)*mebibyte, op.MaxDataBytes)})
	return dataBytes <= m.limits.DataBytes
}

// count adds a node to ZooKeeper's digest, or takes it out.
func (o *origin) count(sign int64, n *node) {
	x, path := n.extra(), n.Key()
	if path == op.Root {
		path = ""
	}
	owner := int64(x.owner)
	switch n.kind {
	case op.Container:
		owner = jute.ContainerOwner
	case op.TTL:
		owner = jute.TTLOwner | int64(x.ttl)
	}
	o.digests.Add(sign, bytesOf(path), n.bytes(), jute.StoredStat{
		Czxid: int64(n.czxid), Mzxid: int64(n.mzxid), Pzxid: int64(n.pzxid()), Ctime: int64(n.ctime), Mtime: int64(n.mtime),
		Version: n.version, Creates: int32(n.creates()), Aversion: x.aversion, Owner: owner,
	})
}

// compare doesn't end the standby: ZooKeeper records a wrong digest while writes to the root and to its children overlap.
func (o *origin) compare(digest uint64) {
	o.digest = op.DigestDiffers
	if o.digests.Match(digest) {
		o.digest = op.DigestMatches
	}
}
