package fastpath

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/coord-kv/coord/internal/base/socket"
)

// maxRequest is the size of a request with its body. It is that of net/http's buffer, so its first read takes all unread input.
const maxRequest = 4096

// watchAfter is the duration of a request from which a disconnect ends its context. Watching takes a goroutine and a system call.
const watchAfter = 10 * time.Millisecond

// conn is a connection whose requests have all been simple.
type conn struct {
	net.Conn
	l       *Listener
	in      io.Reader
	out     *socket.Writer
	input   []byte // unread, at the start of its array
	readBy  time.Time
	writeBy time.Time   // of the current answer
	busy    atomic.Bool // a request is in progress, or the listener has closed the idle connection

	ctx     context.Context
	cancel  context.CancelFunc
	watcher *time.Timer
	watched chan struct{} // receives a token when watch has ended

	request  request
	response response
}

func newConn(l *Listener, nc net.Conn) *conn {
	c := &conn{Conn: nc, l: l, in: socket.NewReader(nc), out: socket.NewWriter(socket.Of(nc)), watched: make(chan struct{}, 1)}
	c.input = make([]byte, 0, min(maxRequest, l.server.MaxHeaderBytes))
	c.ctx, c.cancel = context.WithCancel(l.alive)
	c.response.to = c
	return c
}

// serve answers requests until one isn't simple, and returns the input from that one on. It returns nil if the connection must
// be closed.
func (c *conn) serve() (rest []byte) {
	defer c.cancel()
	if counted, ok := c.Conn.(interface{ Saw([]byte) bool }); ok { // c.in bypasses its Read
		defer func() { counted.Saw(rest) }()
	}
	defer context.AfterFunc(c.l.alive, func() { c.Close() })()
	defer context.AfterFunc(c.l.open, func() {
		if !c.busy.Swap(true) {
			c.Close()
		}
	})()
	for timeout := c.l.server.ReadHeaderTimeout; c.await(timeout); timeout = c.l.server.IdleTimeout {
		if !c.wanted() {
			return c.input
		}
		if c.request.blank == nil {
			c.request.init(c.l.server.ConnContext(c.ctx, c.Conn), c.RemoteAddr().String())
		}
		n := c.request.parse(c.input)
		if n == 0 {
			return c.input // the server sets its own deadlines
		}
		c.input = append(c.input[:0], c.input[n:]...)
		if !c.answer() {
			break
		}
	}
	return nil
}

// wanted checks the target first, so that a WebSocket connection leaves little garbage between the memory that it keeps.
func (c *conn) wanted() bool {
	_, rest, _ := bytes.Cut(c.input, []byte(" "))
	return slices.ContainsFunc(c.l.prefixes, func(p string) bool { return len(rest) >= len(p) && string(rest[:len(p)]) == p })
}

// await waits for input, and reports whether there is a request to serve.
func (c *conn) await(timeout time.Duration) bool {
	c.busy.Store(false)
	if c.l.open.Err() != nil {
		return false
	}
	c.skipEmptyLine()
	if len(c.input) == 0 {
		// The deadline may be a little late, so that it needn't move for each request.
		if left, slack := time.Until(c.readBy), timeout/64; left < timeout || left > timeout+slack {
			c.setReadBy(time.Now().Add(timeout + slack))
		}

		c.setIdle(true)
		for len(c.input) == 0 && c.read() == nil {
			c.skipEmptyLine()
		}
		if !c.setIdle(false) {
			return false
		}
	}
	return len(c.input) > 0 && !c.busy.Swap(true)
}

// setIdle reports whether the connection is still open. Its listener may close it while it is idle.
func (c *conn) setIdle(idle bool) bool {
	closable, ok := c.Conn.(interface{ SetIdle(bool) bool })
	return !ok || closable.SetIdle(idle)
}

// skipEmptyLine ignores the line break that old clients send after the body of a POST, as net/http does.
func (c *conn) skipEmptyLine() {
	if c.request.Method == http.MethodPost && len(c.input) > 0 {
		c.input, c.request.Method = append(c.input[:0], bytes.TrimLeft(c.input, "\r\n")...), ""
	}
}

func (c *conn) setReadBy(t time.Time) {
	c.readBy = t
	c.SetReadDeadline(t)
}

func (c *conn) read() error {
	n, err := c.in.Read(c.input[len(c.input):cap(c.input)])
	c.input = c.input[:len(c.input)+n]
	return err
}

// answer calls the handler, and reports whether another request may follow.
func (c *conn) answer() (more bool) {
	c.writeBy = time.Now().Add(c.l.server.WriteTimeout)
	if c.readBy.Before(c.writeBy) { // it would end the watch
		c.setReadBy(time.Time{})
	}
	if c.watcher == nil {
		c.watcher = time.AfterFunc(watchAfter, c.watch)
	} else {
		c.watcher.Reset(watchAfter)
	}
	defer func() {
		if p := recover(); p != nil && p != http.ErrAbortHandler {
			c.l.server.ErrorLog.Printf("http: panic serving %v: %v\n%s", c.RemoteAddr(), p, debug.Stack())
		}
		if !c.watcher.Stop() {
			c.setReadBy(time.Unix(1, 0))
			<-c.watched
		}
	}()
	c.response.start()
	c.l.server.Handler.ServeHTTP(&c.response, &c.request.Request)
	return c.response.finish()
}

// watch ends the context if the client disconnects. It owns the input while the handler runs.
func (c *conn) watch() {
	if err := c.read(); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		c.cancel()
	}
	c.watched <- struct{}{}
}

// Write sets a deadline only if it has to wait.
func (c *conn) Write(p []byte) (int, error) {
	rest := c.out.Try(p)
	if len(rest) == 0 {
		return len(p), nil
	}

	c.SetWriteDeadline(c.writeBy)
	defer c.SetWriteDeadline(time.Time{})

	// This may have replaced the deadline that ended the response, so the check comes second.
	if c.response.expired.Load() {
		return len(p) - len(rest), os.ErrDeadlineExceeded
	}

	n, err := c.Conn.Write(rest)
	return len(p) - len(rest) + n, err
}

// passedConn is a connection of which some input has been read already.
type passedConn struct {
	net.Conn
	unread []byte
}

func (c *passedConn) Read(p []byte) (int, error) {
	if c.unread == nil {
		return c.Conn.Read(p)
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	if len(c.unread) == 0 {
		c.unread = nil
	}
	return n, nil
}

// NetConn returns the connection that the listener has accepted.
func (c *passedConn) NetConn() net.Conn { return c.Conn }

// SyscallConn gives access to the socket, once that has all further input.
func (c *passedConn) SyscallConn() (syscall.RawConn, error) {
	if raw := socket.Of(c.Conn); raw != nil && c.unread == nil {
		return raw, nil
	}
	return nil, errors.ErrUnsupported
}
