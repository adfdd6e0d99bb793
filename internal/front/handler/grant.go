package handler

import (
	"context"
	"errors"
	"net/url"
	"strconv"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/protocol/queuenode"
	"github.com/coord-kv/coord/internal/recipe/attempt"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/op"
)

// What all grants have in common: locks, terms, items, instances, members of groups, places in barriers, and runs.
//
// A grant is an ephemeral node. Its session doesn't identify it, because the threads of a program share one session, and get the
// same thing one after the other. Its token does: the zxid that has created the node, or that has begun the term. So each grant
// comes with URLs that have the token, and a request without a token is given one before it acts.

// URLs renew and release one grant.
type URLs struct {
	Token   op.Zxid
	Renew   string // if it is "", a keep-alive with Node renews the grant
	Node    string
	Release string

	// Parameter is the name of the token in the query (default: token). Old says that members of release 0.6 accept it there.
	Parameter string
	Old       bool
}

// For returns the URLs for a session. own says that it is a lease that was opened for the request. Without tokens, the URLs have no
// parameter that a member of release 0.6 would refuse.
func (u URLs) For(session op.SessionID, own, tokens bool) (renew, release string) {
	query := "token="
	if u.Parameter != "" {
		query = u.Parameter + "="
	}
	query += strconv.FormatUint(uint64(u.Token), 10)
	renew, release = u.Renew, u.Release
	if tokens || u.Old {
		release += "?" + query
	}
	keepAlive := spec.OfSessions.KeepAlive
	if own {
		keepAlive = spec.OfLeases.KeepAlive
	}
	switch {
	case renew != "" && (tokens || u.Old):
		renew += "?" + query
	case renew == "" && tokens:
		renew = keepAlive.URL(session.String()) + "?" + query + "&node=" + url.QueryEscape(u.Node)
	case renew == "":
		renew = keepAlive.URL(session.String())
	}
	return renew, release
}

// pin returns the token of the grant that a release means, or 0 for whichever the session has.
//
// A request without a token but with an idempotency key must mean the same grant each time that it arrives. So its first write only
// reads the stat of the path that find returns, and a repetition gets that stored result. If find refuses, that is stored too:
// otherwise the repetition could end a grant that didn't exist the first time.
func pin(ctx context.Context, x Acquirer, token op.Zxid, find func() (string, error), tokenOf func(*op.Stat) op.Zxid) (op.Zxid, error) {
	defer x.ForgetKey()
	if token != 0 || !attempt.Repeats(x) {
		return token, nil
	}
	path, refusal := find()
	if refusal != nil && !is(refusal, op.NotHolder) && !is(refusal, op.BadRequest) {
		return 0, refusal
	}
	none := &op.Error{Code: op.NotHolder, Outcome: op.Decided, Detail: "the first request with this key has found nothing to end"}
	res, err := attempt.Once(ctx, x, &op.Txn{Then: []op.Op{&op.Exists{Path: path}}}, refusal, none)
	switch {
	case err != nil:
		return 0, err
	case res.Results[0].Stat == nil:
		return 0, none
	}
	return tokenOf(res.Results[0].Stat), nil
}

// pinNode is pin for a grant whose node always has the same path.
func pinNode(ctx context.Context, x Acquirer, token op.Zxid, path string) (op.Zxid, error) {
	return pin(ctx, x, token, func() (string, error) { return path, nil }, created)
}

func created(s *op.Stat) op.Zxid { return s.Czxid }

func is(err error, code op.Code) bool { return errors.Is(err, &op.Error{Code: code}) }

// operator reads the nodes of a session for that session, which needs no right to keep them or to give them up.
var operator = []op.Identity{op.Super}

// GiveUp deletes the one node of the session in dir that a release means, and returns its czxid. It is for a holder that has lost
// the rights that its recipe needs.
func (c *Conn) GiveUp(ctx context.Context, dir string, means func(path string, node, dir *op.Stat) bool) (op.Zxid, error) {
	v, err := c.view(ctx, op.ReadOptions{Level: op.Linearizable})
	if err != nil {
		return 0, err
	}
	session, _ := v.Session(c.ID)
	parent := v.Read(&op.Exists{Path: dir}, operator).Stat
	var found *op.Delete
	var token op.Zxid
	for path := range session.EphemeralsIn(dir) {
		node := v.Read(&op.Exists{Path: path}, operator).Stat
		if !means(path, node, parent) {
			continue
		}
		if found != nil {
			return 0, lock.Ambiguous(dir)
		}
		found = &op.Delete{Path: path, If: op.Cond{Version: op.AnyVersion, Mzxid: node.Mzxid}}
		token = node.Czxid
	}
	if found == nil {
		return 0, &op.Error{Code: op.NotHolder, Outcome: op.Decided, Path: dir}
	}
	_, err = c.Do(ctx, found)
	return token, err
}

// orGiveUp returns err, the result of a release, unless that was denied and the session can give up the node at path instead.
func orGiveUp(ctx context.Context, x Acquirer, err error, path string, token op.Zxid) error {
	if !is(err, op.Denied) {
		return err
	}
	_, own := x.GiveUp(ctx, op.Parent(path), func(p string, node, _ *op.Stat) bool {
		return p == path && (token == 0 || token == node.Czxid)
	})
	return unlessNone(own, err)
}

// unlessNone returns the error of GiveUp, or denied if the session had nothing to give up.
func unlessNone(err, denied error) error {
	if is(err, op.NotHolder) {
		return denied
	}
	return err
}

// CheckGrant returns not_holder unless the session still has the node at path that was created at token. The caller has just had
// a keep-alive confirmed, so this member's state is at least as new as the request.
func (c *Conn) CheckGrant(ctx context.Context, path string, token op.Zxid) error {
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
	return nil
}
