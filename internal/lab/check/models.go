package check

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/coord-kv/coord/op"
)

// order reports whether a model requires that a takes effect before b. It is transitive.
type order func(a, b *Operation) bool

// programOrder is the order of each client's own operations.
func programOrder(a, b *Operation) bool { return a.Client == b.Client && a.before(b) }

// happenedBefore adds the messages between clients to the program order.
func happenedBefore(ops []*Operation) order {
	after := map[*Operation]map[string]*Operation{}
	for _, o := range ops {
		informed := map[string]*Operation{o.Client: o} // for each client, the operation after which it depends on o
		for _, m := range ops {
			if m.did(Tell) && informed[m.Client] != nil && informed[m.Client].before(m) && informed[m.Value] == nil {
				informed[m.Value] = m
			}
		}
		after[o] = informed
	}
	return func(a, b *Operation) bool { return after[a][b.Client] != nil && after[a][b.Client].before(b) }
}

// Linearizability requires one sequence of all operations that keeps their order in real time (Herlihy and Wing).
func Linearizability(ops []*Operation) *Violation {
	return judge(ops, (*Operation).before, (*search).oneSequence)
}

// BoundedStaleness requires linearizability of the history in which each read begins earlier by bound (Δ-atomicity).
func BoundedStaleness(bound time.Duration) Guarantee {
	return func(ops []*Operation) *Violation {
		return judge(ops, func(a, b *Operation) bool {
			return a.before(b) && (b.Kind == Write || b.Start.At-a.End.At > bound)
		}, (*search).oneSequence)
	}
}

// SequentialConsistency requires one sequence of all operations that keeps the order of each client (Lamport). Messages between
// clients don't count.
func SequentialConsistency(ops []*Operation) *Violation {
	return judge(ops, programOrder, (*search).oneSequence)
}

// CausalConsistency requires for each client a sequence of all writes and its own reads that keeps the causal order (the causal
// memory of Ahamad and others). Messages between clients are causes too.
func CausalConsistency(ops []*Operation) *Violation {
	return judge(ops, happenedBefore(ops), (*search).causalSequences)
}

// SessionConsistency requires read your writes, monotonic reads, monotonic writes and writes follow reads together. That is
// causal consistency without the messages.
func SessionConsistency(ops []*Operation) *Violation {
	return judge(ops, programOrder, (*search).causalSequences)
}

// ReadYourWrites requires for each client a sequence in which its reads keep their places between
// its writes. The writes of any one client keep their order.
func ReadYourWrites(ops []*Operation) *Violation {
	order := func(a, b *Operation) bool { return (a.Kind == Write || b.Kind == Write) && programOrder(a, b) }
	return judge(ops, order, (*search).ownSequences)
}

// MonotonicReads requires for each client a sequence in which its reads keep their order. So do the writes of any one client.
func MonotonicReads(ops []*Operation) *Violation {
	return judge(ops, func(a, b *Operation) bool { return a.Kind == b.Kind && programOrder(a, b) }, (*search).ownSequences)
}

// EventualConsistency requires that all clients see the same value at a zxid, and the newest value once the members have
// settled.
func EventualConsistency(ops []*Operation) *Violation {
	if stale := staleReads(ops, func(o, r *Operation) bool { return r.Settled && o.before(r) }); len(stale) > 0 {
		return stale[0]
	}
	return firstPair(ops, Read, func(o, r *Operation) string {
		if (o.Kind != Read && o.Kind != Write) || o.Zxid != r.Zxid || o.Value == r.Value {
			return ""
		}
		return fmt.Sprintf("The value at zxid %d was %q for %s, but %q for %s.", r.Zxid, o.Value, o.Client, r.Value, r.Client)
	})
}

// judge returns a violation unless explains finds the sequences that a model requires. The log of the cluster is one such
// sequence if no read is stale. A stale read alone proves nothing, because another order of the writes may explain its value.
// If only such an order does, the result has Kept set.
func judge(ops []*Operation, precedes order, explains func(*search, []step) bool) *Violation {
	stale := staleReads(ops, precedes)
	if len(stale) == 0 {
		return nil
	}
	s := &search{budget: budget}
	steps := stepsOf(ops, precedes)
	if explains(s, steps) {
		return otherOrder(steps, explains)
	}
	latest := stale[len(stale)-1]
	if s.budget < 0 {
		latest.Why += " This verdict assumes the order of the cluster's log: the run has too many other orders to try them all."
		return latest
	}
	return cmp.Or(blame(steps, precedes, explains), latest)
}

// blame returns a violation with reads that break a model together, and of which none is harmless.
// If there is a choice, it names the later reads.
func blame(steps []step, precedes order, explains func(*search, []step) bool) *Violation {
	s := &search{budget: budget}
	var ops []*Operation // without the harmless reads
	for _, x := range steps {
		rest := ignoring(steps, func(read *Operation) bool { return read == x.Operation })
		if x.reads() && !explains(s, rest) && s.budget >= 0 {
			steps = rest
		} else {
			ops = append(ops, x.Operation)
		}
	}

	stale := staleReads(ops, precedes)
	if len(stale) == 0 {
		return nil
	}
	v := stale[len(stale)-1]
	if s.budget < 0 {
		v.Why += " Further reads may be involved: the run has too many orders to try them all."
		return v
	}

	var others []string
	for _, o := range ops {
		if o.Kind == Read && o != v.First && o != v.Second {
			v.With = append(v.With, o)
			others = append(others, fmt.Sprintf("%s (%s read %q)", o.ID, o.Client, o.Value))
		}
	}
	if len(others) > 0 {
		v.Why += " No order of the writes explains this together with " + strings.Join(others, " and ") + "."
	}
	return v
}

// otherOrder returns a remark if the steps, which keep a model, break it with their writes in the
// cluster's order. It fixes that order pair by pair, and names the first pair that leaves no
// sequence. A search that gives up proves nothing, so it yields no remark.
func otherOrder(steps []step, explains func(*search, []step) bool) *Violation {
	zxids := logged(steps)
	writes := slices.SortedFunc(maps.Keys(zxids), func(a, b int) int { return cmp.Compare(zxids[a], zxids[b]) })
	var pairs [][2]int
	for n, later := range writes {
		for _, earlier := range writes[:n] {
			pairs = append(pairs, [2]int{earlier, later})
		}
	}

	s := &search{budget: budget}
	n := sort.Search(len(pairs), func(n int) bool {
		fixed := slices.Clone(steps)
		for _, p := range pairs[:n+1] {
			fixed[p[1]].after = append(fixed[p[1]].after, p[0])
		}
		return !explains(s, fixed)
	})
	if n == len(pairs) || s.budget < 0 {
		return nil
	}

	earlier, later := pairs[n][0], pairs[n][1]
	name := func(w int) string { return fmt.Sprintf("%s (zxid %d)", cmp.Or(steps[w].ID, "curl's write"), zxids[w]) }
	why := fmt.Sprintf("Only if the writes count in another order, such as %s before %s.", name(later), name(earlier))
	return &Violation{First: steps[later].Operation, Second: steps[earlier].Operation, Why: why, Kept: true}
}

// logged returns the zxid of each write whose place in the log is known, by its index. A write
// without a response has a known place once a read has returned it, and can have returned no other.
func logged(steps []step) map[int]op.Zxid {
	zxids := map[int]op.Zxid{}
	for i, x := range steps {
		writes := slices.DeleteFunc(sources(steps, i), func(w int) bool { return !x.mayReturn(steps[w].Operation) })
		if x.writes() && x.Zxid != 0 {
			zxids[i] = x.Zxid
		} else if len(writes) == 1 {
			zxids[writes[0]] = x.Zxid
		}
	}
	return zxids
}

// staleReads returns the reads whose value is older in the log than another value that precedes them.
func staleReads(ops []*Operation, precedes order) (stale []*Violation) {
	for _, r := range ops {
		if !r.did(Read) {
			continue
		}
		i := slices.IndexFunc(ops, func(o *Operation) bool {
			return (o.did(Read) || o.did(Write)) && o.Zxid > r.Zxid && o.Value != r.Value && precedes(o, r)
		})
		if i < 0 {
			continue
		}
		o, verb := ops[i], "read"
		if o.Kind == Write {
			verb = "wrote"
		}
		why := fmt.Sprintf("%s %s %q (zxid %d), and %.1f s later %s read %q (zxid %d).",
			o.Client, verb, o.Value, o.Zxid, (r.Start.At - o.End.At).Seconds(), r.Client, r.Value, r.Zxid)
		stale = append(stale, &Violation{First: o, Second: r, Why: why})
	}
	return stale
}
