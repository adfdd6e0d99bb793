package lock

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/attempt"
	"github.com/coord-kv/coord/op"
)

// breakAttempts is the maximum number of attempts if the holder changes in the meantime.
const breakAttempts = 10

// Break takes a lock away from the holder with this token, or from the first holder if token is 0. It deletes the
// holder's node, and records that the lock was broken and by whom. The next waiter gets the lock with a higher token. A
// lock delay and the rest of a minimum hold don't apply: whoever uses force is expected to know that the holder is
// gone. Break also opens a lock that only a delay or a minimum hold keeps closed. The caller needs permission to delete
// children of the lock's directory. The error is not_holder if there is no such holder.
func Break(ctx context.Context, c recipe.Conn, name string, token op.Zxid, by string) (h *Participant, err error) {
	dir, err := recipe.Dir(recipe.LocksDir, name)
	if err != nil {
		return nil, err
	}
	for range breakAttempts {
		h, err = breakHolder(ctx, c, dir, token, by)
		if !errors.Is(err, errChanged) {
			break
		}
	}
	return h, err
}

// errChanged means that the lock has changed since it was read.
var errChanged = &op.Error{Code: op.BadVersion}

// breakHolder makes one attempt. The result of its write may be that of an earlier request, which has seen another holder, so only
// the result decides how it ends; see package attempt.
func breakHolder(ctx context.Context, c recipe.Conn, dir string, token op.Zxid, by string) (*Participant, error) {
	i, h, refusal := findHolder(ctx, c, dir, token, inspectFirst)
	if refusal != nil && !errors.Is(refusal, &op.Error{Code: op.NotHolder}) && !errors.Is(refusal, &op.Error{Code: op.NoLock}) {
		return nil, refusal
	}
	txn, record := new(op.Txn), ""
	if refusal == nil {
		var err error
		if h.Token, err = fencingToken(ctx, c, h); err != nil {
			return nil, err
		}
		if record, err = recordOf(ctx, c, dir, h.Token); err != nil {
			return nil, err
		}
		txn.Then = breaking(i, h, record, by, attempt.Repeats(c))
	}
	notHolder := &op.Error{Code: op.NotHolder, Outcome: op.Decided, Path: dir, Detail: "the first request with this key has broken no holder"}
	res, err := attempt.Once(recipe.Finishing(ctx), c, txn, refusal, notHolder)
	e, ok := errors.AsType[*op.Error](err)
	switch {
	case err == nil:
		return brokenIn(res, dir, h), nil
	case !ok || e.Code != op.NoNode:
		return nil, err
	case e.Path == h.Path:
		return nil, Explained((&waitQueue{conn: c, dir: dir}).notHeld(h.Token, record, linearizable))
	case e.Index <= 1: // about the node of the holder that an earlier request has seen
		return nil, notHolder
	}
	return nil, errChanged
}

// fencingToken returns the token under which the history has a holder. That of an election's leader
// is its term.
func fencingToken(ctx context.Context, r recipe.Reader, h Participant) (op.Zxid, error) {
	if h.grace == 0 { // it is no candidate
		return h.Token, nil
	}
	l, err := LeaderOf(ctx, r, op.Parent(h.Path))
	if err != nil || l.node != op.Base(h.Path) {
		return h.Token, err
	}
	return l.Token, nil
}

// findHolder returns the holder with this token, or the first one. look may list only the first participant of a long wait
// queue, which is usually the right one.
func findHolder(
	ctx context.Context, r recipe.Reader, dir string, token op.Zxid, look func(context.Context, recipe.Reader, string, string) (*Info, error),
) (*Info, Participant, error) {
	i, err := look(ctx, r, nameOf(recipe.LocksDir, dir), dir)
	if err != nil {
		return nil, Participant{}, err
	}
	i.split()
	all := i.Holders
	if i.Delayed != nil {
		all = []Participant{i.Delayed.node}
	}
	if len(all) == 0 && i.MinHoldOf != 0 {
		all = []Participant{i.minHold}
	}
	at := slices.IndexFunc(all, func(h Participant) bool { return token == 0 || h.Token == token })
	switch {
	case at >= 0:
		return i, all[at], nil
	case i.Others > 0:
		return findHolder(ctx, r, dir, token, inspect)
	}
	return nil, Participant{}, &op.Error{Code: op.NotHolder, Outcome: op.Decided, Path: dir, Detail: notHeldBy(i, token)}
}

// breaking returns the operations that take the lock from h. With describe, their results say who that was.
func breaking(i *Info, h Participant, record, by string, describe bool) (ops []op.Op) {
	if describe && h.Token != 0 { // otherwise the caller may not read the node
		ops = append(ops, &op.Subtree{Path: h.Path, Limit: 1})
	}
	end := historyRecord{Token: h.Token, Owner: h.Owner, Session: h.Session, Ended: Broken, By: by}
	if record == "" {
		end.Since = h.Since
	}
	ops = append(ops, ending(deleteExact(h.Path, h.mzxid), record, end)...)
	if i.MinHoldOf != 0 && h.Path != i.minHold.Path {
		ops = append(ops, deleteExact(i.minHold.Path, i.minHold.mzxid))
	}
	if describe && record != "" {
		ops = append(ops, &op.Get{Path: record})
	}
	return ops
}

// brokenIn returns the holder that the result of breaking describes, or planned if it describes none.
func brokenIn(res *op.Result, dir string, planned Participant) *Participant {
	if len(res.Results) == 0 || len(res.Results[0].Nodes) == 0 {
		return &planned
	}
	i := &Info{Dir: dir}
	i.add(res.Results[0].Nodes[0])
	h := append(i.Waiters, i.minHold)[0]
	if record := res.Results[len(res.Results)-1]; record.Data != nil {
		t := pastHolderOf(op.Node{Data: record.Data, Stat: *record.Stat})
		h.Session, h.Since = t.Session, t.Since
		h.Token = t.Token
	}
	return &h
}

// notHeldBy describes that nobody holds a lock, or nobody with this token.
func notHeldBy(i *Info, token op.Zxid) string {
	if token == 0 || len(i.Holders) == 0 {
		if i.MinHoldOf != 0 {
			return fmt.Sprintf("nobody holds %s with token %d; a minimum hold keeps it closed after its last holder, token %d", i.Dir, token, i.MinHoldOf)
		}
		return "nobody holds " + i.Dir
	}
	return fmt.Sprintf("nobody holds %s with token %d, but %s does with token %d", i.Dir, token, i.Holders[0].Owner, i.Holders[0].Token)
}
