package coord

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/internal/protocol/support"
	"github.com/coord-kv/coord/op"
)

// transport is one connection to a member. One goroutine reads and one writes. Any goroutine may call close, which ends
// a blocked read or write.
type transport interface {
	write(message []byte, limit time.Duration) error // limit is the maximum time without progress
	read() ([]byte, error)                           // valid until the next read
	ping(limit time.Duration) error                  // sends a WebSocket ping
	lacking() support.Lacking                        // verbs that the member can't decode
	member() string                                  // its name; "" if a proxy hides it
	close()
}

const (
	wsPath = "/v1/ws"
	// maxMessage is the maximum size of a message from a member. Pages and events have at most a few MiB.
	maxMessage = 64 << 20
	// partBytes is how much of a large message is written between two WebSocket pings.
	partBytes = 256 << 10
	// pongTimeout is long, because a write that times out breaks the connection.
	pongTimeout = time.Minute
)

type socket struct {
	ws    *websocket.Conn
	buf   []byte
	lacks support.Lacking
	name  string
}

// dialWebSocket connects to a member. It calls alive whenever bytes arrive: a large message on a narrow link shows
// that the member is alive long before it is complete.
func (c *config) dialWebSocket(ctx context.Context, t target, alive func(bytes int)) (transport, error) {
	dialed := func() bool { return true }
	d := websocket.Dialer{
		Proxy: t.tunnel,
		NetDialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := c.connect(ctx, t, network, addr)
			if err != nil {
				return nil, err
			}
			dialed = context.AfterFunc(ctx, func() { conn.Close() }) // the handshake ignores the end of ctx
			return countedConn{conn, alive}, nil
		},
		TLSClientConfig: c.tls,
		Subprotocols:    []string{frame.Subprotocol},
		ReadBufferSize:  32 << 10,
		WriteBufferSize: 32 << 10,
	}
	scheme := "ws"
	if t.Secure {
		scheme = "wss"
	}
	header := http.Header{}
	if a := c.authorization(); a != "" {
		header.Set("Authorization", a)
	}
	ws, resp, err := d.DialContext(ctx, scheme+"://"+t.Authority()+t.Prefix+wsPath, header)
	if !dialed() && err == nil {
		ws.Close()
		err = ctx.Err()
	}
	if err != nil && resp != nil && resp.StatusCode != http.StatusSwitchingProtocols {
		body, _ := io.ReadAll(resp.Body) // the WebSocket library keeps at most 1 KiB
		err = c.answerError(t.Endpoint, resp, body)
	}
	if err != nil && t.proxy != nil {
		err = fmt.Errorf("%w (through the proxy %s)", err, t.proxy.Redacted())
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", t.Endpoint, err)
	}
	if got := ws.Subprotocol(); got != frame.Subprotocol {
		ws.Close()
		return nil, op.Errorf(op.Unsupported, "%s doesn't speak %s", t.Endpoint, frame.Subprotocol)
	}
	if tooOld := checkRelease(resp.Header); tooOld != nil {
		ws.Close()
		return nil, fmt.Errorf("%s: %w", t.Endpoint, tooOld)
	}
	ws.SetReadLimit(maxMessage)
	ws.SetPingHandler(func(data string) error {
		// The library would write in the reader, but the member may read nothing until its response has been read.
		// If this write fails, the next one reports that.
		go ws.WriteControl(websocket.PongMessage, []byte(data), time.Now().Add(pongTimeout))
		return nil
	})
	return &socket{ws: ws, name: servedBy(resp), lacks: support.LackingIn(resp.Header.Get(support.VerbsHeader))}, nil
}

// countedConn reports the bytes that it receives.
type countedConn struct {
	net.Conn
	received func(bytes int)
}

func (c countedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.received(n)
	}
	return n, err
}

func (s *socket) write(message []byte, limit time.Duration) error {
	s.ws.SetWriteDeadline(time.Now().Add(limit))
	if len(message) <= partBytes {
		return s.ws.WriteMessage(websocket.BinaryMessage, message)
	}

	w, err := s.ws.NextWriter(websocket.BinaryMessage)
	if err != nil {
		return err
	}
	for part := range slices.Chunk(message, partBytes) {
		s.ws.SetWriteDeadline(time.Now().Add(limit))
		if _, err := w.Write(part); err != nil {
			return err
		}
		// Otherwise each side would take the other for silent until the whole message has arrived.
		if len(part) == partBytes {
			if err := s.ping(limit); err != nil {
				return err
			}
		}
	}
	return w.Close()
}

func (s *socket) ping(limit time.Duration) error {
	return s.ws.WriteControl(websocket.PingMessage, nil, time.Now().Add(limit))
}

var errNotBinary = errors.New("the member sent a text message")

func (s *socket) read() ([]byte, error) {
	kind, r, err := s.ws.NextReader()
	if err != nil {
		return nil, err
	}
	if kind != websocket.BinaryMessage {
		return nil, errNotBinary
	}
	s.buf, err = readInto(s.buf[:0], r)
	return s.buf, err
}

// readInto is like io.ReadAll, but reuses the buffer b. It replaces a buffer that a large message has made larger than
// 1 MiB.
func readInto(b []byte, r io.Reader) ([]byte, error) {
	if cap(b) == 0 || cap(b) > 1<<20 {
		b = make([]byte, 0, 32<<10)
	}
	for {
		if len(b) == cap(b) {
			b = append(b, 0)[:len(b)]
		}
		n, err := r.Read(b[len(b):cap(b)])
		b = b[:len(b)+n]
		if err == io.EOF {
			return b, nil
		}
		if err != nil {
			return b, err
		}
	}
}

func (s *socket) lacking() support.Lacking { return s.lacks }

func (s *socket) member() string { return s.name }

func (s *socket) close() { s.ws.Close() }
