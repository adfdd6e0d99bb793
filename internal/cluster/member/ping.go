package member

import "context"

// Ping reports whether the member's loop makes progress; see replica.Replica.Ping. A member that waits for its cluster
// or loads its data has no loop yet. It counts as alive, because a restart wouldn't help.
func (m *Member) Ping(ctx context.Context) bool {
	r := m.replica.Load()
	return r == nil || r.Ping(ctx)
}
