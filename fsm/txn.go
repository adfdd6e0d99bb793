package fsm

import (
	"math"
	"slices"

	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

// conditions are the operations that Txn.If may contain.
var conditions = []op.Verb{op.VerbCheck, op.VerbHolder, op.VerbTerm}

// txn executes all operations of a branch or none, at the zxid that the request has taken.
func (m *machine) txn(c *caller, x *op.Txn, allowed allowance) op.Result {
	m.stat, c.inTxn = nil, true
	c.asZooKeeper = nil // a trial may have run the transaction before
	if err := m.checkTxn(x); err != nil {
		return op.Result{Err: err}
	}
	list, otherwise := x.Then, false
	if err := m.checkConditions(c, x.If); err != nil {
		if len(x.Else) == 0 || (err.Code == op.Denied && m.access.HasRules()) { // a missing right isn't a false condition
			return op.Result{Err: err}
		}
		list, otherwise = x.Else, true
	}
	res := op.Result{Results: make([]op.Result, len(list)), Else: otherwise}
	// The conditions only read, so only the branch can need undoing.
	err := m.atomically(func() *op.Error {
		if err := m.runOps(c, list, res.Results, allowed.reads); err != nil {
			err.Index += int32(len(x.If))
			return err
		}
		// Inside atomically: if the response can't be stored for a retry, the transaction must not take effect.
		return m.fits(&res, allowed.answer)
	})
	if err != nil {
		if err.Code == op.NodeExists && !otherwise && m.stateVersion >= stateversion.FencedCreateKeeps {
			m.keepIfFenced(slices.Concat(x.If, list))
		}
		return op.Result{Err: err, Else: otherwise}
	}
	return res
}

// fits returns an error if the encoded response has more than that many bytes.
func (m *machine) fits(res *op.Result, bytes int64) *op.Error {
	if bytes == math.MaxInt64 {
		return nil
	}
	// The zxids are part of the encoding.
	m.stamp(res)
	m.buf = res.Append(m.buf[:0])
	if int64(len(m.buf)) > bytes {
		return &op.Error{Code: op.WindowFull}
	}
	return nil
}

func (m *machine) checkTxn(x *op.Txn) *op.Error {
	if have := int64(len(x.If) + len(x.Then) + len(x.Else)); have > m.limits.TxnOps {
		return &op.Error{Code: op.TooLarge, Limit: m.limits.TxnOps, Have: have}
	}
	for i, o := range x.If {
		if o == nil || !slices.Contains(conditions, o.Verb()) {
			return &op.Error{Code: op.BadRequest, Index: int32(i)}
		}
	}
	// Both branches, so that whether a transaction is valid doesn't depend on the state.
	for _, list := range [][]op.Op{x.Then, x.Else} {
		for i, o := range list {
			if o == nil || !o.Verb().InTxn() {
				return &op.Error{Code: op.BadRequest, Index: int32(len(x.If) + i)}
			}
		}
	}
	return nil
}

// checkConditions returns the error of the first condition that doesn't hold.
func (m *machine) checkConditions(c *caller, checks []op.Op) *op.Error {
	for i, o := range checks {
		if err := m.read(o, c.auth).Err; err != nil {
			err.Index = int32(i)
			return err
		}
	}
	return nil
}

// runOps executes operations until one fails. readBytes limits the total size of what they read.
func (m *machine) runOps(c *caller, list []op.Op, results []op.Result, readBytes int64) *op.Error {
	var read int64
	for i, o := range list {
		res := &results[i]
		switch {
		case reads(o):
			*res = m.readIn(o, list, results[:i], c.auth)
			read += size(res)
		case o.Verb() == op.VerbReceive:
			*res = m.receive(c, o.(*op.Receive))
		case o.Verb() == op.VerbAsZooKeeper:
			*res = m.asZooKeeper(c, o.(*op.AsZooKeeper))
		default:
			*res = m.change(c, o)
		}
		if res.Err == nil && read > readBytes {
			res.Err = &op.Error{Code: op.TooLarge, Limit: readBytes, Have: read}
		}
		if res.Err != nil {
			res.Err.Index = int32(i)
			return res.Err
		}
	}
	return nil
}

// readIn executes a read inside a transaction. Rank can refer to a node that the same transaction has created.
func (m *machine) readIn(o op.Op, list []op.Op, done []op.Result, auth []op.Identity) op.Result {
	x, ok := o.(*op.Rank)
	if !ok || x.Of == 0 {
		return m.read(o, auth)
	}
	i := int(x.Of) - 1
	if i < 0 || i >= len(done) || list[i].Verb() != op.VerbCreate {
		return fail(op.BadRequest, "")
	}
	return m.rank(done[i].Path, auth)
}

// size returns the approximate size of a read's result.
func size(r *op.Result) int64 {
	const record = 64
	n := record + len(r.Data)
	for i := range r.Nodes {
		n += record + len(r.Nodes[i].Path) + len(r.Nodes[i].Data)
	}
	for _, a := range r.ACL {
		n += len(a.Scheme) + len(a.ID) + 4
	}
	return int64(n)
}
