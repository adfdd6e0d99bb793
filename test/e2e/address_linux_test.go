package e2e

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/test/testenv"
)

// A fault lasts at least for these rounds, which outlast an election and the default ttl.
const (
	faultRounds = 4
	faultRound  = 5 * time.Second
)

// starvation is longer than an election takes.
const starvation = 4 * time.Second

// TestAddressFaults checks docs/clients/failover.md. Each client, with each form of address, meets
// each fault of the member that it uses, with and without DNS. The fault never ends.
func TestAddressFaults(t *testing.T) {
	inOwnNetwork(t, func(t *testing.T, dns *nameServer) {
		scenes := startScenes(t, "frozen", "moved", "cut off", "killed")
		checkMistakes := scenes[0].startMistakes()
		table := new(pauseTable)
		playScenes(scenes, dns)
		checkMistakes()

		for _, s := range scenes {
			// Clients are promised nothing without a quorum, which a busy machine can take away.
			if len(s.complaints) > 0 && s.starved.Load() {
				fmt.Printf("%s: the healthy members didn't serve for %v; repeating it alone\n", s.fault, starvation)
				for _, complaint := range s.complaints {
					fmt.Println("not counted:", complaint)
				}

				s = startScene(t, s.fault)
				playScenes([]*addressScene{s}, dns)
			}

			s.report()
			for _, c := range s.cells {
				table.add(c, s.fault, s.struck)
			}
		}
		table.print()
	})
}

// playScenes begins each fault while the next scene starts. So the slower the machine is, the fewer
// clients run at once.
func playScenes(scenes []*addressScene, dns *nameServer) {
	var all sync.WaitGroup
	defer all.Wait()

	for _, s := range scenes {
		go s.observeQuorum()

		// Only a move needs DNS. The other faults are harder without it.
		losesDNS := s.fault != "moved"
		s.addClients(dns, losesDNS)
		if *allAddressCells {
			s.addClients(dns, !losesDNS)
		}
		s.awaitWatches()
		s.awaitLookups()
		all.Go(s.play)
	}
}

// awaitLookups waits until the clients know all addresses. A client that never does still meets the
// fault, so the table shows what it loses.
func (s *addressScene) awaitLookups() {
	end := time.Now().Add(slowest / 4)
	for _, c := range s.cells {
		if c.losesDNS && !happensWithin(time.Until(end), c.allNamesAnswered) {
			fmt.Printf("%s hasn't looked up all its names\n", s.describe(c))
		}
	}
}

// observeQuorum reads from a healthy member directly, without any client under test.
func (s *addressScene) observeQuorum() {
	for s.t.Context().Err() == nil {
		ctx, cancel := context.WithTimeout(s.t.Context(), starvation)
		time.Sleep(time.Second)
		if _, _, err := s.members[2].insist(ctx, "GET", "/v1/nodes/changes?consistency=linearizable", "", bearer(s.token)); err != nil {
			s.starved.Store(true)
		}
		cancel()
	}
}

func (s *addressScene) play() {
	s.struck = time.Now()
	s.strike()
	s.round()
	s.releaseLocks()
	for range faultRounds - 1 {
		time.Sleep(faultRound)
		s.round()
	}
	time.Sleep(faultRound)

	if s.fault == "moved" { // a client with DNS must be able to find the new address
		for _, c := range s.cells {
			if !c.losesDNS {
				c.refuse(1, 2)
			}
		}
	}
	s.round()
	s.awaitEvents()

	for _, c := range s.cells {
		c.lost = c.does("hold") && !s.stillHolds(c)
		if c.lost {
			s.complain(c, "has lost its lock")
		}
		c.kill()
	}
}

func (s *addressScene) strike() {
	for _, c := range s.cells {
		if c.losesDNS {
			c.silenceDNS()
		}
		c.open()
	}

	switch victim := s.members[0]; s.fault {
	case "killed":
		victim.kill()
		for _, c := range s.cells {
			c.refuse(0)
		}
	case "frozen":
		victim.cmd.Process.Signal(syscall.SIGSTOP)
	case "cut off":
		s.cut.Store(victim)
	case "moved":
		for _, c := range s.cells {
			c.vanish()
		}
		victim.kill()
		s.start(victim)

		for _, c := range s.cells {
			c.move()
			if !c.losesDNS {
				c.publish()
			}
		}
	}
}

// stillHolds asks both the cluster and the client.
func (s *addressScene) stillHolds(c *addressCell) bool {
	info, err := lock.Inspect(s.t.Context(), s.operator, c.name)
	if err != nil {
		s.t.Logf("%s: %v", s.describe(c), err)
	}
	return err == nil && len(info.Holders) == 1 && !c.saw("lost") && !c.saw("exit")
}

// startMistakes starts each client with wrong settings. It must give up by itself and name the
// cause, although it would wait for its lock without a limit.
func (s *addressScene) startMistakes() (check func()) {
	stranger := httptest.NewServer(http.NotFoundHandler())
	s.t.Cleanup(stranger.Close)

	var checks []func()
	for _, m := range []struct{ name, endpoint, token, want string }{
		{"an unknown name", "http://typo.test:7070", s.token, `typo\.test.*(no such host|not known|ENOTFOUND)`},
		{"a closed port", "http://" + testenv.FreeAddr(s.t), s.token, `(?i)127\.0\.0\.1.*refused`},
		{"another server", stranger.URL, s.token, `\b404\b`},
		{"a wrong token", "http://" + s.members[2].http, spec.NewToken(), `unauthenticated`},
	} {
		for _, client := range addressClients {
			began := time.Now()
			p := addressProgram{client, "hold"}.start(s.t, "mistake", m.endpoint, m.token)
			if m.token != s.token { // fails at once, so the load of all these starts is over then
				defer happensWithin(slowest, func() bool { return p.saw("exit") })
			}

			checks = append(checks, func() {
				ended := happensWithin(slowest-time.Since(began), func() bool { return p.saw("exit") })
				if !ended || !regexp.MustCompile(m.want).MatchString(p.log.String()) {
					s.t.Errorf("%s with %s: ended: %v, with %q; want an end with %s", client, m.name, ended, &p.log, m.want)
					return
				}
				fmt.Printf("%s with %s fails after %.1f s\n", client, m.name, p.times("exit")[0].Sub(began).Seconds())
			})
		}
	}

	return func() {
		for _, check := range checks {
			check()
		}
	}
}
