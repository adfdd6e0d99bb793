package api

import "time"

// A stale member closes only connections of these ages. Without a quorum all members are stale, so
// closing each one would cost a TLS handshake for each retry of each client and proxy.
const (
	staleConnAge    = 10 * time.Second
	staleRenewalAge = time.Second // a holder has few seconds, and may get this member again
)

// closeIfStale makes a stale member end the connection after the response. Behind a TCP balancer,
// only a new connection can lead to another member. For HTTP/2, net/http sends GOAWAY instead of
// the header, and the other streams go on.
func (c *call) closeIfStale() {
	if stale, _ := c.s.frontend.Stale(); stale == nil {
		return
	}

	age := staleConnAge
	if c.route != nil && c.route.has(noRateLimit) {
		age = staleRenewalAge
	}

	conn, ok := c.r.Context().Value(connKey{}).(*meteredConn)
	if ok && time.Since(conn.accepted) >= age {
		c.setHeader("Connection", "close")
	}
}
