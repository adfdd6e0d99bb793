package ws

import "sync"

// senders send for connections whose reader is waiting. A batch of answers or an event wakes many connections at once, and a new goroutine
// for each would cost more than its write, because its stack has to grow. One goroutine therefore serves many in turn.
//
// A write can block, for example on a client that doesn't read. So whenever connections are in the queue, there is a
// goroutine that has been started but hasn't taken one yet. It continues with the queue as soon as a processor is free.
type senders struct {
	mu       sync.Mutex
	woken    connQueue
	starting bool
}

// add makes a goroutine call c.sendAll. It doesn't block.
func (s *senders) add(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.woken.push(c)
	s.startLocked()
}

func (s *senders) startLocked() {
	if s.woken.first != nil && !s.starting {
		s.starting = true
		go s.run()
	}
}

func (s *senders) run() {
	s.mu.Lock()
	s.starting = false
	for c := s.woken.pop(); c != nil; c = s.woken.pop() {
		s.startLocked()
		s.mu.Unlock()
		c.sendAll()
		s.mu.Lock()
	}
	s.mu.Unlock()
}

// connQueue is linked by output.next.
type connQueue struct{ first, last *conn }

func (q *connQueue) push(c *conn) {
	if q.first == nil {
		q.first = c
	} else {
		q.last.out.next = c
	}
	q.last = c
}

func (q *connQueue) pop() *conn {
	c := q.first
	if c == q.last {
		*q = connQueue{}
	} else {
		q.first, c.out.next = c.out.next, nil
	}
	return c
}
