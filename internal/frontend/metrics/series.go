package metrics

import (
	"maps"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/coord-kv/coord/op"
)

// series caches the children of metric vectors by key. WithLabelValues builds a string and takes a lock on each call. A look
// into this map takes one atomic load: the map is replaced, never changed, when a key appears for the first time.
type series[K comparable, V any] struct {
	find  func(K) V
	known atomic.Pointer[map[K]V]
	mu    sync.Mutex // serializes add
}

func newSeries[K comparable, V any](find func(K) V) *series[K, V] {
	s := &series[K, V]{find: find}
	s.known.Store(&map[K]V{})
	return s
}

func (s *series[K, V]) of(k K) V {
	if v, ok := (*s.known.Load())[k]; ok {
		return v
	}
	return s.add(k)
}

func (s *series[K, V]) add(k K) V {
	s.mu.Lock()
	defer s.mu.Unlock()
	more := maps.Clone(*s.known.Load())
	more[k] = s.find(k)
	s.known.Store(&more)
	return more[k]
}

// timed is a counter with a histogram of durations.
type timed struct {
	count prometheus.Counter
	took  prometheus.Observer
}

type requestKey struct {
	transport Transport
	verb      string
	code      op.Code
}

type readKey struct {
	level    op.Level
	byLeader bool
}

func (m *Metrics) makeSeries() {
	m.requestBuffer = newBuffer(func(k requestKey) timed {
		return timed{
			m.requests.WithLabelValues(string(k.transport), k.verb, k.code.String()),
			m.durations.WithLabelValues(string(k.transport), k.verb),
		}
	})
	m.inFlightSeries = newSeries(func(t Transport) prometheus.Gauge { return m.inFlight.WithLabelValues(string(t)) })
	m.eventSeries = newSeries(func(t op.EventType) prometheus.Counter { return m.watchEvents.WithLabelValues(t.String()) })
	m.readBuffer = newBuffer(func(k readKey) timed {
		servedBy := "local"
		if k.byLeader {
			servedBy = "leader"
		}
		return timed{m.reads.WithLabelValues(k.level.String(), servedBy), m.staleness.WithLabelValues(k.level.String())}
	})
	m.anonymousBuffer = newBuffer(func(struct{}) timed { return timed{count: m.anonymous} })
	m.proposalBuffer = newBuffer(func(outcome op.Outcome) timed {
		return timed{m.proposals.WithLabelValues(outcome.String()), m.proposalTimes}
	})
}
