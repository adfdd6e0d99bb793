package member

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/op"
)

const (
	moveTimeout = time.Second // for one attempt to write this member's new address to the state
	leaveDelay  = time.Second // for which a removed member still runs, so that a client that waits for the removal sees it
)

func (m *Member) membersChanged() { wakeup.Signal(m.changed) }

// followMembers keeps the peers of the network and of the manifest, and this member's address in the state, up to date. It returns
// when ctx ends, or with an error when this member was removed.
func (m *Member) followMembers(ctx context.Context, r *replica.Replica) error {
	seats := m.membership()
	for !m.removed.Load() && !slices.Contains(r.Published().Removed, m.id) {
		m.warnIfForeign()
		m.updatePeers(r)
		seats = m.followSeats(seats)
		var retry <-chan time.Time
		if !m.publishAddr(ctx, r) {
			retry = time.After(moveTimeout)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-m.changed:
		case <-retry:
		}
	}
	m.removed.Store(true)
	wakeup.Sleep(ctx, leaveDelay)
	return m.removedError()
}

func (m *Member) removedError() error {
	return m.refuse(m.cfg.Name+" was removed from the cluster or replaced", "empty this directory to join again")
}

// publishAddr writes this member's address to the state if it has changed. It returns false if that is still to do.
func (m *Member) publishAddr(ctx context.Context, r *replica.Replica) bool {
	self, addr := m.membership().ByID(m.id), m.configuredAddr(m.cfg.Name)
	if self == nil || self.Addr == addr {
		return true
	}
	if !r.Published().Serving || m.eraseForeignAddrs(ctx, r) != nil {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, moveTimeout)
	defer cancel()
	return change(ctx, r, &op.TakeSeat{Name: m.cfg.Name, Addr: addr, ID: m.id}) == nil
}

// updatePeers adds the members of the state to the peers, and drops the removed ones. A peer that the state merely lacks
// stays, because a member that catches up goes through old memberships.
func (m *Member) updatePeers(r *replica.Replica) {
	m.updating.Lock()
	defer m.updating.Unlock()
	pub := r.Published()
	m.mu.Lock()
	for _, x := range pub.View.Membership().Members {
		if _, known := m.peers[x.ID]; !known && x.ID != 0 {
			m.peers[x.ID] = storage.Peer{Name: x.Name}
		}
	}
	for _, id := range pub.Removed {
		if id != m.id {
			delete(m.peers, id)
			delete(m.told, id)
		}
	}
	m.mu.Unlock()
	if err := m.rememberPeers(); err != nil {
		m.log.Error("couldn't store the state of the other members", "error", err)
	}
	m.network.SetPeers(m.addrs())
}

// membership returns the members in the state; none until it is loaded.
func (m *Member) membership() *fsm.Membership {
	if r := m.replica.Load(); r != nil {
		return r.Published().View.Membership()
	}
	return &fsm.Membership{}
}

// configuredAddr returns the address of a name in the configured list, or "". A single member may have no peer port.
func (m *Member) configuredAddr(name string) string {
	i := slices.IndexFunc(m.cfg.Members, func(p peer.Member) bool { return p.Name == name })
	if i < 0 || m.cfg.Listener == nil {
		return ""
	}
	return m.cfg.Members[i].Addr
}

// addrsOf returns the addresses of a peer from the configured list, its introduction and the state. Any of them may be
// outdated or empty. The caller must hold m.mu.
func (m *Member) addrsOf(id uint64) []string {
	return []string{m.configuredAddr(m.peers[id].Name), m.told[id], m.recordedAddr(id)}
}

func (m *Member) addrs() peer.Addrs {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := peer.Addrs{}
	for id := range m.peers {
		all[id] = nil
		for _, addr := range m.addrsOf(id) {
			if addr != "" && !slices.Contains(all[id], addr) {
				all[id] = append(all[id], addr)
			}
		}
	}
	return all
}

// known returns one peer for each name, sorted. The peer with the id include is always among them.
func (m *Member) known(include uint64) []peer.Member {
	m.mu.Lock()
	defer m.mu.Unlock()
	byName := map[string]peer.Member{}
	for id, p := range m.peers {
		if byName[p.Name].ID != include {
			byName[p.Name] = peer.Member{Name: p.Name, ID: id, Addr: cmp.Or(m.addrsOf(id)...)}
		}
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b peer.Member) int { return cmp.Compare(a.Name, b.Name) })
}
