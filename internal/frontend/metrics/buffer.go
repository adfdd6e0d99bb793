package metrics

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// buffer delays the updates of a counter and a histogram until there are many, or until a scrape. Each update writes several
// cache lines that all processors share, which costs a request much more than it costs in a loop.
type buffer[K comparable] struct {
	series *series[K, timed]
	shards [8]shard[K]
	local  sync.Pool // of pointers into shards, so that a processor tends to keep its shard
}

type shard[K comparable] struct {
	mu      sync.Mutex
	n       int
	samples [64]sample[K]
}

type sample[K comparable] struct {
	key  K
	took time.Duration
}

func newBuffer[K comparable](find func(K) timed) *buffer[K] {
	b, next := &buffer[K]{series: newSeries(find)}, new(atomic.Uint32)
	b.local.New = func() any { return &b.shards[next.Add(1)%uint32(len(b.shards))] }
	return b
}

// add counts one event. A negative duration is unknown, and isn't measured.
func (b *buffer[K]) add(key K, took time.Duration) {
	s := b.local.Get().(*shard[K])
	s.mu.Lock()
	s.samples[s.n] = sample[K]{key, took}
	s.n++
	if s.n == len(s.samples) {
		b.empty(s)
	}
	s.mu.Unlock()
	b.local.Put(s)
}

func (b *buffer[K]) empty(s *shard[K]) {
	for rest := s.samples[:s.n]; len(rest) > 0; {
		to, n := b.series.of(rest[0].key), 0
		for ; n < len(rest) && rest[n].key == rest[0].key; n++ {
			if took := rest[n].took; took >= 0 {
				to.took.Observe(took.Seconds())
			}
		}
		to.count.Add(float64(n))
		rest = rest[n:]
	}
	s.n = 0
}

func (b *buffer[K]) flush() {
	for i := range b.shards {
		s := &b.shards[i]
		s.mu.Lock()
		b.empty(s)
		s.mu.Unlock()
	}
}

// flushed is a collector that includes what is still in the buffers.
type flushed struct {
	prometheus.Collector
	m *Metrics
}

func (f flushed) Collect(to chan<- prometheus.Metric) {
	f.m.requestBuffer.flush()
	f.m.readBuffer.flush()
	f.m.proposalBuffer.flush()
	f.m.anonymousBuffer.flush()
	f.Collector.Collect(to)
}
