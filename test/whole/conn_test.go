package whole

import (
	"io"
	"net"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/coord-kv/coord/internal/base/iolock"
)

// window is how many bytes the buffers of both ends of a connection hold in each direction.
const window = 256 << 10

// conn is one end of a TCP connection. The lock of the network guards it.
type conn struct {
	*program
	addr net.Addr
	peer *conn

	closed   bool
	unsent   [][]byte  // written, and not yet on the link
	unread   int       // bytes that were written here, and that the peer hasn't read
	sending  bool      // a part is passing a narrow link
	lastDue  time.Time // of what was sent last; nothing overtakes it
	incoming []segment // on their way, or arrived
	eof      time.Time // when the peer's close arrives; zero if it hasn't been sent

	reader, writer waiter
}

type segment struct {
	data []byte
	due  time.Time
}

// waiter is a direction of a connection in which one goroutine at a time may wait.
type waiter struct {
	turn     iolock.Mutex
	signal   chan struct{}
	timer    *time.Timer
	deadline time.Time
}

// newConn needs the lock of the network.
func newConn(owner *program, addr net.Addr) *conn {
	c := &conn{program: owner, addr: addr}
	c.reader.signal, c.writer.signal = make(chan struct{}, 1), make(chan struct{}, 1)
	owner.n.conns[c] = true
	return c
}

func (w *waiter) wake() {
	select {
	case w.signal <- struct{}{}:
	default:
	}
}

func (c *conn) wake() {
	c.reader.wake()
	c.writer.wake()
}

// wait releases the lock until w is woken, or until the earlier of its deadline and due. Zero times never come.
func (c *conn) wait(w *waiter, due time.Time) {
	if due.IsZero() || (!w.deadline.IsZero() && w.deadline.Before(due)) {
		due = w.deadline
	}
	var over <-chan time.Time
	if !due.IsZero() && c.paused == 0 {
		if w.timer == nil {
			w.timer = time.NewTimer(0)
		}
		w.timer.Reset(time.Until(due))
		over = w.timer.C
	}
	c.n.mu.Unlock()
	defer c.n.mu.Lock()
	select {
	case <-w.signal:
	case <-over:
	}
}

func passed(t time.Time) bool { return !t.IsZero() && !time.Now().Before(t) }

func (c *conn) failure(what string, err error) error {
	return &net.OpError{Op: what, Net: "tcp", Source: c.addr, Addr: c.peer.addr, Err: err}
}

func (c *conn) Read(p []byte) (int, error) {
	c.reader.turn.Lock()
	defer c.reader.turn.Unlock()
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	for waited := false; ; waited = true {
		due := c.eof
		if len(c.incoming) > 0 {
			due = c.incoming[0].due
		}
		switch {
		case c.closed:
			return 0, c.failure("read", net.ErrClosed)
		case c.paused > 0:
		case passed(c.reader.deadline) && !(waited && passed(due)): // after a pause, what has arrived in time comes first
			return 0, c.failure("read", os.ErrDeadlineExceeded)
		case passed(due) && len(c.incoming) == 0:
			return 0, io.EOF
		case passed(due):
			return c.take(p), nil
		}
		c.wait(&c.reader, due)
	}
}

// take moves what has arrived into p.
func (c *conn) take(p []byte) (n int) {
	for n < len(p) && len(c.incoming) > 0 && passed(c.incoming[0].due) {
		first := &c.incoming[0]
		copied := copy(p[n:], first.data)
		n += copied
		first.data = first.data[copied:]
		if len(first.data) == 0 {
			c.incoming = c.incoming[1:]
		}
	}
	c.peer.unread -= n
	c.peer.writer.wake()
	return n
}

func (c *conn) Write(p []byte) (n int, err error) {
	c.writer.turn.Lock()
	defer c.writer.turn.Unlock()
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	for n < len(p) {
		switch {
		case c.closed:
			return n, c.failure("write", net.ErrClosed)
		case c.paused > 0:
		case passed(c.writer.deadline):
			return n, c.failure("write", os.ErrDeadlineExceeded)
		case passed(c.eof):
			return n, c.failure("write", syscall.EPIPE)
		case c.unread < window:
			part := p[n:min(len(p), n+window-c.unread)]
			c.unsent = append(c.unsent, slices.Clone(part))
			c.unread += len(part)
			n += len(part)
			c.transmit()
			continue
		}
		c.wait(&c.writer, c.eof)
	}
	return n, nil
}

// transmit puts on the link what the faults let pass.
func (c *conn) transmit() {
	n := c.n
	if c.sending || !n.passes(c.host, c.peer.host) || (len(c.unsent) == 0 && !c.closed) {
		return
	}
	r := route(c.host, c.peer.host)
	for len(c.unsent) > 0 && !c.sending && !r.Blocks(len(c.unsent[0])) {
		part, wait := len(c.unsent[0]), time.Duration(0)
		if r.Narrow() {
			part, wait = r.TakeTurn(time.Since(n.began), part)
			c.sending = true
			time.AfterFunc(wait, c.nextTurn)
		}
		_, repeating := r.Retransmissions(n.rng, part, 2*r.Delay(), time.Minute)
		c.peer.incoming = append(c.peer.incoming, segment{c.unsent[0][:part], c.due(wait + repeating + r.Delay())})
		c.unsent[0] = c.unsent[0][part:]
		if len(c.unsent[0]) == 0 {
			c.unsent = c.unsent[1:]
		}
		c.peer.reader.wake()
	}
	if c.closed && len(c.unsent) == 0 && c.peer.eof.IsZero() {
		c.peer.eof = c.due(r.Delay())
		c.peer.wake()
		delete(n.conns, c)
	}
}

// due returns when something arrives that is sent now, and that faults delay by that time.
func (c *conn) due(delay time.Duration) time.Time {
	if due := time.Now().Add(c.n.latency + delay); due.After(c.lastDue) {
		c.lastDue = due
	}
	return c.lastDue
}

func (c *conn) nextTurn() {
	c.update(func() { c.sending = false })
}

// update calls f, which may change the connection.
func (c *conn) update(f func()) error {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	f()
	c.transmit()
	c.wake()
	return nil
}

func (c *conn) Close() error         { return c.update(func() { c.closed = true }) }
func (c *conn) LocalAddr() net.Addr  { return c.addr }
func (c *conn) RemoteAddr() net.Addr { return c.peer.addr }

func (c *conn) SetDeadline(t time.Time) error {
	return c.update(func() { c.reader.deadline, c.writer.deadline = t, t })
}

func (c *conn) SetReadDeadline(t time.Time) error  { return c.update(func() { c.reader.deadline = t }) }
func (c *conn) SetWriteDeadline(t time.Time) error { return c.update(func() { c.writer.deadline = t }) }
