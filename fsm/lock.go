package fsm

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/coord-kv/coord/fsm/tree"
	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

// Class says whether a lock node asks for an exclusive or a shared lock.
type Class uint8

const (
	Exclusive Class = iota // held by one client alone
	Shared                 // held together with other shared holders
)

// String returns "exclusive" or "shared".
func (c Class) String() string { return [...]string{"exclusive", "shared"}[c] }

const digits = locknode.Digits

// Classify returns the class of a lock node with this name, and its naming scheme, such as "curator-rw". The scheme is ""
// if the name follows none.
func Classify(name string) (class Class, scheme string) {
	scheme, shared := locknode.SchemeOf(name)
	if shared {
		return Shared, scheme
	}
	return Exclusive, scheme
}

// SequenceNode is a sequence node in the order of its directory. A node isn't one if its client has chosen the complete
// name, even if that ends in a number.
type SequenceNode struct {
	Name  string
	Czxid op.Zxid
	Seq   uint64
	Class Class
}

// compareSequenceNodes orders by czxid, then by number. Within a directory both grow together, so this is also the
// order of the numbers. With the czxid first, a node can be found by its fencing token alone.
func compareSequenceNodes(a, b SequenceNode) int {
	if c := cmp.Compare(a.Czxid, b.Czxid); c != 0 {
		return c
	}
	return cmp.Compare(a.Seq, b.Seq)
}

// sequenceNodeOf returns the SequenceNode of a numbered node.
func sequenceNodeOf(path string, n *node) SequenceNode {
	name := op.Base(path)
	seq, _ := locknode.Number(name)
	class, _ := Classify(name)
	return SequenceNode{name, n.czxid, seq, class}
}

// sequenceNodes has the numbered children of a node, and the exclusive ones among them again. It is immutable.
type sequenceNodes struct{ all, exclusive tree.Set[SequenceNode] }

// with returns a copy that includes the node at path, if that is numbered.
func (s *sequenceNodes) with(e *tree.Epoch, path string, n *node) *sequenceNodes {
	if !n.numbered {
		return s
	}
	c := sequenceNodes{tree.NewSet(compareSequenceNodes), tree.NewSet(compareSequenceNodes)}
	if s != nil {
		c = *s
	}
	sn := sequenceNodeOf(path, n)
	if n.kind == op.Persistent { // it may be packed, so the index mustn't keep the whole path
		sn.Name = strings.Clone(sn.Name)
	}
	c.all, _ = c.all.Insert(e, sn)
	if sn.Class == Exclusive {
		c.exclusive, _ = c.exclusive.Insert(e, sn)
	}
	return &c
}

// without returns a copy without the node at path, or nil if it would be empty.
func (s *sequenceNodes) without(e *tree.Epoch, path string, n *node) *sequenceNodes {
	if !n.numbered {
		return s
	}
	c, sn := *s, sequenceNodeOf(path, n)
	c.all, _ = c.all.Delete(e, sn)
	c.exclusive, _ = c.exclusive.Delete(e, sn)
	if c.all.Len() == 0 {
		return nil
	}
	return &c
}

// Order yields the sequence nodes of a directory in order.
func (s *state) Order(dir string) iter.Seq[SequenceNode] { return s.orderFrom(dir, 0) }

func (s *state) orderFrom(dir string, czxid op.Zxid) iter.Seq[SequenceNode] {
	return func(yield func(SequenceNode) bool) {
		n, ok := s.nodes.Get(dir)
		if !ok || n.sequence() == nil {
			return
		}
		for sn := range n.sequence().all.Ascend(SequenceNode{Czxid: czxid}) {
			if !yield(sn) {
				return
			}
		}
	}
}

// OwnNodes implements State.
func (s *state) OwnNodes(id op.SessionID, dir string, token op.Zxid) (paths []string) {
	if token == 0 {
		session, _ := s.Session(id)
		return slices.Collect(session.EphemeralsIn(dir))
	}
	for sn := range s.orderFrom(dir, token) {
		if sn.Czxid != token {
			break
		}
		if path := op.Join(dir, sn.Name); id != 0 && s.Owner(path) == id {
			paths = append(paths, path)
		}
	}
	return paths
}

// rank returns the position of the node at path. The result is about the directory, so the caller needs permission to
// read that.
func (s *state) rank(path string, auth []op.Identity) op.Result {
	if !s.isPath(path) || path == op.Root {
		return fail(op.BadPath, path)
	}
	dir, err := s.node(op.Parent(path), auth, op.Read)
	if err != nil {
		return failed(err, path)
	}
	n, ok := s.nodes.Get(path)
	switch {
	case !ok:
		return fail(op.NoNode, path)
	case !n.numbered:
		return fail(op.BadRequest, path)
	}
	return op.Result{Rank: dir.sequence().rank(sequenceNodeOf(path, n))}
}

func (s *sequenceNodes) rank(sn SequenceNode) *op.RankInfo {
	at, writers := s.all.Rank(sn), s.exclusive.Rank(sn)
	r := &op.RankInfo{
		Position: int32(at), Exclusive: int32(writers), Len: int32(s.all.Len()), Token: sn.Czxid, First: s.all.At(0).Name,
	}
	if at > 0 {
		r.Predecessor = s.all.At(at - 1).Name
	}
	if writers > 0 {
		r.Writer = s.exclusive.At(writers - 1).Name
	}
	return r
}

// holder checks that the node in x.Dir that was created at x.Token holds the lock.
func (s *state) holder(x *op.Holder, auth []op.Identity) op.Result {
	dir, err := s.fencedDir(x.Dir, auth)
	if err != nil {
		return failed(err, x.Dir)
	}
	byName := x.Rule == op.Rule{} && s.stateVersion >= stateversion.HolderByName
	if !dir.sequence().holds(x.Token, x.Rule, byName) {
		return fail(op.StaleToken, x.Dir)
	}
	return op.Result{}
}

// fencedDir returns the directory of a fencing token. If the directory doesn't exist, the token is stale.
func (s *state) fencedDir(path string, auth []op.Identity) (*node, *op.Error) {
	n, err := s.node(path, auth, op.Read)
	if err != nil && err.Code == op.NoNode {
		err.Code = op.StaleToken
	}
	return n, err
}

// first returns the name of the first node, or "" if there is none.
func (s *sequenceNodes) first() string {
	if s == nil {
		return ""
	}
	return s.all.At(0).Name
}

// holds reports whether the node that was created at token holds the lock: under a rule, or under the rule that its name has.
func (s *sequenceNodes) holds(token op.Zxid, rule op.Rule, byName bool) bool {
	if s == nil {
		return false
	}
	probe := SequenceNode{Czxid: token}
	// With Seq 0, the probe sorts just before the nodes that were created at that zxid.
	at := s.all.Rank(probe)
	switch {
	case at == s.all.Len() || s.all.At(at).Czxid != token:
		return false
	case byName:
		return s.isHolder(s.all.At(at))
	case rule.Shared:
		return s.exclusive.Rank(s.all.At(at)) == 0
	}
	return at < int(max(1, rule.Slots))
}

// term records who won an election last: the winner's node, and the zxid of the win, which is the fencing token.
type term struct {
	zxid  op.Zxid
	name  string
	czxid op.Zxid
}

// term checks that x.Token is the current term of x.Dir.
func (s *state) term(x *op.Term, auth []op.Identity) op.Result {
	dir, err := s.fencedDir(x.Dir, auth)
	if err != nil {
		return failed(err, x.Dir)
	}
	t, ok := s.terms.Get(x.Dir)
	// A term ends when its winner's node goes, and also with any other write to the directory's data.
	if !ok || t.zxid != x.Token || dir.mzxid != x.Token || !s.winnerExists(x.Dir, t) {
		return fail(op.StaleToken, x.Dir)
	}
	return op.Result{}
}

// winnerExists reports whether the winner's node still exists, and isn't a new one with the same name.
func (s *state) winnerExists(dir string, t term) bool {
	n, ok := s.nodes.Get(op.Join(dir, t.name))
	return ok && n.czxid == t.czxid
}

// lead starts a term. Order of checks: the directory's existence, permission, whether the caller's node is the first
// one, data.
func (m *machine) lead(c *caller, x *op.Lead) op.Result {
	dir, err := m.valid(x.Dir, c.auth, op.Write)
	if err != nil {
		return failed(err, x.Dir)
	}
	path := op.Join(x.Dir, x.Node)
	n, ok := m.nodes.Get(path)
	if !ok || c.session == 0 || n.extra().owner != c.session || dir.sequence().first() != x.Node {
		return fail(op.NotHolder, path)
	}
	if err = m.checkData(x.Data); err == nil {
		err = m.checkGrowth(c, x.Dir, dir, x.Data)
	}
	if err == nil {
		dir, err = m.putData(x.Dir, dir, x.Data)
	}
	if err != nil {
		return failed(err, x.Dir)
	}
	m.dropTerm(x.Dir)
	m.putTerm(x.Dir, term{m.zxid, x.Node, n.czxid})
	m.addLockEvent(TermBegan, x.Dir, sequenceNodeOf(path, n), n)
	return op.Result{Stat: dir.stat()}
}

// overwrite is putData for a write of a client. If that ends a term, it also deletes the winner's node. The leader and the next
// candidate watch only that node, so otherwise the one would run on, and the other wait for ever.
func (m *machine) overwrite(path string, old *node, data []byte) (*node, *op.Error) {
	if m.stateVersion < stateversion.TermEndsWithNode || old.sequence() == nil {
		return m.putData(path, old, data)
	}
	t, elects := m.terms.Get(path)
	if !elects || old.mzxid != t.zxid || !m.winnerExists(path, t) {
		return m.putData(path, old, data)
	}
	winner := op.Join(path, t.name)
	if err := m.checkBudget(2, eventBytes(path)+eventBytes(winner)); err != nil {
		return nil, err
	}
	m.putData(path, old, data) // only the budget could refuse it
	n, _ := m.nodes.Get(winner)
	m.endReason = Killed
	m.deleteSubtree([]treeNode{{winner, n}})
	dir, _ := m.nodes.Get(path)
	return dir, nil
}

func (m *machine) putTerm(dir string, t term) {
	m.terms.Set(dir, t)
	m.sum.Add(hash(tagTerm, appendTerm(nil, dir, t)))
}

func (m *machine) dropTerm(dir string) {
	if m.terms.Len() == 0 {
		return
	}
	if t, ok := m.terms.Delete(dir); ok {
		m.sum.Sub(hash(tagTerm, appendTerm(nil, dir, t)))
	}
}

func appendTerm(b []byte, dir string, t term) []byte {
	b = wire.String(wire.Uint(wire.String(b, dir), uint64(t.zxid)), t.name)
	return wire.Uint(b, uint64(t.czxid))
}
