package lock

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Leader describes the leader of an election. If there is no leader, only Zxid is set.
type Leader struct {
	ID      string
	Value   string
	Token   op.Zxid // the term, which is the fencing token
	Session op.SessionID
	Since   op.Time
	Zxid    op.Zxid // of the state that was read

	node string // name of the leader's node in the election's directory
}

// LeaderOf returns the current leader. It doesn't see a leader of another client library, because that has no term.
func LeaderOf(ctx context.Context, r recipe.Reader, name string) (Leader, error) {
	dir, err := recipe.Dir(recipe.ElectionsDir, name)
	if err != nil {
		return Leader{}, err
	}
	// The data and the validity of its term are read from two states. If the term is valid in the later one, it was
	// valid in both, with the same data. Otherwise, another term may have started in between. Therefore the data is
	// read again: if it hasn't changed, there is no leader, because a term never becomes valid again.
	for over := op.Zxid(0); ; {
		res, err := r.Read(ctx, &op.Get{Path: dir}, op.ReadOptions{Level: op.Linearizable})
		if errors.Is(err, &op.Error{Code: op.NoNode}) {
			e, _ := errors.AsType[*op.Error](err)
			return Leader{Zxid: e.Zxid}, nil
		}
		if err != nil {
			return Leader{}, err
		}
		token := res.Stat.Mzxid
		if token == over {
			return Leader{Zxid: res.Zxid}, nil
		}
		check, err := r.Read(ctx, &op.Term{Dir: dir, Token: token}, op.ReadOptions{Level: op.Linearizable})
		if err == nil {
			l := LastLeaderIn(res.Data, res.Stat)
			l.Zxid = max(res.Zxid, check.Zxid)
			return l, nil
		}
		if !errors.Is(err, &op.Error{Code: op.StaleToken}) {
			return Leader{}, err
		}
		over = token
	}
}

// LastLeaderIn returns the winner of the latest term, from the data and stat of an election's
// directory. The term lasts while the winner's node exists.
func LastLeaderIn(data []byte, stat *op.Stat) Leader {
	var l leading
	if json.Unmarshal(data, &l) != nil {
		l.ID = printable(data)
	}
	return Leader{ID: l.ID, Value: l.Value, Token: stat.Mzxid, Session: l.Session, Since: stat.Mtime, node: l.Node}
}

// Node returns the name of the leader's node in the election's directory.
func (l *Leader) Node() string { return l.node }

// Observer follows the leader of an election. Only one goroutine at a time may use it.
type Observer struct {
	conn  recipe.Conn
	name  string
	dir   string
	begun bool
	last  Leader
}

// Observe returns an Observer that starts with the current leader.
func Observe(c recipe.Conn, name string) (*Observer, error) {
	dir, err := recipe.Dir(recipe.ElectionsDir, name)
	if err != nil {
		return nil, err
	}
	return &Observer{conn: c, name: name, dir: dir}, nil
}

// ObserveAfter returns an Observer that starts with the next leader after this term. Term 0 means that there was no
// leader.
func ObserveAfter(c recipe.Conn, name string, term op.Zxid) (*Observer, error) {
	o, err := Observe(c, name)
	if err == nil {
		o.begun, o.last.Token = true, term
	}
	return o, err
}

// Next waits until the leader differs from the one that Next has returned last, and returns it. Leaders that were
// replaced in the meantime are left out.
func (o *Observer) Next(ctx context.Context) (Leader, error) {
	for {
		l, err := LeaderOf(ctx, o.conn, o.name)
		if err != nil {
			return Leader{}, err
		}
		changed := !o.begun || l.Token != o.last.Token
		o.begun, o.last = true, l
		if changed {
			return l, nil
		}
		if err := o.change(ctx); err != nil {
			return Leader{}, err
		}
	}
}

// change waits until the last known leader's node is deleted. If there was no leader, it waits for the start of a term,
// which changes the directory. Other candidates don't wake it.
func (o *Observer) change(ctx context.Context) error {
	f := watch.Filter{Path: o.dir, Types: watch.TypesOf(op.Created, op.Changed)}
	if o.last.node != "" {
		f = watch.Filter{Path: op.Join(o.dir, o.last.node), Types: watch.TypesOf(op.Deleted)}
	}
	events, err := o.conn.Watch(ctx, f, o.last.Zxid)
	if err != nil {
		return recipe.IgnoreGap(err)
	}
	defer events.Close()
	_, _, err = events.Next(ctx)
	return recipe.IgnoreGap(err)
}
