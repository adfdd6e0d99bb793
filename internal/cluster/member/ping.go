package member

import "context"

// Ping reports whether the member's loop makes progress; see replica.Replica.Ping. A member that waits for its cluster
// or loads its data has no loop yet. It counts as alive, because a restart wouldn't help. So does one that loads a snapshot.
func (m *Member) Ping(ctx context.Context) bool {
	r := m.replica.Load()
	return r == nil || m.loading.Load() > 0 || r.Ping(ctx)
}
