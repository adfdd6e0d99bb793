package frontend

import (
	"runtime"
	"slices"
	"sync"
)

// Senders send for connections whose reader is waiting. An event can wake thousands of connections at once. With a
// goroutine for each, the readers of other clients would wait for a processor behind all of them.
//
// A sender can block, for example on a client that doesn't read. So while connections are waiting, one more goroutine has been started, and
// continues with them as soon as a processor is free. That also happens whenever a sender is preempted, so surplus ones end.
type Senders struct {
	mu       sync.Mutex
	woken    []Sender
	first    int // of woken; the ones before are taken
	starting bool
	running  int
}

// Sender is a connection with output.
type Sender interface{ SendAll() }

// maxSenders is how many senders go on to another connection.
var maxSenders = runtime.GOMAXPROCS(0)

// Add makes a goroutine call c.SendAll. It doesn't block.
func (s *Senders) Add(c Sender) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.woken = append(s.woken, c)
	s.startLocked()
}

func (s *Senders) startLocked() {
	if len(s.woken) > 0 && !s.starting {
		s.starting = true
		go s.run()
	}
}

func (s *Senders) run() {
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
		s.first++
		if 2*s.first >= len(s.woken) {
			s.woken, s.first = slices.Delete(s.woken, 0, s.first), 0
		}
		s.startLocked()
		s.mu.Unlock()
		c.SendAll()
		s.mu.Lock()
	}
}
