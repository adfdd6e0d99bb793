package ws

import "sync"

// senders run the writers of connections. A batch of answers or an event wakes many connections at once, and a new goroutine
// for each would cost more than its write, because its stack has to grow. One goroutine therefore serves many in turn.
//
// A writer can block, for example on a client that doesn't read. So whenever connections are in the queue, there is a
// goroutine that has been started but hasn't taken one yet. It continues with the queue as soon as a processor is free.
type senders struct {
	mu          sync.Mutex
	first, last *wsConn // linked by nextToSend
	starting    bool
}

// add makes a goroutine call c.runWriter. It doesn't block.
func (s *senders) add(c *wsConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.appendLocked(c)
	s.startLocked()
}

func (s *senders) appendLocked(c *wsConn) {
	if s.first == nil {
		s.first = c
	} else {
		s.last.nextToSend = c
	}
	s.last = c
}

func (s *senders) startLocked() {
	if s.first != nil && !s.starting {
		s.starting = true
		go s.run()
	}
}

func (s *senders) run() {
	s.mu.Lock()
	s.starting = false
	for s.first != nil {
		c := s.first
		s.first, c.nextToSend = c.nextToSend, nil
		s.startLocked()
		others := s.first != nil
		s.mu.Unlock()
		again := c.runWriter(others)
		s.mu.Lock()
		if again {
			s.appendLocked(c)
		}
	}
	s.last = nil
	s.mu.Unlock()
}
