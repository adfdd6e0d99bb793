package zk

import (
	"runtime"
	"slices"
	"sync"
)

// senders are the owners of connections whose reader is waiting. An event can wake thousands of connections at once. With a
// goroutine for each, the readers of other clients would wait for a processor behind all of them.
//
// An owner can block, for example on the disk. So while connections are waiting, one more goroutine has been started, and
// continues with them as soon as a processor is free. That also happens whenever a sender is preempted, so surplus ones end.
type senders struct {
	mu       sync.Mutex
	woken    []*conn
	first    int // of woken; the ones before are taken
	starting bool
	running  int
}

// maxSenders is how many senders go on to another connection.
var maxSenders = runtime.GOMAXPROCS(0)

// add makes a goroutine call c.release. It doesn't block.
func (s *senders) add(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.woken = append(s.woken, c)
	s.startLocked()
}

func (s *senders) startLocked() {
	if len(s.woken) > 0 && !s.starting {
		s.starting = true
		go s.run()
	}
}

func (s *senders) run() {
	s.mu.Lock()
	if s.running > 0 {
		// Go prefers new goroutines to those whose input has arrived, for up to 61 time slices. This one goes behind them.
		s.mu.Unlock()
		runtime.Gosched()
		s.mu.Lock()
	}
	defer s.mu.Unlock()
	s.starting = false
	s.running++
	defer func() { s.running-- }()
	for more := len(s.woken) > 0; more; more = len(s.woken) > 0 && s.running <= maxSenders {
		c := s.woken[s.first]
		if s.first++; 2*s.first >= len(s.woken) {
			s.woken, s.first = slices.Delete(s.woken, 0, s.first), 0
		}
		s.startLocked()
		s.mu.Unlock()
		c.release()
		s.mu.Lock()
	}
}
