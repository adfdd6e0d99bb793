package member

import "context"

// Upgrade raises the state version to the highest one that this member supports, and waits for it. If members that are
// up don't support it, it returns their names and changes nothing.
func (m *Member) Upgrade(ctx context.Context) (older []string, err error) {
	r, err := m.running()
	if err != nil {
		return nil, err
	}
	ids, err := r.Upgrade(ctx)
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, id := range ids {
		older = append(older, m.peers[id].Name)
	}
	return older, err
}
