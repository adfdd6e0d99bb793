// Package group has groups of members. Each member has some data, and is in the group until its session ends.
//
// A member is an ephemeral node in the group's directory, whose name is the member's id. The directory is a container,
// so a group without members leaves nothing behind.
//
// Guarantees: an id is in the group only once. A member is removed exactly when its session ends, in the same
// transaction. Members returns one state of the group if it fits into one response (10,000 members, 1 MiB). Otherwise
// it reads several pages, none of which is older than the returned position.
//
// Limitations: a group shows that a member's session is alive, but not that the member works or can be reached.
package group

import (
	"context"
	"errors"
	"slices"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/follow"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Dir is the directory of all groups.
const Dir = "/groups"

// Group is a group. It can be used by several goroutines.
type Group struct {
	conn recipe.Conn
	dir  string
}

// Member is a member of a group.
type Member struct {
	ID   string
	Data []byte
	Stat op.Stat // Ctime is the time of joining, EphemeralOwner the member's session
}

// New returns the group with this name, which is one path segment. The error is bad_path.
func New(c recipe.Conn, name string) (*Group, error) {
	if err := recipe.CheckName(name); err != nil {
		return nil, err
	}
	return At(c, op.Join(Dir, name)), nil
}

// At returns the group with the directory dir, which must be a valid path.
func At(c recipe.Conn, dir string) *Group { return &Group{conn: c, dir: dir} }

// Join adds a member with this id and data. If this session already has the member, Join changes its data. If another
// session has it, replace replaces it in one transaction; otherwise the error is node_exists. Two clients with the same
// id and replace would replace each other endlessly.
func (g *Group) Join(ctx context.Context, id string, data []byte, replace bool) (Member, error) {
	return g.join(ctx, id, data, replace, false)
}

// JoinAnew is like Join, but also replaces a member of this session, so the result always has a Czxid of its own. It is for a
// caller that hands out a handle, because an older handle must not affect the new member.
func (g *Group) JoinAnew(ctx context.Context, id string, data []byte, replace bool) (Member, error) {
	return g.join(ctx, id, data, replace, true)
}

func (g *Group) join(ctx context.Context, id string, data []byte, replace, anew bool) (m Member, err error) {
	if err := recipe.CheckName(id); err != nil {
		return Member{}, err
	}
	for range races {
		if m, err = g.create(ctx, id, data); !is(err, op.NodeExists) {
			return m, err
		}
		if m, err = g.update(ctx, id, data, replace, anew); !moved(err) {
			return m, err
		}
	}
	return m, err
}

// races is the maximum number of attempts if other clients change the group at the same time.
const races = 1000

// create creates the member, and the directory if it is missing. The directory is a container, so it may be deleted
// again at any time.
func (g *Group) create(ctx context.Context, id string, data []byte) (Member, error) {
	member := &op.Create{Path: op.Join(g.dir, id), Data: data, Kind: op.Ephemeral}
	dir := &op.Create{Path: g.dir, Kind: op.Container, Parents: true}
	var err error
	for range races {
		var res *op.Result
		if res, err = g.conn.Do(recipe.Acquiring(ctx), member); err == nil {
			return Member{id, data, *res.Stat}, nil
		}
		if !is(err, op.NoNode) {
			return Member{}, err
		}
		if res, err = g.conn.Do(recipe.Acquiring(ctx), &op.Txn{Then: []op.Op{dir, member}}); err == nil {
			return Member{id, data, *res.Results[1].Stat}, nil
		}
		if !is(err, op.NodeExists) {
			return Member{}, err
		}
	}
	return Member{}, err
}

// update changes or replaces an existing member. With anew, it also replaces the session's own member, which gives it a new token.
func (g *Group) update(ctx context.Context, id string, data []byte, replace, anew bool) (Member, error) {
	m, err := g.Member(ctx, id, op.ReadOptions{Level: op.Linearizable})
	if err != nil {
		return m, err
	}
	path, unchanged := op.Join(g.dir, id), op.Cond{Version: m.Stat.Version, Mzxid: m.Stat.Mzxid}
	own := m.Stat.EphemeralOwner == g.conn.Session()
	if own && !anew {
		return g.set(ctx, id, data, unchanged)
	}
	if !own && !replace {
		return m, &op.Error{
			Code: op.NodeExists, Outcome: op.Decided, Path: path, Stat: &m.Stat,
			Detail: id + " belongs to " + m.Stat.EphemeralOwner.String() + "; use another id, or replace it",
		}
	}
	res, err := g.conn.Do(recipe.Acquiring(ctx), &op.Txn{Then: []op.Op{
		&op.Delete{Path: path, If: unchanged, Recursive: true},
		&op.Create{Path: path, Data: data, Kind: op.Ephemeral},
	}})
	if err != nil {
		return m, err
	}
	return Member{id, data, *res.Results[1].Stat}, nil
}

func (g *Group) set(ctx context.Context, id string, data []byte, cond op.Cond) (Member, error) {
	res, err := g.conn.Do(ctx, &op.Set{Path: op.Join(g.dir, id), Data: data, If: cond})
	if err != nil {
		return Member{}, err
	}
	return Member{id, data, *res.Stat}, nil
}

// Update replaces the data of a member by the result of f. If the member changes in the meantime, f is called again.
// The error is no_node if there is no such member, or that of f.
func (g *Group) Update(ctx context.Context, id string, f func(Member) ([]byte, error)) (m Member, err error) {
	for range races {
		m, err = g.Member(ctx, id, op.ReadOptions{Level: op.Linearizable})
		if err != nil {
			return m, err
		}
		data, err := f(m)
		if err != nil {
			return m, err
		}
		m, err = g.set(ctx, id, data, op.Cond{Version: m.Stat.Version, Mzxid: m.Stat.Mzxid})
		if !is(err, op.BadVersion) {
			return m, err
		}
	}
	return m, err
}

// SetData changes the data of m. The error is not_holder if m is no longer in the group, even if there is a new member
// with the same id.
func (g *Group) SetData(ctx context.Context, m Member, data []byte) error {
	_, err := g.Update(ctx, m.ID, func(now Member) ([]byte, error) {
		if now.Stat.Czxid != m.Stat.Czxid {
			return nil, g.gone(m)
		}
		return data, nil
	})
	if is(err, op.NoNode) {
		return g.gone(m)
	}
	return err
}

// Quit removes m from the group. The error is not_holder if m is no longer in it. A caller that may not read the member can
// remove it if it hasn't changed since m.
func (g *Group) Quit(ctx context.Context, m Member) (err error) {
	for range races {
		var now Member
		now, err = g.Member(ctx, m.ID, op.ReadOptions{Level: op.Linearizable})
		if is(err, op.NoNode) || (err == nil && now.Stat.Czxid != m.Stat.Czxid) {
			return g.gone(m)
		}
		if is(err, op.Denied) && m.Stat.Mzxid != 0 && g.remove(ctx, m) == nil {
			return nil
		}
		if err != nil {
			return err
		}
		if err = g.remove(ctx, now); !moved(err) {
			return err
		}
	}
	return err
}

func (g *Group) remove(ctx context.Context, m Member) error {
	cond := op.Cond{Version: op.AnyVersion, Mzxid: m.Stat.Mzxid}
	// Recognised by access/finish.go.
	_, err := g.conn.Do(recipe.Finishing(ctx), &op.Delete{Path: op.Join(g.dir, m.ID), If: cond})
	return err
}

func (g *Group) gone(m Member) error {
	return &op.Error{
		Code: op.NotHolder, Outcome: op.Decided, Path: op.Join(g.dir, m.ID),
		Detail: m.ID + " was removed or replaced",
	}
}

// Leave removes the member with this id, also if it belongs to another session. With mine, it removes only a member of
// this session; otherwise the error is not_holder. The error is no_node if there is no such member.
func (g *Group) Leave(ctx context.Context, id string, mine bool) (err error) {
	for range races {
		var m Member
		m, err = g.Member(ctx, id, op.ReadOptions{Level: op.Linearizable})
		if err != nil {
			return err
		}
		if mine && m.Stat.EphemeralOwner != g.conn.Session() {
			return &op.Error{
				Code: op.NotHolder, Outcome: op.Refused, Path: op.Join(g.dir, id),
				Detail: id + " belongs to " + m.Stat.EphemeralOwner.String(),
			}
		}
		if err = g.remove(ctx, m); !is(err, op.BadVersion) {
			return err
		}
	}
	return err
}

// Member reads one member. The error is no_node if it doesn't exist.
func (g *Group) Member(ctx context.Context, id string, o op.ReadOptions) (Member, error) {
	if err := recipe.CheckName(id); err != nil {
		return Member{}, err
	}
	res, err := g.conn.Read(ctx, &op.Get{Path: op.Join(g.dir, id)}, o)
	if err != nil {
		return Member{}, err
	}
	return Member{id, res.Data, *res.Stat}, nil
}

// Lost waits until m is no longer in the group, and returns the reason: not_holder or session_expired. If ctx ends
// first, Lost returns its error.
func (g *Group) Lost(ctx context.Context, m Member) error {
	err := follow.UntilDeleted(ctx, g.conn, op.Join(g.dir, m.ID), m.Stat.Czxid)
	if err == nil {
		return g.gone(m)
	}
	return err
}

// Members returns the members sorted by id, and the position of the state that was read. A group without members isn't
// an error.
func (g *Group) Members(ctx context.Context, o op.ReadOptions) ([]Member, op.Zxid, error) {
	var all []Member
	var at op.Zxid
	for after := ""; ; {
		res, err := g.conn.Read(ctx, &op.Children{Path: g.dir, After: after, WithData: true, WithStat: true}, o)
		if e, ok := errors.AsType[*op.Error](err); ok && e.Code == op.NoNode {
			return nil, e.Zxid, nil
		}
		if err != nil {
			return nil, 0, err
		}
		if at == 0 {
			at = res.Zxid
		}
		all = appendMembers(all, res.Nodes)
		if !res.More {
			return all, at, nil
		}
		after = op.Base(res.Nodes[len(res.Nodes)-1].Path)
		o = op.ReadOptions{Level: op.Eventual, MinZxid: res.Zxid}
	}
}

// appendMembers leaves out the nodes that the caller may not read.
func appendMembers(list []Member, nodes []op.Node) []Member {
	list = slices.Grow(list, len(nodes))
	for _, n := range nodes {
		if n.Stat != (op.Stat{}) {
			list = append(list, Member{op.Base(n.Path), n.Data, n.Stat})
		}
	}
	return list
}

// Watch returns a Mirror of the members.
func (g *Group) Watch() *follow.Mirror[Member] {
	return WatchAs(g, func(m Member) (Member, bool) { return m, true })
}

// WatchAs returns a Mirror of what as makes of each member. It leaves out those for which as returns false.
func WatchAs[T any](g *Group, as func(Member) (T, bool)) *follow.Mirror[T] {
	return follow.NewMirror(g.conn, g.Filter(), func(n *op.Node) (none T, _ bool) {
		if n.Path == g.dir {
			return none, false
		}
		return as(Member{op.Base(n.Path), n.Data, n.Stat})
	})
}

// Filter matches all changes of the group.
func (g *Group) Filter() watch.Filter { return watch.Filter{Path: g.dir, Scope: watch.Children} }

// moved reports whether a write failed because the member has changed in the meantime.
func moved(err error) bool { return is(err, op.NoNode) || is(err, op.BadVersion) }

func is(err error, code op.Code) bool { return errors.Is(err, &op.Error{Code: code}) }
