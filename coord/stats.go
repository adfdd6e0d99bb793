package coord

import (
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
)

// Stats has statistics of a Client and all its sessions. Package coordprom exports them as metrics.
type Stats struct {
	Connections uint64         // made so far, including those after a connection was lost
	Connected   int            // connections that are open now
	Waiting     int            // requests that were sent and not answered yet
	Watches     int            // open watches
	Sessions    map[Phase]int  // open sessions by phase
	Requests    []RequestStats // finished requests by operation and outcome

	// Lost counts losses by kind: "session", "lock" (also of a
	// semaphore), "term", "membership", "registration", "item", "run" and "barrier". What a lost
	// session held counts too. A term that is resigned in time after a transfer doesn't.
	Lost map[string]uint64
}

// RequestStats counts the finished requests with the same operation and outcome.
type RequestStats struct {
	Operation string // such as "get", "create" or "txn"
	Outcome   string // "done" for success; otherwise "refused", "decided" or "unknown", as in Error.Outcome
	Count     uint64
	Total     time.Duration // sum of their durations, including the wait for members and connections
}

// counters has the counters of a Client and its sessions. It is safe for concurrent use.
type counters struct {
	connections atomic.Uint64
	requests    [][len(errcode.OutcomeNames)]tally // by verb
	lost        map[recipe.Kind]*atomic.Uint64     // its keys never change
}

type tally struct{ count, nanos atomic.Uint64 }

func newCounters() *counters {
	verbs := op.Verbs()
	n := &counters{requests: make([][len(errcode.OutcomeNames)]tally, verbs[len(verbs)-1]+1), lost: map[recipe.Kind]*atomic.Uint64{}}
	for _, kind := range append(recipe.Kinds[:], kindSession) {
		n.lost[kind] = new(atomic.Uint64)
	}
	return n
}

// count counts a finished request.
func (n *counters) count(v op.Verb, err error, took time.Duration) {
	t := &n.requests[v][errcode.OutcomeOf(err)]
	t.count.Add(1)
	t.nanos.Add(uint64(took))
}

func (n *counters) stats() (list []RequestStats) {
	for v := range n.requests {
		for o := range n.requests[v] {
			t := &n.requests[v][o]
			if count := t.count.Load(); count > 0 {
				list = append(list, RequestStats{op.Verb(v).String(), errcode.OutcomeNames[o], count, time.Duration(t.nanos.Load())})
			}
		}
	}
	return list
}

// Stats returns statistics of the Client and its sessions.
func (c *Client) Stats() Stats {
	s := Stats{
		Connections: c.cfg.counters.connections.Load(), Requests: c.cfg.counters.stats(),
		Sessions: map[Phase]int{Connected: 0, Suspended: 0}, Lost: map[string]uint64{},
	}
	for kind, n := range c.cfg.counters.lost {
		s.Lost[string(kind)] = n.Load()
	}
	c.e.addTo(&s)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, x := range c.sessions {
		if x.e.life.Err() == nil {
			x.e.addTo(&s)
			s.Sessions[x.State().Phase]++
		}
	}
	return s
}

func (e *engine) addTo(s *Stats) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.link != nil {
		s.Connected++
	}
	s.Waiting += len(e.p.calls)
	s.Watches += e.p.watches.active()
}
