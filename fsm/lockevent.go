package fsm

import (
	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/op"
)

// Mode is the kind of a lock. It follows from the name of the first lock node.
type Mode uint8

// The modes.
const (
	Mutex      Mode = iota // one holder
	SharedLock             // all lock nodes before the first exclusive one
	Semaphore              // as many holders as the names of the lock nodes say
)

// String returns "exclusive", "shared" or "semaphore".
func (m Mode) String() string { return [...]string{"exclusive", "shared", "semaphore"}[m] }

// LockEventKind is the kind of a LockEvent.
type LockEventKind uint8

// The kinds.
const (
	LockGranted LockEventKind = iota // the lock node now holds the lock
	GrantEnded                       // the lock node held the lock and was deleted
	WaitEnded                        // the lock node was deleted before it held the lock
	TermBegan                        // the lock node has won an election
)

// LockEvent reports a change of a lock node, which is an ephemeral sequence node. It is only for statistics: it follows
// from the order and the names of the nodes, so it ignores minimum hold times, and the client may not have noticed yet
// that it holds the lock. One request reports up to maxLockEvents.
type LockEvent struct {
	Request int // index of the request in the batch
	Kind    LockEventKind
	Path    string // of the lock node; with TermBegan, of the directory
	Mode    Mode
	Came    op.Time   // when the lock node was created
	Why     EndReason // of a deleted node: ClosedByOwner if its own session deleted it, Killed if another client did
}

const maxLockEvents = 10_000

// mode returns the mode of a lock whose first lock node is s.
func (s SequenceNode) mode() Mode {
	switch {
	case s.Class == Shared:
		return SharedLock
	case locknode.Slots(s.Name) > 0:
		return Semaphore
	}
	return Mutex
}

// isHolder reports whether a node of s holds the lock.
func (s *sequenceNodes) isHolder(sn SequenceNode) bool {
	if sn.Class == Shared {
		return s.exclusive.Rank(sn) == 0
	}
	return s.all.Rank(sn) < max(1, locknode.Slots(sn.Name))
}

func (n *node) isLockNode() bool { return n.numbered && n.kind == op.Ephemeral }

func (m *machine) addLockEvent(kind LockEventKind, path string, sn SequenceNode, n *node) {
	if len(m.done.Turns)-m.earlierEvents < maxLockEvents {
		m.done.Turns = append(m.done.Turns, LockEvent{Kind: kind, Path: path, Mode: sn.mode(), Came: n.ctime, Why: m.endReason})
	}
}

// lockNodeCreated reports an event if the new node holds the lock at once.
func (m *machine) lockNodeCreated(path string, n *node) {
	if !n.isLockNode() {
		return
	}
	sn := sequenceNodeOf(path, n)
	if dir, _ := m.nodes.Get(op.Parent(path)); dir.sequence().isHolder(sn) {
		m.addLockEvent(LockGranted, path, sn, n)
	}
}

// lockNodeDeleted reports the deletion of a lock node. It must run before the node is removed from its directory.
func (m *machine) lockNodeDeleted(path string, n *node) {
	if !n.isLockNode() {
		return
	}
	kind, sn := WaitEnded, sequenceNodeOf(path, n)
	if dir, _ := m.nodes.Get(op.Parent(path)); dir.sequence().isHolder(sn) {
		kind = GrantEnded
	}
	m.addLockEvent(kind, path, sn, n)
}

// grantNext reports which lock nodes hold the lock now that n is deleted. It must run after n was removed from its
// directory.
func (m *machine) grantNext(path string, n *node) {
	dir := op.Parent(path)
	p, ok := m.nodes.Get(dir)
	if !ok || !n.numbered || p.sequence() == nil { // a node without a session can be in the directory, but it isn't a lock node
		return
	}
	s, gone := p.sequence(), sequenceNodeOf(path, n)
	at := s.all.Rank(gone)
	switch size := locknode.Slots(gone.Name); {
	case size > 0:
		if at < size && s.all.Len() >= size {
			m.granted(dir, s.all.At(size-1))
		}
	case at == 0 && s.all.At(0).Class == Exclusive:
		m.granted(dir, s.all.At(0))
	case gone.Class == Exclusive && s.exclusive.Rank(gone) == 0:
		for sn := range s.all.Ascend(gone) {
			if sn.Class == Exclusive {
				break
			}
			m.granted(dir, sn)
		}
	}
}

func (m *machine) granted(dir string, sn SequenceNode) {
	path := op.Join(dir, sn.Name)
	if n, ok := m.nodes.Get(path); ok && n.isLockNode() {
		m.addLockEvent(LockGranted, path, sn, n)
	}
}

// deleteReason returns why a node ends that the caller deletes.
func (c *caller) deleteReason(n *node) EndReason {
	if n.isLockNode() && n.rare.owner == c.session {
		return ClosedByOwner
	}
	return Killed
}

// LockState describes a lock directory. Computing it takes constant or logarithmic time.
type LockState struct {
	Mode    Mode
	Held    int // number of holders
	Waiting int
	Since   op.Time // when the first waiter arrived; 0 if there is none
}

// Line returns the state of a lock directory. It is zero if the directory has no lock nodes.
func (s *state) Line(dir string) LockState {
	n, ok := s.nodes.Get(dir)
	if !ok || n.sequence() == nil {
		return LockState{}
	}
	all := n.sequence().all
	first := all.At(0)
	l := LockState{Mode: first.mode(), Held: 1}
	switch l.Mode {
	case Semaphore:
		l.Held = min(locknode.Slots(first.Name), all.Len())
	case SharedLock:
		l.Held = all.Len()
		if n.sequence().exclusive.Len() > 0 {
			l.Held = all.Rank(n.sequence().exclusive.At(0))
		}
	}
	l.Waiting = all.Len() - l.Held
	if l.Waiting > 0 {
		waiter, _ := s.nodes.Get(op.Join(dir, all.At(l.Held).Name))
		l.Since = waiter.ctime
	}
	return l
}
