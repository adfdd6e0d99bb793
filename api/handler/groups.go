package handler

import (
	"context"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/internal/recipe"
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
	path := memberPath(&in.GroupMemberName)
	lease, err := x.Grant(URLs{Token: m.Stat.Czxid, Node: path, Release: spec.LeaveGroup.URL(in.Name, m.ID)})
	return &spec.Joined{Group: in.Name, ID: in.Member, Token: m.Stat.Czxid, Lease: lease}, &Held{
		Path:    path,
		Created: m.Stat.Czxid,
		Lost:    func(ctx context.Context) error { return g.Lost(ctx, m) },
		Release: func(ctx context.Context) error { return g.Quit(ctx, m) },
	}, err
}

func memberPath(in *spec.GroupMemberName) string {
	return op.Join(op.Join(group.Dir, in.Name), in.Member)
}

// leaveGroup removes a member: with a token only that one, and with a session only one of that session.
func leaveGroup(ctx context.Context, x Request, g *group.Group, in *spec.GroupMemberName) (*spec.GroupLeft, error) {
	if err := recipe.CheckName(in.Member); err != nil {
		return nil, err
	}

	whichever := func() error { return g.Leave(ctx, in.Member, x.Session() != 0) }
	if _, err := release(ctx, x, memberKind(ctx, x, memberPath(in), closeLease, whichever), in.Token); err != nil {
		return nil, errcode.Explain(err, op.NoNode, "the group %s has no member %s", in.Name, in.Member)
	}
	return &spec.GroupLeft{Group: in.Name, ID: in.Member, Left: true}, nil
}

// memberKind describes the member or instance at path. whichever removes it for a request with
// neither a token nor an idempotency key.
func memberKind(ctx context.Context, x Acquirer, path string, lease leaseRule, whichever func() error) *grantKind {
	g, id := group.At(x, op.Parent(path)), op.Base(path)
	read := func() (op.Stat, error) {
		m, err := g.Member(ctx, id, op.ReadOptions{Level: op.Linearizable})
		return m.Stat, recipe.Unless(err, op.NoNode)
	}

	return &grantKind{
		dir: op.Parent(path), nodes: []string{path}, missing: op.NoNode, lease: lease,
		end: func(token op.Zxid) (released, error) {
			if token == 0 {
				return released{}, whichever()
			}

			now, err := read()
			if err != nil {
				return released{}, err
			}
			if owner := now.EphemeralOwner; now.Czxid == token && x.Session() != 0 && owner != x.Session() {
				return released{}, &op.Error{Code: op.NotHolder, Outcome: op.Decided, Detail: id + " belongs to " + owner.String()}
			}
			return released{token: token}, g.Quit(ctx, group.Member{ID: id, Stat: op.Stat{Czxid: token}})
		},
		endedBefore: func(token op.Zxid) (bool, error) {
			now, err := read()
			return now.Czxid != token, err
		},
	}
}
