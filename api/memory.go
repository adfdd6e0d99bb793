package api

import (
	"net/http"
	"time"

	"github.com/coord-kv/coord/op"
)

// takePoll counts a request that waits, with its URL and header, until give is called.
func (c *call) takePoll() (give func(), err error) {
	polls, client := c.s.frontend.Polls, c.who.Client
	size := len(c.r.RequestURI) + c.headerSize()
	if err := polls.TakeWith(client, size); err != nil {
		// Idle connections of refused clients would fill the room that is kept for probes, keep-alives and the operator. A connection
		// of HTTP/2 has other requests too.
		if c.r.ProtoMajor == 1 {
			c.setHeader("Connection", "close")
		}
		return nil, err
	}
	return func() { polls.GiveWith(client, size) }, nil
}

var errShed = op.Errorf(op.Overloaded, "this member has ended the response to free the memory of the snapshot that it was reading")

// hold counts at most that many bytes of the current state as kept for this call, until release is called. If the member needs
// them, the writes of the call fail.
func (c *call) hold(most int64) (release func()) {
	return c.s.frontend.Hold(c.who.Client, most, func() {
		c.shed.Store(true)
		http.NewResponseController(c.w).SetWriteDeadline(time.Unix(1, 0)) // ends a write that waits
	})
}
