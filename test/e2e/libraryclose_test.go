package e2e

import (
	"net/http"
	"strings"
	"sync/atomic"
)

// libraryClose closes a client that holds and waits for everything, and whose blocks outlast the
// grace. Only the item passes on before its block has ended.
func libraryClose(s *stage) {
	var renewed renewals
	c := s.client(named{"grace": 0.1}, s.startRelay(s.members[0], renewed.pass).only())
	s.write("PUT", "/v1/config"+s.dir, `{"values":{"a":"1"}}`)
	c.do("config", s.name)
	c.do("register", s.name, anInstance)
	c.do("push", s.name, "x")
	watching := c.do("watch", s.dir).begin("next")

	holders, waiters := map[string]*driverCall{}, map[string]*driverCall{}
	grants := map[string]reply{}
	for _, verb := range []string{"lock", "elect", "work"} {
		holders[verb] = c.begin(verb, s.name, aBlock)
		grants[verb] = holders[verb].granted()
		waiters[verb] = c.begin(verb, s.name, aBlock)
	}
	holders["once"], grants["once"] = s.hold(c, "once", aBlock, nil)
	s.awaitList("/v1/locks"+s.dir, "waiters", 1)
	s.awaitList("/v1/elections"+s.dir, "candidates", 1)

	c.do("close")
	s.awaitRenewals(&renewed, 3)
	next := c.driver.client(named{"grace": 0, "endpoints": urlsOf(s.desk)})
	next.do("register", s.name, anInstance)
	for verb, grant := range grants {
		grant.do("lost")
		s.expectHeld(verb, verb != "work")
		if verb == "work" {
			next.begin(verb, s.name, aBlock).granted().is(dict{"attempts": grant.number("attempts")})
			grant.do("end")
			continue
		}

		grant.do("end")
		s.await("the grant of "+verb+" is released", func() bool { return !s.held(verb) })
	}

	holders["once"].next().raises("GrantLostError")
	holders["lock"].next().raises("GrantLostError")
	waiters["lock"].next().fails("closed")
	for _, call := range []*driverCall{holders["elect"], waiters["elect"], holders["work"], waiters["work"], watching} {
		call.next().expect("result").is(nil)
	}
	c.try("get", s.dir).fails("closed")
	c.do("close")

	next.do("close")
	c.driver.expectExit()
}

// libraryExitAfterClose shows that the grants of blocks that never end don't keep the process.
func libraryExitAfterClose(s *stage) {
	c := s.client(named{"grace": 0})
	for _, verb := range blockVerbs {
		s.hold(c, verb, aBlock, nil)
	}

	c.do("close")
	c.driver.expectExit()
	for _, verb := range blockVerbs {
		s.expectHeld(verb, verb != "work")
	}
}

var draining = named{"drain": forever}

// libraryGrace shows that each grant lasts exactly as long as its block.
func libraryGrace(s *stage) {
	var renewed renewals
	c := s.client(named{"grace": forever}, s.startRelay(s.members[0], renewed.pass).only())
	calls, grants := map[string]*driverCall{}, map[string]reply{}
	for _, verb := range blockVerbs {
		calls[verb], grants[verb] = s.hold(c, verb, aBlock, nil)
	}

	first := c.begin("close")
	for _, grant := range grants {
		grant.do("lost")
	}
	c.try("get", s.dir).fails("closed")
	second := c.begin("close")
	s.awaitRenewals(&renewed, len(grants))

	for verb, grant := range grants {
		s.expectHeld(verb, true)
		first.pending()
		second.pending()
		grant.do("end")
		s.await("the grant of "+verb+" is released", func() bool { return !s.held(verb) })
	}

	for _, call := range []*driverCall{first, second, calls["elect"], calls["work"]} {
		call.next().expect("result")
	}
	calls["lock"].next().raises("GrantLostError")
	calls["once"].next().raises("GrantLostError")

	// Jobs that return after their signal aren't done.
	s.expectUntried(c.driver)
	s.hold(c.driver.client(nil), "once", aBlock, nil)
}

// libraryDrain follows the steps of close.
func libraryDrain(s *stage) {
	c := s.client(named{"grace": forever})
	c.do("register", s.name, anInstance)
	watch := c.do("watch", s.dir)
	following := c.begin("config", s.name, named{"on_change": aCallback})
	following.next().expect("result")
	_, term := s.hold(c, "elect", aBlock, nil)
	patient, finished := s.hold(c, "work", aBlock, draining)
	hasty, interrupted := s.hold(c, "work", aBlock, nil)
	idle := c.begin("work", s.name, aBlock, draining)

	// Nothing new begins.
	closing := c.begin("close")
	interrupted.do("lost")
	interrupted.do("end")
	s.awaitList("/v1/services"+s.dir, "instances", 0)
	late := c.begin("work", s.name, aBlock, draining)
	registering := c.begin("register", s.name, anInstance)

	// All that a job may need goes on.
	c.do("set", s.dir, "x", named{"fence": term})
	watch.do("next").is(dict{"data": "b:x"})
	s.write("PUT", "/v1/config"+s.dir, `{"values":{"a":"1"}}`)
	following.next().expect("callback")
	locking, grant := s.hold(c, "lock", aBlock, nil)
	grant.do("end")
	locking.next().expect("result")

	// A block around a worker would count as finished if that returned before the block's signal.
	registering.pending()
	workers := []*driverCall{patient, hasty, idle, late}
	for _, worker := range workers {
		worker.pending()
	}

	// The term ends after the job.
	term.do("check")
	finished.do("check")
	finished.do("end")
	for _, worker := range workers {
		worker.next().expect("result")
	}
	term.do("lost")
	registering.next().fails("closed")
	watch.do("next").is(nil)
	closing.pending()

	term.do("end")
	closing.next().expect("result")
	s.read("queues").is(dict{"length": 1, "received": 0})
	s.expectUntried(c.driver)
}

// libraryDrainLimit gives each job its own limit.
func libraryDrainLimit(s *stage) {
	c := s.client(named{"grace": forever})
	_, finished := s.hold(c, "work", aBlock, draining)
	_, late := s.hold(c, "work", aBlock, named{"drain": 0.1})

	closing := c.begin("close")
	late.do("lost")
	finished.do("check")
	s.read("queues").is(dict{"received": 2})

	finished.do("end")
	s.await("the drain ends without the late job", func() bool { return c.try("get", s.dir).text("code") == "closed" })
	late.do("end")
	closing.next().expect("result")
	s.read("queues").is(dict{"length": 1})
	s.expectUntried(c.driver)
}

func isDelivery(r *http.Response) bool {
	return strings.HasSuffix(r.Request.URL.Path, "/receive") && r.StatusCode < http.StatusNoContent
}

// libraryItemDuringStop closes a client while an item is on its way. It arrives late, or never.
func libraryItemDuringStop(s *stage) {
	d := s.client(nil).driver
	s.push("x")

	for _, arrives := range []bool{true, false} {
		var sent atomic.Bool
		arrive := make(chan struct{})
		relay := s.startRelay(s.members[0], func(r *http.Response) bool {
			if isDelivery(r) {
				sent.Store(true)
				select {
				case <-arrive:
				case <-r.Request.Context().Done():
				}
			}
			return true
		})
		c := d.client(named{"endpoints": []string{relay.url}})
		_, grant := s.hold(c, "lock", aBlock, nil)
		worker := c.begin("work", s.name, aBlock, draining)
		s.await("the item is on its way", sent.Load)

		closing := c.begin("close")
		grant.do("lost")
		if arrives {
			close(arrive)
		}
		grant.do("end")
		worker.next().expect("result")
		closing.next().expect("result")
		s.expectHeld("work", false)
	}
	s.expectUntried(d)
}

// libraryCloseDuringAck refuses the results of finished jobs until close has signalled all blocks.
func libraryCloseDuringAck(s *stage) {
	relay := s.startRelay(s.members[0], passAll)
	c := s.client(named{"grace": forever}, relay.only())
	_, grant := s.hold(c, "lock", aBlock, nil)
	_, item := s.hold(c, "work", aBlock, nil)
	once, run := s.hold(c, "once", aBlock, nil)

	var acks, ends atomic.Int64
	relay.refuse(func(r *http.Request) int {
		switch {
		case r.Method == http.MethodDelete && strings.Contains(r.URL.Path, "/items/"):
			acks.Add(1)
		case strings.HasSuffix(r.URL.Path, "/end"):
			ends.Add(1)
		default:
			return 0
		}
		return http.StatusServiceUnavailable
	})
	refuseMore := func() {
		acks.Store(0)
		ends.Store(0)
		s.await("both results are sent", func() bool { return acks.Load() > 0 && ends.Load() > 0 })
	}
	item.do("end")
	run.do("end")
	refuseMore()

	closing := c.begin("close")
	grant.do("lost")
	grant.do("end")
	refuseMore()
	relay.reopen()

	closing.next().expect("result")
	once.next().is(true)
	s.read("queues").is(dict{"length": 0})
	s.read("once").is(dict{"state": "done"})
}
