package peer

import (
	"net"
	"slices"
	"sync"
)

// pendingConns has the accepted connections without a completed handshake. If there are too many, the oldest one is
// closed. Members complete the handshake within a round trip, so the oldest connection is the least likely to be a
// member, and strangers can't keep members out with many connections.
type pendingConns struct {
	max int

	mu    sync.Mutex
	conns []net.Conn // oldest first
}

func (l *pendingConns) add(conn net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.conns) == l.max {
		l.conns[0].Close()
		l.conns = slices.Delete(l.conns, 0, 1)
	}
	l.conns = append(l.conns, conn)
}

func (l *pendingConns) remove(conn net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns = slices.DeleteFunc(l.conns, func(c net.Conn) bool { return c == conn })
}
