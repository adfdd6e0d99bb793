package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
)

func libraryLock(s *stage) {
	c := s.client(nil)
	first := c.begin("lock", s.name, aBlock)
	grant := first.granted()
	grant.do("check")
	c.do("set", s.dir, "x", named{"fence": grant})
	c.do("request", "GET", "/v1/locks"+s.dir).is(dict{"token": fmt.Sprint(grant.number("token"))})

	c.try("lock", s.name, aBlock, named{"wait": 0}).fails("lock_held")
	c.try("lock", s.name, aBlock, named{"wait": 0.2}).fails("lock_held")
	s.awaitList("/v1/locks"+s.dir, "waiters", 0)

	second := c.begin("lock", s.name, aBlock)
	s.awaitList("/v1/locks"+s.dir, "waiters", 1)
	grant.do("end")
	first.next().expect("result")
	grant.try("check").raises("GrantLostError")

	second.granted().do("end", "the block has failed")
	second.next().expect("error").is(dict{"message": "the block has failed"})
	s.awaitList("/v1/locks"+s.dir, "holders", 0)
}

// libraryScheme shows that a lock and a term get the node names of the scheme.
func libraryScheme(s *stage) {
	c := s.client(nil)
	for verb, dir := range map[string]string{"lock": "/locks", "elect": "/elections"} {
		call, grant := s.hold(c, verb, aBlock, named{"scheme": "kazoo"})
		if names := c.do("children", dir+s.dir); !strings.Contains(fmt.Sprint(names.Value), "__lock__") {
			s.t.Errorf("%v; want a node as kazoo names it", names)
		}
		c.do("set", s.dir, "x", named{"fence": grant})
		grant.do("end")
		call.next().expect("result")

		c.try(verb, s.name, aBlock, named{"scheme": "kazo"}).fails("bad_request")
	}
}

func librarySemaphore(s *stage)  { s.holdTogether(named{"limit": 2}, named{"limit": 2}) }
func librarySharedLock(s *stage) { s.holdTogether(named{"shared": true}, nil) }

// holdTogether gives a lock two holders, and lets a third call wait.
func (s *stage) holdTogether(holder, waiter named) {
	var renewed renewals
	c, _ := s.relayed(renewed.pass)
	first, kept := s.hold(c, "lock", aBlock, holder)
	second, broken := s.hold(c, "lock", aBlock, holder)
	c.try("lock", s.name, aBlock, waiter, named{"wait": 0}).fails("lock_held")

	third := c.begin("lock", s.name, aBlock, waiter)
	s.awaitRenewals(&renewed, 2)
	c.do("set", s.dir, "x", named{"fence": broken})
	third.pending()

	s.breakLock(broken)
	c.try("set", s.dir, "x", named{"fence": broken}).raises("GrantLostError")
	broken.do("end")
	second.next().raises("GrantLostError")

	c.do("set", s.dir, "x", named{"fence": kept})
	kept.do("end")
	first.next().expect("result")
	c.do("set", s.dir, "x", named{"fence": third.granted()})
}

func libraryMinimumHold(s *stage) {
	var renewed renewals
	c, _ := s.relayed(renewed.pass)
	locking, grant := s.hold(c, "lock", aBlock, named{"at_least": forever})
	s.awaitRenewals(&renewed, 1)
	c.do("set", s.dir, "x", named{"fence": grant})

	grant.do("end")
	locking.next().expect("result")
	c.try("set", s.dir, "x", named{"fence": grant}).raises("GrantLostError")
	c.try("lock", s.name, aBlock, named{"wait": 0}).fails("lock_held")
}

// libraryLostMinimumHold: a grant that never arrived keeps the lock taken. With lock_held, the
// caller would conclude that another has done the work.
func libraryLostMinimumHold(s *stage) {
	var lost atomic.Bool
	c, _ := s.relayed(func(r *http.Response) bool {
		return r.Request.URL.Path != "/v1/locks"+s.dir || r.StatusCode >= 300 || lost.Swap(true)
	})
	c.try("lock", s.name, aBlock, named{"at_least": forever, "wait": 0}).raises("OutcomeUnknownError")
}

func libraryBrokenLock(s *stage) {
	c := s.client(nil)
	afterBreak := func(step func(grant reply)) {
		locking := c.begin("lock", s.name, aBlock)
		grant := locking.granted()
		s.breakLock(grant)
		step(grant)
		grant.do("end")
		locking.next().raises("GrantLostError")
	}

	afterBreak(func(reply) {}) // the block ends before a renewal reveals the loss
	afterBreak(func(grant reply) {
		grant.do("lost")
		grant.try("check").raises("GrantLostError")
	})

	// Each write gets a new grant, because a library doesn't send it after a known loss.
	for verb, args := range map[string][]any{
		"set":     {s.dir, "x"},
		"create":  {s.dir + "/a", "x"},
		"delete":  {s.dir},
		"txn":     {[]dict{{"op": "delete", "path": s.dir}}},
		"push":    {s.name, "x"},
		"request": {"DELETE", "/v1/nodes" + s.dir},
	} {
		afterBreak(func(grant reply) { c.try(verb, append(args, named{"fence": grant})...).raises("GrantLostError") })
	}
	c.do("get", s.dir).is(dict{"data": "b:"})
}

// libraryFailedCheck gets stale_token for a check, which says nothing about the fence.
func libraryFailedCheck(s *stage) {
	c := s.client(nil)
	locking := c.begin("lock", s.name, aBlock)
	grant := locking.granted()

	ops := []dict{{"op": "set", "path": s.dir, "data": "x"}}
	stale := dict{"op": "holder", "dir": s.name, "token": fmt.Sprint(grant.number("token") - 1)}
	c.try("txn", ops, named{"fence": grant, "checks": []dict{stale}}).fails("stale_token").raises("CoordError")

	c.do("txn", ops, named{"fence": grant})
	grant.do("end")
	locking.next().expect("result")
}

// libraryInnerLock lets a leader fail with the error of a lock that it has lost.
func libraryInnerLock(s *stage) {
	c := s.client(nil)
	campaign := c.begin("elect", s.name, aBlock)
	term := campaign.granted()

	locking := c.begin("lock", s.name, aBlock)
	grant := locking.granted()
	s.breakLock(grant)
	grant.do("end", c.try("set", s.dir, "x", named{"fence": grant}).expect("error"))

	term.do("end", locking.next().expect("error"))
	campaign.granted()
}

// libraryCutOff withholds all responses from a leader, so only its own deadline can stop it.
func libraryCutOff(s *stage) {
	var cut atomic.Bool
	relay := s.startRelay(s.members[0], func(r *http.Response) bool {
		if cut.Load() {
			<-r.Request.Context().Done()
		}
		return true
	})
	campaign := s.client(named{"session_ttl": shortestTTL}, relay.only()).begin("elect", s.name, aBlock)
	term := campaign.granted()

	cut.Store(true)
	term.do("lost")
	term.try("check").raises("GrantLostError")
	term.do("end")

	cut.Store(false)
	campaign.granted()
}

func libraryElection(s *stage) {
	c := s.client(nil)
	c.do("leader", s.name).is(nil)
	ann := c.begin("elect", s.name, aBlock, named{"candidate": "ann", "value": "a&b é"})
	first := ann.granted()
	c.do("leader", s.name).is(dict{"candidate": "ann", "value": "a&b é", "token": first.number("token")})
	c.do("set", s.dir, "x", named{"fence": first})

	bob := c.begin("elect", s.name, aBlock, named{"candidate": "bob"})
	s.awaitList("/v1/elections"+s.dir, "candidates", 1)
	s.force("POST", "/v1/elections"+s.dir+"/transfer?to=bob")
	first.do("lost")
	first.do("end")

	second := bob.granted()
	c.do("leader", s.name).is(dict{"candidate": "bob", "value": "", "token": second.number("token")})
	c.try("set", s.dir, "x", named{"fence": first}).raises("GrantLostError")
	second.do("end")
	bob.next().expect("result")

	ann.granted().do("end", "the leader has failed")
	ann.next().expect("error").is(dict{"message": "the leader has failed"})
	s.await("nobody leads", func() bool { return c.do("leader", s.name).has(nil) })
}

// libraryErrorAfterLoss ends blocks as an HTTP client does that has its own error for an abort.
func libraryErrorAfterLoss(s *stage) {
	c, failure := s.client(nil), dict{"message": "the request was aborted"}
	locking, grant := s.hold(c, "lock", aBlock, nil)
	campaign, term := s.hold(c, "elect", aBlock, nil)
	bob := c.begin("elect", s.name, aBlock, named{"candidate": "bob"})
	s.awaitList("/v1/elections"+s.dir, "candidates", 1)

	s.breakLock(grant)
	s.force("POST", "/v1/elections"+s.dir+"/transfer?to=bob")
	for _, lost := range []reply{grant, term} {
		lost.do("lost")
		lost.do("end", failure["message"])
	}
	bob.granted().do("end")

	if s.language.name == "python" { // its signal causes no errors
		locking.next().expect("error").is(failure)
		campaign.next().expect("error").is(failure)
		return
	}
	locking.next().is(dict{"cause": failure}).raises("GrantLostError")
	campaign.granted()
	s.awaitWarning(c.driver, "the request was aborted")
}

func libraryServices(s *stage) {
	c, service := s.client(nil), "/v1/services"+s.dir
	c.do("instances", s.name).is([]dict{})

	tagged := named{"id": "b", "address": "127.0.0.1", "port": 81, "tags": []string{"x", "y"}, "meta": dict{"zone": "é"}}
	first := c.do("register", s.name, anInstance)
	c.do("register", s.name, tagged)
	c.do("instances", s.name).is([]named{anInstance, tagged})
	c.do("instances", s.name, named{"tags": []string{"x", "y"}}).is([]named{tagged})
	c.do("instances", s.name, named{"tags": []string{"x", "z"}}).is([]named{})

	s.force("DELETE", service+"/instances/a")
	s.awaitList(service, "instances", 2)

	successor := named{"id": "a", "address": "127.0.0.1", "port": 82}
	s.operate("PATCH", service+"/instances/b", `{"status":"critical"}`)
	waiting := c.begin("register", s.name, successor)
	s.await("only the passing instance is listed", func() bool { return c.do("instances", s.name).has([]named{anInstance}) })

	first.do("close")
	waiting.next().expect("result")
	c.do("instances", s.name).is([]named{successor})
}

func libraryConfig(s *stage) {
	c := s.client(nil)
	publish := func(color string) dict {
		values := dict{"color": color}
		c.do("request", "PUT", "/v1/config"+s.dir, named{"body": dict{"values": values}})
		return values
	}

	red := publish("red")
	following := c.begin("config", s.name, named{"on_change": aCallback})
	config := following.next().expect("result").is(dict{"values": red, "error": nil})

	green := publish("grün")
	following.next().expect("callback").is(green)
	config.do("show").is(dict{"values": green})

	c.do("delete", "/config"+s.dir, named{"recursive": true})
	s.await("the configuration has an error", func() bool { return !config.do("show").has(dict{"error": nil}) })
	config.do("show").is(dict{"values": green})

	blue := publish("blue")
	following.next().expect("callback").is(blue)
	config.do("show").is(dict{"values": blue, "error": nil})
	config.do("close")
}

func librarySlowCallback(s *stage) {
	following := s.client(nil).begin("config", s.name, named{"on_change": aBlock})
	config := following.next().expect("result")
	publish := func(n string) {
		s.write("PUT", "/v1/config"+s.dir, `{"values":{"n":"`+n+`"}}`)
		s.await("the values have "+n, func() bool { return config.do("show").has(dict{"values": dict{"n": n}}) })
	}

	publish("1")
	slow := following.granted().is(dict{"n": "1"})
	publish("2")
	publish("3")
	following.pending()

	slow.do("end", "the callback has failed")
	following.granted().is(dict{"n": "3"})
}

func libraryQueue(s *stage) {
	c, queue := s.client(nil), "/v1/queues"+s.dir
	s.operate("PUT", queue+"?max_items=1&max_attempts=1000&retry_delay=0s", "")
	id := c.do("push", s.name, allBytes()).Value
	c.try("push", s.name, "too many").fails("quota_exceeded")

	worker := c.begin("work", s.name, aBlock)
	failing := worker.granted().is(dict{"id": id, "data": allBytes()})
	failing.do("check")
	c.try("set", s.dir, "x", named{"fence": failing}).expect("error")
	failing.do("end", "the job has failed")

	returned := worker.granted().is(dict{"id": id})
	if returned.number("attempts") <= failing.number("attempts") {
		s.t.Errorf("after a failure, %v; want more attempts than %d", returned, failing.number("attempts"))
	}
	s.force("POST", fmt.Sprint(queue, "/items/", id, "/return?token=", returned.number("token")))
	returned.do("lost")
	returned.try("check").raises("GrantLostError")
	returned.do("end")

	deleted := worker.granted().is(dict{"id": id})
	s.force("DELETE", fmt.Sprint("/v1/nodes/queues", s.dir, "/items/", id))
	deleted.do("lost")
	deleted.do("end")

	c.do("push", s.name, "")
	worker.granted().is(dict{"data": "b:"}).do("end")
	s.awaitList(queue+"/items", "items", 0)
	s.awaitList(queue+"/failed", "items", 0)
}
