package sim

import (
	"fmt"
	"io"
	"os"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

func playChanges(t *testing.T, seed uint64, out io.Writer) Report {
	cryptotest.SetGlobalRandom(t, seed)
	p := NewProfile(seed)
	p.Active, p.MinVoters = 25*time.Second, 1
	p.Clients = 2
	p.Workers = 0
	p.Providers = 0
	p.Configurers = 0
	if p.Members >= 3 && seed%3 == 0 {
		p.MinVoters = 3 // so that members can get a wrong state
	}
	return Run(p, out)
}

// TestMembership is TestSeeds with an operator who changes the members at random.
func TestMembership(t *testing.T) {
	testenv.Long(t)
	if *oneSeed != 0 {
		if r := playChanges(t, *oneSeed, os.Stdout); r.Failed != nil {
			t.Fatal(r.Failed)
		}
		return
	}
	sum := map[string]int{}
	for seed := *firstSeed; seed < *firstSeed+uint64(*seeds); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := playChanges(t, seed, nil)
			for what, n := range r.Changes {
				sum[what] += n
			}
			if r.Failed != nil {
				t.Errorf("%v\nreplay: go test ./test/sim -run TestMembership -seed %d", r.Failed, seed)
			}
		})
	}
	t.Logf("%d seeds: %v", *seeds, sum)
	for _, what := range []string{"add", "remove", "promote", "replace", "keep", "transfer", "wipe", "absence", "role voter", "role none"} {
		if sum[what] == 0 && *seeds >= 100 {
			t.Errorf("%q never happened", what)
		}
	}
}

func TestReplayChanges(t *testing.T) {
	testenv.Long(t)
	if first, second := playChanges(t, 7, nil).Trace, playChanges(t, 7, nil).Trace; first != second {
		t.Error("two runs of one seed differ")
	}
}

// TestObservers: 20 learners at a distance of 100 ms serve clients with all guarantees, and stay learners.
func TestObservers(t *testing.T) {
	if *seeds < 20 {
		t.Skip("its first seed takes as long as 20 of TestSeeds; use -seeds 20")
	}
	for seed := *firstSeed; seed <= *firstSeed+uint64(*seeds/200); seed++ {
		cryptotest.SetGlobalRandom(t, seed)
		p := NewProfile(seed)
		p.Members = 3
		p.Observers = 20
		p.Distance = 100 * time.Millisecond
		p.Upgrade = false
		r := Run(p, nil)
		if r.Failed != nil || r.Changes["role learner"] != 20 || r.Changes["role voter"] != 0 {
			t.Fatalf("seed %d: %v, after %v", seed, r.Failed, r.Changes)
		}
		for _, what := range []string{"read", "write", "watch", "keep-alive"} {
			if r.Changes["learner "+what] == 0 {
				t.Errorf("seed %d: no observer has served a %s", seed, what)
			}
		}
	}
}
