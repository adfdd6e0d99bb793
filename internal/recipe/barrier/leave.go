package barrier

import (
	"context"
	"errors"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/follow"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// The second half of a double barrier's round.

// Leave waits until all members of the round have left or their sessions have ended. A repetition waits again. If another Double of
// the same session has called Enter, Leave finds the place itself. The error is not_holder if there is none, or if another client has
// removed the member.
func (d *Double) Leave(ctx context.Context) error {
	p, err := d.mine(ctx)
	if err == nil {
		err = d.leave(ctx, p)
	}
	if err != nil || p.round == 0 {
		return err
	}

	// A member that may only read can't end the round, but it has seen that all have left.
	err = d.over(ctx, p.round)
	if is(err, op.Denied) {
		if r, _, readErr := d.Read(ctx, op.ReadOptions{Level: op.Linearizable}); readErr == nil && r.Members == 0 {
			return nil
		}
	}
	return err
}

// Quit is like Leave, but doesn't wait for the others.
func (d *Double) Quit(ctx context.Context) error {
	p, err := d.mine(ctx)
	if err != nil {
		return err
	}
	return d.leave(ctx, p)
}

// Lost waits until this session is no longer a member, and returns the reason: not_holder or session_expired. If ctx
// ends first, Lost returns its error.
func (d *Double) Lost(ctx context.Context) error {
	p, err := d.mine(ctx)
	if err == nil {
		err = follow.UntilDeleted(ctx, d.conn, d.me(), p.token)
	}
	if recipe.Unless(err, op.NotHolder) != nil {
		return err
	}
	return d.removed()
}

// Paths returns the paths of the member's nodes. The first one has its token.
func (d *Double) Paths() []string { return []string{d.me(), d.here()} }

// Token returns the zxid that has created the member's node, or 0 if the member has left the round in progress.
func (d *Double) Token(ctx context.Context) (op.Zxid, error) {
	p, err := d.mine(ctx)
	if err != nil {
		return 0, err
	}
	return p.token, nil
}

// Expect returns not_holder if the session has another place than that of token. From then on, d means only that place.
func (d *Double) Expect(ctx context.Context, token op.Zxid) error {
	has, err := d.Token(ctx)
	if err == nil && has != 0 && has != token {
		return &op.Error{Code: op.NotHolder, Outcome: op.Decided, Path: d.dir, Detail: "this session has entered the barrier again, with another token"}
	}
	return err
}

func (d *Double) removed() error {
	return &op.Error{Code: op.NotHolder, Outcome: op.Decided, Path: d.dir, Detail: "another client has removed this participant"}
}

// mine returns the place that d has entered, or else that of its session.
func (d *Double) mine(ctx context.Context) (*place, error) {
	if p := d.place.Load(); p != nil {
		return p, nil
	}
	p, err := d.find(ctx)
	if err == nil {
		d.place.Store(p)
	}
	return p, err
}

// find returns the place that the session has, or has left in the round in progress.
func (d *Double) find(ctx context.Context) (*place, error) {
	p := new(place)
	o := op.ReadOptions{Level: op.Linearizable}
	for _, path := range []string{d.me(), d.here()} {
		res, err := d.conn.Read(ctx, &op.Exists{Path: path}, o)
		if err != nil {
			return nil, err
		}
		o = op.ReadOptions{Level: op.Eventual, MinZxid: res.Zxid}
		if res.Stat != nil {
			p.token = res.Stat.Czxid
			break
		}
	}
	r, at, err := d.Read(ctx, o)
	p.round = r.ID
	if err == nil && p.token == 0 {
		p.left, err = d.hasLeft(ctx, r)
	}
	if err != nil {
		return nil, err
	}
	if p.token == 0 && !p.left {
		return nil, &op.Error{Code: op.NotHolder, Outcome: op.Decided, Path: d.dir, Zxid: at, Detail: "this session hasn't entered the barrier, or has left it"}
	}
	return p, nil
}

// hasLeft reports whether the session has left r. Only the events show that. If they are gone, it is safer to wait with the others.
func (d *Double) hasLeft(ctx context.Context, r Round) (left bool, err error) {
	if r.ID == 0 || r.changed <= r.ID {
		return false, nil
	}
	err = scan(ctx, d.conn, watch.Filter{Path: d.members(), Scope: watch.Children}, r.ID, func(ev op.Event) bool {
		left = ev.Path == d.me()
		return left || ev.Zxid >= r.changed
	})
	return left || is(err, op.HistoryGone), recipe.IgnoreGap(err)
}

// leave deletes the nodes of a place. The last member ends the round. The error is not_holder if another client has removed the member.
func (d *Double) leave(ctx context.Context, p *place) error {
	if p.token == 0 {
		return nil
	}
	repeated := p.left
	p.left = true
	own := op.Cond{Version: op.AnyVersion, Mzxid: p.token}
	// Recognised by access/finish.go.
	me, here := &op.Delete{Path: d.me(), If: own}, &op.Delete{Path: d.here(), If: own}
	res, err := d.conn.Do(recipe.Finishing(ctx), &op.Txn{Then: []op.Op{me, here, &op.Exists{Path: d.members()}, &op.Exists{Path: d.ready()}}})
	switch {
	case err == nil && res.Results[2].Stat.NumChildren == 0 && res.Results[3].Stat != nil:
		return recipe.Unless(d.end(ctx), op.Denied) // otherwise whoever comes next ends the round
	case !is(err, op.NoNode) && !is(err, op.BadVersion) && !is(err, op.Denied):
		return err
	}
	// The nodes aren't as they were created, or the rights are gone. Whoever waits or comes next ends the round.
	deleted, err := d.deleteOwn(ctx, d.me(), p.token)
	if err == nil {
		_, err = d.deleteOwn(ctx, d.here(), p.token)
	}
	if err == nil && !deleted && !repeated {
		return d.removed()
	}
	return err
}

// deleteOwn deletes the node at path if it belongs to the place with this token, and reports whether it did. That needs no rights
// unless the node has been changed.
func (d *Double) deleteOwn(ctx context.Context, path string, token op.Zxid) (bool, error) {
	for written := token; ; {
		_, err := d.conn.Do(recipe.Finishing(ctx), &op.Delete{Path: path, If: op.Cond{Version: op.AnyVersion, Mzxid: written}})
		e, _ := errors.AsType[*op.Error](err)
		if !is(err, op.BadVersion) || e.Stat == nil {
			return err == nil, recipe.Unless(err, op.NoNode)
		}
		if e.Stat.Czxid > token {
			return false, nil
		}
		written = e.Stat.Mzxid
	}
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
		if !r.present || r.Members <= fewLeaving {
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

// end ends a round without members. It also deletes the directory of the members.
// If a user has created a node there, the directory stays.
func (d *Double) end(ctx context.Context) error {
	// Recognised by access/finish.go.
	ready, members := &op.Delete{Path: d.ready(), If: op.Always}, &op.Delete{Path: d.members(), If: op.Always}
	_, err := d.conn.Do(recipe.Finishing(ctx), &op.Txn{
		If: []op.Op{&op.Check{Path: d.members(), If: op.Always}}, Then: []op.Op{members, ready}, Else: []op.Op{ready},
	})
	if is(err, op.NotEmpty) {
		if n, _, countErr := d.count(ctx); n == 0 && countErr == nil {
			_, err = d.conn.Do(recipe.Finishing(ctx), ready)
		}
	}
	return recipe.Unless(recipe.Unless(err, op.NoNode), op.NotEmpty)
}
