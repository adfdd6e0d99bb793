package ws

import (
	"runtime"
	"time"
)

// The reader of an idle connection ends between two messages. A new one starts on anything that a waiting reader would have to
// handle: input, a deadline, or Close. The poller handles pings and pongs without a reader (see keepalive.go).

// idleAfter is the time between two messages from which a connection counts as idle.
const idleAfter = time.Second

// sleepAfterMessage ends the reader's goroutine if the connection is idle.
func (c *conn) sleepAfterMessage() {
	previous := c.in.messageAt
	c.in.messageAt = c.arrived()
	c.in.busy = previous != 0 && c.in.messageAt-previous < idleAfter
	c.sleep()
}

// sleep is sleepAfterMessage for a ping or a pong. The WebSocket library doesn't return after those, so only Goexit can end
// the goroutine. The library has consumed the frame by then, and holds no lock.
func (c *conn) sleep() {
	if c.in.inMessage || c.in.busy && c.arrived()-c.in.messageAt < idleAfter {
		return
	}
	s, ok := c.ws.NetConn().(*netConn)
	if !ok || s.poller == nil || len(s.left)+s.in.Buffered() > 0 {
		return
	}
	c.pause()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.asleep = s.maySleepLocked() && s.poller.watch(s); s.asleep {
		runtime.Goexit()
	}
}

func (s *netConn) maySleepLocked() bool { return !s.closed && s.deadline == nil }

// hasInput is called by the poller, which acts as the reader meanwhile. It doesn't block.
func (s *netConn) hasInput() {
	s.mu.Lock()
	asleep := s.asleep
	s.asleep = false
	s.mu.Unlock()
	if !asleep {
		return
	}
	s.raw.Control(func(fd uintptr) { s.receive(fd) })
	taken := s.reader.takeKeepAlive(s.left)
	if taken {
		s.skip(len(s.left))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.asleep = true; !taken || !s.maySleepLocked() {
		s.wakeLocked()
	}
}

func (s *netConn) wake() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wakeLocked()
}

func (s *netConn) wakeLocked() {
	if s.asleep {
		s.asleep = false
		s.poller.forget(s)
		go s.reader.serve()
	}
}

// SetReadDeadline implements net.Conn.
func (s *netConn) SetReadDeadline(t time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.deadline != nil {
		s.deadline.Stop()
		s.deadline = nil
	}
	if !t.IsZero() && s.poller != nil {
		s.deadline = time.AfterFunc(time.Until(t), s.wake)
	}
	return s.Conn.SetReadDeadline(t)
}

// Close implements net.Conn.
func (s *netConn) Close() error {
	s.mu.Lock()
	if s.closed = true; s.poller != nil {
		s.poller.forget(s)
	}
	if s.deadline != nil {
		s.deadline.Stop()
	}
	s.wakeLocked()
	s.mu.Unlock()
	return s.Conn.Close()
}
