package handler

import (
	"context"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/internal/recipe/group"
	"github.com/coord-kv/coord/op"
)

// The functions that answer requests about groups.
var (
	ListGroups   = listNames(group.Dir, func(n spec.Names) spec.Groups { return spec.Groups(n) })
	ReadGroup    = on(group.New, readGroup)
	GroupChanges = changes(group.New)
	LeaveGroup   = on(group.New, leaveGroup)
)

func readGroup(ctx context.Context, x Request, g *group.Group, in *spec.PollNamed) (*spec.Group, error) {
	list, _, err := g.Members(ctx, op.ReadOptions{})
	if err != nil {
		return nil, err
	}
	out := &spec.Group{Group: in.Name, Members: []spec.GroupMember{}, Next: x.State().Zxid()}
	for _, m := range list {
		out.Members = append(out.Members, spec.GroupMember{
			ID: m.ID, Value: spec.NewValue(m.Data), Session: m.Stat.EphemeralOwner, Since: m.Stat.Ctime,
		})
	}
	return out, nil
}

// JoinGroup answers spec.JoinGroup.
func JoinGroup(ctx context.Context, x Acquirer, in *spec.Join) (*spec.Joined, *Held, error) {
	g, err := group.New(x, in.Name)
	if err != nil {
		return nil, nil, err
	}
	m, err := g.Join(ctx, in.Member, in.Bytes, in.Replace)
	if err != nil {
		return nil, nil, err
	}
	return &spec.Joined{Group: in.Name, ID: in.Member, Lease: x.Lease("")}, &Held{
		Path:    op.Join(op.Join(group.Dir, in.Name), m.ID),
		Created: m.Stat.Czxid,
		Lost:    func(ctx context.Context) error { return g.Lost(ctx, m) },
		Release: func(ctx context.Context) error { return g.Quit(ctx, m) },
	}, nil
}

// leaveGroup removes a member: with a session only one of that session.
func leaveGroup(ctx context.Context, x Request, g *group.Group, in *spec.GroupMemberName) (*spec.GroupLeft, error) {
	if err := g.Leave(ctx, in.Member, x.Session() != 0); err != nil {
		return nil, errcode.Explain(err, op.NoNode, "the group %s has no member %s", in.Name, in.Member)
	}
	if x.Session() != 0 {
		x.DropSession(x.Session(), op.Join(group.Dir, in.Name))
	}
	return &spec.GroupLeft{Group: in.Name, ID: in.Member, Left: true}, nil
}
