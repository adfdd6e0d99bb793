package ws

import (
	"errors"
	"math"
	"net"
	"runtime/debug"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// runWriter sends output until there is none left.
func (c *conn) runWriter() {
	for {
		if w, more := c.takeWork(); !more || !c.send(w) {
			return
		}
	}
}

// send sends w. It reports whether the caller is still the sender and must check for more output.
func (c *conn) send(w queue) (more bool) {
	defer func() {
		if p := recover(); p != nil {
			c.panicked(p)
			c.ws.Close()
			c.lastWritten()
		}
	}()
	if last, err := c.writeRound(w); last || err != nil {
		c.writeFailed(err)
		c.lastWritten()
		return false
	}
	return true
}

// writeFailed records why nothing can be written any more. err is nil if the connection has ended normally.
func (c *conn) writeFailed(err error) {
	switch {
	case isTimeout(err):
		c.s.metrics.SlowConsumer()
	case err != nil && !errors.Is(err, net.ErrClosed):
		c.s.log.Debug("WebSocket connection lost", "connection", c.who().Request.String(), "error", err)
	}
	if err != nil {
		c.ws.Close() // the reader then gets an error
	}
}

// lastWritten is called when nothing can be written any more.
func (c *conn) lastWritten() {
	c.freeRoom()
	c.dropWatches()
	c.end(ending{code: websocket.CloseAbnormalClosure}) // wakes goroutines in awaitRoom
	c.mu.Lock()
	defer c.mu.Unlock()
	c.written = true
	c.done = append(c.write.answers, c.done...)
	c.write = nil // don't reuse it: it may be in an inconsistent state
	c.restLocked()
}

// restLocked is called when the sender has nothing left to send.
func (c *conn) restLocked() {
	c.writing = false
	c.room.Broadcast()
	if w := c.write; w != nil {
		w.answers = nil
		c.write = nil
		batches.Put(w)
	}
}

// batches are used by connections only while they send.
var batches = sync.Pool{New: func() any { return new(batch) }}

func (c *conn) panicked(p any) {
	c.s.log.Error("panic in a connection", "connection", c.who().Request.String(), "panic", p, "stack", string(debug.Stack()))
	c.end(ending{code: websocket.CloseInternalServerErr, text: "internal"})
}

// queue is the output that is ready to be sent.
type queue struct {
	direct   []frame.Frame
	done     []*request
	ready    []*subscription
	news     []*recipeRequest
	notes    [][]byte
	pong     *string
	ping     bool
	bookmark bool
	ending   *ending
}

// takeWork takes the output that is ready. It returns false if there is none, and then the writer must end. The next
// call of signal starts another one.
func (c *conn) takeWork() (work queue, more bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.woken {
		c.restLocked()
		return queue{}, false
	}
	return c.takeWorkLocked(), true
}

// lendLocked makes sure that the sender has a batch.
func (c *conn) lendLocked() {
	if c.write == nil {
		c.write = batches.Get().(*batch)
	}
}

// takeWorkLocked is like takeWork, but is called with mu held, if there is output.
func (c *conn) takeWorkLocked() queue {
	c.woken = false
	c.lendLocked()
	c.write.at = 0
	w := queue{c.direct, c.done, c.ready, c.recipes.news, c.recipes.notes, c.pong, c.pingDue, c.bookmarksDue, c.ending}
	c.recipes.news, c.recipes.notes = nil, nil
	c.direct, c.done, c.ready, c.pong, c.pingDue, c.bookmarksDue = nil, nil, nil, nil, false, false
	for _, watch := range w.ready {
		watch.queued = false
	}
	return w
}

// writeRound sends w. It reports whether the connection has ended.
func (c *conn) writeRound(w queue) (last bool, err error) {
	for _, f := range w.direct {
		c.append(f)
	}
	for c.write.answers = w.done; len(c.write.answers) > 0; {
		r := c.write.answers[0]
		c.write.answers = c.write.answers[1:]
		if err := c.answer(r); err != nil {
			return false, err
		}
	}
	if err := c.appendRecipeNews(w.news, w.notes); err != nil {
		return false, err
	}
	if w.ending == nil {
		if err := c.deliverAll(w.ready, w.bookmark); err != nil {
			return false, err
		}
	}
	if err := c.flush(); err != nil {
		return false, err
	}
	if w.pong != nil {
		c.ws.WriteControl(websocket.PongMessage, []byte(*w.pong), c.writeDeadline())
	}
	if w.ping {
		c.ws.WriteControl(websocket.PingMessage, nil, c.writeDeadline())
	}
	if w.ending != nil {
		return true, c.sendEnd(w.ending)
	}
	return false, nil
}

// sendEnd sends the last frames and the close frame. It then gives the client some time to answer. If it closed the
// connection while there is unread input, the client would get a reset and might lose the last frames.
func (c *conn) sendEnd(e *ending) error {
	if e.frame != nil {
		c.append(e.frame)
	}
	if e.err != nil {
		c.write.buf = c.codec.appendFailed(c.write.buf, e.id, e.err)
		c.write.frames++
	}
	if err := c.flush(); err != nil {
		return err
	}
	c.ws.SetReadDeadline(time.Now().Add(closeTimeout))
	c.ws.WriteControl(websocket.CloseMessage, websocket.FormatCloseMessage(e.code, e.text), c.writeDeadline())
	return nil
}

func (c *conn) writeDeadline() time.Time { return time.Now().Add(c.s.limits.WriteTimeout) }

// append appends a frame to the buffer.
func (c *conn) append(f frame.Frame) {
	c.write.buf = c.codec.append(c.write.buf, f)
	c.write.frames++
}

// appended is called after each appended answer or event. It sends the buffer if it is large.
func (c *conn) appended() error {
	c.write.frames++
	if len(c.write.buf) >= flushBytes {
		return c.flush()
	}
	return nil
}

func (c *conn) flush() error {
	p := c.write.buf
	if c.write.frames == 0 {
		return nil
	}
	defer c.freeRoom()
	c.write.frames, c.write.at, c.write.knowsLeader = 0, 0, false
	c.write.buf = p[:0]
	if cap(p) > 2*flushBytes {
		c.write.buf = nil
	}
	for len(p) > 0 {
		var message []byte
		message, p = c.codec.message(p)
		c.ws.SetWriteDeadline(c.writeDeadline())
		if err := c.ws.WriteMessage(c.codec.messageType(), message); err != nil {
			return err
		}
	}
	for _, z := range c.write.events {
		c.s.metrics.Delivered(z, 0)
	}
	c.write.events = c.write.events[:0]
	return nil
}

// freeRoom returns the memory budget of answers that were sent or dropped.
func (c *conn) freeRoom() {
	c.s.frontend.Answers.Give(c.who().Client, c.write.taken)
	c.write.taken = 0
}

// show records the latest state that the client has seen.
func (c *conn) show(z op.Zxid) {
	for {
		old := c.seen.Load()
		if uint64(z) <= old || z > math.MaxInt64 || c.seen.CompareAndSwap(old, uint64(z)) {
			return
		}
	}
}
