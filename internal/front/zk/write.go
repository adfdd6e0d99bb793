package zk

import (
	"bytes"
	"time"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// decodeWrite returns the write of a request, or nil if the request is no write.
func (c *conn) decodeWrite(q request, r *jute.Reader) *write {
	var o op.Op
	var parts []jute.Opcode
	var failure *op.Error
	switch q.opcode {
	case jute.OpCreate, jute.OpCreate2, jute.OpCreateContainer, jute.OpCreateTTL, jute.OpDelete, jute.OpSetData:
		o = decodeChange(q.opcode, r)
	case jute.OpSetACL:
		o = &op.SetACL{Path: r.String(), ACL: r.ACL(), Version: r.Int()}
	case jute.OpMulti:
		o, parts = decodeMulti(r)
	case jute.OpCloseSession:
		o = &op.CloseSession{Session: c.id}
		c.expectEnd()
	case jute.OpReconfig:
		failure = errReconfig
	default:
		return nil
	}
	if r.Err() != nil {
		failure = errMalformed
	}
	w := &write{request: q, parts: parts, req: op.Request{Op: o}}
	if failure != nil {
		w.fail(failure)
	}
	w.verb = w.req.Op.Verb()
	return w
}

// decodeChange decodes an operation that a multi can contain.
func decodeChange(o jute.Opcode, r *jute.Reader) op.Op {
	switch o {
	case jute.OpCreate, jute.OpCreate2, jute.OpCreateContainer, jute.OpCreateTTL:
		return decodeCreate(o, r)
	case jute.OpDelete:
		return &op.Delete{Path: path(r), If: op.Cond{Version: r.Int()}}
	case jute.OpSetData:
		return &op.Set{Path: r.String(), Data: bytes.Clone(r.Buffer()), If: op.Cond{Version: r.Int()}}
	case jute.OpCheck:
		return &op.Check{Path: r.String(), If: op.Cond{Version: r.Int()}}
	}
	r.Fail()
	return nil
}

// path decodes a path that must not be null.
func path(r *jute.Reader) string {
	b := r.Buffer()
	if b == nil {
		r.Fail()
	}
	return string(b)
}

// maxTTL is the longest time to live in milliseconds.
const maxTTL = 1<<40 - 1

// decodeCreate lets none of the client's numbers into the operation unchecked: a log entry that can't be decoded would stop all
// members. As in ZooKeeper, the opcode decides whether the node is a container.
func decodeCreate(o jute.Opcode, r *jute.Reader) op.Op {
	x := &op.Create{Path: path(r), Data: bytes.Clone(r.Buffer()), ACL: r.ACL()}
	mode, ttl := jute.CreateMode(r.Int()), int64(0)
	if o == jute.OpCreateTTL {
		ttl = r.Long()
	}
	x.Sequence = mode == jute.PersistentSequential || mode == jute.EphemeralSequential || mode == jute.PersistentSequentialWithTTL
	hasTTL := mode >= jute.PersistentWithTTL
	switch {
	case mode < 0, mode > jute.PersistentSequentialWithTTL, hasTTL != (o == jute.OpCreateTTL), hasTTL && (ttl < 1 || ttl > maxTTL):
		x.Kind = op.TTL // without a TTL, which the state machine rejects
	case hasTTL:
		x.Kind, x.TTL = op.TTL, time.Duration(ttl)*time.Millisecond
	case o == jute.OpCreateContainer:
		x.Kind = op.Container
	case mode == jute.Ephemeral, mode == jute.EphemeralSequential:
		x.Kind = op.Ephemeral
	}
	return x
}

func decodeMulti(r *jute.Reader) (txn *op.Txn, parts []jute.Opcode) {
	txn = new(op.Txn)
	for o, more := nextInMulti(r); more; o, more = nextInMulti(r) {
		txn.Then, parts = append(txn.Then, decodeChange(o, r)), append(parts, o)
	}
	return txn, parts
}

// reply appends the reply to a write that is decided.
func (c *conn) reply(w *write, res *op.Result) {
	err := res.Err
	if w.failure != nil {
		err = w.failure
	}
	c.out.zxid = res.Zxid
	switch {
	case w.opcode == jute.OpMulti && w.failure == nil:
		c.endFrame(appendMulti(c.beginReply(w.xid, res.Zxid, jute.OK), w.parts, res))
	case err != nil:
		c.endFrame(c.beginReply(w.xid, res.Zxid, codeOf(err)))
	default:
		c.endFrame(appendResult(c.beginReply(w.xid, res.Zxid, jute.OK), w.opcode, res))
	}
	if err != nil {
		c.explain(err)
	}
	c.done(w.request, w.verb.String(), err)
}

func appendResult(b []byte, o jute.Opcode, res *op.Result) []byte {
	switch o {
	case jute.OpCreate:
		return jute.AppendString(b, res.Path)
	case jute.OpCreate2, jute.OpCreateContainer, jute.OpCreateTTL:
		return jute.AppendStat(jute.AppendString(b, res.Path), res.Stat)
	case jute.OpSetData, jute.OpSetACL:
		return jute.AppendStat(b, res.Stat)
	}
	return b
}

// appendMulti appends a result for each operation, also if the multi has failed.
func appendMulti(b []byte, parts []jute.Opcode, res *op.Result) []byte {
	for i, o := range parts {
		if o == jute.OpCreateContainer || o == jute.OpCreateTTL {
			o = jute.OpCreate2
		}
		switch {
		case res.Err == nil:
			b = appendResult(appendMultiHeader(b, o, jute.OK), o, &res.Results[i])
		case i < int(res.Err.Index):
			b = appendMultiError(b, jute.OK)
		case i == int(res.Err.Index):
			b = appendMultiError(b, codeOf(res.Err))
		default:
			b = appendMultiError(b, jute.RuntimeInconsistency)
		}
	}
	return appendMultiEnd(b)
}
