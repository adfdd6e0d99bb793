package zk

import (
	"time"

	"github.com/coord-kv/coord/internal/base/memory"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// decodeWrite returns the write of a request of the class anyWrite, which takes over the frame.
func (c *conn) decodeWrite(q request, frame *memory.Buffer) *write {
	r := jute.NewReader(frame.Bytes[lengthBytes+headerBytes:])
	var o op.Op
	var parts []jute.Opcode
	var failure *op.Error
	switch q.opcode {
	case jute.OpCreate, jute.OpCreate2, jute.OpCreateContainer, jute.OpCreateTTL:
		x := decodeCreate(q.opcode, r)
		o = x.operation()
		failure = createOnTheWay(c.s.Guard.Current(), c.who.Auth, x.node)
	case jute.OpDelete:
		o = decodeChange(q.opcode, r)
	case jute.OpSetData: // below, into the write's own memory
	case jute.OpSetACL:
		o = &op.SetACL{Path: r.String(), ACL: r.ACL(), Version: r.Int()}
	case jute.OpMulti:
		o, parts = decodeMulti(r)
	case jute.OpCloseSession:
		o = &op.CloseSession{Session: c.id}
		c.closing.Store(true)
	case jute.OpReconfig:
		failure = errReconfig
	}
	w := c.newWrite(q)
	w.frame = frame
	if q.opcode == jute.OpSetData {
		o = decodeSet(&w.set, r)
	}
	w.parts, w.req.Op = parts, o
	if r.Err() != nil {
		failure = errMalformed
	}
	if failure != nil {
		w.fail(failure)
	}
	w.verb = w.req.Op.Verb()
	return w
}

// decodeChange decodes an operation that a multi can contain, other than a create.
func decodeChange(o jute.Opcode, r *jute.Reader) op.Op {
	switch o {
	case jute.OpDelete:
		return &op.Delete{Path: path(r), If: op.Cond{Version: r.Int()}}
	case jute.OpSetData:
		return decodeSet(new(op.Set), r)
	case jute.OpCheck:
		return &op.Check{Path: r.String(), If: op.Cond{Version: r.Int()}}
	}
	r.Fail()
	return nil
}

// decodeSet reuses the memory of x.
func decodeSet(x *op.Set, r *jute.Reader) op.Op {
	*x = op.Set{Path: r.String(), Data: r.Buffer(), If: op.Cond{Version: r.Int()}}
	return x
}

// path decodes a path that must not be null.
func path(r *jute.Reader) string {
	b := r.Buffer()
	if b == nil {
		r.Fail()
	}
	return string(b)
}

// create is a request for a new node.
type create struct {
	opcode jute.Opcode
	node   *op.Create // without its kind
	mode   jute.CreateMode
	ttl    int64
}

func decodeCreate(o jute.Opcode, r *jute.Reader) create {
	x := create{opcode: o, node: &op.Create{Path: path(r), Data: r.Buffer(), ACL: r.ACL()}, mode: jute.CreateMode(r.Int())}
	if o == jute.OpCreateTTL {
		x.ttl = r.Long()
	}
	return x
}

func (x create) hasTTL() bool {
	return x.mode == jute.PersistentWithTTL || x.mode == jute.PersistentSequentialWithTTL
}

// operation lets none of the client's numbers into the operation unchecked: a log entry that can't be decoded would stop all
// members. As in ZooKeeper, the opcode decides whether the node is a container.
func (x create) operation() op.Op {
	n, mode := x.node, x.mode
	n.Sequence = mode == jute.PersistentSequential || mode == jute.EphemeralSequential || mode == jute.PersistentSequentialWithTTL
	switch {
	case mode < 0, mode > jute.PersistentSequentialWithTTL, x.hasTTL() != (x.opcode == jute.OpCreateTTL), x.hasTTL() && (x.ttl < 1 || x.ttl > jute.MaxTTL):
		n.Kind = op.TTL // without a TTL, which the state machine rejects
	case x.hasTTL():
		n.Kind, n.TTL = op.TTL, time.Duration(x.ttl)*time.Millisecond
	case x.opcode == jute.OpCreateContainer:
		n.Kind = op.Container
	case mode == jute.Ephemeral, mode == jute.EphemeralSequential:
		n.Kind = op.Ephemeral
	}
	return n
}

// decodeCreateInMulti follows other rules of ZooKeeper: the mode overrides the opcode, and a wrong one spoils the whole request.
func decodeCreateInMulti(o jute.Opcode, r *jute.Reader) create {
	x := decodeCreate(o, r)
	switch {
	case x.mode == jute.Container:
		x.opcode = jute.OpCreateContainer
	case o == jute.OpCreateTTL && !x.hasTTL():
		x.opcode = jute.OpCreate
	case o != jute.OpCreateTTL && (x.mode < 0 || x.mode > jute.Container):
		r.Fail()
	}
	return x
}

func decodeMulti(r *jute.Reader) (txn *op.Txn, parts []jute.Opcode) {
	txn = new(op.Txn)
	for o, more := nextInMulti(r); more; o, more = nextInMulti(r) {
		switch o {
		case jute.OpCreate, jute.OpCreate2, jute.OpCreateContainer, jute.OpCreateTTL:
			x := decodeCreateInMulti(o, r)
			txn.Then, parts = append(txn.Then, x.operation()), append(parts, x.opcode)
		default:
			txn.Then, parts = append(txn.Then, decodeChange(o, r)), append(parts, o)
		}
	}
	return txn, parts
}

// reply appends the response to a write that is decided.
func (c *conn) reply(w *write, res *op.Result) {
	err := res.Err
	if w.failure != nil {
		err = w.failure
	}
	switch {
	case w.opcode == jute.OpMulti && w.failure == nil:
		c.endFrame(appendMulti(c.beginReply(w.xid, res.Zxid, jute.OK), w.parts, res))
	case err != nil:
		c.endFrame(c.beginReply(w.xid, res.Zxid, codeOf(err)))
	default:
		c.warnOfQuota(w.req.Op)
		c.endFrame(appendResult(c.beginReply(w.xid, res.Zxid, jute.OK), w.opcode, res))
	}
	if err != nil {
		c.explain(w.request, err)
		if err.Code == op.MixedDialect {
			c.pause(refusedLockPause)
		}
	}
	c.done(w.request, w.verb.String(), err)
}

// refusedLockPause follows the refusal of a lock node. Curator's LeaderSelector with autoRequeue
// tries again at once after any error, so it would write in a loop for the whole of coord's term.
const refusedLockPause = 100 * time.Millisecond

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
