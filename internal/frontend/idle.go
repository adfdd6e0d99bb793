package frontend

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/coord-kv/coord/internal/base/socket"
)

// A full member closes HTTP connections that are between two requests. They hold nothing, and each
// client must expect their end anyway. Closing those of the largest account wouldn't work, because
// a proxy mixes accounts on a connection.

const (
	// MinIdle is above the time between two renewals with the default ttl.
	MinIdle = 10 * time.Second

	// freeParts says which part of a pool CloseIdle frees. That must last until its next call.
	freeParts = 16
)

// Values of Conn.idle that aren't times.
const (
	inUse        = 0
	closedAsIdle = -1
)

// Closable has the connections that may be closed while they are idle.
type Closable struct {
	began time.Time

	mu     sync.Mutex
	conns  map[*Conn]struct{}
	closed int // since the start
	logged time.Time
}

// now returns a positive time.
func (s *Closable) now() int64 { return 1 + int64(time.Since(s.began)) }

func (s *Closable) add(c *Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns[c] = struct{}{}
}

func (s *Closable) remove(c *Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
}

// SetIdle says whether the connection is between two requests. It returns false if CloseIdle was
// first. A request must then not be executed, because its response would be lost.
func (c *Conn) SetIdle(idle bool) bool {
	old, next := c.idle.Load(), int64(inUse)
	if idle {
		next = c.listener.Closable.now()
	}

	for old != closedAsIdle && !c.idle.CompareAndSwap(old, next) {
		old = c.idle.Load()
	}
	return old != closedAsIdle
}

// restartIdle is called after input, and has the result of SetIdle. Input doesn't end the idle
// state, because HTTP/2 has frames that belong to no request.
func (c *Conn) restartIdle() bool {
	if old := c.idle.Load(); old > 0 {
		c.idle.CompareAndSwap(old, c.listener.Closable.now())
	}
	return c.idle.Load() != closedAsIdle
}

type idleConn struct {
	*Conn
	since, size int64
}

// longIdle returns the connections that have been idle for long enough, the longest first.
func (s *Closable) longIdle() (list []idleConn, bytes int64) {
	s.mu.Lock()
	all := slices.Collect(maps.Keys(s.conns))
	s.mu.Unlock()

	now := s.now()
	for _, c := range all {
		if since := c.idle.Load(); since > 0 && now-since > int64(c.listener.ClosableAfter) {
			c.mu.Lock()
			list, bytes = append(list, idleConn{c, since, c.bytes}), bytes+c.bytes
			c.mu.Unlock()
		}
	}

	slices.SortFunc(list, func(a, b idleConn) int { return cmp.Compare(a.since, b.since) })
	return list, bytes
}

// tryClose closes the connection if it is still idle.
func (c idleConn) tryClose() bool {
	if c.writing.Load() || socket.HasInput(c.Conn) || !c.idle.CompareAndSwap(c.since, closedAsIdle) {
		return false
	}
	c.Close()
	return true
}

// excess returns how much should be given back to the pool. It leaves out a limit that clients
// would still exceed after giving back all that is available.
func (p *Pool) excess(available int64) (n int64) {
	p.mu.Lock()
	defer p.mu.Unlock()

	size := p.sizeLocked()
	for _, limit := range []int64{size, size - p.withheld} {
		if p.used-available < limit {
			n = max(n, p.used-limit+max(1, limit/freeParts))
		}
	}
	return n
}

// CloseIdle makes room for new clients if the member is nearly full. Call it about once a second.
//
// It closes nothing if that would make no room. With the option max-connections, connections are
// outside the pool Memory, so only their number counts.
func (f *Frontend) CloseIdle() {
	excess := func(conns, bytes int64) (int64, int64) {
		if f.Conns.Memory == nil { // see Exempt
			return f.Conns.excess(conns), 0
		}
		return f.Conns.excess(conns), f.Memory.excess(bytes)
	}
	if conns, bytes := excess(f.Conns.inUse(), f.Memory.inUse()); conns == 0 && bytes == 0 {
		return
	}

	idle, idleBytes := f.Closable.longIdle()
	conns, bytes := excess(int64(len(idle)), idleBytes)
	closed := map[Client]int{}
	for _, c := range idle {
		if (conns > 0 || bytes > 0) && c.tryClose() {
			conns, bytes = conns-1, bytes-c.size
			closed[c.Client]++
		}
	}
	f.logClosed(closed)
}

func (f *Frontend) logClosed(closed map[Client]int) {
	var most Client
	count := 0
	for c, n := range closed {
		count += n
		if n > closed[most] {
			most = c
		}
	}

	s := &f.Closable
	s.mu.Lock()
	s.closed += count
	total, log := s.closed, count > 0 && mayLog(&s.logged, time.Now())
	s.mu.Unlock()

	if log {
		f.Conns.Logger.Warn("closed idle HTTP connections, because the member is nearly full",
			"count", count, "since_start", total, "most_from", most.Value())
	}
}
