package barrier

import (
	"context"
	"errors"
	"strconv"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/follow"
	"github.com/coord-kv/coord/internal/recipe/group"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Double is a barrier for n members: Enter returns when n members have entered, and Leave when all have left. Then the
// next round can begin.
//
//	/double-barriers/NAME/members/SESSION    ephemeral: a member that has entered and not left
//	/double-barriers/NAME/ready              n members have entered, so the round has begun
//	/double-barriers/NAME/present/SESSION    the same as in members, but in a container, which is deleted with the last one
//
// The n-th member creates the node ready, for which the others wait. At the end, they wait for the deletion of present,
// or until the last member has left. Each member therefore wakes up only once, and not for every other one. Members of
// the first release have no node in present. If present is deleted while some of them are left, the others check every
// change.
//
// The data of ready and of the nodes in members is n. A member with another n than those that wait is refused. If two such
// members enter at the same moment, neither counts for the other, and the start of one's round refuses the other. Releases up
// to 0.2 store no n, and their members match any.
//
// A member whose session ends counts as having left. If that happens before the round begins, another member must take
// its place. Later, the others don't wait for it. More than n members can enter before the round begins. A member that
// arrives during a round waits for the next one.
//
// Only one goroutine at a time may use a Double.
type Double struct {
	conn  recipe.Conn
	dir   string
	n     int
	round op.Zxid // the round in which this member takes part; 0 if unknown
}

// NewDouble returns the double barrier with this name for n members, at least 1. Each member needs its own session, and
// all members of a round must pass the same n. The error is bad_path or bad_request.
func NewDouble(c recipe.Conn, name string, n int) (*Double, error) {
	if err := recipe.CheckName(name); err != nil {
		return nil, err
	}
	if n < 1 {
		return nil, op.Errorf(op.BadRequest, "a double barrier needs at least one member, not %d", n)
	}
	return &Double{conn: c, dir: op.Join(DoublesDir, name), n: n}, nil
}

func (d *Double) members() string { return d.dir + "/members" }
func (d *Double) ready() string   { return d.dir + "/ready" }
func (d *Double) me() string      { return op.Join(d.members(), d.conn.Session().String()) }
func (d *Double) present() string { return d.dir + "/present" }
func (d *Double) here() string    { return op.Join(d.present(), d.conn.Session().String()) }

// Round is the state of the barrier.
type Round struct {
	Members int
	ID      op.Zxid // unique id of the current round; 0 if none has begun
	n       string  // the data of ready
	present bool    // the end of the round is visible as the deletion of a node
}

// Read reads the state of the barrier, and returns its position.
func (d *Double) Read(ctx context.Context, o op.ReadOptions) (r Round, at op.Zxid, err error) {
	res, err := d.conn.Read(ctx, &op.Subtree{Path: d.dir, Depth: 1}, o)
	if e, ok := errors.AsType[*op.Error](err); ok && e.Code == op.NoNode {
		return r, e.Zxid, nil
	}
	if err != nil {
		return r, 0, err
	}
	for _, n := range res.Nodes {
		switch n.Path {
		case d.members():
			r.Members = int(n.Stat.NumChildren)
		case d.ready():
			r.ID, r.n = n.Stat.Czxid, string(n.Data)
		case d.present():
			r.present = true
		}
	}
	return r, res.Zxid, nil
}

// Round returns the id of the round in which this member takes part, or 0.
func (d *Double) Round() op.Zxid { return d.round }

// Filter matches all changes of the barrier, whose members are two levels below its directory.
func (d *Double) Filter() watch.Filter { return watch.Filter{Path: d.dir, Scope: watch.Subtree} }

// Enter waits until n members have entered. If ctx ends first, the member leaves again, at the latest when its session
// ends. If the session has already entered, or the other members have another n, the error is node_exists.
func (d *Double) Enter(ctx context.Context) error {
	err := d.come(ctx)
	if e, ok := errors.AsType[*op.Error](err); err != nil && (!ok || e.Outcome != op.Unknown) {
		return err
	}
	if err == nil {
		err = d.begin(ctx)
	}
	if err != nil {
		recipe.CleanupFailed(d.conn, d.leave(d.conn.Context()))
	}
	return err
}

// come creates the member's node in a round that hasn't begun.
func (d *Double) come(ctx context.Context) error {
	res, err := d.conn.Read(ctx, &op.Exists{Path: d.me()}, op.ReadOptions{Level: op.Linearizable})
	if err != nil {
		return err
	}
	if res.Stat != nil { // it would wait for itself
		return &op.Error{
			Code: op.NodeExists, Outcome: op.Decided, Path: d.me(), Detail: "this session has already entered; each member needs its own session",
		}
	}
	size := []byte(strconv.Itoa(d.n))
	enter := &op.Txn{
		If: []op.Op{&op.Check{Path: d.ready(), If: op.Cond{Absent: true}}},
		Then: []op.Op{
			&op.Create{Path: d.me(), Data: size, Kind: op.Ephemeral, Parents: true},
			&op.Create{Path: d.present(), Kind: op.Container, Replace: true}, &op.Create{Path: d.here(), Kind: op.Ephemeral},
			&op.Exists{Path: d.members()},
		},
		Else: []op.Op{&op.Exists{Path: d.ready()}},
	}
	for {
		r, _, err := d.Read(ctx, op.ReadOptions{Level: op.Linearizable})
		if err == nil && r.ID != 0 { // the previous round isn't over
			err = d.over(ctx, r.ID)
		}
		if err == nil && r.Members > 0 {
			err = d.agreesWithFirst(ctx)
		}
		if err != nil {
			return err
		}
		res, err := d.conn.Do(context.WithoutCancel(ctx), enter)
		switch {
		case err != nil:
			return err
		case res.Else: // a round has begun in the meantime
			continue
		case int(res.Results[3].Stat.NumChildren) >= d.n:
			var n int
			ctx := context.WithoutCancel(ctx) // the member has entered, and the others rely on it to begin the round
			if _, n, err = d.count(ctx); err == nil && n >= d.n {
				_, err = d.conn.Do(ctx, &op.Create{Path: d.ready(), Data: size})
			}
		}
		return recipe.Unless(err, op.NodeExists)
	}
}

// begin waits until the last member has created the node ready.
func (d *Double) begin(ctx context.Context) error {
	ready := watch.Filter{Path: d.ready(), Types: watch.TypesOf(op.Created)}
	r, err := follow.Until(ctx, d.conn, ready, d.Read, func(r Round) bool { return r.ID != 0 })
	if err == nil {
		err = d.agrees(r.n)
	}
	if err == nil {
		d.round = r.ID
	}
	return err
}

// agrees returns node_exists if data is another n than that of this member.
func (d *Double) agrees(data string) error {
	if n, err := strconv.Atoi(data); err == nil && n != d.n {
		e := op.Errorf(op.NodeExists, "the others in this barrier have a count of %d, not %d; all must use the same count", n, d.n)
		e.Path, e.Outcome = d.dir, op.Decided
		return e
	}
	return nil
}

// agreesWithFirst compares n with that of one member that has entered.
func (d *Double) agreesWithFirst(ctx context.Context) error {
	res, err := d.conn.Read(ctx, &op.Children{Path: d.members(), Limit: 1, WithData: true}, op.ReadOptions{Level: op.Linearizable})
	if err != nil || len(res.Nodes) == 0 {
		return recipe.Unless(err, op.NoNode)
	}
	return d.agrees(string(res.Nodes[0].Data))
}

// count returns the number of all members, and of those that agree on n. It ignores nodes that a user has created there.
func (d *Double) count(ctx context.Context) (all, agreeing int, err error) {
	for m, err := range recipe.Children(ctx, d.conn, d.members()) {
		switch {
		case is(err, op.NoNode):
		case err != nil:
			return all, agreeing, err
		case m.Stat.EphemeralOwner != 0:
			all++
			if d.agrees(string(m.Data)) == nil {
				agreeing++
			}
		}
	}
	return all, agreeing, nil
}

// over waits until a round has no more members, and ends it.
func (d *Double) over(ctx context.Context, round op.Zxid) error {
	for {
		r, at, err := d.Read(ctx, op.ReadOptions{Level: op.Linearizable})
		switch {
		case err != nil || r.ID != round:
			return err
		case r.Members == 0:
			return d.end(ctx)
		case !r.present:
			if n, _, err := d.count(ctx); n == 0 || err != nil {
				return errors.Join(err, d.end(ctx))
			}
		}
		f := watch.Filter{Path: d.dir, Scope: watch.Children, Types: watch.TypesOf(op.Deleted)}
		if !r.present {
			f = d.Filter()
		}
		changes := follow.New(d.conn, f, d.Read).Since(at)
		_, _, err = changes.Next(ctx)
		changes.Close()
		if err != nil {
			return err
		}
	}
}

// Leave waits until all members of the round have left or their sessions have ended. Call it after Enter has returned
// nil. If another Double of the same session has called Enter, Leave finds the round itself. If the session hasn't
// entered, the error is not_holder.
func (d *Double) Leave(ctx context.Context) error {
	if d.round == 0 {
		r, at, err := d.Read(ctx, op.ReadOptions{Level: op.Linearizable})
		if err == nil {
			err = d.isIn(ctx, op.ReadOptions{Level: op.Eventual, MinZxid: at})
		}
		if err != nil {
			return err
		}
		d.round = r.ID
	}
	if err := d.leave(ctx); err != nil {
		return err
	}
	return d.over(ctx, d.round)
}

// isIn returns not_holder unless this session is a member.
func (d *Double) isIn(ctx context.Context, o op.ReadOptions) error {
	res, err := d.conn.Read(ctx, &op.Exists{Path: d.me()}, o)
	if err != nil || res.Stat != nil {
		return err
	}
	return &op.Error{Code: op.NotHolder, Outcome: op.Decided, Path: d.dir, Zxid: res.Zxid, Detail: "this session hasn't entered the barrier, or has left it"}
}

// leave deletes the member's nodes. The last member ends the round.
func (d *Double) leave(ctx context.Context) error {
	me := []op.Op{&op.Delete{Path: d.me(), If: op.Always}, &op.Exists{Path: d.members()}, &op.Exists{Path: d.ready()}}
	res, err := d.conn.Do(ctx, &op.Txn{
		If:   []op.Op{&op.Check{Path: d.here(), If: op.Always}},
		Then: append(me[:3:3], &op.Delete{Path: d.here(), If: op.Always}),
		Else: me,
	})
	if is(err, op.Denied) { // the next member to come ends the round, if this was its last one
		return recipe.DeleteOwn(d.conn, d.me(), d.here())
	}
	if err == nil && res.Results[1].Stat.NumChildren == 0 && res.Results[2].Stat != nil {
		err = d.end(ctx)
	}
	return recipe.Unless(err, op.NoNode)
}

// Quit leaves the barrier without waiting for the others.
func (d *Double) Quit(ctx context.Context) error { return d.leave(ctx) }

// Lost waits until this session is no longer a member, and returns the reason: not_holder or session_expired. If ctx
// ends first, Lost returns its error.
func (d *Double) Lost(ctx context.Context) error {
	g := group.At(d.conn, d.members())
	m, err := g.Member(ctx, d.conn.Session().String(), op.ReadOptions{Level: op.Linearizable})
	if is(err, op.NoNode) {
		return &op.Error{Code: op.NotHolder, Outcome: op.Decided, Path: d.members(), Detail: "another client has removed this participant"}
	}
	if err != nil {
		return err
	}
	return g.Lost(ctx, m)
}

// end ends a round without members. It also deletes the directory of the members, because members of the first release
// end a round only that way. If a user has created a node there, the directory stays.
func (d *Double) end(ctx context.Context) error {
	ready, members := &op.Delete{Path: d.ready(), If: op.Always}, &op.Delete{Path: d.members(), If: op.Always}
	_, err := d.conn.Do(ctx, &op.Txn{
		If: []op.Op{&op.Check{Path: d.members(), If: op.Always}}, Then: []op.Op{members, ready}, Else: []op.Op{ready},
	})
	if is(err, op.NotEmpty) {
		if n, _, countErr := d.count(ctx); n == 0 && countErr == nil {
			_, err = d.conn.Do(ctx, ready)
		}
	}
	return recipe.Unless(recipe.Unless(err, op.NoNode), op.NotEmpty)
}
