package plan

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the outcomes in testdata/replayed.txt")

// replayed is an order that TestReplay in test/zookeeper/move repeats with real servers.
type replayed struct {
	from     string // ZooKeeper, standby or coord
	command  Command
	accident string // its kind, and for a second run its command after a colon
	before   string // an action
	server   string
}

// TestReplayed keeps the outcomes in the file equal to those of the model.
func TestReplayed(t *testing.T) {
	const name = "testdata/replayed.txt"
	raw, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	var want strings.Builder
	for line := range strings.Lines(string(raw)) {
		if strings.HasPrefix(line, "\t") {
			continue
		}
		want.WriteString(line)
		if strings.HasPrefix(line, "#") {
			continue
		}
		var o replayed
		if _, err := fmt.Sscan(line, &o.from, &o.command, &o.accident, &o.before, &o.server); err != nil {
			t.Fatalf("can't read the line %q: %v", line, err)
		}
		outcomes := map[string]bool{}
		for seed := range uint64(50) {
			outcomes[o.play(t, rand.New(rand.NewPCG(seed, 0)))] = true
		}
		for _, outcome := range slices.Sorted(maps.Keys(outcomes)) {
			fmt.Fprintf(&want, "\t%s\n", outcome)
		}
	}
	if *update {
		if err := os.WriteFile(name, []byte(want.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if want.String() != string(raw) {
		t.Errorf("the model's outcomes have changed; if they are right, write %s with -update:\n%s", name, &want)
	}
}

// play returns an outcome of the order: the result of each command, and what serves in the end.
func (o replayed) play(t *testing.T, random *rand.Rand) string {
	s := beginnings()["new"]
	for _, c := range map[string][]Command{"standby": {MakeStandby}, "coord": {MakeStandby, CutOver}}[o.from] {
		s.begin(0, c, false)
		s.complete(0)
	}
	s.accidents = 1
	s.begin(0, o.command, false)
	for !s.isIdle() {
		all := s.events()
		steps := slices.DeleteFunc(slices.Clone(all), func(e event) bool { return e.kind != step })
		e := steps[random.IntN(len(steps))]
		if !s.hit && e.action.String() == o.before && names[e.on.index()] == o.server {
			kind, detail, _ := strings.Cut(o.accident, ":")
			all = slices.DeleteFunc(all, func(x event) bool {
				return x.kind != kind || (x.on != 0 && x.on != e.on) || !strings.HasPrefix(x.detail, detail)
			})
			e = all[random.IntN(len(all))]
		}
		s.apply(&e)
		s.complete(1) // the first run stands still meanwhile
	}
	attempts := []attempt{{command: o.command, ok: s.ok}}
	var results []string
	for _, a := range append(attempts, s.follow(o.command)...) {
		results = append(results, string(a.command)+map[bool]string{true: " succeeds", false: " fails"}[a.ok])
	}
	if !s.hit || s.wrong != "" {
		t.Fatalf("%+v: the accident has happened: %t; broken invariant: %q", o, s.hit, s.wrong)
	}
	serves := ZooKeeper
	if s.serving(Coord) != 0 {
		serves = Coord
	}
	return fmt.Sprintf("%s, %s serves", strings.Join(results, ", "), serves)
}
