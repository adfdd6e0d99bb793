package api

import (
	"fmt"
	"net"
	"net/http"
	"sync"

	"github.com/coord-kv/coord/internal/front/frontend"
	"github.com/coord-kv/coord/internal/front/metrics"
	"github.com/coord-kv/coord/internal/front/rest/problem"
)

// listen returns a listener that limits the connections of each client.
func (s *Server) listen(ln net.Listener, tls bool) net.Listener {
	l := &frontend.Listener{Listener: ln, Conns: s.frontend.Conns, LossTimeout: s.limits.WriteTimeout}
	l.Count = func(by int) {
		s.conns.add(by, 0)
		s.metrics.AddConnections(tls, by)
	}
	if !tls { // a TLS client would take a plain answer for a port without TLS
		l.Refuse = refuseConn
	}
	return l
}

// refuseConn answers on a connection over the limit, before the client has sent a request.
func refuseConn(conn net.Conn, err error) {
	p := problem.New(err, false)
	text := p.Detail + "; try again later or another endpoint\n"
	fmt.Fprintf(conn, "HTTP/1.1 %d %s\r\nConnection: close\r\nRetry-After: %d\r\nContent-Type: text/plain; charset=utf-8\r\n"+
		"Content-Length: %d\r\n\r\n%s", p.Status, http.StatusText(p.Status), p.RetryAfter, len(text), text)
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
