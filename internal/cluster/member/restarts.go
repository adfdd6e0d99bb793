package member

import (
	"sync"
	"time"

	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
)

// restarts has the recent starts of this member, and those of the others that it has seen. A member that a supervisor keeps restarting
// is up at almost every look, so nothing else shows its crashes.
type restarts struct {
	mu   sync.Mutex
	byID map[uint64]condition.Episodes
}

// note adds a start of a member, and returns its recent ones.
func (r *restarts) note(id uint64, at time.Time) condition.Episodes {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byID == nil {
		r.byID = map[uint64]condition.Episodes{}
	}
	r.byID[id] = r.byID[id].With(at)
	return r.byID[id]
}

func (r *restarts) addTo(s *op.Status) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range s.Members {
		s.Members[i].Starts = r.byID[s.Members[i].ID].Recurring(time.Now())
	}
}

// noteOwnStart adds this start to those in the manifest. They only serve a diagnosis, so an error doesn't prevent the start.
func (m *Member) noteOwnStart() {
	earlier, err := m.store.StartTimes()
	if err != nil {
		m.log.Warn("couldn't read the times of earlier starts", "error", err)
	}
	for _, at := range earlier {
		m.restarts.note(m.id, at)
	}
	if err := m.store.SetStartTimes(m.restarts.note(m.id, time.Now())); err != nil {
		m.log.Warn("couldn't store the time of this start", "error", err)
	}
}
