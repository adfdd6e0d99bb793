//go:build linux

package main

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/test/workload"
)

var (
	duration   = flag.Duration("duration", 0, "run for at least this long (default: until each fault has happened once)")
	operations = flag.Int("operations", 0, "run until at least this many operations are checked")
	seed       = flag.Uint64("seed", 0, "chooses the order of the faults, their victims, and which rounds use TLS (default: random)")
	chosen     = flag.String("faults", "", "faults to inject, separated by commas (default: all)")
	sample     = flag.Int("slow", 0, "inject only this many of the slow faults, chosen by the seed (default: all)")
	victims    = flag.String("victim", "", "the member that faults hit: leader or follower (default: random)")
	voters     = flag.Int("members", 3, "number of members: 3 or 5")
	patience   = flag.Duration("patience", 2*time.Minute, "limit for recovery and for the progress of each client")
	lying      = flag.Bool("lying-disks", false, "a control: the disks ignore most flushes, so a run with power-all must fail")
	program    = flag.String("coord", "", "binary to test (default: built from this checkout)")
	out        = flag.String("out", "out", "directory for the report, the histories and the members' logs")
	again      = flag.Bool("judge", false, "run nothing, but judge the histories in -out again, and write the report")
)

func main() {
	flag.Parse()
	debug.SetGCPercent(200)
	code, err := dispatch()
	if why, ok := errors.AsType[skip](err); ok {
		fmt.Println("SKIPPED:", why)
		code = exitSkipped
	} else if err != nil {
		fmt.Fprintln(os.Stderr, "torture:", err)
		code = exitError
	}
	os.Exit(code)
}

// skip is the reason why this machine can't do something.
type skip string

func (s skip) Error() string { return string(s) }

func dispatch() (int, error) {
	if dir := os.Getenv(envDisk); dir != "" {
		return 0, serveDisk(dir)
	}
	asked, err := faultsOf(*chosen)
	switch {
	case err != nil:
		return 0, err
	case flag.NArg() > 0:
		return 0, fmt.Errorf("unexpected argument %q; -help lists the flags", flag.Arg(0))
	case *voters != 3 && *voters != 5:
		return 0, errors.New("-members must be 3 or 5")
	case *victims != "" && *victims != "leader" && *victims != "follower":
		return 0, errors.New("-victim must be leader or follower")
	case *again:
		return judgeSaved()
	case os.Getenv(envPrograms) == "":
		return buildAndIsolate(asked)
	}
	return run(asked)
}

// faultsPerRound keeps the history of a round at some hundred thousand operations.
const faultsPerRound = 7

// run plays rounds until the goal is reached, or something is violated. It deals the faults like cards, so that each one happens
// before any is repeated.
func run(asked []fault) (int, error) {
	crashes, err := os.Create(crashFile())
	if err == nil {
		err = debug.SetCrashOutput(crashes, debug.CrashOptions{})
	}
	if err != nil {
		return 0, err
	}
	if err := layOutNetwork(); err != nil {
		return 0, err
	}
	if *seed == 0 {
		*seed = rand.Uint64N(1e6) + 1
	}
	rng := rand.New(rand.NewPCG(*seed, 0))
	if *sample > 0 {
		asked = withFewSlow(asked, *sample, rng)
	}
	var skipped []string
	asked = slices.DeleteFunc(asked, func(f fault) bool {
		err := f.possible()
		if err != nil {
			skipped = append(skipped, fmt.Sprintf("%s: %v", f.name, err))
		}
		return err != nil
	})
	if len(asked) == 0 {
		return 0, skip(strings.Join(skipped, "; "))
	}
	for _, name := range append(savedRounds(), reportFile()) {
		if err := os.RemoveAll(name); err != nil {
			return 0, err
		}
	}
	fmt.Println("seed", *seed)
	began, all := time.Now(), new(report)
	var deck []fault
	for dealt := 0; ; {
		enough := func(more int) bool {
			return dealt >= len(asked) && time.Since(began) >= *duration && all.Operations+more >= *operations
		}
		if len(deck) == 0 {
			deck = slices.Clone(asked)
			rng.Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
		}
		hand := deck[:min(faultsPerRound, len(deck))]
		deck = deck[len(hand):]
		r := newRound(len(all.Rounds)+1, rng.Uint64())
		r.Seed = *seed
		r.Skipped = skipped
		r.Began = time.Since(began)
		err := r.play(hand, enough)
		dealt += len(hand)
		r.More = !enough(r.Decided())
		if err == nil {
			err = r.Save(r.dir)
		}
		if err == nil {
			err = all.add(r.Record)
		}
		if err != nil {
			return 0, fmt.Errorf("round %d: %w", r.Number, err)
		}
		if all.Failed() || !r.More {
			return all.conclude(), nil
		}
	}
}

// withFewSlow leaves out all slow faults but n random ones.
func withFewSlow(asked []fault, n int, rng *rand.Rand) []fault {
	rng.Shuffle(len(asked), func(i, j int) { asked[i], asked[j] = asked[j], asked[i] })
	return slices.DeleteFunc(asked, func(f fault) bool {
		if !slices.ContainsFunc(slowFaults, func(s fault) bool { return s.name == f.name }) {
			return false
		}
		n--
		return n < 0
	})
}

func savedRounds() (dirs []string) {
	entries, _ := os.ReadDir(*out)
	for _, e := range entries {
		var n int
		if _, err := fmt.Sscanf(e.Name(), roundDir, &n); err == nil && e.Name() == fmt.Sprintf(roundDir, n) {
			dirs = append(dirs, filepath.Join(*out, e.Name()))
		}
	}
	return dirs
}

func judgeSaved() (int, error) {
	all := new(report)
	for _, dir := range savedRounds() {
		r, err := workload.Load(dir)
		if errors.Is(err, os.ErrNotExist) { // the round was interrupted
			continue
		}
		if err == nil {
			err = all.add(r)
		}
		if err != nil {
			return 0, fmt.Errorf("%s: %w", dir, err)
		}
	}
	if len(all.Rounds) == 0 {
		return 0, fmt.Errorf("%s has no history; name the directory of a run with -out", *out)
	}
	return all.conclude(), nil
}
