package zk

import (
	"encoding/binary"
	"errors"
	"math"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/internal/base/socket"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// output has the frames that the socket hasn't taken. Only the owner uses it, except the atomic fields.
type output struct {
	buf      []byte
	splices  []splice    // into buf
	spliced  int         // their bytes
	frame    int         // where the frame begins that is being appended
	before   int         // spliced, when that frame began
	counted  reservation // of Answers, for buf
	direct   *socket.Writer
	caughtUp op.Zxid // all changes up to this one have become notifications
	jammed   bool    // a frame has found no room in this step

	blocked  atomic.Bool  // a goroutine waits for the socket
	progress atomic.Int64 // when that goroutine began, or the socket last took a piece; 0 if there is none
}

const (
	// smallOutput is how much a connection may have unsent without counting it in the pool Answers.
	smallOutput = 32 << 10
	// maxOutput is how much it may have unsent while its inbox is full. Some clients don't read while they write.
	maxOutput = 4 << 20
	// writePiece is how much the socket must take within write-timeout.
	writePiece = 64 << 10
)

// hasRoom reports whether a frame of unknown, small size may be appended.
func (c *conn) hasRoom() bool { return c.hasRoomFor(0, 0) }

// hasRoomFor reports whether n more bytes may be appended, of which some are spliced. If there is no room, the socket, a confirmation
// or a timer will wake the connection.
//
// Responses are encoded only as fast as the client takes them, so a client that stands still holds one of them.
func (c *conn) hasRoomFor(n, spliced int) bool {
	o := &c.out
	if o.len()+n <= smallOutput {
		return true
	}
	c.flush()
	copied := len(o.buf) + n - spliced
	switch {
	case o.len()+n <= smallOutput:
		return true
	case !c.sent() && (!c.in.full.Load() || o.len() >= maxOutput):
		// The socket is behind, and wakes the connection when it has caught up. Only a full inbox lets the output grow
		// instead, because that client may not read until it has written.
	case copied <= smallOutput || c.countOutput(copied):
		return true
	default:
		c.retryLater(noAnswerMemory)
	}
	o.jammed = true
	return false
}

func (o *output) len() int { return len(o.buf) + o.spliced }

// countOutput reports whether the client's share allows an output of this size.
func (c *conn) countOutput(bytes int) bool {
	// A connection with a long pipeline waits before its neighbours, even if it has no response in memory yet.
	c.mu.Lock()
	c.holds.answers.Elsewhere = int64(c.in.bytes)
	c.mu.Unlock()
	return c.out.counted.grow(c.s.pools.Answers, &c.holds.answers, c.who.Client, max(int64(bytes)-c.out.counted.n, 0))
}

// flush gives the buffer to the socket, if the connection may send. If the socket doesn't take all at once, a goroutine waits for it.
func (c *conn) flush() {
	o := &c.out
	if len(o.buf) == 0 || o.blocked.Load() || c.state.Load() == closed {
		return
	}
	now := c.s.now()
	c.mu.Lock()
	hold := c.mustHoldLocked(now)
	c.mu.Unlock()
	// Any frame makes the client trust the connection for longer, perhaps beyond its session. See rule 2 of session.
	if hold {
		c.keepAlive(now)
		return
	}
	rest := o.buf
	if len(o.splices) == 0 {
		rest = o.direct.Try(rest)
	}
	if len(rest) == 0 {
		o.buf = o.buf[:0]
		o.counted.release(c.s.pools.Answers)
		return
	}
	o.blocked.Store(true)
	release := func() {}
	if len(o.splices) > 0 {
		release = c.hold(keeps(o.splices))
	}
	go c.writeSlowly(rest, o.splices, o.counted, release)
	// The buffer, its splices and its reservation now belong to writeSlowly.
	o.buf, o.counted = nil, reservation{}
	o.splices, o.spliced = nil, 0
}

func (c *conn) writeSlowly(buf []byte, splices []splice, counted reservation, release func()) {
	err := c.writeSpliced(buf, splices)
	c.out.progress.Store(0)
	release()
	counted.release(c.s.pools.Answers)
	switch {
	case err == nil:
		c.out.blocked.Store(false)
		c.wake()
	case errors.Is(err, os.ErrDeadlineExceeded):
		c.close(notReading)
	default: // the reader gets a moment for the rest of the input, which may end with a closeSession
		time.AfterFunc(sweepInterval, func() { c.close(hungUp, "error", err) })
	}
}

func (c *conn) writeSpliced(buf []byte, splices []splice) error {
	from := 0
	for _, s := range splices {
		if err := c.writePieces(buf[from:s.at]); err != nil {
			return err
		}
		if err := s.writeTo(c.writePieces); err != nil {
			return err
		}
		from = s.at
	}
	return c.writePieces(buf[from:])
}

func (c *conn) writePieces(b []byte) error {
	for piece := range slices.Chunk(b, writePiece) {
		c.out.progress.Store(int64(c.s.now()))
		if _, err := c.stream.Write(piece); err != nil {
			return err
		}
	}
	return nil
}

// sent reports whether the socket has taken everything.
func (c *conn) sent() bool { return len(c.out.buf) == 0 && !c.out.blocked.Load() }

// shrinkOutput gives up the buffer of a client that has nothing to do.
func (c *conn) shrinkOutput() {
	if len(c.out.buf) == 0 && cap(c.out.buf) > minInput {
		c.out.buf = nil
	}
}

func (c *conn) dropOutput() {
	c.out.buf, c.out.splices = nil, nil
	c.out.counted.release(c.s.pools.Answers)
}

// noZxid is -1 in the header of a frame.
const noZxid op.Zxid = math.MaxUint64

// beginReply returns the buffer with the header of a frame. The caller appends the body, and passes the result to endFrame.
func (c *conn) beginReply(xid int32, zxid op.Zxid, code jute.Code) []byte {
	c.out.frame, c.out.before = len(c.out.buf), c.out.spliced
	return jute.AppendInt(jute.AppendLong(jute.AppendInt(jute.BeginFrame(c.out.buf), xid), zxid), code)
}

func (c *conn) endFrame(b []byte) {
	o := &c.out
	binary.BigEndian.PutUint32(b[o.frame:], uint32(len(b)-o.frame-lengthBytes+o.spliced-o.before))
	o.buf = b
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
	case op.InvalidACL, op.InvalidConfig:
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
	errMalformed = &op.Error{Code: op.UnknownField, Detail: "the request can't be decoded"}
	errReconfig  = &op.Error{Code: op.Unsupported, Detail: "coord members changes the members"}
	errNoWatcher = &op.Error{Code: op.PreconditionFailed}
)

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
	o := jute.Opcode(r.Int())
	done := r.Bool()
	_ = r.Int()
	return o, !done && r.Err() == nil
}
