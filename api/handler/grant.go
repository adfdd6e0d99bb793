package handler

import (
	"context"
	"errors"
	"net/url"
	"strconv"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/barrier"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/op"
)

// The life of a grant: a lock, term, item, instance, member of a group, place in a barrier, or run.
//
// A grant is an ephemeral node. Its session doesn't identify it, because the threads of a program
// share one session, and get the same thing one after the other. Its token does: the zxid that has
// created the node, or that has begun the term. So each grant comes with URLs that have the token.
//
// A grant passes through these states. In each, somebody else cleans up after a failure.
//
//  1. Requested. The recipe writes nodes that are marked with the request's claim (claim.go). If
//     the client leaves, or the request fails, the member withdraws the claim, if necessary after
//     an outage. If the member fails, the nodes stay until their session ends or releases them.
//
//  2. Waiting. The request also has a request session, which the member keeps alive
//     (requestsession.go). If the member fails, that session expires, and the state machine
//     withdraws the claim.
//
//  3. Delivered. The member has closed the request session, and only then responds. The grant
//     no longer depends on the member. If the client fails, its session expires.
//
//  4. Held by a connection, only with ?hold (api/hold.go). If the client disconnects, the member
//     ends the grant. If the member fails, the grant stays as in state 3, because the client may
//     still be working. If it ends the hold itself, for whatever reason, it leaves a request
//     session behind that ends the grant after a ttl. A renewal gives the node a new claim, so it
//     outlasts that, and any cleanup that is still on its way.
//
//  5. Ended: by a release (release.go), by the end of its session, or by an operator. A lease that
//     was opened for the request ends with its last grant.
//
// The member's state may be behind, so no cleanup relies on it: the state machine refuses to delete
// a node of another claim, and to end a session that has one (fsm/claim.go).

// URLs renew and release one grant.
type URLs struct {
	Token     op.Zxid
	Parameter string // the name of the token in the query (default: token)
	Renew     string // if it is "", a keep-alive with Node renews the grant
	Node      string
	Release   string
}

// For returns the URLs for a session. own says that it is a lease that was opened for the request.
func (u URLs) For(session op.SessionID, own bool) (renew, release string) {
	query := "?token="
	if u.Parameter != "" {
		query = "?" + u.Parameter + "="
	}
	query += strconv.FormatUint(uint64(u.Token), 10)

	if u.Renew != "" {
		return u.Renew + query, u.Release + query
	}

	keepAlive := spec.OfSessions.KeepAlive
	if own {
		keepAlive = spec.OfLeases.KeepAlive
	}
	return keepAlive.URL(session.String()) + query + "&node=" + url.QueryEscape(u.Node), u.Release + query
}

func is(err error, code op.Code) bool { return errors.Is(err, &op.Error{Code: code}) }

// operator reads the nodes of a session for that session, which needs no permission to keep them or
// to give them up.
var operator = []op.Identity{op.Super}

// ReadingAsOperator returns a Conn whose reads need no permission. Only what concerns the session's
// own grants may reach the client.
func (c *Conn) ReadingAsOperator() recipe.Conn { return operatorReads{c} }

type operatorReads struct{ *Conn }

func (c operatorReads) Read(ctx context.Context, o op.Op, ro op.ReadOptions) (*op.Result, error) {
	v, err := c.view(ctx, ro)
	if err != nil {
		return nil, err
	}

	res := v.Read(o, operator)
	if res.Err != nil {
		return nil, res.Err
	}
	return &res, nil
}

// findOwn returns the grant of the session that find reads. A holder that has lost the permission
// to read still finds its grant. Otherwise its renewal would be refused after it has kept the
// session, and so the grant, alive.
func findOwn[T any](x Request, find func(recipe.Conn) (T, error)) (T, error) {
	found, err := find(x)
	if !is(err, op.Denied) {
		return found, err
	}

	found, ownErr := find(x.ReadingAsOperator())
	if errors.Is(ownErr, lock.ErrHandover) {
		return found, ownErr
	}
	return found, unlessNone(ownErr, err)
}

// unlessNone returns err, or denied if err only says that the session has no such grant.
func unlessNone(err, denied error) error {
	if is(err, op.NotHolder) {
		return denied
	}
	return err
}

// RenewGrant returns not_holder unless the session still has the node at path that was created at
// token. The caller has just had a keep-alive confirmed, so this member's state is at least as new
// as the request.
func (c *Conn) RenewGrant(ctx context.Context, path string, token op.Zxid) error {
	v, err := c.view(ctx, op.ReadOptions{Level: op.Eventual})
	if err != nil {
		return err
	}
	holds := v.Owner(path) == c.ID && v.Read(&op.Exists{Path: path}, operator).Stat.Czxid == token
	if queue, dir, id := queuenode.Split(path); holds && dir == queuenode.Claims { // an operator may delete the item alone
		item := v.Read(&op.Exists{Path: op.Join(queue+queuenode.Items, id)}, operator).Stat
		holds = item != nil && item.Czxid <= token
	}
	if !holds {
		return &op.Error{
			Code: op.NotHolder, Outcome: op.Decided, Path: path,
			Detail: "the session is alive, but this grant has ended: it was released, removed or replaced",
		}
	}

	if v.Claim(path)&(untilHangUp|renewed) == 0 {
		return nil
	}
	return c.takeOver(ctx, path)
}

// takeOver is Adopt with force, for all nodes of the grant at path. They get the same claim, so the
// end of a connection still deletes them together.
func (c *Conn) takeOver(ctx context.Context, path string) error {
	paths := []string{path}
	if op.Within(path, barrier.DoublesDir) {
		if d, err := barrier.NewDouble(c, op.Base(op.Parent(op.Parent(path))), 1); err == nil {
			paths = d.Paths()
		}
	}

	claim := NewClaim() | renewed
	for _, each := range paths {
		_, err := c.do(ctx, &op.Adopt{Path: each}, claim)
		if each != path { // a place is valid without its second node
			err = recipe.Unless(err, op.NoNode)
		}
		if err != nil {
			return notHeldIfGone(err, path)
		}
	}
	return nil
}
