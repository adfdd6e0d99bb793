package e2e

import (
	"fmt"
	"path/filepath"
	"syscall"
)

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
	s.allow("/locks" + s.dir + "-free")
	s.settle()
	c := s.client(nil)
	locking, grant := s.hold(c, "lock", aBlock, nil)
	registration := c.do("register", s.name, anInstance)
	watch := c.do("watch", s.dir)
	c.do("create", s.dir+"/parent") // opens a lease for keys

	forked := dict{"code": "forked"}
	c.do("fork",
		[]any{c, "set", s.dir, "child"},
		[]any{c.do("Lock", s.name+"-free"), "enter"},
		[]any{grant, "check"},
		[]any{watch, "next"},
		[]any{registration, "close"},
		[]any{c, "close"},
	).is([]any{dict{"path": s.dir}, nil, forked, forked, nil, nil})

	watch.do("next").is(dict{"data": "b:child"})
	c.do("set", s.dir, "x", named{"fence": grant})
	c.do("instances", s.name).is([]named{anInstance})
	grant.do("end")
	locking.next().expect("result")
}

func libraryForkedConfig(s *stage) {
	c := s.client(nil)
	watch := c.do("watch", s.dir)
	child := c.begin("fork", []any{c, "set", s.dir, "forked"}, []any{c.do("config", s.name), "reach", dict{"a": "1"}})
	watch.do("next")

	s.write("PUT", "/v1/config"+s.dir, `{"values":{"a":"1"}}`)
	child.next().is([]any{dict{"path": s.dir}, nil})
}

// libraryForkedJob: if the child saw a plain loss, it would return, and the parent would
// acknowledge unfinished work.
func libraryForkedJob(s *stage) {
	c := s.client(named{"session_ttl": shortestTTL})
	_, item := s.hold(c, "work", aBlock, nil)

	child := c.do("fork", []any{item, "lost"})
	if item.try("check").Kind == "result" { // a slow machine can cause a real loss
		child.is([]dict{{"code": "forked"}})
	}
}

// libraryExit ends a program that hasn't closed its client, and whose blocks don't end. Their
// daemon threads can work until the process has ended, so only the item and the instance go.
func libraryExit(s *stage) {
	s.repeat("an exit releases within its limit", func(s *stage) bool {
		c := s.client(named{"grace": 0.1})
		c.do("register", s.name, anInstance)
		for verb, options := range map[string]named{"lock": nil, "elect": nil, "once": nil, "work": draining} {
			s.hold(c, verb, aBlock, options)
		}

		c.driver.expectExit()
		for _, verb := range []string{"lock", "elect", "once"} {
			s.expectHeld(verb, true)
		}
		if s.held("work") {
			return false
		}

		next := s.client(nil)
		s.expectUntried(next.driver)
		return next.do("instances", s.name).has([]dict{})
	})
}

// libraryJobExit shows that only an orderly stop keeps the attempt. Otherwise an item could end one
// worker after the other for ever.
func libraryJobExit(s *stage) {
	c := s.client(nil)
	s.operate("PUT", "/v1/queues"+s.dir+"?retry_delay=0s", "")
	worker, item := s.hold(c, "work", aBlock, nil)

	for _, exit := range []struct {
		failure any
		class   string
		cost    int64
	}{
		{0, "SystemExit", 1},
		{"KeyboardInterrupt", "KeyboardInterrupt", 0},
		{1, "SystemExit", 1},
		{"BaseException", "BaseException", 1},
	} {
		item.do("end", exit.failure)
		worker.next().raises(exit.class)

		worker = c.begin("work", s.name, aBlock)
		item = worker.granted().is(dict{"attempts": item.number("attempts") + exit.cost})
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
