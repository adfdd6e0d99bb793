package zk

import (
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/base/memory"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/frontend/access"
)

// A large frame has a buffer of its own, which grows while the frame arrives. The client is charged for that buffer, not for the length
// that it has announced. Three rules divide the client's share of Bodies:
//
//  1. A buffer grows only if the whole rest of its frame would fit. So the frame that grew last can always be completed, and
//     unfinished frames can't block each other for good.
//  2. A frame that would take longer than quickFrame at its speed so far may use only half of the share. The other half stays free for
//     neighbours with faster links.
//  3. One frame of each client at a time may break the second rule, and then takes its whole rest at once.
//
// A connection that stalls with its part makes way: see Server.evict.
const (
	firstPiece = 32 << 10
	quickFrame = time.Second
	slowStart  = quickFrame / 5 // before that, the speed says little
)

// arriving is a large frame that isn't complete.
type arriving struct {
	size     int // without its length
	counted  reservation
	began    time.Duration
	finisher bool // by the third rule
}

// receiveLarge takes the frame whose length is unread, and reports whether it has.
func (c *conn) receiveLarge() bool {
	in := &c.in
	a := arriving{size: frameLength(in.unread)}
	if a.size < headerBytes {
		c.leave(invalidFrame, "bytes", a.size)
		return false
	}
	if limit, option := c.s.frameLimit(); a.size > limit {
		c.leave(frameTooLarge, "bytes", a.size, "limit", limit, "option", option)
		return false
	}
	if a.size > access.LargeWrite {
		if len(in.unread) < lengthBytes+headerBytes {
			return false // the reader returns with the opcode
		}
		if classOf(opcodeOf(in.unread)) == anyWrite {
			c.awaitByteRate(a.size)
		}
	}

	frame := c.readLarge(&a)
	if a.finisher {
		c.s.finishers.Delete(a.counted.client)
	}
	if frame == nil {
		a.counted.release(c.s.pools.Bodies)
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.putLocked(frame, a.counted)
	return true
}

// readLarge returns the frame with its length, or nil if the connection takes no more frames.
func (c *conn) readLarge(a *arriving) (buffer *memory.Buffer) {
	var frame []byte // what has arrived, in buffer
	in := &c.in
	defer in.progress.Store(0)
	for len(frame) < lengthBytes+a.size {
		if len(frame) == cap(frame) {
			in.progress.Store(0) // the client isn't the one that stands still
			if !c.awaitPiece(a) {
				return nil
			}
			memory.Admit()
			grown := memory.Borrow(lengthBytes + int(a.counted.n))
			frame = append(slices.Clip(grown.Bytes)[:0], frame...)
			buffer.Release()
			buffer = grown
		}
		free := frame[len(frame):cap(frame)]
		got := copy(free, in.unread)
		in.unread = in.unread[got:]
		var err error
		if got == 0 {
			in.progress.Store(int64(c.s.now()))
			got, err = c.stream.Read(free)
		}
		frame = frame[:len(frame)+got]
		if err != nil && len(frame) < lengthBytes+a.size {
			c.leave(hungUp, "error", err)
			return nil
		}
	}
	return buffer
}

// awaitPiece waits until more of the frame is counted.
func (c *conn) awaitPiece(a *arriving) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.in.midFrame = a.counted.n > 0
	defer func() { c.in.midFrame = false }()
	return c.awaitRoomLocked(func() bool { return c.takePieceLocked(a) })
}

func (c *conn) takePieceLocked(a *arriving) bool {
	bodies, r := c.s.pools.Bodies, &a.counted
	rest := int64(a.size) - r.n
	piece := frontend.Piece{Bytes: min(max(r.n, firstPiece), rest), Rest: rest}
	if r.n == 0 {
		r.client, r.holder = c.client, &c.holds.bodies
		a.began = c.s.now()
		piece.First = true
	}
	took := c.s.now() - a.began
	piece.Slow = took > slowStart && took.Seconds()*float64(a.size) > quickFrame.Seconds()*float64(r.n)
	ok := bodies.TryTakePiece(r.holder, r.client, piece)
	if !ok && piece.Slow {
		if _, taken := c.s.finishers.LoadOrStore(r.client, nil); taken {
			return false
		}
		piece = frontend.Piece{Bytes: rest, Rest: rest}
		ok = bodies.TryTakePiece(r.holder, r.client, piece)
		a.finisher = ok
		if !ok {
			c.s.finishers.Delete(r.client)
		}
	}
	if ok {
		r.n += piece.Bytes
	}
	return ok
}
