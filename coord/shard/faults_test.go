package shard_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/coord/lock"
)

// TestRandomFaults changes the workers and breaks them and the cluster. The fleet checks each start
// of a shard, and the set at rest after each step.
func TestRandomFaults(t *testing.T) {
	for seed := range clustertest.Seeds(t, 4) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 1))
			inFleet(t, 3, 12+r.IntN(30), func(f *fleet) {
				s := &schedule{fleet: f, rand: r}
				s.shares = f.startAll(4)
				steps := []func(){s.join, s.join, s.join, s.drainOne, s.killOne, s.freeze, s.hang, s.fail, s.breakTerm, s.loseLeader, s.loseMajority, s.overlap}
				for _, i := range r.Perm(len(steps)) {
					if len(f.workers) < 3 {
						s.join()
					}
					steps[i]()
				}
			})
		})
	}
}

// schedule has the steps of TestRandomFaults. Each ends at rest.
type schedule struct {
	*fleet
	rand   *rand.Rand
	shares map[string]int
	joins  int
}

const (
	soon        = 5 * time.Second
	afterExpiry = clustertest.TTL + 2*soon
)

func (s *schedule) anyWorker() string { return s.ids()[s.rand.IntN(len(s.workers))] }

// newID returns an id that sorts anywhere among the others.
func (s *schedule) newID() string {
	s.joins++
	return fmt.Sprintf("w%d-%d", s.rand.IntN(5), s.joins)
}

func (s *schedule) join() {
	s.start(s.newID())
	s.shares = s.wantStarts(soon, "a join", s.count/len(s.workers))
}

func (s *schedule) drainOne() {
	id := s.anyWorker()
	s.drain(id)
	s.shares = s.wantStarts(soon, "a drain", s.shares[id])
}

func (s *schedule) killOne() {
	id := s.anyWorker()
	s.kill(id)
	s.shares = s.wantStarts(afterExpiry, "a kill", s.shares[id])
}

func (s *schedule) freeze() {
	session := s.sessionOf(s.anyWorker()).ID()
	s.Cluster.PauseSession(session)
	time.Sleep(afterExpiry)
	s.Cluster.ResumeSession(session)
	s.shares, _ = s.rest(soon, "a freeze")
}

// hang lets all work of a worker hang, first at a join and then at its own drain.
func (s *schedule) hang() {
	id := s.anyWorker()
	s.locked(func() { s.workers[id].hangs = true })
	s.start(s.newID())
	s.shares = s.wantStarts(stopTimeout+soon, "a join beside hung work", s.count/len(s.workers))
	s.drain(id)
	s.shares = s.wantStarts(soon, "the drain of hung work", s.shares[id])
}

func (s *schedule) fail() {
	s.runOf(s.rand.IntN(s.count)).fail <- errors.New("the disk is full")
	s.shares = s.wantStarts(soon, "a failure", 1)
}

func (s *schedule) breakTerm() {
	r := s.runOf(s.rand.IntN(s.count))
	if err := lock.Break(s.Context(), s.Client, r.term.Token().Dir, 0, "ops"); err != nil {
		s.Fatal(err)
	}
	s.shares = s.wantStarts(soon, "a broken term", 1)
}

func (s *schedule) loseLeader() {
	leader := s.Cluster.Leader()
	s.Cluster.Kill(leader)
	s.start(s.newID())
	time.Sleep(soon)
	s.Cluster.Restart(leader)
	s.shares = s.wantStarts(soon, "a join without the cluster's leader", s.count/len(s.workers))
}

func (s *schedule) loseMajority() {
	s.Cluster.Kill(0)
	s.Cluster.Kill(1)
	time.Sleep(afterExpiry)
	s.Cluster.Restart(0)
	s.Cluster.Restart(1)
	s.shares, _ = s.rest(afterExpiry, "a lost majority")
}

// overlap changes the workers again while shards are moving.
func (s *schedule) overlap() {
	killed := s.anyWorker()
	s.kill(killed)
	for range 4 {
		s.start(s.newID())
		time.Sleep(time.Duration(s.rand.IntN(800)) * time.Millisecond)
		s.drain(s.anyWorker())
	}
	s.shares, _ = s.rest(afterExpiry, "overlapping changes")
}
