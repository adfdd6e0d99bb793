package coord

import (
	"errors"
	"sync/atomic"
	"time"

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
}

// RequestStats counts the finished requests with the same operation and outcome.
type RequestStats struct {
	Operation string // such as "get", "create" or "txn"
	Outcome   string // "done" for success; otherwise "refused", "decided" or "unknown", as in Error.Outcome
	Count     uint64
	Total     time.Duration // sum of their durations, including the wait for members and connections
}

// outcomes has the names of the outcomes. The index is that of the counter; done stands for success, which has no Error.
var outcomes = [...]string{Refused: "refused", Decided: "decided", Unknown: "unknown", done: "done"}

const done = max(Refused, Decided, Unknown) + 1

// counters has the counters of a Client and its sessions. It is safe for concurrent use.
type counters struct {
	connections atomic.Uint64
	requests    [][len(outcomes)]tally // by verb
}

type tally struct{ count, nanos atomic.Uint64 }

func newCounters() *counters {
	verbs := op.Verbs()
	return &counters{requests: make([][len(outcomes)]tally, verbs[len(verbs)-1]+1)}
}

// count counts a finished request.
func (n *counters) count(v op.Verb, err error, took time.Duration) {
	outcome := done
	if e, ok := errors.AsType[*Error](err); ok {
		outcome = e.Outcome
	} else if err != nil {
		outcome = Refused
	}
	t := &n.requests[v][outcome]
	t.count.Add(1)
	t.nanos.Add(uint64(took))
}

func (n *counters) stats() (list []RequestStats) {
	for v := range n.requests {
		for o := range n.requests[v] {
			t := &n.requests[v][o]
			if count := t.count.Load(); count > 0 {
				list = append(list, RequestStats{op.Verb(v).String(), outcomes[o], count, time.Duration(t.nanos.Load())})
			}
		}
	}
	return list
}

// Stats returns statistics of the Client and its sessions.
func (c *Client) Stats() Stats {
	s := Stats{
		Connections: c.cfg.counters.connections.Load(), Requests: c.cfg.counters.stats(),
		Sessions: map[Phase]int{Connected: 0, Suspended: 0},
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
