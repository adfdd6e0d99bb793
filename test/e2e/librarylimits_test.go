package e2e

import (
	"fmt"
	"strings"
)

// setLimits changes the limits of the stage's account.
func (s *stage) setLimits(flags ...string) {
	s.desk.admin(s.t, append([]string{"accounts", "set", s.name}, flags...)...)
	s.settle()
}

// libraryAtSessions lets a job take the account's only session, so that its lock can get none.
func libraryAtSessions(s *stage) {
	c := s.client(nil)
	s.write("POST", "/v1/queues"+s.dir+"/items", "x")
	c.begin("work", s.name, aBlock).granted()
	s.setLimits("--sessions=1")

	hasty := c.driver.client(named{"timeout": 1})
	s.write("POST", "/v1/queues"+s.dir+"/items", "y")
	waiters := []*driverCall{
		hasty.begin("work", s.name, aBlock),
		hasty.begin("elect", s.name, aBlock),
		hasty.begin("lock", s.name, aBlock, named{"wait": forever}),
	}

	var locks []*driverCall
	for _, options := range []named{nil, {"shared": true}, {"limit": 2}} {
		locks = append(locks, hasty.begin("lock", s.name, aBlock, options))
	}
	for _, lock := range locks {
		s.expectLimit(lock.next(), "--sessions")
	}

	s.setLimits("--sessions=0")
	for _, waiter := range waiters {
		waiter.granted()
	}
}

// libraryAtConnections lets a waiter take the only request that may wait.
func libraryAtConnections(s *stage) {
	s.allow("/locks" + s.dir + "-inner")
	c, _ := s.relayed(passAll) // the limit applies at each member
	outer, grant := s.hold(c, "lock", aBlock, nil)
	waiter := c.begin("lock", s.name, aBlock)
	s.awaitList("/v1/locks"+s.dir, "waiters", 1)
	s.setLimits("--connections=1")

	hasty := c.driver.client(named{"timeout": 1})
	s.expectLimit(hasty.try("lock", s.name+"-inner", aBlock), "--connections")

	grant.do("end")
	outer.next().expect("result")
	waiter.granted()
}

func (s *stage) expectLimit(r reply, flag string) {
	s.t.Helper()
	r.fails("rate_limited")
	if !strings.Contains(fmt.Sprint(r.Value), flag) {
		s.t.Errorf("%v; want an error that names %s", r, flag)
	}
}

// libraryExitAfterWrite ends a program that hasn't closed its client. The lease of its keys would
// outlast the test.
func libraryExitAfterWrite(s *stage) {
	s.repeat("an exit closes the lease of the writes within its limit", func(s *stage) bool {
		c := s.client(nil)
		c.do("set", s.dir, "x")
		hasLease := func() bool {
			leases := fmt.Sprint(s.operate("GET", "/v1/sessions", ""))
			return strings.Contains(leases, "name:"+c.driver.processName()+" ")
		}
		if !hasLease() {
			s.t.Fatal("a write has opened no lease; want one for its key")
		}

		c.driver.expectExit()
		return !hasLease()
	})
}
