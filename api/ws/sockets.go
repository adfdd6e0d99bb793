package ws

import (
	"context"
	"sync"
	"time"

	"github.com/coord-kv/coord/internal/base/socket"
)

// sockets are the open WebSocket connections, which net/http no longer knows.
type sockets struct {
	mu     sync.Mutex
	open   slots
	poller *socket.Poller // ends with the last connection; may be nil
	none   chan struct{}  // closed when the last open connection has ended
	closed bool           // new connections are refused
	ending chan struct{}  // closed when the connections should end
	empty  chan struct{}  // closed when all connections have ended after end
}

func newSockets() *sockets {
	return &sockets{ending: make(chan struct{}), empty: make(chan struct{})}
}

// enterSocket adds a connection, or returns false if new ones are refused. The first connection starts the sweep, which
// ends with the last one.
func (s *Server) enterSocket(c *conn) bool {
	x := s.sockets
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.closed {
		return false
	}
	if x.open.len == 0 {
		x.none = make(chan struct{})
		go s.sweep(x.none)
	}
	if nc, ok := c.ws.NetConn().(*netConn); ok && nc.raw != nil {
		if x.poller == nil {
			x.poller = socket.NewPoller()
		}
		nc.poller = x.poller
	}
	x.open.add(c)
	return true
}

func (s *sockets) leave(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open.remove(c)
	if s.open.len > 0 {
		return
	}
	close(s.none)
	if s.poller != nil {
		s.poller.Close()
		s.poller = nil
	}
	if s.closed {
		close(s.empty)
	}
}

// due appends the open connections that must be checked before the time by.
func (s *sockets) due(by time.Duration, list []*conn) []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.open.due(by, list)
}

// end asks all connections to end.
func (s *sockets) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}
	s.closed = true
	close(s.ending)
	if s.open.len == 0 {
		close(s.empty)
	}
}

// wait waits until all connections have ended. When ctx ends, it closes those that are left.
func (s *sockets) wait(ctx context.Context) {
	select {
	case <-s.empty:
		return
	case <-ctx.Done():
	}
	for _, c := range s.due(forever, nil) {
		c.ws.Close()
	}
	<-s.empty
}
