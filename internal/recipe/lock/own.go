package lock

import (
	"context"
	"errors"
	"fmt"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/op"
)

// Owner is a Conn that can list the nodes of its session. With other Conns, all nodes of a directory are searched.
type Owner interface {
	// Ephemerals returns the paths of the session's ephemeral nodes that are children of dir: all
	// of them if token is 0, otherwise the participants with that token. Later reads of any level
	// see no older state.
	Ephemerals(ctx context.Context, dir string, token op.Zxid, ro op.ReadOptions) ([]string, error)
}

// caughtUp returns the Conn for the reads that follow ephemerals. Those of an Owner need no round trip to the leader each.
func caughtUp(c recipe.Conn) recipe.Conn {
	if _, ok := c.(Owner); ok {
		return localReads{c}
	}
	return c
}

type localReads struct{ recipe.Conn }

func (c localReads) Read(ctx context.Context, o op.Op, ro op.ReadOptions) (*op.Result, error) {
	ro.Level = op.Eventual
	return c.Conn.Read(ctx, o, ro)
}

// Expecter is the Conn of a member, whose reads of its own state cost nothing, and which writes something before a wait.
type Expecter interface {
	// ExpectWait says that a wait will probably follow the next write.
	ExpectWait()
}

// Adopter is the Conn of a member. Its session may have nodes from failed requests, which another member is about to delete.
type Adopter interface {
	// Adopt prevents that deletion. Without force, it has no effect on a node that a connection holds. The error is not_holder
	// if the node doesn't exist any more.
	Adopt(ctx context.Context, path string, force bool) error
}

// Evictor is the Conn of a member, whose Do deletes no node that another request of the session has created.
type Evictor interface {
	// Evict is Do without that restriction.
	Evict(ctx context.Context, o op.Op) (*op.Result, error)
}

// stillHolds reports whether a holder's node, which has the same session and owner, holds the lock and will keep it. It
// returns false without an error if that participant was just deleted. granted reports whether a renewal would succeed.
//
// The caller must not wait behind such a participant: if a failed request has left it, its member may never come back. Nor can the
// caller delete it, because a concurrent request may be getting its grant.
func (l *waitQueue) stillHolds(ctx context.Context, name string, granted func() (bool, error)) (bool, error) {
	a, ok := l.conn.(Adopter)
	if !ok {
		return true, nil
	}
	ok, err := granted()
	if err != nil {
		return false, err
	}
	if !ok {
		return false, &op.Error{
			Code: op.LockHeld, Outcome: op.Decided, Path: l.dir,
			Detail: "an earlier request of this session and owner is first in the wait queue; try again later, or end the session",
		}
	}
	err = a.Adopt(ctx, op.Join(l.dir, name), false)
	if errors.Is(err, &op.Error{Code: op.NotHolder}) {
		return false, nil
	}
	return err == nil, err
}

// Own returns the participants of the lock or election in dir that belong to the session of c.
func Own(ctx context.Context, c recipe.Conn, dir string) (holders, waiters []Participant, err error) {
	return own(ctx, c, dir, 0, linearizable)
}

func own(ctx context.Context, c recipe.Conn, dir string, token op.Zxid, ro op.ReadOptions) (holders, waiters []Participant, err error) {
	paths, err := ephemerals(ctx, c, dir, token, ro)
	if err != nil {
		return nil, nil, err
	}
	c = caughtUp(c)
	i := &Info{Dir: dir}
	for _, path := range paths {
		if err := i.read(ctx, c, path); err != nil {
			return nil, nil, err
		}
	}
	for _, p := range i.Waiters {
		res, err := c.Read(ctx, &op.Rank{Path: p.Path}, linearizable)
		switch {
		case errors.Is(err, &op.Error{Code: op.NoNode}) || errors.Is(err, &op.Error{Code: op.BadRequest}):
		case err != nil:
			return nil, nil, err
		case holds(op.Base(p.Path), res.Rank):
			holders = append(holders, p)
		default:
			waiters = append(waiters, p)
		}
	}
	return holders, waiters, nil
}

// Withdraw removes a waiter of c's session from the wait queue, if it is still there.
func Withdraw(c recipe.Conn, w Participant) error {
	l := waitQueue{conn: c, dir: op.Parent(w.Path)}
	p := &queuePosition{path: w.Path, token: w.Token}
	if w.Slots > 0 {
		p.marker = markerOf(w.Path)
	}
	return l.leave(p)
}

// holds reports whether a node with this name and rank holds the lock, apart from a minimum hold.
func holds(name string, rank *op.RankInfo) bool {
	if locknode.Shared(name) {
		return rank.Exclusive == 0
	}
	return int(rank.Position) < max(1, locknode.Slots(name))
}

func ephemerals(ctx context.Context, c recipe.Conn, dir string, token op.Zxid, ro op.ReadOptions) (paths []string, err error) {
	if o, ok := c.(Owner); ok {
		return o.Ephemerals(ctx, dir, token, ro)
	}
	for n, err := range recipe.Children(ctx, c, dir) {
		switch {
		case errors.Is(err, &op.Error{Code: op.NoNode}):
		case err != nil:
			return nil, err
		case n.Stat.EphemeralOwner == c.Session() && (token == 0 || token == n.Stat.Czxid):
			paths = append(paths, n.Path)
		}
	}
	return paths, nil
}

// Held returns the grant of a lock that the session holds, for a program that has stored only the token. Token 0 means
// the only grant of the session. The error is not_holder, or bad_request if the session has several.
func Held(ctx context.Context, c recipe.Conn, name string, token op.Zxid) (*Grant, error) {
	return held(ctx, c, name, token, linearizable)
}

// Release releases the grant that Held returns, and returns its token.
//
// With a token, it first looks for the grant in the member's own state, which saves each handover a round trip. That state may be
// behind. If the grant has ended since, the write fails; if it isn't there yet, or lacks its record, Held decides.
func Release(ctx context.Context, c recipe.Conn, name string, token op.Zxid) (op.Zxid, error) {
	if token != 0 {
		g, err := held(ctx, c, name, token, op.ReadOptions{Level: op.Eventual})
		if err == nil && g.record != "" {
			return token, g.Release(ctx)
		}
	}
	g, err := Held(ctx, c, name, token)
	if err != nil {
		return 0, err
	}
	return g.Token, g.Release(ctx)
}

// AllHeld is like Held, but token 0 means all grants that the session has of the lock.
func AllHeld(ctx context.Context, c recipe.Conn, name string, token op.Zxid) ([]*Grant, error) {
	return allHeld(ctx, c, name, token, linearizable)
}

func held(ctx context.Context, c recipe.Conn, name string, token op.Zxid, ro op.ReadOptions) (*Grant, error) {
	all, err := allHeld(ctx, c, name, token, ro)
	switch {
	case err != nil:
		return nil, err
	case len(all) > 1:
		return nil, Ambiguous(all[0].queue.dir)
	}
	return all[0], nil
}

// allHeld returns at least one grant, or an error.
func allHeld(ctx context.Context, c recipe.Conn, name string, token op.Zxid, ro op.ReadOptions) (all []*Grant, _ error) {
	dir, err := recipe.Dir(recipe.LocksDir, name)
	if err != nil {
		return nil, err
	}
	holders, _, err := own(ctx, c, dir, token, ro)
	if err != nil {
		return nil, err
	}

	l := waitQueue{conn: caughtUp(c), dir: dir}
	for _, h := range holders {
		record, granted, err := l.recordOfHolder(ctx, h)
		if err != nil {
			return nil, err
		}
		if granted {
			queue := waitQueue{conn: c, dir: dir}
			g := &Grant{Name: name, Token: h.Token, Path: h.Path, Owner: h.Owner, queue: queue, record: record}
			if record == "" {
				g.since = h.Since
			}
			all = append(all, g)
		}
	}

	if all == nil {
		return nil, l.notHeldBySession(ctx, name, token)
	}
	return all, nil
}

// recordOfHolder returns the record of a participant that is first in the wait queue. granted is
// false if it still waits for a minimum hold, or for a writer that has become a reader.
func (l *waitQueue) recordOfHolder(ctx context.Context, h Participant) (record string, granted bool, err error) {
	if kept, err := l.minHoldToken(ctx); err != nil || (kept != 0 && kept != h.Token) {
		return "", false, err
	}

	record, err = recordOf(ctx, l.conn, l.dir, h.Token)
	// A waiter has no record. Readers and the holders of a semaphore never wait for a downgraded
	// writer, and push each other's records out.
	if err != nil || record != "" || h.Shared || h.Slots > 0 {
		return record, err == nil, err
	}

	reader, err := l.downgraded(ctx, h.Path)
	return "", reader == "", err
}

// Ambiguous returns the error for a request without a token, if its session has several grants in dir.
func Ambiguous(dir string) error {
	return &op.Error{
		Code: op.BadRequest, Outcome: op.Decided, Path: dir,
		Detail: "this session holds " + dir + " more than once; add the token of the grant that you mean",
	}
}

// minHoldToken returns the token of the holder whose minimum hold isn't over, or 0.
func (l *waitQueue) minHoldToken(ctx context.Context) (op.Zxid, error) {
	i := &Info{Dir: l.dir}
	err := i.read(ctx, l.conn, l.minHoldPath())
	return i.MinHoldOf, err
}

// notHeldBySession returns the error for a session that doesn't hold the lock. If it held the lock recently, the error
// includes the reason for the loss.
func (l *waitQueue) notHeldBySession(ctx context.Context, name string, token op.Zxid) error {
	detail := fmt.Sprintf("%s doesn't hold %s", l.conn.Session(), name)
	i := &Info{Dir: l.dir}
	i.readHistory(ctx, l.conn)
	for _, t := range i.History {
		if t.Session == l.conn.Session() && (token == 0 || token == t.Token) {
			detail += " any more: " + t.end()
			break
		}
	}
	return &op.Error{Code: op.NotHolder, Outcome: op.Decided, Detail: detail}
}
