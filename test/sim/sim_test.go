package sim

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"os"
	"testing"
	"testing/cryptotest"

	"github.com/coord-kv/coord/test/testenv"
)

var (
	seeds     = flag.Int("seeds", 2, "number of seeds for TestSeeds and TestMembership; from 20 on, TestObservers runs too")
	firstSeed = flag.Uint64("first-seed", 1, "the first of them")
	oneSeed   = flag.Uint64("seed", 0, "play this seed alone, with its trace on standard output")
)

func play(t *testing.T, seed uint64, out io.Writer) Report {
	cryptotest.SetGlobalRandom(t, seed)
	return Run(NewProfile(seed), out)
}

// TestSeeds runs several seeds and checks all guarantees. In a hundred seeds, everything that the simulator should test
// must have happened.
func TestSeeds(t *testing.T) {
	if *oneSeed != 0 {
		if r := play(t, *oneSeed, os.Stdout); r.Failed != nil {
			t.Fatalf("seed %d: %v", *oneSeed, r.Failed)
		}
		return
	}
	n := *seeds
	if testenv.Sample(t) {
		n = 1
	}
	var sum Counters
	for seed := *firstSeed; seed < *firstSeed+uint64(n); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := play(t, seed, nil)
			sum.Add(r.Count)
			if r.Failed != nil {
				t.Errorf("%d members: %v\nreplay: go test ./test/sim -run TestSeeds -seed %d", r.Profile.Members, r.Failed, seed)
			}
		})
	}
	t.Logf("%d seeds: %v", n, sum)
	if never := sum.Never(); len(never) > 0 && n >= 100 {
		t.Errorf("counters %v of %+v are 0: the seeds don't test what they are for", never, sum)
	}
}

// TestReplay runs a seed twice. Both traces must be identical. Another seed must have another trace.
func TestReplay(t *testing.T) {
	testenv.Long(t)
	var first, second bytes.Buffer
	a, b := play(t, 7, &first), play(t, 7, &second)
	if a.Trace != b.Trace || !bytes.Equal(first.Bytes(), second.Bytes()) {
		t.Errorf("two runs of one seed differ: %s", difference(first.Bytes(), second.Bytes()))
	}
	if c := play(t, 8, nil); c.Trace == a.Trace {
		t.Error("another seed gave the same trace")
	}
}

func difference(a, b []byte) string {
	la, lb := bytes.Split(a, []byte("\n")), bytes.Split(b, []byte("\n"))
	for i := range min(len(la), len(lb)) {
		if !bytes.Equal(la[i], lb[i]) {
			return string(la[i]) + "\n" + string(lb[i])
		}
	}
	return "one is longer"
}
