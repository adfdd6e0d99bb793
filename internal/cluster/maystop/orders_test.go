package maystop

import (
	"cmp"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

var allOrders = flag.Bool("all-orders", false, "let TestAllOrders check five members, and more events in the middle of calls; takes minutes")

// TestAllOrders visits every state that calls, stops, cuts, promotions and removals can lead to, in any order and number. The fewer
// the members, the finer are the steps.
func TestAllOrders(t *testing.T) {
	type size struct {
		members int
		detail
	}
	sizes := []size{{4, detail{}}, {3, detail{maxOverlaps: 2, lag: true}}}
	switch {
	case *allOrders:
		sizes = []size{{5, detail{}}, {4, detail{maxOverlaps: 1, lag: true}}, {3, detail{maxOverlaps: 4, lag: true}}}
	case testenv.Sample(t):
		sizes = []size{{3, detail{maxOverlaps: 1, lag: true}}}
	}
	for _, s := range sizes {
		t.Run(fmt.Sprintf("members=%d,overlaps=%d", s.members, s.maxOverlaps), func(t *testing.T) { explore(t, s.members, s.detail) })
	}
}

// explore starts with each division of up to this many members into voters and learners.
func explore(t *testing.T, members int, d detail) {
	type visit struct {
		world
		*trail
	}
	var next []visit
	seen := map[uint64]struct{}{}
	add := func(w *world, s step, before *trail) {
		key := w.key()
		if _, ok := seen[key]; !ok {
			seen[key] = struct{}{}
			next = append(next, visit{*w, &trail{s, before}})
		}
	}
	for all := 1; all <= members; all++ {
		for voters := 1; voters <= all; voters++ {
			add(new(newWorld(voters, all-voters)), step{"the voters are n1 to %[1]s, of the members up to %[2]s", voters - 1, all - 1}, nil)
		}
	}

	var from *visit
	steps := 0
	x := stepper{detail: d}
	x.yield = func(s step, w *world, broken string) {
		steps++
		if broken := cmp.Or(broken, w.check()); broken != "" {
			t.Fatalf("%s, after:\n%s", broken, &trail{s, from.trail})
		}
		if w.askers() == 0 || w.overlaps < x.maxOverlaps {
			add(w, s, from.trail)
			return
		}
		// Nothing else may happen until the calls have ended. These states are many and lead nowhere else, so they aren't kept.
		outer := from
		from = &visit{*w, &trail{s, from.trail}}
		x.steps(&from.world)
		from = outer
	}
	for len(next) > 0 { // breadth first, so that a failure has the shortest example
		level := next
		next = nil
		for i := range level {
			from = &level[i]
			x.steps(&from.world)
			if broken := x.checkProgress(&from.world); broken != "" {
				t.Fatalf("%s, after:\n%s", broken, from.trail)
			}
		}
	}
	t.Logf("%d states, %d steps", len(seen), steps)
}

// checkProgress keeps a rule that always says no from passing. While nobody has a claim and no change is under way, a member must get a
// yes if all voters are connected, and a broken one also if it is cut off or no voter serves.
func (x *stepper) checkProgress(w *world) string {
	unsettled := func(m *member) bool { return m.link != gone && (m.claim != Unclaimed || m.view != w.voters) }
	if w.proposer != 0 || w.those(unsettled) != 0 {
		return ""
	}
	for i, m := range w.members {
		whole := m.link == connected && w.voters&^w.connected() == 0
		if whole && (m.learner || w.voters.has(i)) && !x.getsYes(*w, i, false) {
			return names[i] + " gets no yes, although all voters are well"
		}
		unneeded := whole || m.link == cutOff || (m.link == connected && !w.serves())
		if unneeded && !x.getsYes(*w, i, true) {
			return names[i] + " is broken, and blocks its own repair"
		}
	}
	return ""
}

func (x *stepper) getsYes(w world, i int, broken bool) bool {
	m := &w.members[i]
	x.begin(&w, i, broken)
	for j := range maxMembers {
		if j != i && m.claim == Asking && m.view.has(j) && w.note(i, j).Current {
			x.deliver(&w, i, j)
		}
	}
	if m.claim == Asking {
		x.decide(&w, i)
	}
	return m.claim == Granted
}

// trail is the way to a state.
type trail struct {
	step
	before *trail
}

func (t *trail) String() string {
	var lines []string
	for ; t != nil; t = t.before {
		lines = append(lines, fmt.Sprint("  ", t.step))
	}
	slices.Reverse(lines)
	return strings.Join(lines, "\n")
}

// key returns a hash of the world that usually is the same for worlds that differ only in the members' names. Among ten million
// states, the chance that any two collide is three in a million.
func (w *world) key() (h uint64) {
	var own, rank [maxMembers]uint64
	for i := range w.members {
		m := &w.members[i]
		own[i] = flags(m.learner, m.broken, m.outage, m.disturbed, w.voters.has(i), w.proposer.has(i), w.changed.has(i))
		own[i] = own[i]<<4 | uint64(m.link)<<2 | uint64(m.claim)
	}
	// The members are sorted by what they are and how they relate to the others. Any order would be correct.
	var relation [maxMembers][maxMembers]uint64
	for i := range w.members {
		m := &w.members[i]
		for j := range w.members {
			r := &m.reports[j]
			relation[i][j] = flags(m.view.has(j), m.knownBy.has(j), r.arrived, r.ready, r.changing, r.learner)<<2 | uint64(r.claim)
		}
	}
	for i := range rank {
		for j := range rank {
			rank[i] += mix(own[i]<<48 | own[j]<<32 | relation[i][j]<<16 | relation[j][i])
		}
	}
	order := [maxMembers]int{0, 1, 2, 3, 4}
	slices.SortStableFunc(order[:], func(a, b int) int { return cmp.Compare(rank[a], rank[b]) })

	h = uint64(w.overlaps)
	for _, i := range order {
		row := own[i]
		for _, j := range order {
			row = row<<8 | relation[i][j]
			if r := &w.members[i].reports[j]; r.arrived {
				view := uint64(0)
				for _, k := range order {
					view = view<<4 | flags(r.voters.has(k))<<3 | uint64(r.presence[k])
				}
				h = mix(h ^ view)
			}
		}
		h = mix(h ^ row)
	}
	return h
}

func flags(all ...bool) (bits uint64) {
	for _, set := range all {
		bits <<= 1
		if set {
			bits++
		}
	}
	return bits
}

// mix is the function of SplitMix64.
func mix(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
