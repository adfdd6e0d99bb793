package member

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/op"
)

// AwaitIsolation returns true once this member has had no connection to a majority of the voters for a moment. Its writes
// then can't commit. The moment is long enough to reopen a broken stream. AwaitIsolation returns false when ctx ends.
func (m *Member) AwaitIsolation(ctx context.Context) bool {
	const interval, checks = 50 * time.Millisecond, 10
	for tick, failed := time.Tick(interval), 0; failed < checks; {
		select {
		case <-ctx.Done():
			return false
		case <-tick:
		}
		failed++
		if m.reachesMajority() {
			failed = 0
		}
	}
	return true
}

func (m *Member) reachesMajority() bool {
	voters := m.voters()
	reached := 0
	for _, id := range voters {
		if id == m.id || m.hasStream(id) {
			reached++
		}
	}
	return reached > len(voters)/2
}

func (m *Member) hasStream(id uint64) bool {
	return slices.ContainsFunc(m.network.Stats(), func(p peer.PeerStats) bool { return p.ID == id && p.Up })
}

// voters returns the voters in the state, or all known members while the state has none.
func (m *Member) voters() (ids []uint64) {
	for _, x := range m.membership().Members {
		if x.Role == op.Voter {
			ids = append(ids, x.ID)
		}
	}
	if ids != nil {
		return ids
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Keys(m.peers))
}
