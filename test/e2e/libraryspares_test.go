package e2e

import (
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
)

// lockUntil takes the stage's lock again and again, because only a quick round passes its lease
// on. It returns the result of the last round.
func (s *stage) lockUntil(c reply, options named, what string, done func() bool) (result reply) {
	s.t.Helper()
	s.await(what, func() bool {
		call := c.begin("lock", s.name, aBlock, options)
		call.granted().do("end")
		result = call.next()
		return done()
	})
	return result
}

func isUnlock(r *http.Request) bool {
	return r.Method == http.MethodDelete && strings.HasPrefix(r.URL.Path, "/v1/locks/")
}

// librarySpareLease shows two locks in one lease, which then ends without a close of the client.
func librarySpareLease(s *stage) {
	c := s.client(nil)
	var leases []string
	for _, options := range []named{nil, {"shared": true}, {"limit": 2}} {
		first := len(leases)
		s.lockUntil(c, options, "two locks have had the same lease", func() bool {
			history, _ := s.read("locks").Value.(dict)["history"].([]any)
			lease, _ := history[0].(dict)["session"].(string)
			reused := slices.Contains(leases[first:], lease)
			leases = append(leases, lease)
			return reused
		}).expect("result")
	}

	for _, lease := range leases {
		s.awaitLeaseEnd(lease)
	}
}

// libraryFailedUnlock disturbs the release that replaces the check of a quick lock.
func libraryFailedUnlock(s *stage) {
	var before atomic.Pointer[func(*http.Request)]
	var loseResponse atomic.Bool
	c, relay := s.relayed(func(r *http.Response) bool { return !isUnlock(r.Request) || !loseResponse.Swap(false) })
	relay.refuse(func(r *http.Request) int {
		if !isUnlock(r) {
			return 0
		}
		if disturb := before.Swap(nil); disturb != nil {
			(*disturb)(r)
		}
		return 0
	})

	after := func(loses bool, disturb func(*http.Request)) reply {
		step := func(r *http.Request) {
			disturb(r)
			loseResponse.Store(loses)
		}
		before.Store(&step)
		return s.lockUntil(c, nil, "a release is disturbed", func() bool { return before.Load() == nil })
	}
	breakLock := func(r *http.Request) { s.force("DELETE", r.URL.RequestURI()+"&force") }
	endLease := func(r *http.Request) { s.force("DELETE", "/v1/leases/"+r.Header.Get("Coord-Session")) }
	sendCopy := func(r *http.Request) {
		header := bearer(s.token)
		for _, name := range []string{"Coord-Session", "Coord-Session-Secret"} {
			header[name] = r.Header.Get(name)
		}
		s.desk.insist(r.Context(), r.Method, r.URL.RequestURI(), "", header)
	}

	for _, loses := range []bool{false, true} {
		for _, end := range []func(*http.Request){breakLock, endLease} {
			// On a slow machine, the library can give up its release before the operator has acted.
			var result reply
			s.await("a loss is reported", func() bool {
				result = after(loses, end)
				return result.Kind == "error"
			})
			result.raises("GrantLostError")
		}
		after(loses, sendCopy).expect("result")
		after(loses, func(*http.Request) {}).expect("result")
		s.expectHeld("lock", false)
	}
	if log := c.driver.log.String(); strings.Contains(log, "can't tell") {
		s.t.Errorf("the lock's history knows each end, but the log has: %s", log)
	}
}
