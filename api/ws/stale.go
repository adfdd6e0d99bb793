package ws

import (
	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// sendAway is called by each sweep while the member is stale. first says that it wasn't at the previous one.
//
// The client gets Goaway, and then the responses of its requests in progress: a closed connection would leave the outcome of
// refused writes unknown. If the connection has a session or has had a watch, the next sweep ends it. Other connections stay
// for reads that accept an older state, and a new one gets Goaway only when a request has to wait.
func (c *conn) sendAway(why *op.Error, first bool) {
	c.mu.Lock()
	follows := c.session.ID() != 0 || c.watches.byID != nil
	told := c.sweep.sentAway
	if !told && (first || follows || len(c.requests.pending) > 0) {
		c.sweep.sentAway = true // only once, because clients count their time to leave from the last Goaway
		c.queueFrameLocked(&frame.Goaway{Reason: "stale", Endpoints: c.s.endpoints})
	}
	c.mu.Unlock()
	c.giveUp(forever, why)
	if told && follows {
		c.end(ending{code: websocket.CloseServiceRestart, text: "stale", err: why})
	}
}
