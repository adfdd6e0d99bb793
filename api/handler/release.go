package handler

import (
	"cmp"
	"context"

	"github.com/coord-kv/coord/internal/recipe/attempt"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/op"
)

// grantKind tells release how to end a grant. Each recipe makes one for the names in a request.
type grantKind struct {
	dir string // of the recipe, such as /locks/NAME

	// nodes are the paths of the grant's nodes, if they are always the same. Otherwise the grant is
	// a child of dir, and find returns the path of the node that has its token.
	nodes []string
	find  func() (string, error)
	// tokenInDir says that the token is the mzxid of dir, and not the czxid of the grant's node.
	tokenInDir bool

	// end ends the grant with a token, or with 0 whichever the request may mean.
	end func(token op.Zxid) (released, error)

	// Programs rely on the following differences between the kinds.

	// missing is the error if a release with a key finds no grant (default: not_holder).
	missing op.Code
	// endedBefore reports whether a repeated release succeeds, although the grant that its key
	// stands for is gone. If it is nil, the repetition gets not_holder.
	endedBefore func(token op.Zxid) (bool, error)
	// storesResult says that the key applies to the writes of end, and doesn't stand for a token.
	storesResult bool
	// needsPermission says that a denied request leaves the grant alone.
	needsPermission bool
	lease           leaseRule
}

// leaseRule says what a release does to a lease that was opened for a request, and is now empty.
type leaseRule int

const (
	closeLease  leaseRule = iota // the request's lease ends
	keepLease                    // it stays until it expires
	closeUnused                  // the grant's lease ends, unless the request was sent in it
)

// released is the result of a release.
type released struct {
	token     op.Zxid      // 0 if it isn't known
	session   op.SessionID // that has had the grant; only for closeUnused
	withdrawn bool         // the connection was only waiting for the grant
	givenUp   bool         // the holder lacks permissions, so its nodes were deleted without a record
	waiting   bool         // the client needs its session for another request
}

// release ends a grant. named is the token in the request, or 0.
func release(ctx context.Context, x Acquirer, k *grantKind, named op.Zxid) (released, error) {
	token, waited, err := x.CancelWait(k.key(), named)
	if err != nil || waited {
		return released{withdrawn: true}, err
	}

	resolved := token == 0 && attempt.Repeats(x) && !k.storesResult
	if resolved {
		token, err = resolveToken(ctx, x, k)
	}
	if !k.storesResult {
		x.ForgetKey()
	}

	var r released
	if err == nil {
		r, err = k.end(token)
		if resolved && is(err, op.NotHolder) && k.endedBefore != nil {
			if repeated, why := k.endedBefore(token); repeated || why != nil {
				r, err = released{token: token}, why
			}
		}
	}

	if is(err, op.Denied) && !k.needsPermission {
		x.ForgetKey()
		deleted, ownErr := deleteOwnNodes(ctx, x, k, token)
		r, err = released{token: deleted, givenUp: true}, unlessNone(ownErr, err)
	}
	if err != nil {
		return released{}, err
	}

	switch {
	case k.lease == closeLease && !r.waiting:
		x.CloseLeaseIfEmpty(x.Session(), k.dir)
	case k.lease == closeUnused && r.session != x.Session():
		x.CloseLeaseIfEmpty(r.session, k.dir)
	}
	return r, nil
}

// key returns the path by which a connection knows the grant.
func (k *grantKind) key() string {
	if k.nodes != nil {
		return k.nodes[0]
	}
	return k.dir
}

// resolveToken returns the token that a release with an idempotency key and without a token means.
//
// Such a request must mean the same grant each time that it arrives. So its first write only reads
// the token, and a repetition gets that stored result. If there is no grant, that is stored too:
// otherwise the repetition could end a grant that didn't exist the first time.
func resolveToken(ctx context.Context, x Acquirer, k *grantKind) (op.Zxid, error) {
	path := k.key()
	var refusal error
	if k.find != nil {
		path, refusal = k.find()
	}
	if refusal != nil && !is(refusal, op.NotHolder) && !is(refusal, op.BadRequest) {
		return 0, refusal
	}

	none := &op.Error{
		Code: cmp.Or(k.missing, op.NotHolder), Outcome: op.Decided,
		Detail: "the first request with this key has found nothing to end",
	}
	lookUp := &op.Txn{Then: []op.Op{&op.Exists{Path: path}}}

	// Programs send one key with all requests of a job, and none of them repeats another.
	x.SeparateKey()
	res, err := attempt.Once(ctx, x, lookUp, refusal, none)
	if err != nil {
		return 0, err
	}

	switch stat := res.Results[0].Stat; {
	case stat == nil:
		return 0, none
	case k.tokenInDir:
		return stat.Mzxid, nil
	default:
		return stat.Czxid, nil
	}
}

// deleteOwnNodes ends the session's grant with a token, or its only one, and returns the token. It
// is for a holder that has lost the permissions that its recipe needs.
func deleteOwnNodes(ctx context.Context, x Acquirer, k *grantKind, token op.Zxid) (op.Zxid, error) {
	reader := x.ReadingAsOperator()
	dir, err := reader.Read(ctx, &op.Exists{Path: k.dir}, op.ReadOptions{Level: op.Linearizable})
	if err != nil {
		return 0, err
	}

	caughtUp := op.ReadOptions{Level: op.Eventual, MinZxid: dir.Zxid}
	paths := k.nodes
	if paths == nil {
		if paths, err = x.Ephemerals(ctx, k.dir, 0, caughtUp); err != nil {
			return 0, err
		}
	}

	var found op.Zxid
	var deletions []op.Op
	for _, path := range paths {
		node, err := reader.Read(ctx, &op.Exists{Path: path}, caughtUp)
		if err != nil {
			return 0, err
		}

		switch its := k.ownToken(x.Session(), node.Stat, dir.Stat); {
		case its == 0 || (token != 0 && its != token):
		case found != 0 && k.nodes == nil:
			return 0, lock.Ambiguous(k.dir)
		default:
			found = its
			unchanged := op.Cond{Version: op.AnyVersion, Mzxid: node.Stat.Mzxid}
			deletions = append(deletions, &op.Delete{Path: path, If: unchanged})
		}
	}
	if found == 0 {
		return 0, &op.Error{Code: op.NotHolder, Outcome: op.Decided, Path: k.dir}
	}

	_, err = x.Do(ctx, &op.Txn{Then: deletions})
	return found, err
}

// ownToken returns the token of a node if it can be a grant of the session, or else 0.
func (k *grantKind) ownToken(session op.SessionID, node, dir *op.Stat) op.Zxid {
	switch {
	case session == 0 || node == nil || dir == nil || node.EphemeralOwner != session:
		return 0
	case !k.tokenInDir:
		return node.Czxid
	case node.Czxid < dir.Mzxid:
		return dir.Mzxid
	}
	return 0
}
