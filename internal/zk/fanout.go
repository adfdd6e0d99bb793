package zk

import (
	"math"
	"slices"
)

// fanOut takes the notifications of events to the connections that watch them. The lock of the watches guards it.
//
// One request can cause many millions of notifications, which take seconds. So an event only adds a firing for each watched path, and
// a goroutine works through a long backlog in short turns. A connection that needs its notifications earlier takes just its own
// (watches.serve), and the backlog then skips it. It changes its watches only after that, so no firing meets a watch that is
// younger than its event.
type fanOut struct {
	pending  []firing
	first    uint64 // the number of pending[0]
	work     int    // the watchers of all pending firings
	draining bool   // the goroutine for a long backlog runs

	notified    []*conn // those that may have fresh notifications
	undelivered int     // the work since they last got them
}

// firing is a notification for the watchers of one path: the node's own, its parent's or an ancestor's.
type firing struct {
	note  *note
	path  string
	conns *watchers
	on    kinds
	work  int
}

const (
	// smallWork is how many watches or notifications a connection may handle without watches.bulk.
	smallWork = 64
	// fanOutBatch is the work of one turn.
	fanOutBatch = 4096
	// deliveryBatch is the work after which a long backlog wakes its connections. After each turn, they would send tiny packets.
	deliveryBatch = 1 << 19
	// maxPending limits the memory of the backlog. Beyond it, events wait, and so do all clients with watches.
	maxPending = 1 << 20
)

// trigger adds a firing if a path has watchers. All firings of an event share one copy of n, which it returns for the next call.
func (t *watches) trigger(path string, on kinds, n, shared *note) *note {
	conns := t.paths[path]
	if conns == nil {
		return shared
	}
	if shared == nil {
		shared = new(*n)
	}
	f := firing{shared, path, conns, on, 1 + len(conns.others)}
	// A few watchers needn't wait behind a long backlog: their owners fetch the notification.
	if t.work > fanOutBatch && f.work <= smallWork {
		for c, has := range conns.all {
			if has&on != 0 && !c.behind.Swap(true) {
				c.wake()
			}
		}
	}
	t.pending = append(t.pending, f)
	t.work += f.work
	for len(t.pending) > maxPending {
		t.takeTurn()
	}
	return shared
}

// spread works off a short backlog, and starts the goroutine for a long one.
func (t *watches) spread() {
	switch {
	case t.work <= fanOutBatch:
		t.takeTurn()
	case !t.draining:
		t.draining = true
		go t.drain()
	}
}

func (t *watches) drain() {
	for more := true; more; {
		t.mu.Lock()
		t.takeTurn()
		more = len(t.pending) > 0
		t.draining = more
		t.mu.Unlock()
	}
}

// takeTurn works off the first firings.
func (t *watches) takeTurn() {
	n, work := 0, 0
	for ; n < len(t.pending) && work < fanOutBatch; n++ {
		f := &t.pending[n]
		for c, has := range f.conns.all {
			if c.nextFiring <= t.first+uint64(n) {
				t.fire(f, c, has)
			}
		}
		work += f.work
	}
	t.dropFirings(n, work)
}

// dropFirings removes the first n firings, and hands the fresh notifications to their connections if that is due.
func (t *watches) dropFirings(n, work int) {
	clear(t.pending[:n])
	switch {
	case n < len(t.pending):
		t.pending = t.pending[n:]
	case cap(t.pending) <= fanOutBatch:
		t.pending = t.pending[:0]
	default:
		t.pending = nil
	}
	t.first += uint64(n)
	t.work -= work
	t.undelivered += work
	if len(t.pending) > 0 && t.undelivered < deliveryBatch {
		return
	}
	for _, c := range t.notified {
		c.takeFresh(t.freeBytes)
	}
	clear(t.notified)
	t.notified, t.undelivered = t.notified[:0], 0
}

// serve gives one connection its notifications of the backlog. Unless large is set, it returns false after smallWork of them.
func (t *watches) serve(c *conn, large bool) (done bool) {
	defer c.takeFresh(t.freeBytes)
	budget, end := smallWork, t.first+uint64(len(t.pending))
	if large {
		budget = math.MaxInt
	}
	for c.nextFiring = max(c.nextFiring, t.first); c.nextFiring < end && len(c.paths) > 0; c.nextFiring++ {
		f := &t.pending[c.nextFiring-t.first]
		has := f.conns.of(c)
		if has&f.on == 0 {
			continue
		}
		if budget == 0 {
			return false
		}
		budget--
		t.fire(f, c, has)
	}
	c.nextFiring = end
	return true
}

// fire notifies a connection that has these watches on the path of a firing, if one of them fits.
func (t *watches) fire(f *firing, c *conn, has kinds) {
	if has&f.on == 0 {
		return
	}
	// Several watches of one connection can match an event, on the node and on its ancestors.
	if c.latest != f.note {
		t.push(c, f.note)
	}
	if used := has & f.on & oneShot; used != 0 {
		t.set(c, f.path, has, has&^used)
	}
}

func (t *watches) push(c *conn, n *note) {
	f := &c.fresh
	if len(f.list) == 0 {
		t.notified = append(t.notified, c)
	} else if len(f.list) == cap(f.list) {
		f.list = slices.Grow(f.list, len(f.list)) // append grows long lists in smaller steps
	}
	f.list = append(f.list, n)
	f.bytes = f.bytes + noteBytes + len(n.path)
	c.latest = n
}
