package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
)

func libraryOnce(s *stage) {
	c := s.client(nil)
	call, failing := s.hold(c, "once", aBlock, nil)
	failing.do("check")
	c.do("once", s.name, aBlock, hourly).is(false)
	c.try("set", s.dir, "x", named{"fence": failing}).raises("TypeError")

	failure := strings.Repeat("é", 600) // more than the record can hold
	failing.do("end", failure)
	call.next().expect("error").is(dict{"message": failure})
	s.read("once").is(dict{"state": "due", "last": dict{"failed": true}})

	call, run := s.hold(c, "once", aBlock, nil)
	run.do("end")
	call.next().is(true)
	s.read("once").is(dict{"state": "done", "last": dict{"token": fmt.Sprint(run.number("token"))}})
	run.try("check").raises("GrantLostError")
	c.do("once", s.name, aBlock, hourly).is(false)
}

// libraryOnceOverdue shows that a start behind an overdue run fails, and says how to stop that run.
func libraryOnceOverdue(s *stage) {
	c := s.client(nil)
	often := named{"every": 0.2}
	run := c.begin("once", s.name, aBlock, often).granted()

	var start reply
	s.await("a start fails", func() bool {
		start = c.try("once", s.name, aBlock, often)
		return !start.has(false)
	})
	start.fails("overdue")
	advice := "`coord once ls --endpoints " + strings.Join(urlsOf(s.members...), ",") + "`"
	if !strings.Contains(start.text("message"), c.driver.processName()) || !strings.Contains(start.text("hint"), advice) {
		s.t.Errorf("%v; want the run's owner, and the hint %s", start, advice)
	}

	s.force("DELETE", "/v1/nodes/once"+s.dir+"/run")
	run.do("lost")
}

// libraryOnceLost ends the lease of a run. A renewal reveals that, or only the end of the job.
func libraryOnceLost(s *stage) {
	c := s.client(nil)
	for _, signalled := range []bool{true, false} {
		call, run := s.hold(c, "once", aBlock, nil)
		s.force("DELETE", fmt.Sprint("/v1/sessions/", s.read("once").Value.(dict)["run"].(dict)["session"]))
		if signalled {
			run.do("lost")
		}

		run.do("end")
		call.next().raises("GrantLostError")
		s.read("once").is(dict{"state": "unfinished"})
	}
}

// libraryOnceLostResponses loses the first response to the begin, the failure and the end.
func libraryOnceLostResponses(s *stage) {
	var seen sync.Map
	c, relay := s.relayed(func(r *http.Response) bool {
		if r.StatusCode >= 300 || !strings.HasPrefix(r.Request.URL.Path, "/v1/once/") {
			return true
		}
		_, again := seen.LoadOrStore(r.Request.URL.Path, true)
		return again
	})
	call, run := s.hold(c, "once", aBlock, nil)
	run.do("end", "the job has failed")
	call.next().expect("error").is(dict{"message": "the job has failed"})

	// This time, the first attempt to close the lease of the left-over run fails too.
	seen.Clear()
	var refused atomic.Bool
	relay.refuse(func(r *http.Request) int {
		if r.Method == http.MethodDelete && !refused.Swap(true) {
			return http.StatusBadRequest
		}
		return 0
	})
	call, run = s.hold(c, "once", aBlock, nil)
	run.do("end")
	call.next().is(true)
	s.read("once").is(dict{"state": "done"})
}

// libraryOnceOutage ends a job in an outage that is longer than the client's timeout.
func libraryOnceOutage(s *stage) {
	relay := s.startRelay(s.members[0], passAll)
	c := s.client(named{"timeout": 1, "session_ttl": slowest.Seconds()}, relay.only())
	call, run := s.insistOn(c, "once", hourly)

	relay.refuse(refuseAll)
	run.do("end")
	for range 2 { // each call uses up the timeout
		c.try("get", s.dir).fails("unreachable")
	}
	call.pending()

	relay.reopen()
	call.next().is(true)
	s.read("once").is(dict{"state": "done"})
}

// libraryOnceLong lets a run outlive its ttl, and then ends it in an outage that outlasts the run.
func libraryOnceLong(s *stage) {
	relay := s.startRelay(s.members[0], passAll)
	c := s.client(named{"session_ttl": shortestTTL, "timeout": 1}, relay.only())

	s.await("a run outlives its ttl, and counts as run", func() bool { // a slow machine can cost one
		relay.reopen()
		call, run := s.insistOn(c, "once", hourly)
		s.awaitLeaseEnd(s.operate("POST", "/v1/leases", fmt.Sprintf(`{"ttl":"%ds"}`, shortestTTL))["id"])
		kept := s.held("once")

		relay.refuse(refuseAll)
		run.do("end")
		return call.next().has(true) && kept
	})
	s.awaitWarning(c.driver, "again")
}
