package member

import (
	"maps"
	"sync"

	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/watch"
)

// ackedIndexes has the index up to which each member is known to have stored the log. If a member restarts with less,
// its directory is an older copy, or its disk has lost synced data. It could then help to elect a leader without
// acknowledged writes. The lock is held only briefly, because the goroutine that drives the replica needs it.
type ackedIndexes struct {
	mu    sync.Mutex
	index map[uint64]uint64 // by member
}

// heard records that a member has applied the log up to an index. Applied entries are committed and synced, so no later
// leader can replace them.
func (a *ackedIndexes) heard(id, index uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.index == nil {
		a.index = map[uint64]uint64{}
	}
	a.index[id] = max(a.index[id], index)
}

// lost lowers the index of a member that has reported that its log was truncated.
func (a *ackedIndexes) lost(id, last uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.index[id] > last {
		a.index[id] = last
	}
}

func (a *ackedIndexes) of(id uint64) uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.index[id]
}

// rememberPeers stores what is known about the other members, if it has changed.
func (m *Member) rememberPeers() error {
	m.saving <- struct{}{} // not mu, which Status needs while the disk hangs
	defer func() { <-m.saving }()
	m.mu.Lock()
	for id, p := range m.peers {
		p.Acked = m.acked.of(id)
		m.peers[id] = p
	}
	peers, same := maps.Clone(m.peers), maps.Equal(m.peers, m.saved)
	m.mu.Unlock()
	if same {
		return nil
	}
	if err := m.store.SavePeers(peers); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.saved = peers
	return nil
}

// checkpointDisk is the Disk of a running member. It also calls rememberPeers before each checkpoint.
type checkpointDisk struct {
	*Disk
	m *Member
}

// WriteCheckpoint writes a checkpoint; see Disk.WriteCheckpoint.
func (r checkpointDisk) WriteCheckpoint(cut *replica.Checkpoint, h *watch.History) (int64, error) {
	if err := r.m.rememberPeers(); unlessFileProblem(err) != nil {
		return 0, err
	}
	return r.Disk.WriteCheckpoint(cut, h)
}
