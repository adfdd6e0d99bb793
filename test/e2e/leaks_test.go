package e2e

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

var withoutLimit = flag.String("without-limit", "", "a limit that TestLanguagesLeaks leaves out, such as sessions or hard-bytes; the test must fail then")

const (
	teamTTL   = 15 * time.Second // the default of the libraries
	leakLoops = 4                // at each member
)

// TestLanguagesLeaks: the limits and quotas of a team keep its six leaks from the healthy team, and
// cost neither team a grant.
func TestLanguagesLeaks(t *testing.T) {
	needLanguages(t)
	if exec.Command(debianPython, "-c", "import kazoo").Run() != nil {
		t.Skip("the test needs Debian's python3-kazoo")
	}
	s := startLeakScene(t)
	s.limit("sessions=600", "results=128KiB", "connections=20", "byte-rate=1MiB")
	s.lower([]string{"quotas", "set", "/queues/leaky-", "--prefix"}, "hard-bytes=128KiB")

	// The quota stays full, so the team's holders have to acknowledge their items there.
	s.play("queues without workers", s.leaky.item, nil)

	// Leases and keys outlast their leaks, so --sessions would refuse later ZooKeeper clients.
	s.play("ZooKeeper clients", s.leaky.zooKeeperClient, nil)
	s.play("leases", s.leaky.lease, nil)
	s.play("keys", s.leaky.key, nil)

	var unrenewed any
	s.play("streams", s.leaky.stream, func() {
		s.limit("sessions=1", "results=1B", "connections=1")
		s.killLeader()
		unrenewed = s.operate("POST", "/v1/leases", fmt.Sprintf(`{"ttl":"%s"}`, teamTTL))["id"]
	})
	s.play("large values", s.leaky.largeValue, nil)

	// A grant that outlasts this lease was renewed at another member, above the limits.
	s.awaitLeaseEnd(unrenewed)
	s.finish()
}

// leakScene is the stage of the healthy team, beside the leaking one.
type leakScene struct {
	*stage
	leaky    *leaker
	programs []*teamProgram // of both teams
	alive    []*process

	failingOver bool
	disconnects map[*teamProgram]int // by the end of the failover
}

func startLeakScene(t *testing.T) *leakScene {
	// The members are so small that a leak would fill them in seconds. All clients have one
	// address, as behind NAT, so they share max-connections.
	c := startClosedCluster(t, func(p *process) {
		p.flags = append(p.flags, "--max-data", "3MiB", "--max-connections", "150", "--election-timeout", "1800ms",
			"--zk-tls-listen", testenv.FreeAddr(t), "--zk-tls-client-auth", "want", "--zk-session-max", "1h")
	})

	// The programs begin at the first member, so that must be the one that will die.
	leader := slices.IndexFunc(c.members, func(p *process) bool {
		status, _ := p.must(t, "GET", "/v1/cluster", "", bearer(c.ops))
		return strings.Contains(status, `"leader":"`+p.name+`"`)
	})
	slices.Reverse(c.members[:leader+1])

	s := &leakScene{
		stage: c.addTeam(t, "healthy"), leaky: newLeaker(c.addTeam(t, "leaky")),
		alive: c.members, disconnects: map[*teamProgram]int{},
	}
	s.programs = append(startTeam(s.stage, "busy"), startTeam(s.leaky.stage, "holder")...)
	for _, p := range s.programs {
		s.awaitEvents(p, "held", 2)
	}
	return s
}

func (s *leakScene) limit(limits ...string) {
	s.lower([]string{"accounts", "set", s.leaky.name}, limits...)
}

// lower runs a command that sets limits. Those of a new team are too high for these members.
func (s *leakScene) lower(args []string, limits ...string) {
	for _, limit := range limits {
		if strings.HasPrefix(limit, *withoutLimit+"=") {
			limit = *withoutLimit + "=0"
		}
		args = append(args, "--"+limit)
	}
	s.desk.admin(s.t, args...)
	s.settle()
}

// play leaks until each member has refused that, and the healthy team has then made progress. fault
// may be nil.
func (s *leakScene) play(what string, step leakStep, fault func()) {
	s.t.Log("leaking", what)
	ctx, stop := context.WithCancel(s.t.Context())
	var loops sync.WaitGroup
	defer loops.Wait()
	defer stop()

	var refusals sync.Map // the latest of each member
	for _, p := range slices.Repeat(s.alive, leakLoops) {
		loops.Go(func() {
			for pace := time.Tick(200 * time.Millisecond); ctx.Err() == nil; {
				if err := step(ctx, p); err != nil {
					refusals.Store(p, err)
					<-pace
				}
			}
		})
	}

	for _, p := range s.alive {
		s.await("the team's limit refuses "+what+" at "+p.name, func() bool {
			s.checkPrograms()
			refusal, _ := refusals.Load(p)
			if s.t.Failed() {
				s.t.Log("the leak's latest error:", refusal)
			}
			return refusal == errAtLimit
		})
	}
	s.awaitProgress()
	if fault != nil {
		fault()
	}
}

var capacityRefusal = regexp.MustCompile(`(?m)^coord_capacity_refusals_total\S* [1-9].*`)

// awaitProgress waits for three jobs of each worker, because the first ones may be on their way.
func (s *leakScene) awaitProgress() {
	want := map[*teamProgram]int{}
	for _, p := range s.programs {
		if p.role == "busy" {
			want[p] = p.count("job") + 3
		}
	}
	for p, n := range want {
		s.awaitEvents(p, "job", n)
	}

	for _, p := range s.alive { // the clients would hide these refusals by their retries
		metrics, _ := p.must(s.t, "GET", "/metrics", "", bearer(s.ops))
		if line := capacityRefusal.FindString(metrics); line != "" {
			s.t.Fatalf("%s has %s; want only refusals by the team's limits", p.name, line)
		}
	}
}

func (s *leakScene) killLeader() {
	s.failingOver = true
	s.alive[0].kill()
	s.alive = s.alive[1:]
	s.awaitProgress()

	for _, p := range s.programs {
		if p.client == "kazoo" {
			s.awaitEvents(p, "disconnected", 1)
			s.disconnects[p] = p.count("disconnected")
		}
	}
	s.failingOver = false
}

// finish lets all programs release their locks, and acknowledge their items.
func (s *leakScene) finish() {
	for _, p := range s.programs {
		if p.client != "kazoo" { // it checks its queue itself
			s.awaitList("/v1/queues/"+p.name+"/items", "items", 1)
		}

		p.finish()
		s.awaitEvents(p, "kept", 2)
		s.awaitEvents(p, "released", 1)

		status, body, _ := s.desk.do(s.t.Context(), "GET", "/v1/locks/"+p.name, "", bearer(s.ops))
		if status != http.StatusNotFound && !strings.Contains(body, `"holders":[]`) {
			s.t.Errorf("after its release, the lock %s gives %d %s; want no holder", p.name, status, body)
		}
		s.awaitList("/v1/queues/"+p.name+"/items", "items", 0)
		s.awaitList("/v1/queues/"+p.name+"/failed", "items", 0)
	}
	s.checkPrograms()
}

func (s *leakScene) awaitEvents(p *teamProgram, event string, n int) {
	s.t.Helper()
	s.await(fmt.Sprintf("%s has printed %q %d times", p.name, event, n), func() bool {
		s.checkPrograms()
		return p.count(event) >= n
	})
}

// tolerates reports whether a line only warns of a retry that must happen: a request was at the
// dead member, or a worker of the leaking team is refused a further item.
func (s *leakScene) tolerates(p *teamProgram, line string) bool {
	retries := strings.Contains(line, "; trying again")
	atDeadMember := len(s.alive) < len(s.members) && strings.Contains(line, "unreachable: https://"+s.members[0].http)
	refused := p.role == "holder" && strings.Contains(line, "rate_limited")
	return retries && (atDeadMember || refused)
}

func (s *leakScene) checkPrograms() {
	for _, p := range s.programs {
		for line := range strings.Lines(p.errors.String()) {
			if !s.tolerates(p, line) {
				s.t.Errorf("%s reports: %s", p.name, line)
			}
		}
		if p.count("held") > 2 {
			s.t.Errorf("%s has got its item again", p.name)
		}
		if !s.failingOver && p.count("disconnected") > s.disconnects[p] {
			s.t.Errorf("%s has lost its connection to a running member", p.name)
		}
	}
}
