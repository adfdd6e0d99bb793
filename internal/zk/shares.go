package zk

import (
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/internal/base/socket"
	"github.com/coord-kv/coord/internal/frontend"
)

// holders are a connection's use of the pools at which it can wait. Of a client's connections, the one that holds the most waits first.
type holders struct {
	bodies, answers, pipelined frontend.Holder
}

// reservation is a part of what a connection holds of a pool. A login changes its client, and the pool must get everything back from
// the same one.
type reservation struct {
	client frontend.Client
	holder *frontend.Holder // nil if the connection can't wait for the pool
	n      int64
}

// grow takes n more if the client's share allows that. holder must be the same in all calls.
func (r *reservation) grow(p *frontend.Pool, holder *frontend.Holder, client frontend.Client, n int64) (ok bool) {
	if r.n == 0 {
		r.client, r.holder = client, holder
	}
	if holder == nil {
		ok = p.TryTake(r.client, n)
	} else {
		ok = p.TryTakeFor(holder, r.client, n)
	}
	if ok {
		r.n += n
	}
	return ok
}

func (r *reservation) shrink(p *frontend.Pool, n int64) {
	if r.holder == nil {
		p.Give(r.client, n)
	} else {
		p.GiveFor(r.holder, r.client, n)
	}
	r.n -= n
}

func (r *reservation) release(p *frontend.Pool) { r.shrink(p, r.n) }

// stallTime is how long a connection may stand still in a frame while it keeps another one waiting.
const stallTime = 2 * time.Second

// isSending is a variable for tests, whose connections have no sockets.
var isSending = socket.IsSending

// evict closes the connections that stand still while another one of the same client starves. Behind NAT or a proxy, many
// programs are one client. They also share a link, and fill their share just when that is slow: a write can then wait for many
// seconds although data flows, which only the kernel knows.
func (s *Server) evict(now time.Duration) {
	stalled := func(progress *atomic.Int64) bool {
		at := time.Duration(progress.Load())
		return at != 0 && now-at >= stallTime
	}
	starves, stands := map[frontend.Client]bool{}, map[frontend.Client][]*conn{}
	for _, c := range s.swept {
		c.mu.Lock()
		if stalled(&c.in.progress) || (stalled(&c.out.progress) && !isSending(c.raw, stallTime)) {
			stands[c.client] = append(stands[c.client], c)
		} else if c.starved {
			starves[c.client] = true
		}
		c.starved = false
		c.mu.Unlock()
	}
	for client := range starves {
		for _, c := range stands[client] {
			c.close(evicted)
		}
	}
}

// starvesLocked reports whether the limit is on memory, of which the connection has none that it can free. Otherwise it goes on with its
// own part. A stranger doesn't count, because it must not end the connections of others.
func (c *conn) starvesLocked(limit *reason) bool {
	switch {
	case c.stranger.Load():
		return false
	case limit == noBodyMemory:
		return c.in.midFrame || c.s.pools.Bodies.HeldBy(&c.holds.bodies) == 0
	case limit == noAnswerMemory:
		return c.s.pools.Answers.HeldBy(&c.holds.answers) == 0
	}
	return false
}

// makeRoomForNotes is for a connection whose notifications exceed its client's share. Nobody can wait for that pool. So the client's
// connections that are furthest behind are closed, until the notifications fit or that is c itself.
func (s *Server) makeRoomForNotes(c *conn) {
	for {
		c.mu.Lock()
		fits := c.countNotesLocked()
		client, most := c.backlog.client, c.notesCostLocked()
		c.mu.Unlock()
		if fits {
			return
		}
		last := c
		for _, other := range s.connected() {
			other.mu.Lock()
			if other.backlog.client == client && other.backlog.n > most {
				last, most = other, other.backlog.n
			}
			other.mu.Unlock()
		}
		s.Metrics.SlowConsumer()
		last.close(notesUnread)
		last.mu.Lock()
		last.countNotesLocked() // at once, because its cleanUp waits for the lock of the watches
		last.mu.Unlock()
	}
}
