package ws

import (
	"math"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/internal/frontend/access"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// conn is one WebSocket connection. The package comment describes its parts, and who uses them.
type conn struct {
	s      *Server
	ws     *websocket.Conn
	codec  codec
	limit  int64                         // maximum size of a message in bytes
	ended  func()                        // see Client.Ended
	caller atomic.Pointer[access.Caller] // hello replaces it if it has credentials
	slot   access.Slot                   // from hello on
	seen   atomic.Uint64                 // the latest state that the client has seen

	mu     sync.Mutex
	room   sync.Cond // the reader waits here until a request is answered, the connection ends, or the senders are done
	ending *ending   // set only once

	in       input
	requests requests
	out      output
	watches  watches
	recipes  recipes
	session  session
	sweep    schedule
}

// ending describes how a connection ends.
type ending struct {
	code  int
	text  string
	frame frame.Frame // sent before err; may be nil
	id    uint64      // of the request that caused err; 0 if there is none
	err   error       // the last frame; may be nil
}

func (c *conn) who() *access.Caller { return c.caller.Load() }

func newConn(s *Server, ws *websocket.Conn, who access.Caller, requestBytes int64) *conn {
	c := &conn{s: s, ws: ws, sweep: schedule{next: &nextOfNone}}
	c.session.Heard(s.uptime())
	c.room.L = &c.mu
	c.caller.Store(&who)
	if s, ok := ws.NetConn().(*netConn); ok {
		s.reader = c
	}
	c.codec, c.limit = codec(&jsonCodec{messages: c.s.messages}), 2*requestBytes // JSON escapes and base64 make a message longer
	if ws.Subprotocol() == frame.Subprotocol {
		c.codec, c.limit = binCodec{}, requestBytes+64<<10
	}
	ws.SetPingHandler(func(data string) error { c.control(websocket.PingMessage, data); return nil })
	ws.SetPongHandler(func(string) error { c.control(websocket.PongMessage, ""); return nil })
	ws.SetCloseHandler(func(int, string) error { return nil }) // readFailed sends the response
	return c
}

// serve reads until the connection ends, and waits for all of its goroutines. If the connection is idle, serve returns early, and
// another goroutine calls it later.
func (c *conn) serve() {
	if asleep := c.runReader(); asleep {
		return
	}
	defer c.s.sockets.leave(c)
	defer c.ended()
	// The order matters. pause gives up the reader's turn, so that the senders can send the last frames, for which closeOutput
	// waits. Only then may the socket be closed.
	c.pause()
	c.stopWaiting()
	c.closeOutput()
	c.ws.Close()
	if c.session.unfollow != nil {
		c.session.unfollow()
	}
	c.hangUp()
	c.s.guard.Unfollow(c.who())
	c.s.guard.Disconnect(c.slot)
	for _, r := range c.abandonAll() {
		r.audit.End(r.result())
	}
	c.dropWatches() // the reader may have added some after the last write
}

// end lets the sender send what is ready and the last frames, and close the connection. Only the first call has an
// effect.
func (c *conn) end(e ending) {
	c.mu.Lock()
	c.endLocked(e)
	c.mu.Unlock()
}

// endLocked is like end, but is called with mu held.
func (c *conn) endLocked(e ending) {
	if c.ending == nil {
		c.ending = &e
	}
	c.room.Broadcast()
	c.needSenderLocked()
}

// fail ends the connection with an error.
func (c *conn) fail(code int, err *op.Error) { c.end(failure(code, err)) }

func failure(code int, err *op.Error) ending {
	return ending{code: code, text: err.Code.String(), err: err}
}

func (c *conn) isEnding() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ending != nil
}

func (c *conn) panicked(p any) {
	c.s.log.Error("panic in a connection", "connection", c.who().Request.String(), "panic", p, "stack", string(debug.Stack()))
	c.end(ending{code: websocket.CloseInternalServerErr, text: "internal"})
}

// show records the latest state that the client has seen.
func (c *conn) show(z op.Zxid) {
	for {
		// The reader, the sender and recipes call this concurrently, and the value must never go back.
		old := c.seen.Load()
		if uint64(z) <= old || z > math.MaxInt64 || c.seen.CompareAndSwap(old, uint64(z)) {
			return
		}
	}
}
