package ws

import "time"

// The reader of an idle connection ends between two messages. A new one starts on anything that a waiting reader would have to
// handle: input, a deadline, or Close. The poller handles pings and pongs without a reader (see keepalive.go).

// idleAfter is the time between two messages from which a connection counts as idle.
const idleAfter = time.Second

// messageDone records whether the connection is busy.
func (c *conn) messageDone() {
	previous := c.in.messageAt
	c.in.messageAt = c.arrived()
	c.in.busy = previous != 0 && c.in.messageAt-previous < idleAfter
}

// sleep leaves the connection to the poller if it is idle. If sleep returns true, the reader must end without using the connection
// again, because the next reader may have started already.
func (c *conn) sleep() bool {
	s := c.pollable()
	// The poller sees only the socket. Input that is already in a buffer would never wake a reader.
	if s == nil || (c.in.busy && c.arrived()-c.in.messageAt < idleAfter) || len(s.left)+s.in.Buffered() > 0 {
		return false
	}
	c.pause()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asleep = s.maySleepLocked() && s.poller.Watch(s.raw, s)
	return s.asleep
}

// pollable returns the network connection if the poller could take it over here, between two messages. Otherwise it returns nil.
// Before hello, the reader stays, because the deadline for hello has no timer that could wake it.
func (c *conn) pollable() *netConn {
	if s, ok := c.ws.NetConn().(*netConn); ok && s.poller != nil && c.in.greeted && !c.in.inMessage {
		return s
	}
	return nil
}

func (s *netConn) maySleepLocked() bool { return !s.closed && s.deadline == nil }

// HasInput is called by the poller, which acts as the reader meanwhile. It doesn't block.
func (s *netConn) HasInput() {
	s.mu.Lock()
	asleep := s.asleep
	// While asleep is false, wake starts no reader, so the poller has the input to itself.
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
	// A Close or a deadline in the meantime has found nobody to wake, so they are checked again here.
	s.asleep = true
	if !taken || !s.maySleepLocked() {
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
		s.poller.Forget(s.raw, s)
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
	// A deadline only fails a read. An idle connection has none in progress, so a timer starts a reader.
	if !t.IsZero() && s.poller != nil {
		s.deadline = time.AfterFunc(time.Until(t), s.wake)
	}
	return s.Conn.SetReadDeadline(t)
}

// Close implements net.Conn.
func (s *netConn) Close() error {
	s.mu.Lock()
	s.closed = true
	if s.poller != nil {
		s.poller.Forget(s.raw, s)
	}
	if s.deadline != nil {
		s.deadline.Stop()
	}
	// Only a reader cleans up, so an idle connection needs one.
	s.wakeLocked()
	s.mu.Unlock()
	return s.Conn.Close()
}
