package zk

import (
	"io"

	"github.com/coord-kv/coord/internal/protocol/jute"
)

// input has the bytes that have arrived. Only the reader uses it.
type input struct {
	buf    []byte
	unread []byte // in buf
	filled bool   // the last read has filled buf
	busy   bool   // the last frame was neither a ping nor the handshake
	synced bool   // a linearizable read has begun since the last byte arrived
}

const (
	lengthBytes = 4
	headerBytes = 8 // of a request: xid and opcode

	minInput = 256
	maxInput = 16 << 10
	// largeFrame is the size above which a frame has memory of its own, which counts in the pool Bodies.
	largeFrame = 4 << 10
)

// readFrame returns the next frame, which is valid until the next call, and what the caller must give back to Bodies.
func (c *conn) readFrame() (frame []byte, body claim, ok bool) {
	if !c.fill(lengthBytes) {
		return nil, body, false
	}
	bodies := c.s.pools.Bodies
	n := int(jute.NewReader(c.in.take(lengthBytes)).Int())
	switch limit := min(int64(c.s.maxFrame()), bodies.Alone()); {
	case n < headerBytes:
		c.warn("a ZooKeeper client sent an invalid frame", "bytes", n)
		return nil, body, false
	case int64(n) > limit:
		c.warn("a request of a ZooKeeper client is larger than data_bytes, zk-max-frame or max-body-memory", "bytes", n, "limit", limit)
		return nil, body, false
	case n <= largeFrame:
		ok = c.fill(n)
		return c.in.take(n), body, ok
	}
	if !c.poll(func() bool { return body.n > 0 || body.grow(bodies, c.who.Client, int64(n)) }) {
		return nil, body, false
	}
	frame = make([]byte, n)
	_, ok = c.receive(frame[copy(frame, c.in.take(n)):], n)
	return frame, body, ok
}

// take removes up to n unread bytes.
func (in *input) take(n int) []byte {
	b := in.unread[:min(n, len(in.unread))]
	in.unread = in.unread[len(b):]
	return b
}

// fill waits until n bytes are unread.
func (c *conn) fill(n int) bool {
	in := &c.in
	if len(in.unread) >= n {
		return true
	}
	if len(in.buf) < n || in.filled && len(in.buf) < maxInput {
		in.buf = make([]byte, min(max(n, minInput, 4*len(in.buf)), maxInput))
	}
	had := copy(in.buf, in.unread)
	got, ok := c.receive(in.buf[had:], n-had)
	in.unread, in.filled = in.buf[:had+got], had+got == len(in.buf)
	return ok
}

// receive reads at least n bytes, or all of p if that is shorter. The reader isn't the owner meanwhile.
func (c *conn) receive(p []byte, n int) (got int, ok bool) {
	c.release()
	got, err := io.ReadAtLeast(c.stream, p, min(n, len(p)))
	c.in.synced = false
	return got, c.acquire() && err == nil
}

// shrink gives up the buffers of a client that has nothing to do.
func (c *conn) shrink() {
	if len(c.in.unread) == 0 && len(c.in.buf) > minInput {
		c.in = input{}
	}
	if len(c.out.buf) == 0 && cap(c.out.buf) > minInput {
		c.out.buf = nil
	}
}
