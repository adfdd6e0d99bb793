package ws

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// The sweep is one goroutine that checks all connections once per tick for timeouts and due work. An idle connection
// therefore needs no timer, and a message needn't move a deadline. Each connection says when it must be checked next.

// forever is later than any time.
const forever = math.MaxInt64

// crossingTime is how long a member that stops keeps an idle connection after its Goaway. A write
// that the client has sent meanwhile would otherwise have an unknown outcome.
const crossingTime = 100 * time.Millisecond

// sweepInterval is the interval of the sweep.
func (s *Server) sweepInterval() time.Duration {
	return max(min(s.limits.Bookmark, s.limits.RequestTimeout/4, s.limits.DrainTimeout/4, time.Second), 20*time.Millisecond)
}

func (s *Server) sweep(stop <-chan struct{}) {
	tick := time.NewTicker(s.sweepInterval())
	defer tick.Stop()
	draining, ending := s.frontend.Draining(), s.sockets.ending
	stale, changed := s.frontend.Stale()
	var list []*conn
	for {
		select {
		case <-tick.C:
		case <-changed:
		case <-draining:
			// A closed channel would be ready for ever. From here on, nil means that it has happened.
			draining = nil
		case <-ending:
			// The select may choose this case first, but Goaway must precede a connection's end.
			draining, ending = nil, nil
			tick.Reset(min(s.sweepInterval(), crossingTime))
		case <-stop:
			return
		}
		now := s.uptime()
		by, wasCurrent := now, stale == nil
		stale, changed = s.frontend.Stale()
		if draining == nil || stale != nil {
			// These concern all connections, not only those that are due.
			by = forever
		}
		list = s.sockets.due(by, list[:0])
		for _, c := range list {
			c.check(now, memberState{draining: draining == nil, stopping: ending == nil, stale: stale, wasCurrent: wasCurrent})
		}
		// The list is reused, and must not keep closed connections in memory.
		clear(list)
	}
}

// memberState is what a sweep has found out about the member.
type memberState struct {
	draining, stopping bool
	stale              *op.Error // why it can't serve current data; nil if it can
	wasCurrent         bool      // at the previous sweep
}

// schedule is the part of a connection that the sweep uses.
type schedule struct {
	// next is the server's uptime at which the connection must be checked. It is changed only with conn.mu held. Whatever may
	// need an earlier check calls soon: a request, a ping, or a new session timeout.
	next       *atomic.Int64
	slot       int
	sentGoaway bool          // because the member drains
	sentAway   bool          // because the member is stale
	quietBy    time.Duration // when the requests that have crossed sentGoaway should have arrived
	endBy      time.Duration // when requests in progress no longer delay the end; 0 while the server isn't ending
	pinged     time.Duration
}

// soon makes the sweep check the connection at its next tick.
func (x *schedule) soon() { x.next.Store(0) }

// scheduleLocked sets the time of the next check.
func (c *conn) scheduleLocked() { c.sweep.next.Store(int64(c.nextLocked())) }

// check does all due work. It must not block, because all other connections wait for it.
func (c *conn) check(now time.Duration, m memberState) {
	defer func() {
		if p := recover(); p != nil {
			c.panicked(p)
		}
	}()
	// First, so that Goaway precedes the errors of the requests.
	if m.stale != nil {
		c.sendAway(m.stale, m.wasCurrent)
	}
	c.giveUp(now, m.stale)
	c.checkSession()
	c.sendDue(now, m.draining, m.stopping)
}

// sendDue queues what is due without a request: Goaway, pings and bookmarks.
func (c *conn) sendDue(now time.Duration, draining, stopping bool) {
	x := &c.sweep
	c.mu.Lock()
	defer c.mu.Unlock()
	if draining && !x.sentGoaway {
		x.sentGoaway, x.quietBy = true, now+crossingTime
		c.queueFrameLocked(&frame.Goaway{Reason: "draining", Endpoints: c.s.endpoints})
	}
	if stopping && x.endBy == 0 {
		x.endBy = now + c.s.limits.DrainTimeout/2
	}
	if idle := c.requests.count == 0 && now >= x.quietBy; stopping && (idle || now > x.endBy) {
		c.endLocked(ending{code: websocket.CloseGoingAway, text: "draining"})
	}
	if silence := c.session.silence(); now-c.session.LastHeard() >= silence {
		// One period of silence has passed already.
		c.limitLocked((maxSilences - 1) * silence)
		if now-x.pinged >= silence {
			x.pinged, c.queueLocked().ping = now, true
		}
	}
	if now >= c.watches.bookmarksAt(c.s.limits.Bookmark) {
		c.watches.bookmarked, c.queueLocked().bookmarks = now, true
	}
	c.scheduleLocked()
}

// nextLocked returns when the connection must be checked again if nothing else happens; 0 is the next tick.
func (c *conn) nextLocked() time.Duration {
	if len(c.requests.pending) > 0 {
		return 0
	}
	ping := max(c.session.LastHeard(), c.sweep.pinged) + c.session.silence()
	return min(ping, c.session.Next(), c.watches.bookmarksAt(c.s.limits.Bookmark))
}

// slots has all connections, and their next times in separate arrays. The sweep can therefore find the due ones
// without reading each connection, most of which aren't in the CPU's cache.
type slots struct {
	blocks []*block // blocks are never moved, because connections point into them
	free   []int
	len    int
}

type block struct {
	next  [blockLen]atomic.Int64 // forever if the slot is free
	conns [blockLen]*conn
}

const blockLen = 256

// nextOfNone is the next time of all connections without a slot. Nothing reads it.
var nextOfNone atomic.Int64

func (x *slots) add(c *conn) {
	if len(x.free) == 0 {
		x.grow()
	}
	slot := x.free[len(x.free)-1]
	x.free = x.free[:len(x.free)-1]
	x.len++
	b, i := x.blocks[slot/blockLen], slot%blockLen
	b.conns[i] = c
	b.next[i].Store(0)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sweep.slot, c.sweep.next = slot, &b.next[i]
}

func (x *slots) grow() {
	first, b := len(x.blocks)*blockLen, new(block)
	x.blocks = append(x.blocks, b)
	for i := range b.next {
		b.next[i].Store(forever)
		x.free = append(x.free, first+blockLen-1-i)
	}
}

func (x *slots) remove(c *conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	slot := c.sweep.slot
	// A late callback may still schedule this connection, and must not change the time of the slot's next owner.
	c.sweep.next = &nextOfNone
	b, i := x.blocks[slot/blockLen], slot%blockLen
	b.conns[i] = nil
	b.next[i].Store(forever)
	x.free = append(x.free, slot)
	x.len--
}

// due appends the connections that must be checked before the time by.
func (x *slots) due(by time.Duration, list []*conn) []*conn {
	for _, b := range x.blocks {
		for i := range b.next {
			if time.Duration(b.next[i].Load()) <= by && b.conns[i] != nil {
				list = append(list, b.conns[i])
			}
		}
	}
	return list
}
