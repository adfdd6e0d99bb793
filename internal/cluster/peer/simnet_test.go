package peer

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/base/memnet"
	"github.com/coord-kv/coord/internal/base/wakeup"
)

// simnet is a network in memory for testing/synctest. Its connections can be cut, frozen and slow.
type simnet struct {
	mu        sync.Mutex
	listeners map[string]*memnet.Listener
	lines     []*line
	frozen    chan struct{} // if not nil, no data moves until it is closed
	rate      int           // bytes per second in each direction of a connection, 0 for no limit
	dials     int

	delay  time.Duration // in each direction
	buffer int           // bytes that a sender can write at once; as in Linux, it then waits until a third is free
	lose   int           // each lose-th piece is lost, and delays the line until TCP repeats it; 0 for none
	mtu    bool          // large packets are lost, so that a line stands still at its first one

	source  string        // the IP address that the acceptor sees
	resolve time.Duration // that each dial takes
}

func newSimnet() *simnet { return &simnet{listeners: make(map[string]*memnet.Listener)} }

// line is a connection: two pipes, and goroutines that copy the bytes between them.
type line struct {
	addr   string
	size   packetSize
	ends   [2]net.Conn
	once   sync.Once
	broken chan struct{}
}

func (s *simnet) Dial(ctx context.Context, addr string) (net.Conn, error) {
	s.mu.Lock()
	s.dials++
	ln := s.listeners[addr]
	frozen := s.frozen
	source := s.source
	resolve := s.resolve
	s.mu.Unlock()
	if resolve > 0 {
		wakeup.Sleep(ctx, resolve)
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
	if frozen != nil {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if ln == nil || ln.Closed() {
		return nil, errors.New("connection refused")
	}
	here, inner := net.Pipe()
	other, there := net.Pipe()
	l := &line{addr: addr, size: packetSizeOf(ctx), ends: [2]net.Conn{inner, other}, broken: make(chan struct{})}
	s.mu.Lock()
	s.lines = append(s.lines, l)
	s.mu.Unlock()
	go s.move(l, 0)
	go s.move(l, 1)
	if err := ln.Hand(sourced{there, source}); err != nil {
		l.cut()
		return nil, err
	}
	return here, nil
}

type sourced struct {
	net.Conn
	ip string
}

func (c sourced) RemoteAddr() net.Addr { return simAddr(c.ip + ":40000") }

func (s *simnet) set(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

// move copies the bytes of one direction until one end closes, and then closes both.
func (s *simnet) move(l *line, from int) {
	defer l.cut()
	s.mu.Lock()
	buf, delay := make([]byte, max(16<<10, s.buffer/3)), s.delay
	s.mu.Unlock()
	var to io.Writer = l.ends[1-from]
	if delay > 0 {
		late := l.delayed(to, delay)
		defer late.Close()
		to = late
	}
	for pieces := 0; ; {
		n, err := l.ends[from].Read(buf)
		for err == nil && n >= bufferSize && n < len(buf) { // the socket's buffer takes a large write at once
			l.ends[from].SetReadDeadline(time.Now().Add(time.Nanosecond))
			more, timeout := l.ends[from].Read(buf[n:])
			l.ends[from].SetReadDeadline(time.Time{})
			n += more
			if timeout != nil {
				break
			}
		}
		if err != nil {
			return
		}
		for piece := range slices.Chunk(buf[:n], 16<<10) {
			s.mu.Lock()
			frozen := s.frozen
			rate := s.rate
			lose := s.lose
			mtu := s.mtu
			s.mu.Unlock()
			if mtu && l.size == largePackets && len(piece) > 1400 {
				_, _ = io.Copy(io.Discard, l.ends[from])
				return
			}
			if frozen != nil {
				l.wait(frozen)
			}
			if rate > 0 {
				l.delay(time.Duration(len(piece)) * time.Second / time.Duration(rate))
			}
			pieces++
			if lose > 0 && pieces%lose == 0 {
				l.delay(12 * delay) // twice in a row, with a timeout of two round trips that doubles
			}
			if _, err := to.Write(piece); err != nil {
				return
			}
		}
	}
}

// delayed returns a writer whose data reaches w later. Its Close waits for that.
func (l *line) delayed(w io.Writer, by time.Duration) io.WriteCloser {
	d := &delayedWriter{by: by, line: make(chan packet, 1024), done: make(chan struct{})}
	go func() {
		defer close(d.done)
		for p := range d.line {
			l.delay(time.Until(p.due))
			_, _ = w.Write(p.data) // after an error, the other direction cuts the line
		}
	}()
	return d
}

type delayedWriter struct {
	by   time.Duration
	line chan packet
	done chan struct{}
}

type packet struct {
	data []byte
	due  time.Time
}

func (d *delayedWriter) Write(p []byte) (int, error) {
	d.line <- packet{slices.Clone(p), time.Now().Add(d.by)}
	return len(p), nil
}

func (d *delayedWriter) Close() error {
	close(d.line)
	<-d.done
	return nil
}

func (l *line) wait(c <-chan struct{}) {
	select {
	case <-c:
	case <-l.broken:
	}
}

func (l *line) delay(d time.Duration) {
	arrival := time.NewTimer(d)
	defer arrival.Stop()
	select {
	case <-arrival.C:
	case <-l.broken:
	}
}

func (l *line) cut() {
	l.once.Do(func() {
		close(l.broken)
		l.ends[0].Close()
		l.ends[1].Close()
	})
}

// cut breaks all connections to addr, or all of them if addr is "".
func (s *simnet) cut(addr string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lines = slices.DeleteFunc(s.lines, func(l *line) bool {
		hit := addr == "" || l.addr == addr
		if hit {
			l.cut()
		}
		return hit
	})
}

// freeze stops all data until thaw is called or the test ends.
func (s *simnet) freeze(t testing.TB) (thaw func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	frozen := make(chan struct{})
	s.frozen = frozen
	thaw = sync.OnceFunc(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.frozen = nil
		close(frozen)
	})
	t.Cleanup(thaw)
	return thaw
}

func (s *simnet) dialled() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.dials
}

func (s *simnet) Listen(_ testing.TB, addr string) net.Listener {
	s.mu.Lock()
	defer s.mu.Unlock()
	ln := memnet.Listen(simAddr(addr))
	s.listeners[addr] = ln
	return ln
}

type simAddr string

func (a simAddr) Network() string { return "sim" }
func (a simAddr) String() string  { return string(a) }
