package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

func librarySettings(s *stage) {
	account, certificate := dict{"principal": "user:" + s.name}, dict{"principal": "x509:CN=ops"}
	files := filepath.Join(s.certs, "ops")
	whoami := func(options named, env ...string) reply {
		return s.client(options, env...).try("request", "GET", "/v1/whoami")
	}

	whoami(nil, "COORD_TOKEN=", "COORD_CACERT=", "COORD_TLS_DIR="+files, "COORD_ENDPOINTS="+s.desk.http).is(certificate)
	whoami(nil, "COORD_TOKEN=", "COORD_CERT="+files+"/tls.crt", "COORD_CERT_KEY="+files+"/tls.key").is(certificate)

	otherCA := "COORD_CACERT=" + filepath.Join(newCA(s.t), "ca.crt")
	whoami(named{"timeout": 1}, otherCA).fails("unreachable")

	options := named{"endpoints": urlsOf(s.desk), "token": s.token, "ca": s.caFile()}
	whoami(options, otherCA, "COORD_TOKEN=wrong", "COORD_ENDPOINTS="+testenv.FreeAddr(s.t)).is(account)
}

func libraryTokenFile(s *stage) {
	file := filepath.Join(s.t.TempDir(), "token")
	s.save(file, s.token+"\n")
	c := s.client(nil, "COORD_TOKEN=", "COORD_TOKEN_FILE="+file)
	locking := c.begin("lock", s.name, aBlock)
	grant := locking.granted()

	// No other token cures a wrong secret, so the client doesn't wait for one.
	lease := c.do("request", "POST", "/v1/leases", named{"body": "{}"}).text("id")
	secret := dict{"coord-session-secret": "wrong"}
	c.try("request", "DELETE", "/v1/leases/"+lease, named{"headers": secret}).fails("unauthenticated")
	if warnings := c.driver.log.String(); strings.Contains(warnings, "waiting for a new one") {
		s.t.Errorf("after a wrong secret, the client warns %q; want no wait", warnings)
	}

	s.save(file, "") // as while a program rewrites it
	c.do("get", s.dir)

	second := s.desk.admin(s.t, "accounts", "token", "add", s.name)
	s.settle()
	s.save(file, second)
	s.force("DELETE", "/v1/accounts/"+s.name+"/tokens/first")
	s.settle()

	c.do("set", s.dir, "x", named{"fence": grant})
	grant.do("end")
	locking.next().expect("result")
	c.driver.client(named{"token": s.token}).try("get", s.dir).fails("unauthenticated")
}

func libraryUnreachable(s *stage) {
	nobody := "https://" + testenv.FreeAddr(s.t)
	c := s.client(named{"endpoints": []string{nobody}, "timeout": 0.2})
	for verb, args := range everyCall(s.name) {
		c.try(verb, args...).fails("unreachable").raises("CoordError")
	}

	c.driver.client(named{"endpoints": append([]string{nobody}, urlsOf(s.desk)...)}).do("set", s.dir, "x")
}

func libraryConnections(s *stage) {
	c, relay := s.relayed(passAll)

	// A slow machine makes the client give up requests, and each costs a connection.
	s.await("15 calls need no new connection", func() bool {
		before := relay.connections.Load()
		for range 5 {
			c.do("set", s.dir, "x")
			c.do("get", s.dir)
			c.do("get", s.dir+"/missing")
		}
		return relay.connections.Load() == before
	})
}

// libraryHandshakes stalls the handshakes of a burst of locks. It counts only for a second, because
// after two a client gives up a handshake, and begins another.
func libraryHandshakes(s *stage) {
	s.await("a burst has several handshakes at once", func() bool {
		c, relay := s.relayed(passAll)
		var stalled atomic.Int64
		end := time.Now().Add(time.Second)
		relay.onHandshake.Store(new(func() {
			if left := time.Until(end); left > 0 {
				stalled.Add(1)
				<-time.After(left)
			}
		}))

		var calls []*driverCall
		for range 24 {
			calls = append(calls, c.begin("lock", s.name, aCallback))
		}
		for _, call := range calls {
			call.next().expect("callback")
			call.next().expect("result")
		}

		if n := stalled.Load(); n > 8 {
			s.t.Errorf("%d locks have %d handshakes in progress; want at most 8", len(calls), n)
		}
		return stalled.Load() > 1
	})
}

// libraryLostResponses loses the first successful response to each kind of request.
func libraryLostResponses(s *stage) {
	ids := regexp.MustCompile(`/s-[0-9a-f]+`)
	var seen sync.Map
	c, _ := s.relayed(func(r *http.Response) bool {
		if r.StatusCode >= 300 {
			return true
		}
		_, again := seen.LoadOrStore(r.Request.Method+ids.ReplaceAllString(r.Request.URL.Path, ""), true)
		return again
	})

	node := c.do("create", s.dir+"/a", "x")
	seen.Clear()
	c.do("set", s.dir+"/a", "y", named{"if_match": node.text("etag")})
	seen.Clear()
	c.do("delete", s.dir+"/a").is(true)
	seen.Clear()
	c.do("create", s.dir+"/a/n-", "x", named{"sequence": true, "parents": true})
	seen.Clear()
	c.do("txn", []dict{{"op": "create", "path": s.dir + "/a/n-", "sequence": true}})
	c.do("children", s.dir+"/a").is([]string{"n-0000000000", "n-0000000001"})
	c.do("request", "POST", "/v1/counters"+s.dir, named{"query": dict{"add": 1}}).is(dict{"value": 1})

	for _, verb := range []string{"lock", "elect"} {
		seen.Clear()
		call := c.begin(verb, s.name, aBlock)
		call.granted().do("end")
		call.next().expect("result")
	}
	s.awaitList("/v1/locks"+s.dir, "holders", 0)

	c.do("register", s.name, anInstance).do("close")
	s.awaitList("/v1/services"+s.dir, "instances", 0)

	id := c.do("push", s.name, "x")
	c.do("request", "GET", "/v1/queues"+s.dir).is(dict{"length": 1})
	c.begin("work", s.name, aBlock).granted().is(dict{"id": id.Value}).do("end")
	s.awaitList("/v1/queues"+s.dir+"/items", "items", 0)
}

func libraryUnknownOutcome(s *stage) {
	var done sync.Map
	var unkeyed atomic.Int64
	patient, _ := s.relayed(func(r *http.Response) bool {
		switch path := r.Request.URL.Path; {
		case strings.HasPrefix(path, "/v1/leases"), path == "/v1/cluster":
			return true
		case r.StatusCode >= 300:
		case strings.HasPrefix(path, "/v1/queues/"):
			unkeyed.Add(1)
		default:
			done.Store(path, true)
		}
		return false
	})

	// On a slow machine, the time may be over before the write is sent.
	timeout := 0
	s.await("a write takes effect without a response", func() bool {
		timeout++
		path := fmt.Sprint(s.dir, "/", timeout)
		r := patient.driver.client(named{"timeout": timeout}).try("set", path, "x").expect("error")
		_, written := done.Load("/v1/nodes" + path)
		if written {
			r.fails("outcome_unknown").raises("OutcomeUnknownError")
		}
		return written
	})
	patient.driver.client(named{"timeout": 0.5}).try("get", s.dir).raises("CoordError")

	patient.try("request", "PUT", "/v1/queues"+s.dir, named{"query": dict{"max_items": 5}}).raises("OutcomeUnknownError")
	if n := unkeyed.Load(); n > 1 {
		s.t.Errorf("a write without a key was done %d times; want no repetition", n)
	}
}

// libraryKeys shows that idempotency keys belong to a lease, so they don't pile up for an hour.
func libraryKeys(s *stage) {
	var lease atomic.Value
	var ending atomic.Bool
	c, _ := s.relayed(func(r *http.Response) bool {
		if r.StatusCode >= 300 || !strings.HasPrefix(r.Request.URL.Path, "/v1/counters/") {
			return true
		}
		lease.Store(r.Request.Header.Get("Coord-Session"))
		if ending.Load() {
			s.force("DELETE", fmt.Sprint("/v1/sessions/", lease.Load()))
			return false
		}
		return true
	})
	add := func() reply { return c.try("request", "POST", "/v1/counters"+s.dir, named{"query": dict{"add": 1}}) }

	add().is(dict{"value": 1})
	if lease.Load() == "" {
		s.t.Fatal("a write has no Coord-Session; want its key in a lease")
	}

	// The key ends with the lease, so a repetition in a new lease would add twice.
	ending.Store(true)
	add().raises("OutcomeUnknownError")
	ending.Store(false)
	c.do("request", "GET", "/v1/counters"+s.dir).is(dict{"value": 2})

	// No attempt is in doubt now, unless a slow machine makes one time out.
	s.await("a write replaces a lease that has ended", func() bool {
		add()
		s.force("DELETE", fmt.Sprint("/v1/sessions/", lease.Load()))
		r := add()
		if r.Kind != "result" {
			r.raises("OutcomeUnknownError")
		}
		return r.Kind == "result"
	})

	c.do("close")
	s.awaitLeaseEnd(lease.Load())
}

// libraryKeysReplaced only reports a short ttl, so the old lease can't end by expiry.
func libraryKeysReplaced(s *stage) {
	write := s.keyedWriter("/v1/leases", "ttl", "2s")
	first := write()
	s.await("a write has another lease", func() bool {
		lease := write()
		return lease != "" && lease != first
	})
	s.awaitLeaseEnd(first)
}

// keyedWriter starts a client for which a field of a route's responses is replaced. The function
// makes a write, and returns the lease of its key.
func (s *stage) keyedWriter(path, field string, value any) func() string {
	var last atomic.Pointer[http.Request]
	c, _ := s.relayed(func(r *http.Response) bool {
		if r.Request.Method == "PUT" {
			last.Store(r.Request)
		}
		return replaceField(r, path, field, value)
	})

	return func() string {
		c.do("set", s.dir, "x")
		header := last.Load().Header
		if header.Get("Idempotency-Key") == "" {
			s.t.Error("a write has no Idempotency-Key; want one")
		}
		return header.Get("Coord-Session")
	}
}
