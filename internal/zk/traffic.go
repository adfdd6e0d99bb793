package zk

import "time"

// traffic has the counts that four-letter words show. Each connection has its own, so that requests share no counter.
type traffic struct {
	received, sent   int64 // frames
	answered         int64 // requests
	took             time.Duration
	fastest, slowest time.Duration
}

func (t *traffic) answer(took time.Duration) {
	t.add(traffic{answered: 1, took: took, fastest: took, slowest: took})
}

func (t *traffic) add(o traffic) {
	if o.answered > 0 && (t.answered == 0 || o.fastest < t.fastest) {
		t.fastest = o.fastest
	}
	t.received = t.received + o.received
	t.sent = t.sent + o.sent
	t.answered = t.answered + o.answered
	t.took, t.slowest = t.took+o.took, max(t.slowest, o.slowest)
}

// average returns the mean time of a request in milliseconds.
func (t *traffic) average() float64 {
	return float64(t.took) / float64(time.Millisecond) / float64(max(t.answered, 1))
}

func (c *conn) traffic() traffic {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.total
}

func (c *conn) takeTraffic() (t traffic) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t, c.total = c.total, t
	return t
}

// traffic returns the counts of the whole port, and the number of open connections.
func (s *Server) traffic() (t traffic, open int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t = s.past
	for _, c := range s.sessions {
		t.add(c.traffic())
	}
	return t, s.open
}

// resetTraffic resets the counts of the connections, and with all those of the port too.
func (s *Server) resetTraffic(all bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.sessions {
		s.past.add(c.takeTraffic())
	}
	if all {
		s.past = traffic{}
	}
}
