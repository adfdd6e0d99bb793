package zk

import (
	"math"

	"github.com/coord-kv/coord/internal/base/socket"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// output has the frames that the socket hasn't taken. Only the owner uses it, except blocked.
type output struct {
	buf      []byte
	frame    int   // where the frame begins that is being appended
	counted  claim // of Answers, for buf
	direct   *socket.Writer
	zxid     op.Zxid // of the last reply
	reading  bool    // a read at the zxid due hasn't been answered yet
	due      op.Zxid
	caughtUp op.Zxid // all changes up to this one have become notifications
	undriven bool    // the member has requests that it may not have noticed

	blocked bool // a goroutine waits for the socket; guarded by conn.mu
}

const (
	// smallOutput is how much a connection may have unsent without counting it in the pool Answers.
	smallOutput = 32 << 10
	// maxOutput is how much it may have unsent before it stops answering. Some clients don't read while they write a request.
	maxOutput = 4 << 20
)

// send sends the replies and notifications that are ready.
func (c *conn) send() {
	c.answerWrites()
	switch {
	case c.out.reading:
		c.notify(c.out.due)
	case c.writes.empty():
		c.notify(math.MaxUint64)
	}
	c.answerPings()
	c.flush()
	if c.out.undriven {
		c.out.undriven = false
		c.s.Member.Drive()
	}
}

// hasRoom reports whether n more bytes may be appended. A frame of unknown, small size counts as 0.
func (c *conn) hasRoom(n int) bool {
	o := &c.out
	if len(o.buf)+n <= smallOutput {
		return true
	}
	c.flush()
	more := int64(len(o.buf)+n) - o.counted.n
	return len(o.buf)+n <= smallOutput || len(o.buf) < maxOutput && o.counted.grow(c.s.pools.Answers, c.who.Client, max(more, 0))
}

// flush gives the buffer to the socket, if the connection may send. If the socket doesn't take all at once, a goroutine waits for it.
func (c *conn) flush() {
	o := &c.out
	if len(o.buf) == 0 {
		return
	}
	now := c.s.now()
	c.mu.Lock()
	blocked, unconfirmed := o.blocked || c.closed, c.mustHoldLocked(now)
	c.mu.Unlock()
	if unconfirmed {
		c.keepAlive(now)
	}
	if blocked || unconfirmed {
		return
	}
	rest := o.direct.Try(o.buf)
	if len(rest) == 0 {
		o.buf = o.buf[:0]
		o.counted.release(c.s.pools.Answers)
		return
	}
	counted := o.counted
	o.buf, o.counted = nil, claim{}
	c.setBlocked(true)
	go func() {
		if _, err := c.stream.Write(rest); err != nil {
			c.close()
		}
		counted.release(c.s.pools.Answers)
		c.setBlocked(false)
		c.wake()
	}()
}

func (c *conn) setBlocked(blocked bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.out.blocked = blocked
}

// sent reports whether the socket has taken everything.
func (c *conn) sent() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.out.buf) == 0 && !c.out.blocked
}

func (c *conn) dropOutput() {
	c.out.buf = nil
	c.out.counted.release(c.s.pools.Answers)
}

// noZxid is -1 in the header of a frame.
const noZxid op.Zxid = math.MaxUint64

// beginReply returns the buffer with the header of a frame. The caller appends the body, and passes the result to endFrame.
func (c *conn) beginReply(xid int32, zxid op.Zxid, code jute.Code) []byte {
	c.out.frame = len(c.out.buf)
	return jute.AppendInt(jute.AppendLong(jute.AppendInt(jute.BeginFrame(c.out.buf), xid), zxid), code)
}

func (c *conn) endFrame(b []byte) {
	c.out.buf = jute.EndFrame(b, c.out.frame)
	c.recent.sent++
}

// codeOf returns ZooKeeper's code for an error, which may be nil. All limits of coord are BadArguments.
func codeOf(err *op.Error) jute.Code {
	if err == nil {
		return jute.OK
	}
	switch err.Code {
	case op.NoNode:
		return jute.NoNode
	case op.Denied:
		return jute.NoAuth
	case op.BadVersion:
		return jute.BadVersion
	case op.ChildrenOfEphemeral:
		return jute.NoChildrenForEphemerals
	case op.NodeExists:
		return jute.NodeExists
	case op.NotEmpty:
		return jute.NotEmpty
	case op.InvalidACL:
		return jute.InvalidACL
	case op.UnknownField:
		return jute.MarshallingError
	case op.Unsupported:
		return jute.ReconfigDisabled
	case op.PreconditionFailed:
		return jute.NoWatcher
	}
	return jute.BadArguments
}

// The errors that only this port has. Their codes are labels of metrics.
var (
	errMalformed = &op.Error{Code: op.UnknownField}
	errReconfig  = &op.Error{Code: op.Unsupported}
	errNoWatcher = &op.Error{Code: op.PreconditionFailed}
)

// explain logs an error that the client only sees as BadArguments.
func (c *conn) explain(err *op.Error) {
	switch err.Code {
	case op.TooLarge, op.QuotaExceeded, op.SequenceExhausted, op.NoSpace:
		c.warn("a request of a ZooKeeper client exceeds a limit, and gets BadArguments", "error", err.Error())
	}
}

// appendMultiHeader appends what precedes each result of a multi.
func appendMultiHeader(b []byte, o jute.Opcode, code jute.Code) []byte {
	return jute.AppendInt(jute.AppendBool(jute.AppendInt(b, o), false), code)
}

func appendMultiError(b []byte, code jute.Code) []byte {
	return jute.AppendInt(appendMultiHeader(b, jute.OpError, code), code)
}

func appendMultiEnd(b []byte) []byte {
	return jute.AppendInt(jute.AppendBool(jute.AppendInt(b, -1), true), -1)
}

// nextInMulti decodes what precedes each operation of a multi. It returns false at the end.
func nextInMulti(r *jute.Reader) (jute.Opcode, bool) {
	o, done, _ := jute.Opcode(r.Int()), r.Bool(), r.Int()
	return o, !done && r.Err() == nil
}
