package e2e

import (
	"fmt"
	"path/filepath"
	"syscall"
)

// libraryClose closes a client that holds and waits for everything, and whose blocks don't end.
func libraryClose(s *stage) {
	c := s.client(nil)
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
	s.awaitList("/v1/locks"+s.dir, "waiters", 1)
	s.awaitList("/v1/elections"+s.dir, "candidates", 1)

	c.do("close")
	next := c.driver.client(nil)
	next.do("register", s.name, anInstance)
	for verb, grant := range grants {
		grant.do("lost")
		successor := next.begin(verb, s.name, aBlock).granted()
		if verb == "work" {
			successor.is(dict{"attempts": grant.number("attempts")})
		}
		grant.do("end")
	}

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

// libraryConcurrent uses one client from many threads or tasks. Each must get its own response.
func libraryConcurrent(s *stage) {
	c := s.client(nil)
	for _, verb := range []string{"create", "get"} {
		calls := map[string]*driverCall{}
		for i := range 32 {
			path := fmt.Sprint(s.dir, "/", i)
			if verb == "create" {
				calls[path] = c.begin(verb, path, path)
			} else {
				calls[path] = c.begin(verb, path)
			}
		}

		for path, call := range calls {
			call.next().is(dict{"path": path, "data": "b:" + path})
		}
	}
}

// libraryFork lets a child use and close its parent's client, which must not harm the parent.
func libraryFork(s *stage) {
	c := s.client(nil)
	locking := c.begin("lock", s.name, aBlock)
	grant := locking.granted()

	c.do("fork", grant, s.dir).is([]dict{{"code": "forked"}, {"code": "forked"}, {"path": s.dir}})

	c.do("set", s.dir, "x", named{"fence": grant})
	grant.do("end")
	locking.next().expect("result")
}

// libraryJobExit shows that an item can't end one worker after the other for ever.
func libraryJobExit(s *stage) {
	c := s.client(nil)
	s.operate("PUT", "/v1/queues"+s.dir+"?max_attempts=1000&retry_delay=0s", "")
	c.do("push", s.name, "x")

	worker := c.begin("work", s.name, aBlock)
	first := worker.granted()
	first.do("end", 1)
	worker.next().raises("SystemExit")

	second := c.begin("work", s.name, aBlock).granted()
	if second.number("attempts") <= first.number("attempts") {
		s.t.Errorf("after sys.exit(1), %v; want more attempts than %d", second, first.number("attempts"))
	}
}

// libraryBlockedLoop checks a grant before any timer can run. TestLanguagesTogether has SIGSTOP.
func libraryBlockedLoop(s *stage) {
	fifo := filepath.Join(s.t.TempDir(), "fifo")
	if err := syscall.Mkfifo(fifo, 0o600); err != nil {
		s.t.Fatal(err)
	}
	locking := s.client(named{"session_ttl": shortestTTL}).begin("lock", s.name, aBlock)
	grant := locking.granted()

	checked := grant.begin("stall", fifo)
	s.awaitList("/v1/locks"+s.dir, "holders", 0)
	s.save(fifo, "")
	checked.next().raises("GrantLostError")

	grant.do("end")
	locking.next().raises("GrantLostError")
}

// libraryAbort ends each kind of wait with the option signal. The client stays usable.
func libraryAbort(s *stage) {
	c := s.client(nil)
	held := c.begin("lock", s.name, aBlock).granted()
	c.begin("elect", s.name, aBlock).granted()

	controller := c.do("AbortController")
	signal := named{"signal": controller}
	locking := c.begin("lock", s.name, aBlock, signal)
	loops := []*driverCall{
		c.begin("elect", s.name, aBlock, signal),
		c.begin("work", s.name, aBlock, signal),
		c.do("watch", s.dir, signal).begin("next"),
	}
	s.awaitList("/v1/locks"+s.dir, "waiters", 1)
	s.awaitList("/v1/elections"+s.dir, "candidates", 1)

	controller.do("abort")
	locking.next().raises("AbortError")
	for _, call := range loops {
		call.next().expect("result")
	}
	s.awaitList("/v1/locks"+s.dir, "waiters", 0)
	s.awaitList("/v1/elections"+s.dir, "candidates", 0)
	c.do("set", s.dir, "x", named{"fence": held})
}
