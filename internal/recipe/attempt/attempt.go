// Package attempt has the loop of recipes that read something, decide, and write on condition that it hasn't changed.
//
// Some connections answer a repeated write with the stored response to the first attempt, because the HTTP request has an
// idempotency key. Two things follow. Everything that a recipe returns must be in the result of its transaction. And if
// the current state doesn't allow the write, that may be the effect of the first attempt.
package attempt

import (
	"context"
	"errors"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/waitqueue"
	"github.com/coord-kv/coord/op"
)

// limit is the maximum number of attempts if other clients write at the same time.
const limit = 1000

// standstill is the maximum number of attempts that fail in the same way at a node that hasn't changed. The reason is
// then not a concurrent write, but a permanent obstacle.
const standstill = 10

// Repeating is implemented by a Conn whose writes may be repetitions.
type Repeating interface {
	// Repeating reports whether writes may be repetitions.
	Repeating() bool
}

// Refusal is returned by a plan if the current state doesn't allow the write.
type Refusal struct{ Err error }

// Error returns the text of Err.
func (r *Refusal) Error() string { return r.Err.Error() }

// Unwrap returns Err.
func (r *Refusal) Unwrap() error { return r.Err }

// Refuse returns err as a Refusal.
func Refuse(err error) error { return &Refusal{err} }

// Do executes the operations that plan returns, in one transaction. If that fails with no_node, node_exists or
// bad_version, the state has changed, and Do calls plan again. An error of plan ends the loop. Of a Refusal, Do returns
// the Err.
func Do(ctx context.Context, c recipe.Conn, plan func() ([]op.Op, error)) (res *op.Result, err error) {
	return InTurn(ctx, c, "", plan)
}

// crowded is the number of lost races after which a client enters a wait queue.
const crowded = 4

// InTurn is like Do, for writes that many clients make to the same thing at the same time, each based on the previous
// result. If n clients write at once, n-1 fail. A client that has lost several races therefore waits in a queue,
// provided that it has a session that owns its place.
func InTurn(ctx context.Context, c recipe.Conn, thing string, plan func() ([]op.Op, error)) (res *op.Result, err error) {
	_, byRequest := c.(Repeating) // such a Conn numbers its writes
	queues := thing != "" && !byRequest && c.Session() != 0
	var last failure
	for same, n := 0, 0; n < limit && same < standstill; n++ {
		if queues && n == crowded {
			p, err := waitqueue.Enter(ctx, c, thing)
			if err == nil {
				defer func() { recipe.CleanupFailed(c, p.Leave()) }()
				err = p.First(ctx)
			}
			if err != nil {
				return nil, err
			}
		}
		ops, planErr := plan()
		no, refused := errors.AsType[*Refusal](planErr)
		switch {
		case refused && !Repeats(c):
			return nil, no.Err
		case refused:
			ops = never()
		case planErr != nil:
			return nil, planErr
		}
		res, err = c.Do(ctx, &op.Txn{Then: ops})
		if refused && isNever(err) {
			return nil, no.Err
		}
		if Repeats(c) && isNever(err) { // a retry must not act on a later state
			return nil, &op.Error{
				Code: op.PreconditionFailed, Outcome: op.Decided, Detail: "the first request with this key has changed nothing; use a new key",
			}
		}
		if err == nil || !moved(err) {
			return res, err
		}
		if now := failureOf(err); now == last {
			same++
		} else {
			same, last = 0, now
		}
	}
	return nil, err
}

// failure describes how a write has failed.
type failure struct {
	code  op.Code
	path  string
	mzxid op.Zxid // of the node that caused the failure
}

func failureOf(err error) failure {
	e, _ := errors.AsType[*op.Error](err)
	f := failure{code: e.Code, path: e.Path}
	if e.Stat != nil {
		f.mzxid = e.Stat.Mzxid
	}
	return f
}

// Once sends a transaction for a write that must not be planned again after a concurrent change. If the current state doesn't
// allow the write, the caller passes the reason as refusal instead. A Conn that repeats stores that too, so that a retry can't
// act on a later state. earlier is the error if the first attempt was refused, and this one wouldn't be.
func Once(ctx context.Context, c recipe.Conn, txn *op.Txn, refusal, earlier error) (*op.Result, error) {
	if refusal != nil {
		if !Repeats(c) {
			return nil, refusal
		}
		txn, earlier = &op.Txn{Then: never()}, refusal
	}
	res, err := c.Do(ctx, txn)
	if isNever(err) {
		return nil, earlier
	}
	return res, err
}

// Excuse returns err, which ended a recipe that has no result, unless it has this code because an earlier attempt of the request
// has succeeded. It fetches the stored results of that attempt in order, and the last one decides.
func Excuse(ctx context.Context, c recipe.Conn, err error, code op.Code) error {
	if Repeats(c) && isNever(err) {
		return &op.Error{Code: code, Outcome: op.Decided, Detail: "the first request with this key was refused"}
	}
	if !Repeats(c) || !errors.Is(err, &op.Error{Code: code}) {
		return err
	}
	for last := err; ; {
		_, stored := c.Do(ctx, &op.Txn{Then: never()})
		e, _ := errors.AsType[*op.Error](stored)
		switch {
		case stored == nil:
			last = nil
		case isNever(stored):
			return last
		case moved(stored) || (e != nil && e.Code == op.QuotaExceeded):
			last = err
		default:
			return stored
		}
	}
}

// Repeats reports whether the result of a write may be that of an earlier attempt.
func Repeats(c recipe.Conn) bool {
	r, ok := c.(Repeating)
	return ok && r.Repeating()
}

// nowhere is an invalid path, so a check of it fails alike whatever rights the caller has.
const nowhere = "/.."

// never returns a transaction that always fails. A Conn that stores earlier responses returns those
// instead.
func never() []op.Op { return []op.Op{&op.Check{Path: nowhere, If: op.Always}} }

// isNever reports whether err is the failure of never. A response that was stored below state
// version 9 has node_exists for the root instead. isNever can't accept denied for the root,
// because the root's ACL refuses a recipe's first write with the same error.
func isNever(err error) bool {
	e, ok := errors.AsType[*op.Error](err)
	if !ok || e.Outcome != op.Decided {
		return false
	}
	return (e.Code == op.BadPath && e.Path == nowhere) || (e.Code == op.NodeExists && e.Path == op.Root)
}

// moved reports whether a transaction failed because of a concurrent write.
func moved(err error) bool {
	e, ok := errors.AsType[*op.Error](err)
	return ok && (e.Code == op.NoNode || e.Code == op.NodeExists || e.Code == op.BadVersion)
}
