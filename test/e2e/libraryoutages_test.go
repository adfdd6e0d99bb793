package e2e

import (
	"net/http"
	"strings"
	"sync/atomic"
)

// libraryLateAck ends a job in an outage that is longer than the client's timeout.
func libraryLateAck(s *stage) {
	relay, items := s.startRelay(s.members[0], passAll), "/v1/queues"+s.dir+"/items"
	c := s.client(named{"timeout": 2}, relay.only())
	s.await("the client reaches a member", func() bool { return c.try("get", s.dir).Kind == "result" })
	s.write("POST", items, "first")
	worker := c.begin("work", s.name, aBlock)
	item := worker.granted()

	relay.refuse(refuseAll)
	item.do("end")
	for range 2 { // each call uses up the timeout
		c.try("get", s.dir).fails("unreachable")
	}
	relay.reopen()

	s.awaitList(items, "items", 0)
	s.write("POST", items, "second")
	worker.granted().is(dict{"data": "b:second"})
}

// libraryProxyError answers renewals with a status that only proxies use.
func libraryProxyError(s *stage) {
	c, relay := s.relayed(passAll)
	locking := c.begin("lock", s.name, aBlock)
	grant := locking.granted()

	var refused atomic.Int64
	relay.refuse(func(*http.Request) int {
		refused.Add(1)
		return 520
	})
	s.await("the renewal is repeated", func() bool {
		grant.do("check")
		return refused.Load() > 1
	})
	relay.reopen()

	grant.do("end")
	locking.next().expect("result")
}

// libraryGatewayPages answers renewals and results with the pages that end other calls.
func libraryGatewayPages(s *stage) {
	c, relay := s.relayed(passAll)
	calls, grants := map[string]*driverCall{}, map[string]reply{}
	for _, verb := range blockVerbs {
		calls[verb], grants[verb] = s.hold(c, verb, aBlock, nil)
	}

	statuses := []int{400, 401, 403, 413, 414, 431}
	var renewals, results atomic.Int64
	relay.refuse(func(r *http.Request) int {
		count := &results
		if isRenewal(r) {
			count = &renewals
		}
		return statuses[int(count.Add(1))%len(statuses)]
	})
	s.await("the renewals are repeated", func() bool {
		for _, grant := range grants {
			grant.do("check")
		}
		return renewals.Load() > 12
	})

	grants["work"].do("end")
	grants["once"].do("end")
	s.await("the results are repeated", func() bool {
		calls["work"].pending()
		calls["once"].pending()
		return results.Load() > 4
	})
	relay.reopen()

	s.awaitList("/v1/queues"+s.dir+"/items", "items", 0)
	grants["lock"].do("end")
	grants["elect"].do("end")
	for _, verb := range []string{"lock", "elect", "once"} {
		calls[verb].next().expect("result")
	}
}

// falseSuccess lets the relay respond with 2xx by itself, in both forms. It returns a counter.
func falseSuccess(r *relay, to func(*http.Request) bool) *atomic.Int64 {
	pages := new(atomic.Int64)
	r.refuse(func(request *http.Request) int {
		if !to(request) {
			return 0
		}
		return []int{jsonPage, http.StatusNoContent}[pages.Add(1)%2]
	})
	return pages
}

// libraryFalseRenewals lets leases expire behind a gateway that reports success.
func libraryFalseRenewals(s *stage) {
	relay := s.startRelay(s.members[0], stripHeaders)
	c := s.client(named{"session_ttl": shortestTTL}, relay.only())
	c.do("register", s.name, anInstance)
	var grants []reply
	for _, verb := range blockVerbs {
		_, grant := s.hold(c, verb, aBlock, nil)
		grants = append(grants, grant)
	}

	falseSuccess(relay, isRenewal)
	for _, grant := range grants {
		grant.do("lost")
	}
	s.awaitWarning(c.driver, "of service "+s.name+" again")
	relay.reopen()
}

// libraryFalseResults ends blocks while a gateway reports success for their results and releases.
func libraryFalseResults(s *stage) {
	c, relay := s.relayed(stripHeaders)
	for _, verb := range blockVerbs {
		call, grant := s.hold(c, verb, aBlock, nil)
		pages := falseSuccess(relay, func(r *http.Request) bool {
			return r.Method == "DELETE" || strings.HasSuffix(r.URL.Path, "/end")
		})
		grant.do("end")
		s.await("the end of "+verb+" is repeated", func() bool {
			call.pending()
			return pages.Load() > 2
		})
		relay.reopen()

		if verb == "work" {
			s.awaitList("/v1/queues"+s.dir+"/items", "items", 0)
		} else {
			call.next().expect("result")
		}
	}

	s.awaitList("/v1/locks"+s.dir, "holders", 0)
	c.do("leader", s.name).is(nil)
	c.do("once", s.name, aBlock, hourly).is(false)
}

// libraryFalseCalls lets a gateway report success for the first two attempts of each call.
func libraryFalseCalls(s *stage) {
	c, relay := s.relayed(stripHeaders)
	c.do("get", s.dir)
	do := func(verb string, args ...any) reply {
		var attempts atomic.Int64
		falseSuccess(relay, func(*http.Request) bool { return attempts.Add(1) <= 2 })
		return c.do(verb, args...)
	}

	do("set", s.dir, "x")
	do("txn", []dict{{"op": "create", "path": s.dir + "/a"}})
	do("children", s.dir).is([]string{"a"})
	do("delete", s.dir+"/a").is(true)
	do("get", s.dir+"/a").is(nil)
	do("push", s.name, "x")
	do("request", "GET", "/v1/queues"+s.dir).is(dict{"length": 1})
	do("request", "POST", "/v1/counters"+s.dir, named{"query": dict{"add": 1}}).is(dict{"value": 1})
	do("instances", s.name).is([]string{})
	do("watch", s.dir)
	do("config", s.name)

	// The page may have replaced a member's response, so a write without a key isn't repeated.
	relay.refuse(func(*http.Request) int { return jsonPage })
	c.try("request", "PUT", "/v1/queues"+s.dir).raises("OutcomeUnknownError")
	relay.reopen()
}

func libraryLeftOverTerm(s *stage) {
	c, relay := s.relayed(passAll)
	campaign := c.begin("elect", s.name, aBlock)
	term := campaign.granted()

	strandLease(relay)
	term.do("lost")
	term.do("end")
	campaign.granted()
}

func libraryLeftOverInstance(s *stage) {
	c, relay := s.relayed(passAll)
	c.do("register", s.name, anInstance)

	lease := strandLease(relay)
	s.await("the client tries to close its lease", func() bool { return lease.Load() != nil })
	s.awaitLeaseEnd(lease.Load())
	s.awaitList("/v1/services"+s.dir, "instances", 1)
}

// strandLease lets the member refuse renewals, until the client has failed to close a lease. The
// result then has the id. With 400, the client gives up at once, so it needs no short timeout.
func strandLease(r *relay) *atomic.Value {
	lease := new(atomic.Value)
	r.refuse(func(request *http.Request) int {
		if id, ok := strings.CutPrefix(request.URL.Path, "/v1/leases/"); ok && request.Method == "DELETE" {
			lease.Store(id)
			r.reopen()
			return http.StatusBadRequest
		}
		return spoil(request)
	})
	return lease
}

// spoil passes a request on in a form that the member refuses for good.
func spoil(r *http.Request) int {
	r.URL.RawQuery = "unknown=1"
	return 0
}

// libraryRefusedAck: an attempt whose result is refused counts, or the job would run for ever.
func libraryRefusedAck(s *stage) {
	c, relay := s.relayed(passAll)
	s.operate("PUT", "/v1/queues"+s.dir+"?max_attempts=1000&retry_delay=0s", "")
	c.do("push", s.name, "x")
	worker := c.begin("work", s.name, aBlock)
	first := worker.granted()

	relay.refuse(func(r *http.Request) int {
		if r.Method != http.MethodDelete {
			return http.StatusServiceUnavailable // a renewal, which is repeated
		}
		relay.reopen()
		return spoil(r)
	})
	first.do("end")

	if second := worker.granted(); second.number("attempts") <= first.number("attempts") {
		s.t.Errorf("after a refusal, %v; want more attempts than %d", second, first.number("attempts"))
	}
}
