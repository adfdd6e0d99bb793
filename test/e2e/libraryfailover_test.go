package e2e

import (
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
)

func libraryLateToken(s *stage) {
	file := filepath.Join(s.t.TempDir(), "token")
	s.save(file, s.token)
	c := s.client(nil, "COORD_TOKEN=", "COORD_TOKEN_FILE="+file)
	locking := c.begin("lock", s.name, aBlock)
	grant := locking.granted()

	second := s.desk.admin(s.t, "accounts", "token", "add", s.name)
	s.force("DELETE", "/v1/accounts/"+s.name+"/tokens/first")
	s.settle()

	// Calls give up in the end, but the grant waits for as long as it is valid.
	c.try("get", s.dir).fails("unauthenticated")
	s.awaitWarning(c.driver, "waiting for a new one in "+file)
	s.save(file, second)
	c.do("set", s.dir, "x", named{"fence": grant})
	grant.do("end")
	locking.next().expect("result")
}

// libraryProxyPages: a proxy without a healthy member may have no route at all.
func libraryProxyPages(s *stage) {
	c, relay := s.relayed(passAll)
	var pages atomic.Int64
	noRoute := func(*http.Request) int {
		return []int{404, 405, 302, 200}[pages.Add(1)%4]
	}

	relay.refuse(noRoute)
	c.try("get", s.dir).fails("unreachable") // at the start, the address is wrong
	relay.reopen()

	watch := c.do("watch", s.dir, named{"recursive": true})
	term := c.begin("elect", s.name, aBlock).granted()
	relay.refuse(noRoute)
	worker, event := c.begin("work", s.name, aBlock), watch.begin("next")
	s.await("the client keeps trying", func() bool { return pages.Load() > 24 })
	relay.reopen()

	c.do("set", s.dir+"/a", "x", named{"fence": term})
	event.next().is(dict{"path": s.dir + "/a"})
	c.do("push", s.name, "x")
	worker.granted()

	// The page may stand for a lost response, so a write without a key isn't repeated.
	relay.refuse(func(*http.Request) int { return http.StatusNotFound })
	c.try("request", "POST", "/v1/queues"+s.dir+"/receive").raises("OutcomeUnknownError")
	relay.reopen()
}

// libraryUselessProbes has proxies behind which a probe says nothing about the next request.
func libraryUselessProbes(s *stage) {
	for _, ignores := range []func(n int64, path string) bool{
		func(n int64, path string) bool { return n == 1 || path == "/livez" },
		func(n int64, _ string) bool { return n%2 == 1 }, // two members in turn, one of them frozen
	} {
		c, relay := s.relayed(passAll)
		var requests atomic.Int64
		relay.refuse(func(r *http.Request) int {
			if ignores(requests.Add(1), r.URL.Path) {
				return ignoreAll(r)
			}
			return 0
		})

		c.do("get", s.dir)
	}
}

// libraryStaleMember has members that refuse without closing the connection, as they do behind a
// proxy.
func libraryStaleMember(s *stage) {
	var stale sync.Map // by the client's address
	var cutOff, noQuorum atomic.Bool
	var refusals atomic.Int64
	c, relay := s.relayed(func(r *http.Response) bool {
		if !cutOff.Load() {
			stale.Store(r.Request.RemoteAddr, true)
		} else if _, ok := stale.Load(r.Request.RemoteAddr); ok || noQuorum.Load() {
			refusals.Add(1)
			r.Body.Close()
			r.StatusCode = http.StatusServiceUnavailable
			r.Header = http.Header{"Content-Type": {"application/problem+json"}}
			r.Body = io.NopCloser(strings.NewReader(`{"code":"no_quorum","outcome":"refused"}`))
		}
		return true
	})

	c.do("get", s.dir)
	cutOff.Store(true)
	c.do("get", s.dir)

	noQuorum.Store(true)
	call := c.begin("get", s.dir)
	s.await("the client stops dialing for each retry", func() bool {
		return refusals.Load() > relay.connections.Load()+2
	})
	noQuorum.Store(false)
	call.next().expect("result")
}
