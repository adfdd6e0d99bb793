package plan

import (
	"flag"
	"fmt"
	"hash/maphash"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

// The tests in this file check these invariants after each command, operation and accident:
//
//  1. At most one service accepts writes, and it is one cluster.
//  2. Whatever serves has every acknowledged write, unless the operator has given --minority.
//  3. While coord has newer data, ZooKeeper can't start on its old files, and nothing imports them.
//  4. The data of a cluster that has served isn't moved away without a newer copy.
//  5. Following the last line leads to a run that succeeds, and to a service that serves.

var (
	allOrders = flag.Bool("all-orders", false, "check all orders in TestAllOrders, which takes minutes")
	firstSeed = flag.Uint64("first-seed", 1, "first seed of TestRandomOrders")
	most      = flag.Int("accidents", 3, "most accidents in an order of TestRandomOrders")
	seeds     = flag.Uint64("seeds", 2000, "number of seeds of TestRandomOrders")
)

// beginnings returns new servers, and those with the stored files of a move by release 0.5.
func beginnings() map[string]state {
	with := func(each func(i int, m *machine)) (s state) {
		for i := range s.m {
			s.m[i] = machine{zk: data{at: 2}, use: Written}
			each(i, &s.m[i])
		}
		s.ok = true
		s.settleAll()
		return s
	}
	cluster := volume{at: 3, cluster: 3}
	return map[string]state{
		"new": with(func(_ int, m *machine) { m.zkRuns = true }),
		"old standby": with(func(_ int, m *machine) {
			m.zkRuns, m.coordRuns = true, true
			m.dir, m.follows = cluster, true
			m.dir.standby = true
		}),
		"old cut-over": with(func(_ int, m *machine) {
			m.dir, m.coordRuns = cluster, true
			m.zkFenced = true
		}),
		"old import": with(func(_ int, m *machine) {
			m.dir, m.coordRuns = cluster, true
			m.zk.at = 1
		}),
		"old way back without c": with(func(i int, m *machine) {
			if i == 2 {
				m.dir, m.zkFenced = cluster, true
				m.dir.served = true
			} else {
				m.zk, m.saved = data{at: 4}, data{at: 4}
				m.zkRuns = true
			}
		}),
	}
}

// check fails the test if an invariant doesn't hold. Between runs, it follows the last line.
func check(t *testing.T, s *state, path []event) {
	var lines []attempt
	end := s
	for _, last := range []Command{Back, MakeStandby} {
		if end.wrong == "" && s.isIdle() && (s.ok || last == Back) {
			end = new(*s)
			lines = end.follow(last)
		}
	}
	if end.wrong != "" {
		t.Fatalf("invariant %s\nafter:%s\nand then:\n%+v\nin the state\n%+v\n%+v\n%+v", end.wrong, describe(path), lines, s.m[0], s.m[1], s.m[2])
	}
}

// search visits each state once. It goes depth first through a run, and breadth first from run to run, so that the order which it
// reports is short.
type search struct {
	t        *testing.T
	accident string
	seed     maphash.Seed
	visited  map[uint64]struct{} // hashes
	path     []event
	queue    []pause
}

// pause is a state between runs.
type pause struct {
	state
	path []event
}

func (x *search) visit(s *state) {
	s.normalize()
	key := maphash.Comparable(x.seed, *s)
	if _, found := x.visited[key]; found {
		return
	}
	x.visited[key] = struct{}{}
	check(x.t, s, x.path)
	switch {
	case !s.isIdle():
		x.expand(s)
	case s.ok && s.advice == Advice{}:
		x.queue = append(x.queue, pause{*s, slices.Clone(x.path)})
	default: // the next command may be any
		s.ok, s.advice = true, Advice{}
		x.visit(s)
	}
}

func (x *search) expand(s *state) {
	next := new(state)
	for _, e := range s.events() {
		if !e.isAccident() || e.kind == x.accident {
			*next = *s
			next.apply(&e)
			x.path = append(x.path, e)
			x.visit(next)
			x.path = x.path[:len(x.path)-1]
		}
	}
}

// explore returns the number of states.
func explore(t *testing.T, l limits, accident string) int {
	x := &search{t: t, accident: accident, seed: maphash.MakeSeed(), visited: map[uint64]struct{}{}}
	all := beginnings()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		s := all[name]
		s.limits = l
		x.path = []event{{kind: name}}
		x.visit(&s)
	}
	for len(x.queue) > 0 {
		p := &x.queue[0]
		x.queue, x.path = x.queue[1:], p.path
		x.expand(&p.state)
	}
	return len(x.visited)
}

// TestAllOrders lets each accident happen at every point of any number of commands. With -all-orders, the servers also take their
// steps in any order, and any command follows the accident.
func TestAllOrders(t *testing.T) {
	if testenv.Sample(t) {
		t.Skip("the test takes too long for -short and the race detector")
	}
	total := 0
	for _, accident := range accidents {
		l := limits{accidents: 1, commands: 1, grain: anyOrder}
		switch {
		case !*allOrders:
			l = limits{accidents: 1, grain: wholeRounds}
		case accident == secondRun: // its steps interleave with those of the first in every way
			l = limits{accidents: 1, grain: serversInOrder}
		}
		t.Run(accident, func(t *testing.T) {
			n := explore(t, l, accident)
			t.Logf("%d states", n)
			total += n
		})
	}
	t.Logf("%d states in all", total)
}

// TestRandomOrders has several accidents in each order.
func TestRandomOrders(t *testing.T) {
	all := beginnings()
	starts := slices.Sorted(maps.Keys(all))
	n := *seeds
	if testenv.Sample(t) {
		n /= 20
	}
	for seed := *firstSeed; seed < *firstSeed+n; seed++ {
		random := rand.New(rand.NewPCG(seed, 0))
		name := starts[random.IntN(len(starts))]
		s := all[name]
		s.limits = limits{commands: 5}
		path := []event{{kind: name, detail: fmt.Sprint("with the seed ", seed)}}
		left := *most
		for len(path) < 1000 {
			s.accidents = 0
			if left > 0 && random.IntN(25) == 0 {
				s.accidents = 1
				left--
			}
			e, ok := choose(random, s.events())
			if !ok {
				break
			}
			s.apply(&e)
			path = append(path, e)
			check(t, &s, path)
		}
	}
}

// choose prefers an accident, of any kind alike, and lets recoveries wait.
func choose(random *rand.Rand, all []event) (event, bool) {
	var kinds []string
	for _, e := range all {
		if e.isAccident() && !slices.Contains(kinds, e.kind) {
		}
	}
	switch {
	case len(kinds) > 0:
		kind := kinds[random.IntN(len(kinds))]
		all = slices.DeleteFunc(all, func(e event) bool { return e.kind != kind })
	case random.IntN(20) != 0:
		all = slices.DeleteFunc(all, func(e event) bool { return e.kind == recovery })
	}
	if len(all) == 0 {
		return event{}, false
	}
	return all[random.IntN(len(all))], true
}

// A volume is missing from one import to the next, and then comes back with the first one. That takes too many events for a search.
func TestVolumeOfAnEarlierMove(t *testing.T) {
	s := beginnings()["new"]
	s.begin(0, PlainImport, false)
	for s.runs[0].then.Step.Action != Import {
		s.advance(0, s.runs[0].due().index(), -1)
		s.finish()
	}
	i := s.runs[0].then.On.index()
	s.kill(0)
	s.complete(0)
	s.swapVolume(i)
	for _, c := range []Command{Back, PlainImport} {
		s.begin(0, c, false)
		s.complete(0)
	}
	s.swapVolume(i)
	for j := range (everyone &^ only(i)).all() { // so that the first import could create a cluster with them
		s.reboot(j)
		s.m[j].dir = volume{}
	}
	s.begin(0, OpenAgain, false)
	s.complete(0)
	if s.ok || s.wrong != "" {
		t.Errorf("open succeeds: %t, and breaks the invariant %q; want a refusal", s.ok, s.wrong)
	}
}
