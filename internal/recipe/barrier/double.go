package barrier

import (
	"context"
	"errors"
	"strconv"
	"sync/atomic"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/follow"
	"github.com/coord-kv/coord/internal/schema/recipenode"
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
// or until the last member has left. Each member therefore wakes up only once, and not for every
// other one. Without present, the others check every change.
//
// Neither event shows that somebody has deleted a single member, and a watch can't have two paths. So a member that waits for few others
// checks every change too.
//
// The data of ready and of the nodes in members is n. A member with another n than those that wait is refused. If two such
// members enter at the same moment, neither counts for the other, and the start of one's round
// refuses the other. A stored node without n matches any.
//
// A member whose session ends counts as having left. If that happens before the round begins, another member must take
// its place. Later, the others don't wait for it. More than n members can enter before the round begins. A member that
// arrives during a round waits for the next one.
//
// Only one goroutine at a time may use a Double, except for Lost.
type Double struct {
	conn  recipe.Conn
	dir   string
	n     int
	place atomic.Pointer[place] // the latest one; may be nil
}

// place is the part of a member in one round. The nodes of a session have the same paths in all rounds, so only their zxid tells
// them apart.
type place struct {
	token op.Zxid // the zxid that has created the nodes
	round op.Zxid // 0 if it hasn't begun
	left  bool    // the member has begun to delete its nodes
}

// The numbers of members up to which those that wait check every change. The cost grows with the square.
const (
	fewEntering = 32
	fewLeaving  = 4
)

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

func (d *Double) members() string { return op.Join(d.dir, recipenode.Members) }
func (d *Double) ready() string   { return op.Join(d.dir, recipenode.Ready) }
func (d *Double) me() string      { return op.Join(d.members(), d.conn.Session().String()) }
func (d *Double) present() string { return op.Join(d.dir, recipenode.Present) }
func (d *Double) here() string    { return op.Join(d.present(), d.conn.Session().String()) }

// Round is the state of the barrier.
type Round struct {
	Members int
	ID      op.Zxid // unique id of the current round; 0 if none has begun
	n       string  // the data of ready
	changed op.Zxid // when a member has last entered or left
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
			r.Members, r.changed = int(n.Stat.NumChildren), n.Stat.Pzxid
		case d.ready():
			r.ID, r.n = n.Stat.Czxid, string(n.Data)
		case d.present():
			r.present = true
		}
	}
	return r, res.Zxid, nil
}

// Round returns the id of the round in which this member takes part. Call it after Enter has returned nil.
func (d *Double) Round() op.Zxid { return d.place.Load().round }

// Filter matches all changes of the barrier, whose members are two levels below its directory.
func (d *Double) Filter() watch.Filter { return watch.Filter{Path: d.dir, Scope: watch.Subtree} }

// Enter waits until n members have entered. If ctx ends first, the member leaves again, at the latest when its session
// ends. If the session has already entered, or the other members have another n, the error is node_exists. If another client
// removes the member, it is not_holder.
//
// The calls don't return at the same instant, because each participant learns of the last arrival
// from the cluster member that it is connected to.
func (d *Double) Enter(ctx context.Context) error { return d.EnterOrResume(ctx, nil) }

// Adopter takes over a node that an earlier request of the session has created. begun says that its round has begun.
type Adopter func(path string, begun bool) error

// EnterOrResume is like Enter, but if the session has already entered, it continues in that place.
func (d *Double) EnterOrResume(ctx context.Context, adopt Adopter) error {
	p, members, err := d.come(ctx, adopt)
	if p == nil {
		return err
	}
	if err == nil && p.round == 0 && members >= d.n {
		err = d.start(context.WithoutCancel(ctx)) // the others rely on it
	}
	if err == nil && p.round == 0 {
		err = d.begin(ctx, p)
	}
	if err != nil {
		recipe.CleanupFailed(d.conn, d.leave(recipe.ForCall(ctx, d.conn).Context(), p))
		return err
	}
	d.place.Store(p)
	return nil
}

// come creates the member's nodes in a round that hasn't begun, or resumes its place. It also returns the number of members. With an
// error, it returns a place that must be left, or nil.
func (d *Double) come(ctx context.Context, adopt Adopter) (*place, int, error) {
	// Recognised by fsm/implicit.go and treefile/recognise.go.
	enter := &op.Txn{
		If: []op.Op{&op.Check{Path: d.ready(), If: op.Cond{Absent: true}}},
		Then: []op.Op{
			&op.Create{Path: d.me(), Data: d.size(), Kind: op.Ephemeral, Parents: true},
			&op.Create{Path: d.present(), Kind: op.Container, Replace: true},
			&op.Create{Path: d.here(), Kind: op.Ephemeral, Replace: true}, // it stays if another client deletes only the first node
			&op.Exists{Path: d.members()},
		},
		Else: []op.Op{&op.Exists{Path: d.ready()}},
	}
	for {
		me, err := d.conn.Read(ctx, &op.Get{Path: d.me()}, op.ReadOptions{Level: op.Linearizable})
		if recipe.Unless(err, op.NoNode) != nil {
			return nil, 0, err
		}
		entered := err == nil
		r, _, err := d.Read(ctx, op.ReadOptions{Level: op.Linearizable})
		if err == nil && entered {
			p, err := d.resume(me, r, adopt)
			if is(err, op.NoNode) || is(err, op.NotHolder) { // the first request has been withdrawn in the meantime
				continue
			}
			return p, r.Members, err
		}
		if err == nil && r.ID != 0 { // the previous round isn't over
			err = d.over(ctx, r.ID)
		}
		if err == nil && r.Members > 0 {
			err = d.agreesWithFirst(ctx)
		}
		if err != nil {
			return nil, 0, err
		}
		res, err := d.conn.Do(recipe.Acquiring(context.WithoutCancel(ctx)), enter)
		switch e, _ := errors.AsType[*op.Error](err); {
		case is(err, op.NodeExists): // another call of this session was faster
		case e != nil && e.Outcome == op.Unknown:
			p, findErr := d.find(recipe.ForCall(ctx, d.conn).Context())
			recipe.CleanupFailed(d.conn, findErr)
			return p, 0, err
		case err != nil:
			return nil, 0, err
		case !res.Else: // otherwise a round has begun in the meantime
			return &place{token: res.Results[0].Stat.Czxid}, int(res.Results[3].Stat.NumChildren), nil
		}
	}
}

func (d *Double) size() []byte { return []byte(strconv.Itoa(d.n)) }

// resume returns the place of the session's node me. r was read after it.
func (d *Double) resume(me *op.Result, r Round, adopt Adopter) (*place, error) {
	if adopt == nil || me.Stat.EphemeralOwner != d.conn.Session() {
		return nil, &op.Error{
			Code: op.NodeExists, Outcome: op.Decided, Path: d.me(), Detail: "this session has already entered; each member needs its own session",
		}
	}
	err := d.agrees(string(me.Data))
	if err == nil {
		err = d.agrees(r.n)
	}
	if err == nil {
		err = adopt(d.me(), r.ID != 0)
	}
	if err != nil {
		return nil, err
	}
	err = adopt(d.here(), r.ID != 0)
	return &place{token: me.Stat.Czxid, round: r.ID}, recipe.Unless(recipe.Unless(err, op.NoNode), op.NotHolder)
}

// start creates the node ready if enough members agree on n. Without the member's own node, the round that it has counted may be over.
func (d *Double) start(ctx context.Context) error {
	_, n, err := d.count(ctx)
	if err != nil || n < d.n {
		return err
	}
	// Recognised by fsm/implicit.go, fsm/accepted.go, access/finish.go and treefile/recognise.go.
	_, err = d.conn.Do(recipe.Finishing(ctx), &op.Txn{
		If: []op.Op{&op.Check{Path: d.me(), If: op.Always}}, Then: []op.Op{&op.Create{Path: d.ready(), Data: d.size()}},
	})
	return recipe.Unless(err, op.NodeExists)
}

// begin waits until the last member has created the node ready. A round can't end while it has a member, so one that is read
// before the member's node is its own.
func (d *Double) begin(ctx context.Context, p *place) error {
	read := func(ctx context.Context, o op.ReadOptions) (Round, op.Zxid, error) {
		r, at, err := d.Read(ctx, o)
		if err != nil {
			return r, 0, err
		}
		me, err := d.conn.Read(ctx, &op.Exists{Path: d.me()}, op.ReadOptions{Level: op.Eventual, MinZxid: at})
		if err == nil && (me.Stat == nil || me.Stat.Czxid != p.token) {
			err = d.removed()
		}
		return r, at, err
	}
	f := watch.Filter{Path: d.ready(), Types: watch.TypesOf(op.Created)}
	if d.n <= fewEntering {
		f = d.Filter()
	}
	r, err := follow.Until(ctx, d.conn, f, read, func(r Round) bool { return r.ID != 0 })
	if err == nil {
		err = d.agrees(r.n)
	}
	if err == nil {
		p.round = r.ID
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
