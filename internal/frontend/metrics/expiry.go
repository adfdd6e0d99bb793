package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/op"
)

// expiryCounters count what has expired. The number of leases alone can't raise an alert, because
// many programs let a lease expire on purpose.
type expiryCounters struct{ sessions, leases, instances, services prometheus.Counter }

func (m *Metrics) makeExpiries() {
	kinds := m.counters("sessions_expired_total", "Sessions and leases of clients that have expired.", "kind")
	m.expiries = expiryCounters{
		sessions: kinds.WithLabelValues("session"),
		leases:   kinds.WithLabelValues("lease"),
		instances: m.counter("session_expired_instances_total",
			"Service instances that were removed because their session or lease expired."),
		services: m.counter("session_expired_services_total",
			"Times that a service lost its last instance because a session or lease expired."),
	}
}

// Expired counts sessions and leases that have expired between two states, and the service
// instances that were removed with them.
func (m *Metrics) Expired(ids []op.SessionID, before, after *fsm.View) {
	services := map[string]bool{}
	for _, id := range ids {
		s, ok := before.Session(id)
		switch {
		case !ok, s.Secret == op.Hash{}: // without a secret, it is a member's request session
			continue
		case s.Lease:
			m.expiries.leases.Inc()
		default:
			m.expiries.sessions.Inc()
		}

		for path := range s.Ephemerals() {
			if isInstance(before, path) {
				m.expiries.instances.Inc()
				services[op.Parent(path)] = true
			}
		}
	}

	for dir := range services {
		if len(children(after, dir, false, 1)) == 0 {
			m.expiries.services.Inc()
		}
	}
}

// isInstance also checks the data, because Curator keeps its own instances below the same path.
func isInstance(v *fsm.View, path string) bool {
	if !op.Within(path, discovery.Dir) || op.Depth(path) != op.Depth(discovery.Dir)+2 {
		return false
	}
	_, ok := discovery.StatusOf(v.Read(&op.Get{Path: path}, everything).Data)
	return ok
}
