package ws

import "sync"

// senders run the writers of connections. A batch of answers or an event wakes many connections at once, and a new goroutine
// for each would cost more than its write, because its stack has to grow. One goroutine therefore serves many in turn.
//
// A writer can block, for example on a client that doesn't read. So whenever connections are in a queue, there is a
// goroutine that has been started but hasn't taken one yet. It continues with the queues as soon as a processor is free.
type senders struct {
	mu       sync.Mutex
	woken    connQueue
	encoded  connQueue // their output only has to be sent
	turns    int       // connections taken from woken since encoded was empty
	starting bool
}

// cohortSize is the number of connections that encode before they send. It limits their delay, and the buffers in use.
const cohortSize = 64

// add makes a goroutine call c.runWriter. It doesn't block.
func (s *senders) add(c *wsConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.woken.push(c)
	s.startLocked()
}

func (s *senders) startLocked() {
	if (s.woken.first != nil || s.encoded.first != nil) && !s.starting {
		s.starting = true
		go s.run()
	}
}

func (s *senders) run() {
	s.mu.Lock()
	s.starting = false
	for c, mayHold := s.nextLocked(); c != nil; c, mayHold = s.nextLocked() {
		s.startLocked()
		s.mu.Unlock()
		held := c.runWriter(mayHold)
		s.mu.Lock()
		if held {
			s.encoded.push(c)
		}
	}
	s.mu.Unlock()
}

// nextLocked returns the next connection or nil, and whether others can encode after it.
func (s *senders) nextLocked() (c *wsConn, mayHold bool) {
	switch {
	case s.encoded.first == nil:
		s.turns = 0
	case s.woken.first == nil || s.turns >= cohortSize:
		return s.encoded.pop(), false
	}
	s.turns++
	c = s.woken.pop()
	return c, s.woken.first != nil
}

// connQueue is linked by nextToSend.
type connQueue struct{ first, last *wsConn }

func (q *connQueue) push(c *wsConn) {
	if q.first == nil {
		q.first = c
	} else {
		q.last.nextToSend = c
	}
	q.last = c
}

func (q *connQueue) pop() *wsConn {
	c := q.first
	if c == q.last {
		*q = connQueue{}
	} else {
		q.first, c.nextToSend = c.nextToSend, nil
	}
	return c
}
