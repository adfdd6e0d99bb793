package zk

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// overtaker is the first write behind reads that wait in the queue. It is submitted at once, and the reads must not see it.
//
// The member freezes the state just before an overtaker, and hands it over before it publishes the overtaker's events and view. A read at
// the head of the queue takes the newest view if that doesn't contain the overtaker, and otherwise the frozen one.
//
// A watch must begin at the view of its read. So the frozen view is also a stop for the cursor of the watches, which executes
// such reads when it gets there. Looking for missed events afterwards would be a second way to deliver them, and comparing two
// views would miss a node that came and went.
type overtaker struct {
	conn    *conn
	seq     uint64     // of the write
	watches []*reading // the reads that add or remove a watch
	before  atomic.Pointer[fsm.View]
}

// overtake returns the overtaker for the reads at the end of the queue, or nil if there are none.
func (c *conn) overtake(seq uint64) *overtaker {
	all := c.queue.waiting()
	first := len(all)
	for first > 0 && all[first-1].read != nil {
		first--
	}
	if first == len(all) {
		return nil
	}
	f := &overtaker{conn: c, seq: seq}
	for _, e := range all[first:] {
		e.read.overtaker = f
		if e.read.atCursor {
			f.watches = append(f.watches, e.read)
		}
	}
	return f
}

// frozen takes the state before an overtaker. The member calls it.
func (w *write) frozen(v *fsm.View) {
	w.overtaker.before.Store(v)
	if len(w.overtaker.watches) > 0 {
		w.conn.s.watches.stops.add(w.overtaker)
	}
}

// within reports whether a view may have the effect of the overtaker, which may be nil.
func (f *overtaker) within(v *fsm.View) bool {
	if f == nil {
		return false
	}
	s, alive := v.Session(f.conn.id)
	// The session's next sequence number shows whether the write is in the view. Without the session, that can't be told.
	return !alive || s.NextSeq > f.seq
}

// settle executes the read at the head of the queue, unless the cursor has. It returns why that is impossible, or nil.
func (c *conn) settle(r *reading) *reason {
	if r.atCursor {
		missed := false
		newest := c.s.watches.with(c, false, func(v *fsm.View) {
			if !r.overtaker.within(v) {
				c.execute(r, v)
			}
			missed = r.view == nil
		})
		switch {
		case newest == nil:
			return notServing
		case missed:
			return stateMissed
		}
		return r.fatal
	}
	v := c.view() // before the frozen view, which exists by the time when a view with the overtaker does
	if v == nil {
		return notServing
	}
	if r.overtaker.within(v) {
		v = r.overtaker.before.Load()
	}
	if v == nil { // a snapshot has brought the overtaker, or the session has ended or moved before it
		return stateMissed
	}
	c.execute(r, v)
	return r.fatal
}

// stop executes the reads with watches at the frozen view. The caller holds watches.mu, and has delivered the events up to there.
func (f *overtaker) stop() {
	c := f.conn
	defer c.closeOnPanic()
	if c.state.Load() == closed { // nothing would remove the watches
		return
	}
	for _, r := range f.watches {
		c.execute(r, f.before.Load())
	}
}

// stops has the overtakers at which the cursor must stop, in the order of the log.
type stops struct {
	mu   sync.Mutex // comes after all other locks
	list []*overtaker
}

func (s *stops) add(f *overtaker) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = append(s.list, f)
}

// take removes the stops up to a zxid.
func (s *stops) take(upTo op.Zxid) (taken []*overtaker) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for n < len(s.list) && s.list[n].before.Load().Zxid() <= upTo {
		n++
	}
	if n > 0 {
		taken, s.list = s.list[:n], slices.Clone(s.list[n:])
	}
	return taken
}

func (s *stops) empty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.list) == 0
}
