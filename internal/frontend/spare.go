package frontend

import (
	"slices"
	"sync"
)

// Spare has places for connections that a limit refuses. A [Listener] can't tell a probe or a keep-alive from any other request, and
// a client with TLS gets no reason before its handshake. So the front end reads one request, and decides then.
//
// A new connection always gets a place. Otherwise a few silent ones would keep out all others.
type Spare struct {
	places int

	mu    sync.Mutex
	conns []*Conn // oldest first
}

// SparePlaces returns the number of spare places beside that many connections.
func SparePlaces(conns int) int { return min(max(conns/16, 8), 256) }

// add gives c a place. If none is free, it closes the oldest connection of the client that has the most.
func (s *Spare) add(c *Conn) {
	s.mu.Lock()
	s.conns = append(s.conns, c)
	var evicted *Conn
	if len(s.conns) > s.places {
		evicted = s.oldestOfLargestLocked()
	}
	s.mu.Unlock()
	if evicted != nil {
		evicted.Close()
	}
}

func (s *Spare) oldestOfLargestLocked() *Conn {
	counts := make(map[Client]int, len(s.conns))
	for _, c := range s.conns {
		counts[c.Client]++
	}
	return slices.MaxFunc(s.conns, func(a, b *Conn) int { return counts[a.Client] - counts[b.Client] })
}

func (s *Spare) remove(c *Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns = slices.DeleteFunc(s.conns, func(other *Conn) bool { return other == c })
}
