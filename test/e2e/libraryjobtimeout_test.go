package e2e

import "fmt"

// The limit leaves a slow machine the time for the steps that must precede it.
var timeLimited = named{"job_timeout": 2.5}

const overdueReason = "not finished within 2.5s"

// overdueJob starts a worker whose job ignores its time limit, on an item with one attempt.
func (s *stage) overdueJob(c reply, options named) (worker *driverCall, item reply) {
	s.t.Helper()
	s.operate("PUT", "/v1/queues"+s.dir+"?max_attempts=1", "")
	s.push("x")

	worker = c.begin("work", s.name, aBlock, timeLimited, options)
	item = worker.granted()
	item.do("lost")
	return worker, item
}

// expectFailed waits until the queue has a failed item for each reason.
func (s *stage) expectFailed(reasons ...string) {
	s.t.Helper()
	var want []dict
	for _, reason := range reasons {
		want = append(want, dict{"reason": reason})
	}

	path := "/v1/queues" + s.dir + "/failed"
	s.awaitList(path, "items", len(want))
	reply{driver: &driver{t: s.t}, to: "GET " + path, Value: s.operate("GET", path, "")}.is(dict{"items": want})
}

// libraryJobTimeout has jobs that outlast their limit, and then return or fail.
func libraryJobTimeout(s *stage) {
	var renewed renewals
	c, _ := s.relayed(renewed.pass)
	worker, item := s.overdueJob(c, nil)
	item.try("check").fails("timeout").raises("GrantLostError")
	s.awaitWarning(c.driver, overdueReason)

	s.awaitRenewals(&renewed, 1)
	s.expectHeld("work", true)
	if s.language.name == "asyncio" {
		item.do("swallow")
	} else {
		item.do("end")
	}
	s.expectFailed(overdueReason)

	s.push("y")
	item = worker.granted()
	item.do("lost")
	item.do("end", "the cleanup has failed")
	s.expectFailed(overdueReason, overdueReason)
	s.awaitWarning(c.driver, "the cleanup has failed")
}

// libraryJobTimeoutLoss gives the item of an overdue job to another worker, who must keep it.
func libraryJobTimeoutLoss(s *stage) {
	c := s.client(nil)
	s.operate("PUT", "/v1/queues"+s.dir+"?retry_delay=0s", "")
	worker, late := s.hold(c, "work", aBlock, timeLimited)
	late.do("lost")

	s.force("POST", fmt.Sprint("/v1/queues", s.dir, "/items/", late.text("id"), "/return?token=", late.number("token")))
	successor := c.begin("work", s.name, aBlock).granted()
	late.do("end")
	s.awaitWarning(c.driver, "may be delivered again")

	s.push("y")
	worker.granted().is(dict{"data": "b:y"})
	successor.do("check")
	s.read("queues").is(dict{"received": 2})
}

// libraryJobTimeoutOutage reaches the limit, and ends the job, while no member responds.
func libraryJobTimeoutOutage(s *stage) {
	c, relay := s.relayed(passAll)
	s.operate("PUT", "/v1/queues"+s.dir+"?max_attempts=1", "")
	_, item := s.hold(c, "work", aBlock, timeLimited)

	relay.refuse(refuseAll)
	item.do("lost")
	item.do("end")
	s.awaitWarning(c.driver, "trying again")

	relay.reopen()
	s.expectFailed(overdueReason)
}

// libraryJobTimeoutClose shows that a close doesn't spare an overdue job its attempt.
func libraryJobTimeoutClose(s *stage) {
	var renewed renewals
	c := s.client(named{"grace": 0}, s.startRelay(s.members[0], renewed.pass).only())
	_, item := s.overdueJob(c, draining)
	closing := c.begin("close")
	s.awaitRenewals(&renewed, 1)
	closing.pending()

	item.do("end")
	closing.next().expect("result")
	s.expectFailed(overdueReason)

	c = s.client(named{"grace": 0})
	s.overdueJob(c, nil) // which never ends
	c.do("close")
	s.expectFailed(overdueReason, overdueReason)
}

// libraryJobInTime shows that a limit that isn't reached changes nothing, and leaves no timer.
func libraryJobInTime(s *stage) {
	c := s.client(named{"grace": 0})
	worker, item := s.hold(c, "work", aBlock, named{"job_timeout": forever})
	item.do("end")
	s.awaitList("/v1/queues"+s.dir+"/items", "items", 0)

	s.push("y")
	worker.granted() // and never ends
	c.do("close")
	c.driver.expectExit()
	s.expectUntried(s.client(nil).driver)
}
