package peer

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/internal/base/socket"
)

// wire is a connection with time limits. It also counts bytes. One goroutine may read while another one writes.
//
// Only the side that sends short answers limits its writes. How long a write of data takes says nothing about progress: the kernel
// wakes a writer only when a large part of its buffer is free, which takes long on a narrow link. The sender of data relies on the
// answers instead, which stop when no data arrives.
type wire struct {
	net.Conn
	in       io.Reader     // of Conn; set by the first Read
	silence  time.Duration // maximum time without any data
	rtt      *atomic.Int64 // of the link; TCP repeats a lost packet later if it is long, so it extends silence
	stall    time.Duration // maximum time for a write; 0 for no limit
	received *atomic.Uint64
	sent     *atomic.Uint64
}

func (w *wire) Read(p []byte) (int, error) {
	retries := min(4*time.Duration(w.rtt.Load()), w.silence)
	if err := w.SetReadDeadline(time.Now().Add(w.silence + retries)); err != nil {
		return 0, err
	}
	if w.in == nil {
		w.in = socket.NewReader(w.Conn)
	}
	n, err := w.in.Read(p)
	w.received.Add(uint64(n))
	return n, err
}

func (w *wire) Write(p []byte) (int, error) {
	if w.stall > 0 {
		if err := w.SetWriteDeadline(time.Now().Add(w.stall)); err != nil {
			return 0, err
		}
	}
	n, err := w.Conn.Write(p)
	w.sent.Add(uint64(n))
	return n, err
}

// answeringWire is a wire whose reader also sends answers. Besides answering pings, it reports from time to time that
// data is arriving. Without that, a frame that takes longer than SilenceTimeout on a slow connection would look like
// silence to its sender. The sender would break the stream and start again with the same frame, endlessly. Only the
// reading goroutine may write.
type answeringWire struct {
	*wire
	every time.Duration
	said  time.Time
	out   *bufio.Writer
}

func newAnsweringWire(w *wire, every time.Duration) *answeringWire {
	return &answeringWire{wire: w, every: every, said: time.Now(), out: bufio.NewWriterSize(w, 64)}
}

func (a *answeringWire) Read(p []byte) (int, error) {
	n, err := a.wire.Read(p)
	if err != nil || time.Since(a.said) < a.every {
		return n, err
	}
	return n, a.pong(nil)
}

func (a *answeringWire) pong(token []byte) error {
	a.said = time.Now()
	if err := writeFrame(a.out, kindPong, token); err != nil {
		return err
	}
	return a.out.Flush()
}

// tune sets the TCP options for small urgent frames, also under TLS. The kernel's keep-alive supplements the pings: it
// detects a lost machine while a sender waits for the verdict about a snapshot.
func tune(conn net.Conn) {
	if inner, ok := conn.(interface{ NetConn() net.Conn }); ok {
		conn = inner.NetConn()
	}
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return
	}
	// These calls can't fail on an open connection. If it has closed in the meantime, the next read or write returns
	// the error.
	_ = tcp.SetNoDelay(true)
	_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 2 * time.Second, Count: 3})
}

// isLocalClose reports whether an operation failed because this side has closed the connection. The cause is then
// another error.
func isLocalClose(err error) bool {
	return errors.Is(err, net.ErrClosed) || errors.Is(err, io.ErrClosedPipe)
}

// closeOn closes conn when ctx ends, which ends all blocked operations on it. Call stop when conn isn't used any more.
func closeOn(ctx context.Context, conn net.Conn) (stop func() bool) {
	return context.AfterFunc(ctx, func() { conn.Close() })
}
