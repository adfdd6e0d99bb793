// Package group has groups of members. Each member has an id and some data, and is in the group until its session ends.
//
//	err := group.Keep(ctx, client.Keeper(nil), "workers", "w1", group.Data([]byte("10.0.0.1:80")))
//
// Keep blocks until ctx ends. Another goroutine or program follows the members:
//
//	for members, err := range group.Watch(ctx, client, "workers") {
//		if err != nil {
//			return err
//		}
//		rebalance(members)
//	}
//
// # Guarantees
//
//   - An id is in a group only once. A member is removed exactly when its session ends, in the same transaction, unless
//     it leaves or another client removes it before.
//   - Members returns one state of the group if it fits into one response (10,000 members, 1 MiB). Otherwise it reads
//     several pages, none of which is older than the first.
//   - Watch yields the current members first, and always the latest state in the end.
//
// # Limitations
//
// A group shows that a member's session is alive, but not that the member works or can be reached. For services with
// health checks, see package discovery.
//
// If a member's machine fails, the member stays in the group until its session expires.
//
// After a change, every watching client reads the members that have changed. Each membership uses one goroutine.
//
// The same groups are available with curl below /v1/groups, and with the command coord groups.
package group

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/background"
	"github.com/coord-kv/coord/coord/internal/following"
	"github.com/coord-kv/coord/coord/internal/hold"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/group"
	"github.com/coord-kv/coord/op"
)

// ErrNotMember is the error if the member is no longer in the group, because it has left, or was removed or replaced.
var ErrNotMember error = &coord.Error{Code: op.NotHolder}

// Via is a *coord.Client or a *coord.Session.
type Via = following.Via

// Member is one member of a group.
type Member struct {
	ID      string
	Data    []byte
	Session string    // to which it belongs, such as "s-1c"
	Since   time.Time // when it joined, by the cluster clock
}

func member(m group.Member) Member {
	return Member{m.ID, m.Data, m.Stat.EphemeralOwner.String(), m.Stat.Ctime.Std()}
}

func members(list []group.Member) []Member {
	all := make([]Member, len(list))
	for i, m := range list {
		all[i] = member(m)
	}
	return all
}

// JoinOption is an option of Join.
type JoinOption func(*joining)

type joining struct {
	data    []byte
	replace bool
}

// Data sets the data of the member, which others can read.
func Data(data []byte) JoinOption { return func(j *joining) { j.data = slices.Clone(data) } }

// Replace lets Join replace a member with the same id that belongs to another session, in one transaction. Use it for a
// program that may find its own old membership after a restart. Two running programs with the same id would replace
// each other endlessly.
func Replace() JoinOption { return func(j *joining) { j.replace = true } }

// Membership is a member of a group that belongs to this session. It is safe for concurrent use.
type Membership struct {
	g    *group.Group
	at   group.Member
	hold *hold.Hold
}

// Join adds a member with this id, which is one path segment, to a group. The member stays until it leaves or the
// session ends; the end of ctx doesn't remove it. The error is coord.ErrNodeExists if another session has a member with
// this id. If this session has it, Join replaces it in one transaction, and the earlier Membership ends with ErrNotMember.
// If Join fails because ctx has ended, it leaves no new member behind, but may have ended the one that it was to replace.
func Join(ctx context.Context, s *coord.Session, name, id string, opts ...JoinOption) (*Membership, error) {
	var j joining
	for _, o := range opts {
		o(&j)
	}
	g, err := group.New(s.Conn(), name)
	if err != nil {
		return nil, err
	}
	at, err := background.Obtain(ctx, s.Conn(), func(ctx context.Context) (group.Member, error) {
		steady, _ := group.New(background.Steady(s.Conn()), name)
		return steady.JoinAnew(ctx, id, j.data, j.replace)
	}, g.Quit)
	if err != nil {
		return nil, following.Why(s.Conn(), err)
	}
	lost := func(ctx context.Context) error { return g.Lost(ctx, at) }
	return &Membership{g, at, hold.Begin(s, recipe.KindMembership, name+"/"+id, lost)}, nil
}

// Keep keeps a member in a group until ctx ends, in one session after the other. Then it leaves, and returns the cause of
// ctx. While another session has a member with this id, such as that of a run that has crashed, Keep waits, and k reports
// coord.ErrNodeExists. Keep returns ErrNotMember if another client removes or replaces the member, and otherwise the errors
// of Join and coord.Keeper.Run.
//
// In an outage, k reports a gap, and Keep resumes the session unless the cluster has ended it, so the member doesn't leave.
func Keep(ctx context.Context, k *coord.Keeper, name, id string, opts ...JoinOption) error {
	return k.Run(ctx, func(ctx context.Context, s *coord.Session, ready func()) error {
		m, err := Join(ctx, s, name, id, opts...)
		if errors.Is(err, coord.ErrNodeExists) {
			return fmt.Errorf("%w; to take the place of an earlier run at once, use group.Replace", err)
		}
		if err != nil {
			return err
		}
		ready()
		joined, cancel := m.hold.Within(ctx)
		defer cancel()
		s.Conn().(recipe.Endurer).Endure(joined)
		return context.Cause(m.Context()) // the end of the session removes the member
	})
}

// ID returns the member's id.
func (m *Membership) ID() string { return m.at.ID }

// Context returns a context that ends when the member has left the group, or was removed or replaced, or when the
// session is lost. Its cause is context.Canceled, ErrNotMember, or the reason why the session has ended.
func (m *Membership) Context() context.Context { return m.hold.Context() }

// SetData replaces the data of the member. The error is ErrNotMember if the member is no longer in the group.
func (m *Membership) SetData(ctx context.Context, data []byte) error {
	if err := context.Cause(m.Context()); err != nil {
		return err
	}
	return m.g.SetData(ctx, m.at, data)
}

// Leave ends the context and removes the member from the group. If the member was already removed, the error is
// ErrNotMember or coord.ErrSessionExpired; a newer member with the same id stays. If ctx ends before the response
// arrives, the client goes on trying to remove the member, which leaves with the session at the latest.
func (m *Membership) Leave(ctx context.Context) error {
	return m.hold.Release(ctx, func(ctx context.Context) error { return m.g.Quit(ctx, m.at) })
}

// Members returns the members, sorted by id. A group without members isn't an error.
func Members(ctx context.Context, via Via, name string) ([]Member, error) {
	g, err := group.New(via.Conn(), name)
	if err != nil {
		return nil, err
	}
	list, _, err := g.Members(ctx, op.ReadOptions{Level: op.Linearizable})
	return members(list), err
}

// Watch yields the current members, and then the new ones after each change. While no member of the cluster can be
// reached, it waits. If it yields an error, that is the last element: ctx's error, or the reason why the Client or
// Session has ended.
func Watch(ctx context.Context, via Via, name string) iter.Seq2[[]Member, error] {
	g, err := group.New(via.Conn(), name)
	if err != nil {
		return following.None[[]Member](err)
	}
	w := group.WatchAs(g, func(m group.Member) (Member, bool) { return member(m), true })
	return following.Seq(ctx, via.Conn(), w, func(list []Member) []Member {
		for i := range list {
			list[i].Data = slices.Clone(list[i].Data) // the caller may change it
		}
		return list
	})
}

// Remove removes a member from the group, even if it belongs to another session. The error is coord.ErrNoNode if there
// is no such member.
func Remove(ctx context.Context, via Via, name, id string) error {
	g, err := group.New(via.Conn(), name)
	if err != nil {
		return err
	}
	return g.Leave(ctx, id, false)
}
