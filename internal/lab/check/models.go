package check

import (
	"fmt"
	"slices"
	"time"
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
func judge(ops []*Operation, precedes order, explains func(*search, []step) bool) *Violation {
	stale := staleReads(ops, precedes)
	if len(stale) == 0 {
		return nil
	}
	s := &search{budget: budget}
	steps := stepsOf(ops, precedes)
	if explains(s, steps) {
		return nil
	}
	latest := stale[len(stale)-1]
	if s.budget < 0 {
		latest.Why += " This verdict assumes the order of the cluster's log: the run has too many other orders to try them all."
		return latest
	}
	for _, v := range slices.Backward(stale) { // some of them may be harmless
		if explains(s, ignoring(steps, func(read *Operation) bool { return read == v.Second })) {
			return v
		}
	}
	return latest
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
		stale = append(stale, &Violation{o, r, fmt.Sprintf("%s %s %q (zxid %d), and %.1f s later %s read %q (zxid %d).",
			o.Client, verb, o.Value, o.Zxid, (r.Start.At - o.End.At).Seconds(), r.Client, r.Value, r.Zxid)})
	}
	return stale
}
