package e2e

import "testing"

// The libraries go by the ttl that they get, so the cluster lowers theirs and doesn't refuse it.
// Members recognise their leases by the form of the request.
func TestLanguagesAboveSessionMax(t *testing.T) {
	needLanguages(t)
	c := startClosedCluster(t)
	for _, l := range allLanguages {
		t.Run(l.name, func(t *testing.T) {
			s := c.newStage(t, l, l.name)
			lock := s.client(named{"session_ttl": 72 * 3600}).begin("lock", s.name, aBlock)
			lock.granted().do("end")
			lock.next().expect("result")
		})
	}
}
