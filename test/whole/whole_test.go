package whole

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/test/check"
	"github.com/coord-kv/coord/test/testenv"
)

var (
	seeds     = flag.Int("seeds", 1, "number of seeds for each scenario")
	firstSeed = flag.Uint64("first-seed", 1, "the first seed; 0 for a random one, which is the default with -duration")
	duration  = flag.Duration("duration", 0, "play one scenario after the other for this long, each time with a new seed")
	out       = flag.String("out", "", "directory for the histories and logs of failed runs (default: a new one in the temporary directory)")
)

func scenarios() []scenario {
	return slices.Concat([]scenario{storm()}, promises(), failedDisks(), rarities(), limitScenarios())
}

// stormsPerRound is how many storms a long run plays for each seed of the other scenarios, whose runs differ less.
const stormsPerRound = 12

// TestWhole plays each scenario. The name of a subtest is the scenario and the seed.
func TestWhole(t *testing.T) {
	testenv.Long(t)
	first := chooseFirstSeed()
	counts := map[string]int{}
	end := time.Now().Add(*duration)
	for n := 0; n < *seeds || !passed(end); n++ {
		before := counts["runs"]
		for _, s := range scenarios() {
			times := 1
			if s.name == "storm" && *duration > 0 {
				times = stormsPerRound
			}
			for i := n * times; i < (n+1)*times && (n < *seeds || !passed(end)); i++ {
				seed := first + uint64(i)
				t.Run(fmt.Sprint(s.name, "/", seed), func(t *testing.T) { run(t, s, seed, counts) })
			}
		}
		if counts["runs"] == before {
			break
		}
	}
	logCounts(t, counts)
}

// given reports whether the command line has a flag.
func given(name string) (found bool) {
	flag.Visit(func(f *flag.Flag) { found = found || f.Name == name })
	return found
}

func chooseFirstSeed() uint64 {
	if *firstSeed == 0 || (*duration > 0 && !given("first-seed")) {
		return rand.Uint64N(1e9) // chooses the seed
	}
	return *firstSeed
}

func logCounts(t *testing.T, counts map[string]int) {
	var covered []string
	for _, what := range slices.Sorted(maps.Keys(counts)) {
		covered = append(covered, fmt.Sprint(what, ": ", counts[what]))
	}
	t.Logf("%s", strings.Join(covered, "; "))
}

// run plays a scenario and judges it. It adds what has happened to counts.
func run(t *testing.T, s scenario, seed uint64, counts map[string]int) {
	var w *world
	var err error
	inBubble(t, func() {
		w = newWorld(s, seed)
		err = w.play(s)
	})
	if err != nil {
		t.Fatal(err)
	}
	if w.trustsLog {
		w.History = check.History{Recovery: w.History.Recovery}
		w.Backups = nil
	}
	violations, judged := w.Judge()
	counts["runs"]++
	counts["virtual seconds"] += int(w.History.Recovery.End.At.Seconds())
	for _, more := range []map[string]int{judged, w.counts} {
		for what, n := range more {
			counts[what] += n
		}
	}
	if len(violations) == 0 {
		return
	}
	for _, v := range violations {
		t.Errorf("%s: %.2000s", v.Checker, v.Text)
		for _, c := range v.Calls {
			t.Logf("client %s, %s to %s: %.200s: %.200s", c.Client, c.From, c.To, c.Request, c.Outcome)
		}
	}
	dir, err := w.save(fmt.Sprint(strings.ReplaceAll(s.name, "/", "-"), "-", seed, "-"))
	if err != nil {
		t.Errorf("couldn't save the history: %v", err)
	}
	t.Logf("%s\nthe history and the members' logs are in %s\nplay it again: go test ./test/whole -run '^%s$' -first-seed %d -count 20",
		w.Setup, dir, strings.ReplaceAll(t.Name(), "/", "$/^"), seed)
}

// save writes the history as the torture test does, which can therefore judge it again and draw its report.
func (w *world) save(prefix string) (dir string, err error) {
	if *out != "" {
		if err := os.MkdirAll(*out, 0o755); err != nil {
			return "", err
		}
	}
	dir, err = os.MkdirTemp(*out, "coord-whole-"+prefix)
	if err != nil {
		return "", err
	}
	round := filepath.Join(dir, "round-001")
	return dir, errors.Join(os.WriteFile(filepath.Join(dir, "members.log"), w.trace.text, 0o644), os.Mkdir(round, 0o755), w.Save(round))
}

// inBubble calls f in virtual time. If that stands still because of a mutex, the process ends with the stacks that show it.
func inBubble(t *testing.T, f func()) {
	done := make(chan struct{})
	defer close(done)
	go func() {
		for tick := time.Tick(30 * time.Second); ; {
			select {
			case <-done:
				return
			case <-tick:
				if stacks := allStacks(); deadlocked(stacks) {
					panic(t.Name() + ": virtual time stands still. Does the holder of a sync.Mutex wait for I/O? See package iolock.\n\n" + strings.Join(stacks, "\n\n"))
				}
			}
		}
	}()
	defer func() {
		// The bubble panics if goroutines are left. The world has reported them, with a better message.
		if p := recover(); p != nil && !strings.Contains(fmt.Sprint(p), "main bubble goroutine has exited") {
			panic(p)
		}
	}()
	synctest.Test(t, func(*testing.T) { f() })
}

var (
	waitsForMutex = regexp.MustCompile(`^goroutine \d+ \[sync\.(RW)?Mutex\..*synctest bubble`)
	isBlocked     = regexp.MustCompile(`^goroutine \d+ \[(sync\.(RW)?Mutex\.|.*\(durable\))`)
)

// deadlocked reports whether a goroutine in a bubble waits for a mutex, while none there can run.
func deadlocked(stacks []string) bool {
	runs := func(stack string) bool { return bubble.MatchString(stack) && !isBlocked.MatchString(stack) }
	return slices.ContainsFunc(stacks, waitsForMutex.MatchString) && !slices.ContainsFunc(stacks, runs)
}
