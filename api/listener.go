package api

import (
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/frontend/metrics"
)

// listen returns a listener that limits the connections of each client.
func (s *Server) listen(ln net.Listener, tls bool) net.Listener {
	l := &frontend.Listener{
		Listener: ln, Conns: s.frontend.Conns, Spare: &s.frontend.Spare, Bytes: frontend.HTTPConnBytes,
		LossTimeout: s.limits.WriteTimeout, Inspect: s.zooKeeperWarning(),
		Closable: &s.frontend.Closable, ClosableAfter: max(frontend.MinIdle, s.limits.HeaderTimeout),
	}
	l.Count = func(by int) {
		s.conns.add(by, 0)
		s.metrics.AddConnections(tls, by)
	}
	return meteringListener{l, s}
}

// zooKeeperWarning returns a function that logs clients whose first byte is that of ZooKeeper's handshake, and of neither HTTP nor
// TLS. They only see a timeout, because the server waits for the end of a line. They retry at once, so the lines are limited.
func (s *Server) zooKeeperWarning() func(net.Conn, []byte) {
	var next atomic.Int64 // Unix time
	return func(conn net.Conn, first []byte) {
		if first[0] != 0 {
			return
		}
		due, now := next.Load(), time.Now().Unix()
		if now >= due && next.CompareAndSwap(due, now+10) {
			s.log.Warn("a client seems to speak ZooKeeper's protocol on the HTTP port; give it the address of zk-listen", "client", conn.RemoteAddr().String())
		}
	}
}

// connCounts counts open connections by transport, for the metrics.
type connCounts struct {
	metrics *metrics.Metrics

	mu   sync.Mutex
	open int // connections that Serve has accepted
	ws   int // WebSocket connections, which another http.Server may have accepted
}

func (c *connCounts) add(open, ws int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open += open
	c.ws += ws
	c.metrics.Connections(metrics.HTTP, max(c.open-c.ws, 0))
	c.metrics.Connections(metrics.WebSocket, c.ws)
}

// upgraded counts a connection as a WebSocket one until done is called.
func (c *connCounts) upgraded() (done func()) {
	c.add(0, 1)
	return func() { c.add(0, -1) }
}
