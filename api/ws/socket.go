package ws

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"sync"
	"syscall"
	"time"

	"github.com/coord-kv/coord/internal/base/socket"
)

// netConn is the network connection of a conn. It tells the reader when it is going to wait for input. It uses a
// shared buffer only while there is unread input, so an idle connection has no buffer, and a busy one reads many
// requests at once.
type netConn struct {
	net.Conn
	reader *conn           // set before the first read
	raw    syscall.RawConn // nil if the data must be decoded first, as with TLS
	out    *socket.Writer
	poller *socket.Poller // nil if the reader must stay while the connection is idle
	buf    *[]byte        // shared; if raw is nil, the connection's own
	left   []byte         // the unread part of buf
	in     *bufio.Reader  // through which the WebSocket library reads
	err    error          // set by receive at the end of the input

	onReady func(fd uintptr) bool // the method receive, stored to avoid an allocation

	mu       sync.Mutex
	writeBy  time.Time   // write deadline
	asleep   bool        // there is no reader
	deadline *time.Timer // wakes the reader at the read deadline; nil without one
	closed   bool
	blocked  bool // the socket has not taken a whole write at once
}

const (
	sharedBufferBytes = 4 << 10 // size of a shared buffer
	ownBufferBytes    = 512     // size of the connection's own buffer

	libraryBufferBytes = 257 // the smallest buffer that the WebSocket library uses instead of making its own
)

// readBuffers has the shared buffers, with sharedBufferBytes each.
var readBuffers = sync.Pool{New: func() any { return new(make([]byte, sharedBufferBytes)) }}

// socketTaker is a ResponseWriter whose Hijack returns a netConn.
type socketTaker struct{ http.ResponseWriter }

// Hijack implements http.Hijacker.
func (t socketTaker) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	nc, rw, err := http.NewResponseController(t.ResponseWriter).Hijack()
	if err != nil {
		return nil, nil, err
	}
	s := newNetConn(nc)
	if rw.Reader.Buffered() > 0 {
		return s, rw, nil // the library refuses a client that has sent data before the handshake's response
	}
	s.in = bufio.NewReaderSize(s, libraryBufferBytes)
	return s, bufio.NewReadWriter(s.in, rw.Writer), nil
}

func newNetConn(nc net.Conn) *netConn {
	s := &netConn{Conn: nc, raw: socket.Of(nc)}
	s.out = socket.NewWriter(s.raw)
	s.onReady = s.receive
	if s.raw == nil {
		s.buf = new(make([]byte, ownBufferBytes))
	}
	return s
}

// deadlineSlack is how much later than its deadline a write may fail.
const deadlineSlack = 100 * time.Millisecond

// SetWriteDeadline takes effect when a write may have to wait. Each message sets a new deadline, and changing that of the
// connection takes as long as a read of a node.
func (s *netConn) SetWriteDeadline(t time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if late := s.writeBy.Sub(t); late >= 0 && late <= deadlineSlack {
		return nil
	}
	s.writeBy = t
	if !t.IsZero() {
		s.writeBy = t.Add(deadlineSlack)
	}
	if s.out != nil && !s.blocked {
		return nil
	}
	return s.Conn.SetWriteDeadline(s.writeBy)
}

func (s *netConn) setBlocked(blocked bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.blocked = blocked
	if blocked {
		s.Conn.SetWriteDeadline(s.writeBy)
	}
}

// Write implements net.Conn.
func (s *netConn) Write(p []byte) (int, error) {
	// Most writes fit into the socket at once. Only the others need a deadline; see SetWriteDeadline.
	rest := s.out.Try(p)
	if len(rest) == 0 {
		return len(p), nil
	}
	if s.out != nil {
		s.setBlocked(true)
		defer s.setBlocked(false)
	}
	n, err := s.Conn.Write(rest)
	return len(p) - len(rest) + n, err
}

// Read reads input. If p is large, it needs no buffer in between.
//
// A connection with TLS waits here while it is idle. Requests can make the goroutine's stack grow to 8 KiB, and it shrinks again only if less
// than 1,248 bytes are in use here. Almost that much already is. If you add local variables to this function or its
// callers, measure the memory of idle connections.
func (s *netConn) Read(p []byte) (n int, err error) {
	if len(s.left) > 0 {
		return s.take(p), nil
	}
	// Only here is it known that the input is used up, whichever part of a frame the library is reading.
	s.reader.pause()
	switch {
	case len(p) >= sharedBufferBytes:
		n, err = s.Conn.Read(p)
	case s.raw == nil:
		err = s.fill()
	default:
		err = s.raw.Read(s.onReady)
	}
	s.reader.resume()
	if n > 0 || err != nil {
		return n, err
	}
	return s.take(p), s.err
}

// take copies unread input to p.
func (s *netConn) take(p []byte) int {
	n := copy(p, s.left)
	s.skip(n)
	return n
}

// skip marks n bytes as read, and returns the shared buffer when it is empty.
func (s *netConn) skip(n int) {
	s.left = s.left[n:]
	if len(s.left) == 0 && s.raw != nil && s.buf != nil {
		readBuffers.Put(s.buf)
		s.buf, s.left = nil, nil
	}
}

// fill waits for input if raw is nil.
func (s *netConn) fill() error {
	n, err := s.Conn.Read(*s.buf)
	s.left = (*s.buf)[:n]
	if n > 0 {
		return nil // the next read returns the error again
	}
	return err
}

// receive reads available input, and reports whether there was any, or the end or an error. The runtime calls it again
// when the socket is ready, so no buffer is used while the reader waits.
func (s *netConn) receive(fd uintptr) bool {
	buf := readBuffers.Get().(*[]byte)
	n, err := socket.Read(fd, *buf)
	if n > 0 {
		s.buf, s.left = buf, (*buf)[:n]
		return true
	}
	readBuffers.Put(buf)
	switch err {
	case syscall.EAGAIN:
		return false
	case nil:
		err = io.EOF
	}
	s.err = err
	return true
}
