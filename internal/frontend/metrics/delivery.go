package metrics

import (
	"sort"
	"sync"
	"time"

	"github.com/coord-kv/coord/op"
)

// appliedTimes records when the latest batches were applied, to measure how long their events take to a client's socket.
type appliedTimes struct {
	mu   sync.Mutex
	ring [1024]appliedAt
	next int // index for the next batch
}

type appliedAt struct {
	zxid op.Zxid
	at   time.Time
}

func (p *appliedTimes) add(z op.Zxid, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.newest(0).zxid < z {
		p.ring[p.next] = appliedAt{z, now}
		p.next = (p.next + 1) % len(p.ring)
	}
}

// newest returns the i-th newest entry, from 0.
func (p *appliedTimes) newest(i int) appliedAt {
	return p.ring[(p.next-1-i+2*len(p.ring))%len(p.ring)]
}

// of returns when the batch that contains z was applied. It returns false if the ring no longer has it.
func (p *appliedTimes) of(z op.Zxid) (at time.Time, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	older := sort.Search(len(p.ring), func(i int) bool { return p.newest(i).zxid < z })
	if older == 0 || older == len(p.ring) {
		return time.Time{}, false
	}
	return p.newest(older - 1).at, true
}

// Applied records that everything up to z becomes visible now.
func (m *Metrics) Applied(z op.Zxid) { m.applied.add(z, time.Now()) }

// Delivered measures how long the event z took from its application to the client's socket. Events up to live are ignored:
// they happened before the watch began, or while it was catching up.
func (m *Metrics) Delivered(z, live op.Zxid) {
	if z > live {
		DeliveredTogether(m, z)
	}
}

// DeliveredTogether is Delivered for the live events of one message. It isn't a method, because programs can call those of Metrics.
func DeliveredTogether(m *Metrics, events ...op.Zxid) {
	var took time.Duration
	var known bool
	for i, z := range events {
		// Many watches of a connection may get the same event.
		if i == 0 || z != events[i-1] {
			at, ok := m.applied.of(z)
			took, known = time.Since(at), ok
		}
		if known {
			m.deliveries.Observe(took.Seconds())
		}
	}
}
