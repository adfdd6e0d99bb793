package check

import "slices"

// budget limits the work for one verdict to a fraction of a second. The problem is NP-complete if values repeat.
const budget = 20_000_000

// search looks for sequences of operations in which each read returns the value of the latest write. Once the budget is
// negative, it finds none.
type search struct{ budget int }

// step is a read or write that needs a place in a sequence. The first step of a list is the initial value.
type step struct {
	*Operation
	value   int   // the index of the first step with the same value
	after   []int // steps that must come earlier
	source  int   // the write that a read must return, or anyWrite
	ignored bool  // a read whose value doesn't matter; it only passes on the order
}

const anyWrite = -1

func (x *step) writes() bool { return x.Kind != Read }
func (x *step) reads() bool  { return x.Kind == Read && !x.ignored }

// stepsOf returns the steps of a history. A write without a response precedes nothing, so it may come last, where it has no
// effect. So may a write from outside of the lab, which is known only from the reads that have returned it.
func stepsOf(ops []*Operation, precedes order) (steps []step) {
	all := slices.DeleteFunc(slices.Clone(ops), func(o *Operation) bool {
		return o.Refused || (o.Kind != Initial && o.Kind != Write && !o.did(Read))
	})
	for _, r := range ops {
		if r.did(Read) && !slices.ContainsFunc(all, r.mayReturn) {
			all = append(all, &Operation{Kind: Write, Value: r.Value, Zxid: r.Zxid})
		}
	}
	for _, o := range all {
		x := step{Operation: o, source: anyWrite, value: slices.IndexFunc(all, func(p *Operation) bool { return p.Value == o.Value })}
		for i, p := range all {
			if precedes(p, o) {
				x.after = append(x.after, i)
			}
		}
		steps = append(steps, x)
	}
	return steps
}

// mayReturn reports whether w can be the write that the cluster has returned to the read o.
func (o *Operation) mayReturn(w *Operation) bool {
	return w.Kind != Read && w.Value == o.Value && (w.Zxid == o.Zxid || (w.Zxid == 0 && !o.before(w)))
}

// ignoring returns a copy of steps in which these reads are ignored too.
func ignoring(steps []step, these func(read *Operation) bool) []step {
	steps = slices.Clone(steps)
	for i, x := range steps {
		steps[i].ignored = x.ignored || (x.Kind == Read && these(x.Operation))
	}
	return steps
}

// oneSequence reports whether one sequence explains all reads.
func (s *search) oneSequence(steps []step) bool {
	failed := map[string]bool{}
	var extend func(placed []byte, write int) bool
	extend = func(placed []byte, write int) bool {
		s.budget -= len(steps)
		if s.budget < 0 {
			return false
		}
		placed = slices.Clone(placed)
		placed[write] = 1
		switch {
		case !advance(steps, placed, write) || failed[string(placed)]: // a write comes next, so the current value doesn't matter
			return false
		case !slices.Contains(placed, 0):
			return true
		}
		for i := range steps {
			if steps[i].writes() && ready(steps, placed, i) && extend(placed, i) {
				return true
			}
		}
		failed[string(placed)] = true
		return false
	}
	return extend(make([]byte, len(steps)), 0)
}

// ready reports whether step i can come next.
func ready(steps []step, placed []byte, i int) bool {
	if x := &steps[i]; placed[i] == 1 || (x.source != anyWrite && placed[x.source] == 0) {
		return false
	}
	for _, j := range slices.Backward(steps[i].after) {
		if placed[j] == 0 {
			return false
		}
	}
	return true
}

// advance places the steps after a write that gain nothing by coming later: reads that return this write, and writes that
// replace one unneeded value by another. It returns false if the next write would leave a read without its value.
func advance(steps []step, placed []byte, write int) bool {
	needed := make([]int, len(steps)) // for each value, the number of reads that aren't placed
	for i := range steps {
		if placed[i] == 0 && steps[i].reads() {
			needed[steps[i].value]++
		}
	}
	value := steps[write].value
	for again := true; again; {
		again = false
		for i := range steps {
			x := &steps[i]
			returns := x.reads() && x.value == value && (x.source == anyWrite || x.source == write)
			if (returns || x.ignored || (x.writes() && needed[value]+needed[x.value] == 0)) && ready(steps, placed, i) {
				placed[i], again = 1, true
				if returns {
					needed[value]--
				}
			}
		}
	}
	repeated := false
	for i := range steps {
		if x := &steps[i]; placed[i] == 0 {
			if x.reads() && x.source == write {
				return false
			}
			repeated = repeated || (x.writes() && x.value == value)
		}
	}
	return needed[value] == 0 || repeated
}

// ownSequences reports whether each client has a sequence that explains its own reads.
func (s *search) ownSequences(steps []step) bool {
	checked := map[string]bool{}
	for _, x := range steps {
		if x.reads() && !checked[x.Client] && !s.oneSequence(ignoring(steps, func(r *Operation) bool { return r.Client != x.Client })) {
			return false
		}
		checked[x.Client] = checked[x.Client] || x.reads()
	}
	return true
}

// causalSequences is like ownSequences, but all clients must agree on the write that each read has returned, and that write
// precedes the read in all sequences.
func (s *search) causalSequences(steps []step) bool {
	steps = slices.Clone(steps)
	var open []int // reads that more than one write can explain
	for r := range steps {
		switch writes := sources(steps, r); {
		case len(writes) == 1:
			steps[r].source = writes[0]
		case len(writes) > 1:
			open = append(open, r)
		}
	}
	var choose func(open []int) bool
	choose = func(open []int) bool {
		if ok := s.ownSequences(steps); !ok || len(open) == 0 {
			return ok
		}
		r := &steps[open[0]]
		for _, r.source = range sources(steps, open[0]) {
			if choose(open[1:]) {
				return true
			}
		}
		r.source = anyWrite
		return false
	}
	return s.oneSequence(steps) || choose(open) // the first is a shortcut
}

// sources returns the writes with the value of step r, if that is a read. The write that the cluster has returned is the most
// promising, and comes first.
func sources(steps []step, r int) (writes []int) {
	for i, w := range steps {
		switch {
		case !steps[r].reads() || !w.writes() || w.value != steps[r].value:
		case w.Zxid == steps[r].Zxid:
			writes = slices.Insert(writes, 0, i)
		default:
			writes = append(writes, i)
		}
	}
	return writes
}
