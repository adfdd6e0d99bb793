// Package socket reads and writes network connections with system calls that don't wait, and watches idle ones for input.
package socket

import (
	"cmp"
	"io"
	"net"
	"syscall"
)

// Of returns the socket of a connection. It returns nil if there is none, if its data must be decoded first, as with TLS, or if
// the system has no calls that don't wait.
func Of(conn net.Conn) syscall.RawConn {
	if c, ok := conn.(syscall.Conn); ok && supported {
		if raw, err := c.SyscallConn(); err == nil {
			return raw
		}
	}
	return nil
}

// Read reads from the descriptor of a socket. syscall.EAGAIN means that there is no input.
func Read(fd uintptr, p []byte) (int, error) {
	for {
		if n, err := read(fd, p); err != syscall.EINTR {
			return n, err
		}
	}
}

// NewReader returns a reader that does the same as conn, but with Read if there is a socket. It isn't safe for concurrent use.
func NewReader(conn net.Conn) io.Reader {
	r := &reader{raw: Of(conn)}
	if r.raw == nil {
		return conn
	}
	r.read = func(fd uintptr) bool {
		r.n, r.err = Read(fd, r.to)
		return r.err != syscall.EAGAIN
	}
	return r
}

type reader struct {
	raw  syscall.RawConn
	read func(fd uintptr) (done bool) // stored to avoid an allocation
	to   []byte
	n    int
	err  error
}

func (r *reader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	r.to = p[:min(len(p), maxBytes)]
	err := r.raw.Read(r.read)
	r.to = nil
	if err != nil || r.n <= 0 {
		return 0, cmp.Or(err, r.err, io.EOF)
	}
	return r.n, nil
}

// Writer writes to a socket as much as the kernel takes at once. Only one goroutine at a time may write to that socket.
type Writer struct {
	raw   syscall.RawConn
	rest  []byte
	write func(fd uintptr) // stored to avoid an allocation
}

// NewWriter returns a writer for the result of Of. For nil, it returns nil, which writes nothing.
func NewWriter(raw syscall.RawConn) *Writer {
	if raw == nil {
		return nil
	}
	w := &Writer{raw: raw}
	w.write = func(fd uintptr) { w.rest = w.rest[max(0, write(fd, w.rest)):] }
	return w
}

// maxBytes limits the time for which a call keeps the processor.
const maxBytes = 64 << 10

// Try returns the part of p that it hasn't written. The caller writes that to the connection, which also reports errors.
func (w *Writer) Try(p []byte) []byte {
	if w == nil || len(p) > maxBytes {
		return p
	}
	w.rest = p
	w.raw.Control(w.write)
	p, w.rest = w.rest, nil
	return p
}

// Watcher stands in for the reader of a socket that a Poller watches.
type Watcher interface {
	// HasInput must not block, because one goroutine serves all sockets.
	HasInput()
}
