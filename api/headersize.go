package api

import (
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/op"
)

// HeaderBytes doesn't limit the URL, because each stored path must fit into one. net/http has one limit for both, so that is high,
// and each connection counts what exceeds HeaderBytes in the pool Bodies. Otherwise each unfinished request could take that much memory.

const (
	// urlBytes has room for three percent-encoded paths: that of the URL, the parameter after, and spec.PathHeader.
	urlBytes = 3 * 3 * op.MaxPathBytes
	// headerSlack is what net/http has always accepted beyond its limit.
	headerSlack = 4096
	// maxLocation is the longest value of the header Location. Clients and proxies fail on longer ones, after the write was done.
	maxLocation = 24 << 10
)

// headerSize returns the size of the request's header fields.
func (c *call) headerSize() (size int) {
	for name, values := range c.r.Header {
		for _, v := range values {
			if name != spec.PathHeader {
				size += len(name) + len(v) + len(": \r\n")
			}
		}
	}
	return size
}

// checkHeaderSize refuses a request whose header fields exceed HeaderBytes.
func (c *call) checkHeaderSize() error {
	size, limit := c.headerSize(), c.s.limits.HeaderBytes
	if size <= limit+headerSlack {
		return nil
	}
	e := op.Errorf(op.TooLarge, "the header has %d bytes, and the limit is %d (option max-header-size)", size, limit)
	e.Have, e.Limit = int64(size), int64(limit)
	return &problem.Error{What: e, Status: http.StatusRequestHeaderFieldsTooLarge, Hint: "Send fewer cookies or other fields, or raise the option."}
}

// setLocation sets the URL of what the request has created.
func (c *call) setLocation(url string) {
	if len(url) <= maxLocation {
		c.setHeader("Location", url)
	}
}

// meteringListener returns meteredConns.
type meteringListener struct {
	*frontend.Listener
	s *Server
}

func (l meteringListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &meteredConn{Conn: c.(*frontend.Conn), s: l.s, accepted: time.Now()}, nil
}

// meteredConn counts a long header from its arrival to the end of its request.
type meteredConn struct {
	*frontend.Conn
	s        *Server
	accepted time.Time
	inHeader atomic.Bool

	mu    sync.Mutex
	read  int64 // of the header
	taken int64 // from the pool
}

// Read fails if the client has no room for more of its header. net/http then closes the connection.
func (c *meteredConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if !c.inHeader.Load() {
		return n, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.read += int64(n)
	if more := c.read - int64(c.s.limits.HeaderBytes+headerSlack) - c.taken; more > 0 {
		if full := c.s.frontend.Bodies.Take(c.Client, more); full != nil {
			return 0, &net.OpError{Op: "read", Err: full}
		}
		c.taken += more
	}
	return n, err
}

// metered returns the meteredConn below a connection of an http.Server. The administration socket has none.
func metered(conn net.Conn) (*meteredConn, bool) {
	if wrapper, ok := conn.(interface{ NetConn() net.Conn }); ok { // of TLS, or of the fast path
		conn = wrapper.NetConn()
	}
	c, ok := conn.(*meteredConn)
	return c, ok
}

// meterHeaders is the ConnState of an http.Server, which calls it with StateClosed or StateHijacked after the last read.
func meterHeaders(conn net.Conn, state http.ConnState) {
	c, ok := metered(conn)
	if !ok {
		return
	}
	if state == http.StateHijacked { // for WebSocket, which frees the goroutine and the buffers
		c.Resize(frontend.ConnBytes - frontend.HTTPConnBytes)
	}
	c.SetIdle(state == http.StateIdle)
	c.inHeader.Store(state == http.StateNew || state == http.StateIdle)
	if state == http.StateActive {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.s.frontend.Bodies.Give(c.Client, c.taken)
	c.read, c.taken = 0, 0
}
