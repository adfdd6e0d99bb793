package e2e

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/lock"
)

// addressScene is a cluster for one fault, with all its clients.
type addressScene struct {
	*cluster // the victim is its first member, and the leader at the start
	fault    string
	cut      *atomic.Pointer[process]
	token    string
	operator *coord.Session // holds the locks that the clients wait for
	cells    []*addressCell
	rounds   int

	struck     time.Time
	starved    atomic.Bool
	complaints []string
}

// addressCell is a client process, and what it has to report.
type addressCell struct {
	*addressProcess
	*addressFront
	losesDNS bool
	lost     bool // its lock
	taken    *lock.Held
	due      []dueEvent
}

// dueEvent is an event that an activity must print, because the test has caused it.
type dueEvent struct {
	activity, event string
	from, caused    time.Time // before and after the test's request
}

func startScenes(t *testing.T, faults ...string) []*addressScene {
	scenes := make([]*addressScene, len(faults))
	var all sync.WaitGroup
	for i, fault := range faults {
		all.Go(func() { scenes[i] = startScene(t, fault) })
	}
	all.Wait()

	if t.Failed() {
		t.FailNow()
	}
	return scenes
}

func startScene(t *testing.T, fault string) *addressScene {
	// Slow ticks and one thread each save CPU time. The election timeout must be the default,
	// because it decides when a member that is cut off sends its clients away.
	env := []string{"COORD_TICK=100ms", "COORD_SEGMENT_SIZE=1MiB", "COORD_AUDIT=off", "COORD_ALLOW_HOST=*", "GOMAXPROCS=1"}
	s := &addressScene{cluster: &cluster{t: t, env: env}, fault: fault}
	if fault == "cut off" {
		s.cut = s.startLinked()
	} else {
		s.startMembers(t, 3)
	}

	victim := s.leader()
	s.members = append([]*process{victim}, s.others(victim)...)

	s.token = victim.admin(t, "accounts", "add", "ops")
	victim.admin(t, "rules", "set", "/", "ops=admin")
	s.send("PUT", "/v1/nodes/changes", "")

	client := orPanic(coord.New(coord.WithEndpoints(s.members[1].http, s.members[2].http), coord.WithToken(s.token)))
	t.Cleanup(func() { client.Close() })
	s.operator = orPanic(client.Session(t.Context(), coord.TTL(slowest)))
	return s
}

// send makes a request that may take effect twice.
func (s *addressScene) send(method, path, body string) {
	if _, _, err := s.members[2].insist(s.t.Context(), method, path, body, bearer(s.token)); err != nil {
		s.t.Errorf("%s: %v", s.fault, err)
	}
}

// addClients starts each program with each form of address. It starts only a few at once, because
// their first calls have the default timeout.
func (s *addressScene) addClients(dns *nameServer, losesDNS bool) {
	for _, form := range addressForms {
		first := len(s.cells)
		for _, p := range addressPrograms {
			s.cells = append(s.cells, s.startCell(p, dns, form, losesDNS))
		}

		for i := first; i < len(s.cells); i++ {
			begun := func() bool { return s.hasBegun(s.cells[i]) }
			if c := s.cells[i]; !happensWithin(slowest/4, begun) { // a busy machine can use up that timeout
				fmt.Printf("%s hasn't begun; starting it again:\n%s\n", s.describe(c), &c.log)
				c.kill()
				s.cells[i] = s.startCell(c.addressProgram, dns, form, losesDNS)
			}
			if c := s.cells[i]; !happensWithin(slowest, begun) {
				s.t.Fatalf("%s hasn't begun all activities:\n%s", s.describe(c), &c.log)
			}
		}
	}
}

func (s *addressScene) startCell(p addressProgram, dns *nameServer, form string, losesDNS bool) *addressCell {
	front := startFront(s.t, dns, form, s.members)
	name := fmt.Sprint("cell", front.port)
	c := &addressCell{addressFront: front, losesDNS: losesDNS}
	if p.does("wait") {
		c.taken = orPanic(lock.New(s.operator, name+"-taken").Lock(s.t.Context()))
	}
	if p.does("work") {
		s.send("POST", "/v1/queues/"+name+"/items", "item-0\n")
	}
	c.addressProcess = p.start(s.t, name, c.endpoints(), s.token)
	return c
}

func (s *addressScene) hasBegun(c *addressCell) bool {
	for activity, event := range map[string]string{"hold": "held", "work": "item-0", "call": "call", "ask": "ask"} {
		if c.does(activity) && !c.saw(event) {
			return false
		}
	}

	if c.does("wait") {
		info, err := lock.Inspect(s.t.Context(), s.operator, c.taken.Name())
		return err == nil && len(info.Waiters) > 0
	}
	return true
}

// awaitWatches changes a node until each watch has reported it.
func (s *addressScene) awaitWatches() {
	for _, c := range s.cells {
		reports := func() bool { return !c.does("watch") || c.saw("change-0") }
		change := func() bool {
			s.send("PUT", "/v1/nodes/changes/change-0", "")
			return happensWithin(time.Second, reports)
		}
		if !reports() && !happensWithin(slowest, change) {
			s.t.Fatalf("%s reports no change:\n%s", s.describe(c), &c.log)
		}
	}
}

// round gives each watch and each worker something to report, and expects another call.
func (s *addressScene) round() {
	s.rounds++
	from := time.Now()
	change, item := fmt.Sprint("change-", s.rounds), fmt.Sprint("item-", s.rounds)

	s.send("PUT", "/v1/nodes/changes/"+change, "")
	for _, c := range s.cells {
		c.expect("watch", change, from)
		c.expect("call", "call", from)
		c.expect("ask", "ask", from)
	}

	for _, c := range s.cells {
		if c.does("work") {
			s.send("POST", "/v1/queues/"+c.name+"/items", item+"\n")
			c.expect("work", item, from)
		}
	}
}

func (s *addressScene) releaseLocks() {
	for _, c := range s.cells {
		if c.does("wait") {
			from := time.Now()
			if err := c.taken.Unlock(s.t.Context()); err != nil {
				s.t.Errorf("%s: releasing %s: %v", s.fault, c.taken.Name(), err)
			}
			c.expect("wait", "granted", from)
		}
	}
}

func (c *addressCell) expect(activity, event string, from time.Time) {
	if c.does(activity) {
		c.due = append(c.due, dueEvent{activity, event, from, time.Now()})
	}
}

// delay returns how long an event took to come, or stalled.
func (c *addressCell) delay(e dueEvent) time.Duration {
	times := c.times(e.event)
	if i := slices.IndexFunc(times, e.from.Before); i >= 0 {
		return times[i].Sub(e.caused)
	}
	return stalled
}

// missing returns the first event that each activity still has to print.
func (c *addressCell) missing() []string {
	first := map[string]string{}
	for _, e := range slices.Backward(c.due) {
		if c.delay(e) == stalled {
			first[e.activity] = e.event
		}
	}
	return slices.Sorted(maps.Values(first))
}

// awaitEvents complains unless every activity resumes. The limit is far above all timeouts.
func (s *addressScene) awaitEvents() {
	behind := func(c *addressCell) bool { return len(c.missing()) > 0 && !c.saw("exit") }
	happensWithin(time.Minute, func() bool { return !slices.ContainsFunc(s.cells, behind) })

	for _, c := range s.cells {
		if events := c.missing(); len(events) > 0 {
			s.complain(c, fmt.Sprint("hasn't reported ", events))
		}
	}
}

func (s *addressScene) complain(c *addressCell, what string) {
	s.complaints = append(s.complaints, fmt.Sprintf("%s %s:\n%s", s.describe(c), what, tail(c.log.String(), 1500)))
}

func (s *addressScene) report() {
	for _, complaint := range s.complaints {
		s.t.Error(complaint)
	}
}

func (s *addressScene) describe(c *addressCell) string {
	return fmt.Sprintf("%s (%s; %s; %s; DNS %s)", c.client, c.activities, c.form, s.fault, c.dnsState())
}

func (c *addressCell) dnsState() string {
	if c.losesDNS {
		return "silent"
	}
	return "works"
}
