package member

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
)

// A member with an empty directory asks the members on its list for their cluster. A running member writes the new id into the open
// seat before it responds. Without a seat it refuses the request, and the new member keeps asking.
//
// Streams exist only between members that have each other's id. While a stream is missing, a member introduces itself to the other
// side about once a second, with its id and address. The receiver adds an unknown id, unless a linearizable read shows that it isn't
// a member. So a member that was away accepts a leader that has joined meanwhile. A removed id gets a response that stops its member.

const (
	maxPeers       = 2 * op.MaxMembers // above that, introductions add no peers; all members may have been replaced
	confirmTimeout = time.Second       // for a read that shows whether an unknown id is a member
)

// introduction returns this member's cluster, id and address.
func (m *Member) introduction() peer.PeerInfo {
	in := *m.intro.Load()
	in.Members = []peer.Member{{Name: m.cfg.Name, ID: m.id, Addr: m.configuredAddr(m.cfg.Name)}}
	return in
}

// PeerInfo answers a member that starts for the first time, or that introduces itself.
func (h handler) PeerInfo(ctx context.Context, theirs peer.PeerInfo) (mine peer.PeerInfo, err error) {
	m := h.m
	mine = *m.intro.Load()
	if mine.Fresh && theirs.Fresh && m.joinOnly != nil { // a response would let the others create a cluster with this member
		return mine, m.joinOnly
	}
	if mine.Fresh || (!theirs.Fresh && theirs.Cluster != mine.Cluster) {
		return mine, nil
	}
	other := peer.Member{Name: theirs.Name, ID: theirs.Member}
	if i := slices.IndexFunc(theirs.Members, func(p peer.Member) bool { return p.Name == other.Name }); i >= 0 {
		other.Addr = theirs.Members[i].Addr
	}
	switch r, name := m.replica.Load(), m.nameOf(other.ID); {
	case r != nil && slices.Contains(r.Published().Removed, other.ID):
		err = peer.ErrRemoved
	case name != "" && name != other.Name:
		err = fmt.Errorf("the id %x belongs to %s", other.ID, name)
	case name != "" && theirs.Fresh: // it has a seat already, and the first election may need its vote
	case m.restoreWaits.Load() != nil:
		err = fmt.Errorf("%s was restored from a backup, and waits for a majority; its log and status say more", m.cfg.Name)
	case r == nil:
		err = fmt.Errorf("%s is still starting", m.cfg.Name)
	case theirs.Fresh:
		err = m.seat(ctx, r, other)
	case name == "" && isStranger(ctx, r, other):
		err = fmt.Errorf("%s with the id %x isn't a member", other.Name, other.ID)
	default:
		m.learn(r, other)
	}
	mine.Members = m.known(other.ID)
	return mine, err
}

// isStranger reports whether a majority confirms that other isn't a member. Without a majority, other is trusted: it may
// be the leader, and have joined while this member was away.
func isStranger(ctx context.Context, r *replica.Replica, other peer.Member) bool {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	v, _, err := r.View(ctx, op.ReadOptions{Level: op.Linearizable})
	if err != nil {
		return false
	}
	x := v.Membership().ByID(other.ID)
	return x == nil || x.Name != other.Name
}

// learn adds a peer, or an address of it.
func (m *Member) learn(r *replica.Replica, other peer.Member) {
	m.mu.Lock()
	if _, known := m.peers[other.ID]; !known && len(m.peers) < maxPeers {
		m.peers[other.ID] = storage.Peer{Name: other.Name}
	}
	changed := m.peers[other.ID].Name == other.Name && m.told[other.ID] != other.Addr
	if changed {
		m.told[other.ID] = other.Addr
	}
	m.mu.Unlock()
	if changed {
		m.updatePeers(r)
	}
}

// seat gives a seat to a member with an empty directory. The error says what that member has to wait for.
func (m *Member) seat(ctx context.Context, r *replica.Replica, fresh peer.Member) error {
	if seat := m.membership().Seat(fresh.Name); seat != nil && seat.ID != 0 && seat.ID != fresh.ID && !isPlaceholder(seat.ID) {
		m.conditions.Raise(condition.EmptyMember, fresh.Name, "")
	} else {
		m.conditions.Clear(condition.EmptyMember, fresh.Name)
	}
	if !m.reachesMajority() { // a change would wait until the request has timed out, and look like a fault of the network
		return fmt.Errorf("%s has the cluster's data, but no majority: start the other members that have data, or restore the cluster from %[1]s", m.cfg.Name)
	}
	if m.isForeign(m.membership()) { // the new address would make the others usable
		return fmt.Errorf("%s is still starting", m.cfg.Name)
	}
	if old := m.lostMember(ctx, r, fresh); old != 0 {
		if err := change(ctx, r, &op.SetMember{Name: fresh.Name, Action: op.ReplaceMember, IfID: old}); err != nil {
			return err
		}
		if !isPlaceholder(old) {
			m.log.Warn("replacing a member that came back with an empty directory", "peer", fresh.Name)
		}
	}
	if err := change(ctx, r, &op.TakeSeat{Name: fresh.Name, Addr: fresh.Addr, ID: fresh.ID}); err != nil {
		return err
	}
	m.updatePeers(r)
	if m.nameOf(fresh.ID) == "" {
		return errors.New("the addition or replacement of the member was cancelled")
	}
	return nil
}

// followSeats ends the warning about an empty member when the member of that name has lost its seat.
// seat can't do that, because the new member stops asking once any member has admitted it. The
// result is the membership for the next call.
func (m *Member) followSeats(before *fsm.Membership) *fsm.Membership {
	now := m.membership()
	for _, old := range before.Members {
		seat := now.Seat(old.Name)
		if old.Target != op.NoRole && (seat == nil || seat.ID != old.ID) {
			m.conditions.Clear(condition.EmptyMember, old.Name)
		}
	}
	return now
}

// lostMember returns the id of the member that fresh replaces automatically, or 0.
func (m *Member) lostMember(ctx context.Context, r *replica.Replica, fresh peer.Member) uint64 {
	if seat := m.membership().Seat(fresh.Name); seat != nil && isPlaceholder(seat.ID) {
		return seat.ID
	}
	if m.cfg.ReplaceAfter == 0 {
		return 0
	}
	plan, _ := r.Plan(ctx) // after an error, nobody is replaced
	for _, x := range plan.Members {
		if x.Name == fresh.Name && x.Target != op.NoRole && x.ID != fresh.ID && x.Silent >= m.cfg.ReplaceAfter {
			return x.ID
		}
	}
	return 0
}

// change changes the members on behalf of this member. It checks the request first, so that a member that waits for a
// seat doesn't fill the log.
func change(ctx context.Context, r *replica.Replica, o op.Op) error {
	auth := []op.Identity{op.Super, {Scheme: op.MemberScheme}}
	err := r.Published().View.CheckMembers(o, auth)
	if err == nil {
		err = r.Do(ctx, &op.Request{Op: o, Auth: auth}).Err
	}
	if err == nil {
		return nil
	}
	text := cmp.Or(err.Detail, err.Error())
	if _, joins := o.(*op.TakeSeat); joins && err.Code == op.NoMember { // the text ends with a command for administrators
		text += " with an administrator's token, or on another member's machine with -e unix:DATA_DIR/" + storage.AdminSocket
	}
	return errors.New(text)
}
