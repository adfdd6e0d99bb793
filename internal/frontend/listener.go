package frontend

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/coord-kv/coord/internal/base/socket"
	"github.com/coord-kv/coord/internal/base/wakeup"
)

// Listener accepts the connections of clients that may have one more. It gives the others a spare place, or closes them at once.
// In the kernel's queue, they would look like a broken network, and slow clients could keep everybody else out.
//
// If Conns has a Rate, the connections of a faster client wait here, unread, in a line with one goroutine. Pausing between two accepts
// would delay the other clients too, because the kernel has one queue for all.
type Listener struct {
	net.Listener
	Conns *Pool
	Bytes int64 // that a connection without TLS takes of Conns.Memory

	Spare        *Spare                         // for connections beyond the limits, see Conn.Refusal; may be nil
	Refuse       func(conn net.Conn, err error) // is called before a connection is closed for lack of a place; may be nil
	Inspect      func(conn net.Conn, b []byte)  // sees the first bytes that a connection reads; may be nil
	Count        func(by int)                   // counts open connections; may be nil
	WriteTimeout time.Duration                  // of each write; 0 for none
	LossTimeout  time.Duration                  // after which a lost client is noticed, see detectLoss; 0 for the system's

	// Closable is nil unless the front end calls Conn.SetIdle. ClosableAfter is the time without
	// input from which such a connection may be closed. A request's header must not take longer.
	Closable      *Closable
	ClosableAfter time.Duration

	// With a Rate, a goroutine accepts, so that Accept can wait for both new and delayed connections.
	start sync.Once
	ready chan accepted
	open  context.Context // ends when the listener is closed
	close context.CancelFunc

	mu    sync.Mutex
	lines map[Client]*line // of the clients that have to wait
}

type accepted struct {
	conn net.Conn
	err  error
}

// retryPause is the time between two failed attempts. Callers try again at once, for example without free file descriptors.
const retryPause = time.Millisecond

// Accept returns the next connection, which is a *[Conn].
func (l *Listener) Accept() (net.Conn, error) {
	if l.Conns.Rate == 0 {
		return l.accept()
	}
	l.start.Do(l.startAccepting)
	select {
	case a := <-l.ready:
		return a.conn, a.err
	case <-l.open.Done():
		return nil, net.ErrClosed
	}
}

// Close also closes the connections that Accept hasn't returned yet.
func (l *Listener) Close() error {
	l.start.Do(func() { l.open, l.close = context.WithCancel(context.Background()) })
	l.close()
	return l.Listener.Close()
}

func (l *Listener) startAccepting() {
	l.ready, l.lines = make(chan accepted), map[Client]*line{}
	l.open, l.close = context.WithCancel(context.Background())
	go func() {
		defer l.close()
		for l.open.Err() == nil {
			c, err := l.accept()
			if errors.Is(err, net.ErrClosed) {
				return
			}
			l.pass(accepted{c, err})
		}
	}()
}

// pass gives a to Accept when its client's rate allows that.
func (l *Listener) pass(a accepted) {
	if a.err != nil || !l.enqueue(a.conn.(*Conn)) {
		l.passNow(a)
	}
}

// enqueue puts c into the line of its client, unless c needn't wait.
func (l *Listener) enqueue(c *Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	q := l.lines[c.Client]
	if q == nil {
		wait := l.Conns.delay(c.Client, time.Now())
		if wait == 0 {
			return false
		}
		q = new(line)
		l.lines[c.Client] = q
		go l.serveLine(c.Client, q, wait)
	}
	q.waiting = append(q.waiting, c)
	return true
}

// serveLine passes one connection in each turn, until the line is empty. After Close, passNow closes them all without a pause.
func (l *Listener) serveLine(client Client, q *line, wait time.Duration) {
	for {
		wakeup.Sleep(l.open, wait)
		l.mu.Lock()
		c := q.next(isOver, l.Conns.Rate)
		last := q.empty()
		if last {
			delete(l.lines, client)
		} else {
			wait = l.Conns.delay(client, time.Now())
		}
		l.mu.Unlock()
		l.passNow(accepted{conn: c})
		if last {
			return
		}
	}
}

// isOver reports whether the client of a *[Conn] has hung up, or the connection has lost its spare place.
func isOver(conn net.Conn) bool {
	c := conn.(*Conn)
	c.mu.Lock()
	closed := c.closed
	c.mu.Unlock()
	return closed || hungUp(c)
}

// hungUp is a variable for tests, whose connections have no sockets.
var hungUp = socket.HungUp

func (l *Listener) passNow(a accepted) {
	select {
	case l.ready <- a:
	case <-l.open.Done():
		if a.err == nil {
			a.conn.Close()
		}
	}
}

// maxUnsent is how much the kernel may hold for a connection that it hasn't sent. Its default is megabytes, which count in the memory
// of a container, and with which a slow client would seem to stand still for many seconds.
const maxUnsent = 128 << 10

func (l *Listener) accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			if !errors.Is(err, net.ErrClosed) {
				time.Sleep(retryPause)
			}
			return nil, err
		}
		client := ClientAt(AddrOf(c.RemoteAddr()))
		refusal := l.take(client)
		if refusal != nil && l.Spare == nil {
			if l.Refuse != nil {
				l.Refuse(c, refusal)
			}
			c.Close()
			continue
		}
		l.count(1)
		socket.LimitUnsent(c, maxUnsent)
		if l.LossTimeout > 0 {
			detectLoss(c, l.LossTimeout)
		}
		conn := &Conn{Conn: c, Client: client, Refusal: refusal, listener: l, bytes: l.Bytes}
		if refusal != nil {
			l.Spare.add(conn)
		} else if l.Closable != nil {
			l.Closable.add(conn)
		}
		return conn, nil
	}
}

func (l *Listener) take(client Client) error {
	if err := l.Conns.Take(client, 1); err != nil || l.Conns.Memory == nil {
		return err
	}
	err := l.Conns.Memory.takeForConn(client, l.Bytes, false)
	if err != nil {
		l.Conns.Give(client, 1)
	}
	return err
}

func (l *Listener) count(by int) {
	if l.Count != nil {
		l.Count(by)
	}
}

// Conn is a connection that a [Listener] has accepted.
type Conn struct {
	net.Conn
	Client   Client
	Refusal  error // why it has only a spare place, and must be closed after one request; nil if it counts in the pools
	listener *Listener
	begun    atomic.Bool // input was seen

	idle    atomic.Int64 // since when, see SetIdle
	writing atomic.Bool  // HTTP/2 reports a connection as idle before its last write

	mu     sync.Mutex
	closed bool
	bytes  int64 // counted in Conns.Memory
}

// Resize counts that many more bytes for the connection, or fewer. It can't fail: the client's next connection is refused instead.
func (c *Conn) Resize(by int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	memory := c.listener.Conns.Memory
	if c.closed || memory == nil || c.Refusal != nil {
		return
	}
	c.bytes += by
	if by > 0 {
		memory.takeForConn(c.Client, by, true)
	} else {
		memory.Give(c.Client, -by)
	}
}

// tlsHandshake is the first byte of a TLS connection, and of no other protocol that a member serves.
const tlsHandshake = 0x16

// Read implements [net.Conn]. It hides a TLS handshake whose client has hung up, because that handshake can't be completed. A
// member that is too busy to answer handshakes in time would otherwise stay busy with the abandoned ones.
func (c *Conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 && !c.restartIdle() {
		return 0, io.EOF
	}
	if c.Saw(b[:n]) && b[0] == tlsHandshake && hungUp(c) {
		return 0, io.EOF
	}
	return n, err
}

// Saw tells c of input, and reports whether that is the first. It is exported for those who read the socket directly.
func (c *Conn) Saw(input []byte) (first bool) {
	first = len(input) > 0 && !c.begun.Swap(true)
	if first && input[0] == tlsHandshake {
		c.Resize(tlsBytes)
	}
	if first && c.listener.Inspect != nil {
		c.listener.Inspect(c, input)
	}
	return first
}

// Write implements [net.Conn].
func (c *Conn) Write(b []byte) (int, error) {
	if t := c.listener.WriteTimeout; t > 0 {
		c.SetWriteDeadline(time.Now().Add(t))
	}

	c.writing.Store(true)
	defer c.writing.Store(false)
	return c.Conn.Write(b)
}

// SyscallConn gives access to the socket, if the connection has one.
func (c *Conn) SyscallConn() (syscall.RawConn, error) {
	if x, ok := c.Conn.(syscall.Conn); ok {
		return x.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}

// Close frees the connection's place. It may be called more than once.
func (c *Conn) Close() error {
	c.mu.Lock()
	wasOpen := !c.closed
	c.closed = true
	c.mu.Unlock()
	if wasOpen {
		c.free()
		c.listener.count(-1)
	}
	return c.Conn.Close()
}

func (c *Conn) free() {
	if c.Refusal != nil {
		c.listener.Spare.remove(c)
		return
	}
	if all := c.listener.Closable; all != nil {
		all.remove(c)
	}
	if memory := c.listener.Conns.Memory; memory != nil {
		memory.Give(c.Client, c.bytes)
	}
	c.listener.Conns.Give(c.Client, 1)
}
