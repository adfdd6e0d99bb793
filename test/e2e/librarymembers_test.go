package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"syscall"
)

func libraryIdle(s *stage) {
	var polls atomic.Int64
	c, _ := s.relayed(func(r *http.Response) bool {
		if strings.HasSuffix(r.Request.URL.Path, "/receive") && r.StatusCode == http.StatusNoContent {
			polls.Add(1)
		}
		return true
	})
	worker := c.begin("work", s.name, aBlock)

	// The start writes, and so may a timeout on a slow machine. One quiet round is the proof.
	var last any
	s.await("nothing is written from one empty poll to the next", func() bool {
		seen := polls.Load()
		s.await("a poll ends", func() bool { return polls.Load() > seen })
		before := last
		last = s.operate("GET", "/v1/cluster", "")["zxid"]
		return last == before
	})

	c.do("push", s.name, "x")
	worker.granted()
}

// libraryNoMoreLeases lowers the cluster's limit before the client has a lease for its keys.
func libraryNoMoreLeases(s *stage) {
	c, items := s.client(nil), "/v1/queues"+s.dir+"/items"
	s.write("POST", items, "x")
	item := c.begin("work", s.name, aBlock).granted()

	s.operate("PUT", "/v1/cluster/limits", `{"sessions":1}`)
	defer s.operate("PUT", "/v1/cluster/limits", `{"sessions":1000000}`)
	c.try("lock", s.name, aBlock, named{"wait": 0}).fails("quota_exceeded")

	item.do("end")
	c.do("set", s.dir, "x")
	s.awaitList(items, "items", 0)
}

// libraryFrozenMember freezes the member at which clients hold and wait. Each has its own client,
// so none profits from another's change of members.
func libraryFrozenMember(s *stage) {
	d := s.client(nil).driver
	s.write("PUT", "/v1/config"+s.dir, `{"values":{"a":"1"}}`)
	following := d.client(nil).begin("config", s.name, named{"on_change": aCallback})
	following.next().expect("result")
	watch := d.client(nil).do("watch", s.dir, named{"recursive": true})
	worker := d.client(nil).begin("work", s.name, aBlock)
	grant := d.client(nil).begin("lock", s.name, aBlock).granted()
	waiter := d.client(nil).begin("lock", s.name, aBlock)
	s.awaitList("/v1/locks"+s.dir, "waiters", 1)

	frozen := s.members[0].cmd.Process
	frozen.Signal(syscall.SIGSTOP)
	defer frozen.Signal(syscall.SIGCONT)

	d.client(nil).do("push", s.name, "x")
	s.breakLock(grant)
	s.write("PUT", "/v1/config"+s.dir, `{"values":{"a":"2"}}`)
	created := s.createThree("frozen")

	grant.do("lost")
	waiter.granted()
	worker.granted()
	following.next().is(dict{"a": "2"})
	expectCreated(watch, created)
}

// libraryRestarts stops each member, and then kills all at once. That costs no event and no grant.
func libraryRestarts(s *stage) {
	c := s.client(nil)
	watch := c.do("watch", s.dir, named{"recursive": true})
	c.do("register", s.name, anInstance)
	locking := c.begin("lock", s.name, aBlock)
	grant := locking.granted()
	waiter := c.begin("lock", s.name, aBlock)
	worker := c.begin("work", s.name, aBlock)

	for i, p := range s.members {
		s.desk = s.members[(i+1)%len(s.members)]
		created := s.createThree("before-" + p.name)
		p.terminate()
		expectCreated(watch, append(created, s.createThree("without-"+p.name)...))

		id := c.do("push", s.name, "x", named{"fence": grant})
		worker.granted().is(dict{"id": id.Value}).do("end")
		s.awaitList("/v1/queues"+s.dir+"/items", "items", 0)
		s.start(p)
		s.waitReady(p)
	}

	for _, p := range s.members {
		p.kill()
	}
	pushing := c.begin("push", s.name, "x")
	for _, p := range s.members {
		s.start(p)
	}
	expectCreated(watch, s.createThree("after-outage"))
	worker.granted().is(dict{"id": pushing.next().expect("result").Value})
	c.do("instances", s.name).is([]named{anInstance})

	grant.do("end")
	locking.next().expect("result")
	waiter.granted()
}

// createThree creates nodes whose events have one zxid, and returns their paths.
func (s *stage) createThree(prefix string) (paths []string) {
	var ops []dict
	for i := range 3 {
		paths = append(paths, fmt.Sprint(s.dir, "/", prefix, "-", i))
		ops = append(ops, dict{"op": "create", "path": paths[i]})
	}
	s.write("POST", "/v1/txn", string(orPanic(json.Marshal(dict{"ops": ops}))))
	return paths
}

func expectCreated(watch reply, paths []string) {
	watch.driver.t.Helper()
	for _, path := range paths {
		watch.do("next").is(dict{"type": "created", "path": path})
	}
}
