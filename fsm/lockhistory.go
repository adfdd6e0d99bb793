package fsm

import (
	"slices"

	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

// Closing a session releases its locks. Only the state machine can tell that from an expiry, so it completes the records of these grants
// in the history of the locks.

// locksOf returns the directories in which a session has lock nodes.
func (m *machine) locksOf(s *session) (dirs []string) {
	if s.zooKeeper || m.stateVersion < stateversion.CloseReleases { // ZooKeeper's clients write no records
		return nil
	}
	for path := range s.ephemerals.After("") {
		if n, _ := m.nodes.Get(path); n.isLockNode() {
			dirs = append(dirs, op.Parent(path))
		}
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

// maxHistory limits the work of a close. The recipe keeps a history far shorter.
const maxHistory = 1000

// recordReleases marks the grants of a closed session in these directories as released. It stops at the limits on one request, so it
// must come after the deletions, which can't stop.
func (m *machine) recordReleases(id op.SessionID, dirs []string) {
	for _, dir := range dirs {
		history, ok := m.nodes.Get(locknode.HistoryDir + dir)
		if !ok || history.children() == 0 || history.children() > maxHistory {
			continue
		}
		for _, name := range slices.Collect(history.dir().names.After("")) {
			path := op.Join(locknode.HistoryDir+dir, name)
			n, _ := m.nodes.Get(path)
			data, open := locknode.Released(n.bytes(), id.String())
			if !open || n.kind != op.TTL {
				continue
			}
			if _, err := m.putData(path, n, data); err != nil {
				return
			}
		}
	}
}
