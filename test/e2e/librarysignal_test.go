package e2e

import (
	"net/http"
	"sync/atomic"
)

// libraryAbort ends each kind of wait with the option signal. The client stays usable.
func libraryAbort(s *stage) {
	c := s.client(nil)
	held := c.begin("lock", s.name, aBlock).granted()
	c.begin("elect", s.name, aBlock).granted()

	controller := c.do("AbortController")
	signal := named{"signal": controller}
	locking := c.begin("lock", s.name, aBlock, signal)
	loops := []*driverCall{c.begin("elect", s.name, aBlock, signal)}
	for range 11 { // Node warns of more than ten listeners, which ends the driver
		loops = append(loops, c.begin("work", s.name, aBlock, signal))
	}
	if s.language.name == "node" {
		loops = append(loops, c.do("watch", s.dir, signal).begin("next"))
	}
	s.awaitList("/v1/locks"+s.dir, "waiters", 1)
	s.awaitList("/v1/elections"+s.dir, "candidates", 1)

	controller.do("abort")
	s.expectAborted("lock", locking)
	for _, call := range loops {
		s.expectAborted("work", call)
	}
	s.awaitList("/v1/locks"+s.dir, "waiters", 0)
	s.awaitList("/v1/elections"+s.dir, "candidates", 0)
	c.do("set", s.dir, "x", named{"fence": held})
}

func (s *stage) expectAborted(verb string, call *driverCall) {
	s.t.Helper()
	switch r := call.next(); {
	case s.language.name == "asyncio":
		r.raises("CancelledError")
	case verb == "lock", verb == "once":
		r.raises("AbortError")
	default:
		r.expect("result")
	}
}

// libraryAbortHolders shows that the grace doesn't limit the cleanup after a call's own signal.
func libraryAbortHolders(s *stage) {
	var renewed renewals
	c := s.client(named{"grace": 0}, s.startRelay(s.members[0], renewed.pass).only())
	controller := c.do("AbortController")
	calls, grants := map[string]*driverCall{}, map[string]reply{}
	for _, verb := range blockVerbs {
		calls[verb], grants[verb] = s.hold(c, verb, aBlock, named{"signal": controller})
	}

	controller.do("abort")
	for _, grant := range grants {
		grant.do("lost")
	}
	s.awaitRenewals(&renewed, len(grants))

	for verb, grant := range grants {
		s.expectHeld(verb, true)
		calls[verb].pending()
		grant.do("end")
		s.expectAborted(verb, calls[verb])
		s.expectHeld(verb, false)
	}

	s.expectUntried(c.driver)
	s.hold(c, "once", aBlock, nil)
}

// libraryAbortInOutage cancels holders whose releases can't arrive, and never time out.
func libraryAbortInOutage(s *stage) {
	relay := s.startRelay(s.members[0], passAll)
	c := s.client(named{"timeout": forever}, relay.only())
	blocking, options := s.language.name == "python", named{}
	if !blocking {
		options["signal"] = c.do("AbortController")
	}
	calls, grants := map[string]*driverCall{}, map[string]reply{}
	for _, verb := range blockVerbs {
		calls[verb], grants[verb] = s.hold(c, verb, aBlock, options)
	}

	relay.refuse(refuseAll)
	if blocking {
		for _, grant := range grants {
			grant.do("end", "KeyboardInterrupt")
		}
		for _, call := range calls {
			call.next().raises("KeyboardInterrupt")
		}
	} else {
		options["signal"].(reply).do("abort")
		for _, grant := range grants {
			grant.do("lost")
			grant.do("end")
		}
		for verb, call := range calls {
			s.expectAborted(verb, call)
		}
	}

	relay.reopen()
	for _, verb := range blockVerbs {
		s.await("the grant of "+verb+" is released", func() bool { return !s.held(verb) })
	}
	s.expectUntried(c.driver)
}

// libraryAbortWrite cancels a write in an outage. In Node, the signal of its fence's call does
// that.
func libraryAbortWrite(s *stage) {
	relay := s.startRelay(s.members[0], passAll)
	c := s.client(named{"grace": 0, "timeout": forever}, relay.only())
	controller := c.do("AbortController")
	options := named{"signal": controller}
	if s.language.name == "node" {
		_, grant := s.hold(c, "lock", aBlock, options)
		options = named{"fence": grant}
	}

	var attempts atomic.Int64
	relay.refuse(func(r *http.Request) int {
		if r.Method != http.MethodPut {
			return 0
		}
		attempts.Add(1)
		return http.StatusServiceUnavailable
	})
	writing := c.begin("create", s.dir+"/late", "x", options)
	s.await("the write is repeated", func() bool { return attempts.Load() > 1 })
	controller.do("abort")
	writing.next().expect("error")

	before := attempts.Load()
	c.do("close") // waits for writes that go on
	if more := attempts.Load() - before; more > 1 {
		s.t.Errorf("the cancelled write has made %d more attempts; want at most one that was under way", more)
	}
}

// libraryAbortSentWrite aborts a write that has taken effect, but has no response yet.
func libraryAbortSentWrite(s *stage) {
	path := s.dir + "/sent"
	c, _ := s.relayed(func(r *http.Response) bool {
		if r.Request.Method != http.MethodPut || r.Request.URL.Path != "/v1/nodes"+path {
			return true
		}
		<-r.Request.Context().Done()
		return false
	})

	controller := c.do("AbortController")
	writing := c.begin("set", path, "x", named{"signal": controller})
	s.await("the write has taken effect", func() bool { return c.do("get", path).Value != nil })
	controller.do("abort")
	writing.next().raises("OutcomeUnknownError")

	c.try("delete", path, named{"signal": controller}).raises("AbortError")
	c.do("delete", path).is(true)
}

// libraryAbortDrain shows that a signal drains only its worker, unless it is that of a lost grant.
func libraryAbortDrain(s *stage) {
	c := s.client(nil)
	controller := c.do("AbortController")
	_, grant := s.hold(c, "lock", aBlock, nil)
	drained, finished := s.hold(c, "work", aBlock, named{"drain": forever, "signal": controller})
	guarded, interrupted := s.hold(c, "work", aBlock, named{"drain": forever, "signal": grant})

	controller.do("abort")
	finished.do("check")
	finished.do("end")
	drained.next().expect("result")
	s.read("queues").is(dict{"length": 1})
	interrupted.do("check")

	s.breakLock(grant)
	interrupted.do("lost")
	interrupted.do("end")
	guarded.next().expect("result")
	s.expectUntried(c.driver)
}

// libraryCancelDrain cancels a job in spite of its drain. That it then returns doesn't make it done.
func libraryCancelDrain(s *stage) {
	c := s.client(nil)
	controller := c.do("AbortController")
	worker, item := s.hold(c, "work", aBlock, named{"drain": forever, "signal": controller})

	controller.do("abort")
	item.do("lost")
	item.do("swallow")
	worker.next().raises("CancelledError")
	s.expectUntried(c.driver)
}

// libraryCancelWaits has more waiters than threads for calls, and cancels them as a timeout does.
func libraryCancelWaits(s *stage) {
	const waiters = 33
	c := s.client(nil)
	s.hold(c, "lock", aBlock, nil)
	c.do("register", s.name, anInstance)
	watch := c.do("watch", s.dir)

	controller := c.do("AbortController")
	signal := named{"signal": controller}
	calls := []*driverCall{watch.begin("next", signal), c.begin("register", s.name, anInstance, signal)}
	for range waiters {
		calls = append(calls, c.begin("lock", s.name, aBlock, signal))
	}
	s.awaitList("/v1/locks"+s.dir, "waiters", waiters)
	c.do("get", s.dir)

	controller.do("abort")
	for _, call := range calls {
		call.next().raises("CancelledError")
	}
	c.do("set", s.dir, "x")
	watch.do("next").is(dict{"data": "b:x"})
}
