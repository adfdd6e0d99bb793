package api

import (
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/internal/front/frontend"
	"github.com/coord-kv/coord/internal/front/metrics"
	"github.com/coord-kv/coord/internal/front/rest/problem"
	"github.com/coord-kv/coord/internal/protocol/encode"
)

// listen returns a listener that limits the connections of each client.
func (s *Server) listen(ln net.Listener, tls bool) net.Listener {
	l := &frontend.Listener{
		Listener: ln, Conns: s.frontend.Conns, Bytes: frontend.HTTPConnBytes, LossTimeout: s.limits.WriteTimeout, Inspect: s.zooKeeperWarning(),
	}
	l.Count = func(by int) {
		s.conns.add(by, 0)
		s.metrics.AddConnections(tls, by)
	}
	if !tls { // a TLS client would take a plain answer for a port without TLS
		l.Refuse, l.ReadFirst = refuseConn, true
	}
	return meteringListener{l, s}
}

// refuseConn answers on a connection over the limit, whatever its request is.
func refuseConn(conn net.Conn, err error) {
	p := problem.New(err, false)
	body := encode.Marshal(p)
	fmt.Fprintf(conn, "HTTP/1.1 %d %s\r\nConnection: close\r\nRetry-After: %d\r\nContent-Type: application/problem+json\r\n"+
		"Content-Length: %d\r\n\r\n%s", p.Status, http.StatusText(p.Status), p.RetryAfter, len(body), body)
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
