package fsm

import (
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/internal/schema/recipenode"
	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

// Leftovers are the nodes that recipes leave without being asked: the records of past holders, and
// empty implicit directories. They are due after a week, but from stateversion.Leftovers on, the
// time doesn't decide whether they can be reaped:
//
//   - One that is still in use stays, and gets another week.
//   - Any other can be reaped at once. So the leader can bound their size, although max-data isn't
//     part of the state; see surplus.go, and crowded.go for quotas.

// leftoverTTL is locknode.RecordTTL in milliseconds.
const leftoverTTL = uint64(locknode.RecordTTL / time.Millisecond)

// isLeftover reports whether n is a leftover whenever it has no children.
func (n *node) isLeftover() bool { return n.extra().implicit || n.isRecord() }

func (n *node) isRecord() bool {
	return n.kind == op.TTL && locknode.IsRecord(n.Key(), time.Duration(n.rare.ttl)*time.Millisecond)
}

// inUse reports whether a recipe still needs a leftover.
func (s *state) inUse(n *node) bool {
	path := n.Key()
	if n.isRecord() {
		return s.takesPart(locknode.SessionOf(n.bytes()), op.Parent(path)[len(locknode.HistoryDir):])
	}

	if barrier := barrierOf(path, recipenode.Ready); barrier != "" {
		members, ok := s.nodes.Get(op.Join(barrier, recipenode.Members))
		return ok && members.children() > 0
	}
	// The two directories of a round that has begun are deleted together.
	if barrier := barrierOf(path, recipenode.Members); barrier != "" {
		_, begun := s.nodes.Get(op.Join(barrier, recipenode.Ready))
		return begun
	}
	return false
}

// takesPart reports whether the session with this id, as text, has a node in a lock's directory.
func (s *state) takesPart(session []byte, dir string) bool {
	var id op.SessionID
	if id.UnmarshalText(session) != nil {
		return false
	}

	if x, alive := s.sessions.Get(id); alive {
		for path := range x.ephemerals.After(dir + "/") {
			return strings.HasPrefix(path, dir+"/")
		}
	}
	return false
}

// reapsByUse reports whether inUse decides about n, instead of its time.
func (s *state) reapsByUse(n *node) bool {
	return s.stateVersion >= stateversion.Leftovers && n.isLeftover() && n.children() == 0
}

// restartLeftover gives a leftover its full time. Clients see no change, so that takes no zxid.
func (m *machine) restartLeftover(path string, old *node) {
	n := old.clone()
	n.rare.touched = m.calendar.at(m.age)
	m.swap(path, old, n)
}
