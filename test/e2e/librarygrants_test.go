package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
)

// blockVerbs are the calls that run a block under a grant.
var blockVerbs = []string{"lock", "elect", "work", "once"}

// forever is a time, in seconds, that outlasts the test.
const forever = 3600

var hourly = named{"every": forever}

// hold makes one of these calls, and waits for its block. It pushes an item for a worker.
func (s *stage) hold(c reply, verb string, function string, options named) (*driverCall, reply) {
	s.t.Helper()
	args := []any{s.name, function, options}
	switch verb {
	case "work":
		s.push("x")
	case "once":
		args = append(args, hourly)
	}

	call := c.begin(verb, args...)
	return call, call.granted()
}

func (s *stage) push(data string) { s.write("POST", "/v1/queues"+s.dir+"/items", data) }

// read returns the current state of the stage's recipe of this kind.
func (s *stage) read(kind string) reply {
	s.t.Helper()
	s.settle()
	path := "/v1/" + kind + s.dir
	return reply{driver: &driver{t: s.t}, to: "GET " + path, Value: s.operate("GET", path, "")}
}

// held reports whether the cluster has a holder for one of blockVerbs.
func (s *stage) held(verb string) bool {
	s.t.Helper()
	switch verb {
	case "lock":
		return s.read("locks").has(dict{"holders": []dict{{}}})
	case "elect":
		return s.read("elections").has(dict{"leader": dict{}})
	case "work":
		return s.read("queues").number("received") > 0
	}
	return s.read("once").text("state") == "running"
}

func (s *stage) expectHeld(verb string, want bool) {
	s.t.Helper()
	if got := s.held(verb); got != want {
		s.t.Fatalf("the grant of %s is held: %t; want %t", verb, got, want)
	}
}

// expectUntried checks that the next item has lost no attempt.
func (s *stage) expectUntried(d *driver) {
	s.t.Helper()
	d.client(named{"endpoints": urlsOf(s.desk)}).begin("work", s.name, aBlock).granted().is(dict{"attempts": 1})
}

// renewals counts the successful renewals of each lease that pass a relay.
type renewals struct {
	mu     sync.Mutex
	counts map[string]int
}

func isRenewal(r *http.Request) bool {
	return strings.HasSuffix(r.URL.Path, "/renew") || strings.HasSuffix(r.URL.Path, "/keepalive")
}

func (n *renewals) pass(r *http.Response) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.counts != nil && isRenewal(r.Request) && r.StatusCode < 300 {
		n.counts[r.Request.Header.Get("Coord-Session")]++
	}
	return true
}

// awaitRenewals waits for two renewals of each lease, because one may already be on its way.
func (s *stage) awaitRenewals(n *renewals, leases int) {
	s.t.Helper()
	n.mu.Lock()
	n.counts = map[string]int{}
	n.mu.Unlock()

	s.await(fmt.Sprint(leases, " leases are renewed"), func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()

		renewed := 0
		for _, count := range n.counts {
			if count >= 2 {
				renewed++
			}
		}
		return renewed >= leases
	})
}

// insistOn is like hold, for a client whose timeout may be too short for a slow machine.
func (s *stage) insistOn(c reply, verb string, options named) (call *driverCall, grant reply) {
	s.t.Helper()
	s.await(verb+" enters its block", func() bool {
		call = c.begin(verb, s.name, aBlock, options)
		grant = call.next()
		return grant.Kind == "block"
	})
	return call, grant
}
