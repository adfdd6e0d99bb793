package member

import (
	"context"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/manual"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/op"
)

// The state has the address of each member, so that members with outdated lists find each other.
// In a copy of the directories, those addresses lead to the original cluster, whose members can't
// tell the copies from their peers. So a member uses the addresses of a state only if one of them
// is known to it, and it erases them all before it adds its own to any other state. No state that
// a copy uses therefore has an address of the original.
//
// A mark in the directory wouldn't do: a member that joins the copy later would lack it, and a
// cluster that has moved as a whole could never use its state again.

const (
	erasedAddr   = "unknown"       // can't be dialled; TakeSeat ignores an empty address
	eraseTimeout = 5 * time.Second // for one attempt, which keeps what it has erased
	maxFormer    = 8               // former addresses of this member that its directory keeps
)

// recallAddrs sets the former addresses of this member, and stores them with the list. They count
// while each list agrees with the previous one about another member. Without them, the last member
// that moves would look like a copy, if its list is outdated.
func (m *Member) recallAddrs() {
	before, err := m.store.Addresses()
	if err != nil {
		m.log.Warn("couldn't read the cluster list of the previous start", "error", err)
	}

	var list []string
	continues := false
	for _, p := range m.cfg.Members {
		entry := p.Name + "=" + p.Addr
		list = append(list, entry)
		continues = continues || (p.Name != m.cfg.Name && slices.Contains(before, entry))
	}

	for _, entry := range before {
		addr, own := strings.CutPrefix(entry, m.cfg.Name+"=")
		if continues && own && !slices.Contains(list, entry) && len(m.former) < maxFormer {
			m.former, list = append(m.former, addr), append(list, entry)
		}
	}

	if slices.Equal(list, before) {
		return
	}
	if err := m.store.SetAddresses(list); err != nil {
		m.log.Warn("couldn't store the cluster list", "error", err)
	}
}

// isForeign reports whether a state has members, but none at an address from the list, nor this
// one at a former address. An open seat doesn't count, because anybody may have typed its address.
func (m *Member) isForeign(ms *fsm.Membership) bool {
	return len(ms.Members) > 0 && !slices.ContainsFunc(ms.Members, func(x op.Member) bool {
		listed := slices.ContainsFunc(m.cfg.Members, func(p peer.Member) bool { return p.Name == x.Name && p.Addr == x.Addr })
		return (x.ID != 0 && listed) || (x.ID == m.id && slices.Contains(m.former, x.Addr))
	})
}

// mayDialRecorded reports whether the addresses of a state may be used.
//
// A member behind NAT may list itself as 0.0.0.0, and so would its copy. That match proves nothing
// if the list has others. It suffices for isForeign, or such a cluster could never seat a member.
func (m *Member) mayDialRecorded(ms *fsm.Membership) bool {
	if len(m.cfg.Members) == 1 {
		return !m.isForeign(ms)
	}

	specific := slices.DeleteFunc(slices.Clone(ms.Members), func(x op.Member) bool {
		host, _, err := net.SplitHostPort(x.Addr)
		return err == nil && (host == "" || net.ParseIP(host).IsUnspecified())
	})
	return !m.isForeign(&fsm.Membership{Members: specific})
}

// recordedAddr returns the address that the state has for a member, or "" if it mustn't be used.
func (m *Member) recordedAddr(id uint64) string {
	ms := m.membership()
	if x := ms.ByID(id); x != nil && x.Addr != erasedAddr && m.mayDialRecorded(ms) {
		return x.Addr
	}
	return ""
}

// warnIfForeign explains why members that are still at their old addresses aren't reached.
func (m *Member) warnIfForeign() {
	if ms := m.membership(); !m.warned && len(ms.Members) > 1 && m.isForeign(ms) {
		m.warned = true
		m.log.Warn("not connecting to the members' stored addresses, because the cluster list has none of them: this may be a copy of a data directory",
			"repair", "if other members haven't moved, put their present addresses into the list; see "+manual.Ref("docs/operate/members.md#change-an-address"))
	}
}

// eraseForeignAddrs erases the addresses of a foreign state. Each member that runs then publishes
// its own again.
func (m *Member) eraseForeignAddrs(ctx context.Context, r *replica.Replica) error {
	// Once is enough. Members whose lists have no address in common would never stop otherwise.
	if m.erased || !m.isForeign(m.membership()) {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, eraseTimeout)
	defer cancel()
	v, _, err := r.View(ctx, op.ReadOptions{Level: op.Linearizable}) // an older one may lack a member
	if err != nil || !m.isForeign(v.Membership()) {
		return err
	}

	for _, x := range v.Membership().Members {
		if x.ID == 0 || x.Addr == "" || x.Addr == erasedAddr {
			continue
		}
		if err := change(ctx, r, &op.TakeSeat{Name: x.Name, Addr: erasedAddr, ID: x.ID}); err != nil {
			return err
		}
		m.log.Info("erased an address, because the cluster list has none of those in the data", "peer", x.Name, "address", x.Addr)
	}
	m.erased = true
	return nil
}
