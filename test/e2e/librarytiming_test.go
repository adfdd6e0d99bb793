package e2e

// These scenarios compare a library's calls with each other. A slow machine can spoil a comparison,
// so each is repeated until it holds. With the fault, it never does.

import (
	"net/http"
	"sync/atomic"
	"time"
)

// libraryTimeLimits shows that no call adds one timeout to another: all end before a single request
// whose timeout is less than twice theirs.
func libraryTimeLimits(s *stage) {
	s.repeat("all calls end within one timeout", func(s *stage) bool {
		d := s.client(nil).driver
		connect := func(timeout float64) (reply, *relay) {
			relay := s.startRelay(s.members[0], passAll)
			c := d.client(named{"endpoints": []string{relay.url}, "timeout": timeout, "grace": 0})
			s.await("the client reaches a member", func() bool { return c.try("get", s.dir).Kind == "result" })
			return c, relay
		}

		refused, refusing := connect(4)
		ignored, frozen := connect(4)
		closed, alsoFrozen := connect(4)
		patient, slow := connect(6.8)
		locking, grant := s.hold(ignored, "lock", aBlock, nil)
		s.hold(closed, "elect", aBlock, nil)
		s.hold(closed, "work", aBlock, nil)

		refusing.refuse(refuseAll)
		alsoFrozen.refuse(ignoreAll)
		slow.refuse(ignoreAll)
		frozen.refuse(func(r *http.Request) int {
			if r.URL.Path == "/v1/leases" { // so a failed call has a lease to close
				return 0
			}
			return ignoreAll(r)
		})

		grant.do("end")
		calls := map[*driverCall]string{locking: "result", closed.begin("close"): "result"}
		for _, c := range []reply{refused, ignored} {
			calls[c.begin("once", s.name, aBlock, hourly)] = "error"
			for wait := range 3 {
				calls[c.begin("lock", s.name, aBlock, named{"wait": wait})] = "error"
			}
		}
		for range 70 { // more than have a turn
			calls[refused.begin("get", s.dir)] = "error"
		}

		longer := patient.begin("get", s.dir)
		for call, kind := range calls {
			call.next().expect(kind)
			if len(longer.replies) > 0 {
				s.t.Logf("%s ends after the request with the longer timeout", call.text)
				return false
			}
		}
		return true
	})
}

// libraryRenewalTurns gives each request a slow handshake, and keeps many waiters in line for one.
func libraryRenewalTurns(s *stage) {
	const waiters = 80
	var handshakes, atLastRenewal, inARow atomic.Int64
	c, relay := s.relayed(func(r *http.Response) bool {
		r.Header.Set("Connection", "close")
		if isRenewal(r.Request) {
			now := handshakes.Load()
			if before := atLastRenewal.Swap(now); before > 8 && now-before < waiters/2 {
				inARow.Add(1)
			} else {
				inARow.Store(0)
			}
		}
		return true
	})
	s.hold(c, "elect", aBlock, nil)

	relay.onHandshake.Store(new(func() {
		handshakes.Add(1)
		<-time.After(500 * time.Millisecond)
	}))
	relay.refuse(func(r *http.Request) int {
		if !isRenewal(r) {
			panic(http.ErrAbortHandler)
		}
		return 0
	})
	for range waiters {
		c.begin("lock", s.name, aBlock)
	}
	s.await("three renewals in a row overtake most waiters", func() bool { return inARow.Load() >= 3 })
}

// libraryRenewalPace delays the responses to one grant's renewals by their interval. If the next
// were due an interval after the response, that grant would get half as many.
func libraryRenewalPace(s *stage) {
	var prompt, delayed atomic.Int64
	c, _ := s.relayed(func(r *http.Response) bool {
		if r.Request.URL.Path == "/v1/locks"+s.dir+"/renew" {
			delayed.Add(1)
			<-time.After(time.Second)
		} else if isRenewal(r.Request) {
			prompt.Add(1)
		}
		return true
	})
	s.hold(c, "lock", aBlock, nil)
	s.hold(c, "elect", aBlock, nil)

	s.await("both grants are renewed equally often", func() bool {
		prompt.Store(0)
		delayed.Store(0)
		s.await("the lock is renewed four times", func() bool { return delayed.Load() >= 4 })
		return prompt.Load() <= 4
	})
}
