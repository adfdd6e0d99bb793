package zk

import (
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/internal/base/memory"
	"github.com/coord-kv/coord/internal/protocol/jute"
)

// input takes frames from the socket to the inbox, where they wait for the owner. The reader reads ahead, so that a ping counts
// although the requests before it wait for a result, a rate or a slow link.
type input struct {
	// Only the reader uses these.
	buf        []byte
	unread     []byte // in buf; less than a frame whenever the reader waits for the socket
	filled     bool   // the last read has filled buf
	idle       bool   // the last frame was a ping, and nothing has followed
	askedToEnd bool   // a closeSession has arrived

	// These are guarded by conn.mu.
	reading  bool // there is a reader
	asleep   bool // the poller will start one
	midFrame bool // the reader waits for room for the rest of a large frame
	inbox    []chunk
	bytes    int // of the inbox and current

	full     atomic.Bool  // the reader waits for room in the inbox
	progress atomic.Int64 // when the last part of an unfinished large frame arrived; 0 if there is none

	// Only the owner uses these.
	current chunk
	offset  int // of the next frame in current
}

// chunk is one large frame, or small frames that have arrived together.
type chunk struct {
	frames  []byte         // each with its length
	buffer  *memory.Buffer // of frames; nil after a write has taken it
	arrived time.Duration
	counted reservation // of Bodies
}

const (
	lengthBytes = 4
	headerBytes = 8 // of a request: xid and opcode

	minInput = 256
	maxInput = 16 << 10
	// largeFrame is the size above which a frame has memory of its own, which counts in the pool Bodies until its response.
	largeFrame = 4 << 10

	// The reader adds to the inbox until that has maxInbox bytes. Beyond smallInbox, small frames count in Bodies too.
	smallInbox = 16 << 10
	maxInbox   = 1 << 20
	chunkBytes = 128 // the memory of a chunk without its frames
)

func frameLength(b []byte) int { return int(jute.NewReader(b).Int()) }

func opcodeOf(frame []byte) jute.Opcode {
	return jute.Opcode(jute.NewReader(frame[lengthBytes+4:]).Int())
}

// readAll is the reader.
func (c *conn) readAll() {
	for c.receive(); c.keepReading(); {
		c.receive()
	}
}

// receive reads once, and puts the complete frames into the inbox.
func (c *conn) receive() {
	defer c.closeOnPanic()
	in := &c.in
	if in.buf == nil || (in.filled && len(in.buf) < maxInput) {
		in.buf = make([]byte, max(minInput, 4*len(in.buf)))
	}
	// The start of an incomplete frame moves to the front.
	had := copy(in.buf, in.unread)
	got, err := c.stream.Read(in.buf[had:])
	in.unread, in.filled = in.buf[:had+got], had+got == len(in.buf)
	for c.receiveSmall() && c.receiveLarge() {
	}
	if in.idle && len(in.buf) > minInput {
		in.buf, in.unread = nil, nil
	}
	// Only after the frames: a client may send its last requests and hang up, and they are still executed.
	if err != nil {
		c.leave(hungUp, "error", err)
	}
}

// receiveSmall takes the complete small frames at the start of the unread bytes. It reports whether the length of another frame follows.
func (c *conn) receiveSmall() (more bool) {
	in, limit := &c.in, largeFrame
	if c.s.MaxFrame != 0 {
		limit = min(limit, c.s.MaxFrame)
	}
	rest, last := in.unread, jute.Opcode(0)
	for len(rest) >= lengthBytes {
		n := frameLength(rest)
		more = n < headerBytes || n > limit
		if more || len(rest) < lengthBytes+n {
			break
		}
		last, rest = opcodeOf(rest), rest[lengthBytes+n:]
		// Noted here, because the connection may be closed before the owner gets to this frame.
		in.askedToEnd = in.askedToEnd || last == jute.OpCloseSession
	}
	frames := in.unread[:len(in.unread)-len(rest)]
	in.unread, in.idle = rest, last == jute.OpPing && len(rest) == 0
	if len(frames) == 0 {
		return more
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	var counted reservation
	count := func() bool {
		return in.bytes+len(frames) <= smallInbox || counted.grow(c.s.pools.Bodies, &c.holds.bodies, c.client, int64(len(frames)))
	}
	if !c.awaitRoomLocked(count) {
		return false
	}
	// A copy, because the next read overwrites buf while the frames wait.
	c.putLocked(memory.BorrowCopy(frames), counted)
	return more
}

// awaitRoomLocked waits until the inbox takes more bytes, and count has succeeded. It returns false if the connection takes no
// more frames.
func (c *conn) awaitRoomLocked(count func() bool) bool {
	in := &c.in
	for c.state.Load() == open {
		if in.bytes < maxInbox {
			if count() {
				in.full.Store(false)
				return true
			}
			c.retryLaterLocked(noBodyMemory)
		}
		if !in.full.Swap(true) {
			c.wakeLocked() // the output may grow now
		}
		c.changed.Wait()
	}
	in.full.Store(false)
	return false
}

// putLocked adds frames to the inbox, and lets the owner take them. It unlocks mu meanwhile.
func (c *conn) putLocked(frames *memory.Buffer, counted reservation) {
	c.in.inbox = append(c.in.inbox, chunk{frames.Bytes, frames, c.hear(), counted})
	c.in.bytes += chunkBytes + len(frames.Bytes)
	c.workLocked()
}

// nextFrame returns the first frame of the inbox with its length, or nil. The frame is valid until the call after takeFrame.
func (c *conn) nextFrame() []byte {
	in := &c.in
	if in.offset == len(in.current.frames) {
		c.nextChunk()
	}
	rest := in.current.frames[in.offset:]
	if len(rest) == 0 {
		return nil
	}
	return rest[:lengthBytes+frameLength(rest)]
}

// takeFrame removes the frame that nextFrame has returned. The reservation of a large one goes to
// the caller.
func (c *conn) takeFrame(frame []byte) (body reservation) {
	in := &c.in
	in.offset += len(frame)
	if in.full.Load() {
		c.hear() // this makes room for a frame that has arrived, although the reader adds a whole chunk at a time
	}
	if isLarge(frame) {
		body, in.current.counted = in.current.counted, reservation{}
	}
	return body
}

// keepFrame returns a buffer with the frame that was just taken, which the caller must release.
func (c *conn) keepFrame(frame []byte) *memory.Buffer {
	current := &c.in.current
	if len(frame) < len(current.frames) {
		return memory.BorrowCopy(frame)
	}
	buffer := current.buffer
	current.buffer = nil
	return buffer
}

func isLarge(frame []byte) bool { return frameLength(frame) > largeFrame }

func (c *conn) nextChunk() {
	in := &c.in
	in.current.counted.release(c.s.pools.Bodies)
	c.mu.Lock()
	defer c.mu.Unlock()
	if used := in.current.frames; used != nil {
		in.bytes -= chunkBytes + len(used)
		in.current.buffer.Release()
		c.changed.Broadcast()
	}
	in.current, in.offset = chunk{}, 0
	switch len(in.inbox) {
	case 0:
	case 1:
		in.current, in.inbox[0] = in.inbox[0], chunk{}
		in.inbox = in.inbox[:0] // keeps the array
	default:
		in.current, in.inbox[0] = in.inbox[0], chunk{}
		in.inbox = in.inbox[1:]
	}
}

func (c *conn) dropInput() {
	for c.nextChunk(); c.in.current.frames != nil; {
		c.nextChunk()
	}
}
