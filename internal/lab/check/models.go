package check

import (
	"fmt"
	"time"

	"github.com/coord-kv/coord/op"
)

// Moment is a time, and a position in the order of the lab's events.
type Moment struct {
	Order int64         // from 1, or 0 for never
	At    time.Duration // since the start
}

// Never reports whether the moment never came.
func (m Moment) Never() bool { return m.Order == 0 }

// Operation is a client's operation on one node, lock, barrier or queue, as that client saw it. A client has one operation in
// progress at a time.
type Operation struct {
	ID, Client string
	Kind       Kind
	Start      Moment
	End        Moment  // Never unless the operation has succeeded
	Value      string  // that was written or read; for Tell the receiver; for a queue the item
	Zxid       op.Zxid // of the write that has set Value; for Lock the fencing token
	Settled    bool    // all members had applied all writes when the operation began
}

// Kind says what an Operation does.
type Kind string

// The kinds of operations.
const (
	Read    Kind = "read"
	Write   Kind = "write"
	Tell    Kind = "tell" // a message to another client, outside of coord
	Lock    Kind = "lock"
	Enter   Kind = "enter" // a double barrier
	Push    Kind = "push"
	Receive Kind = "receive"
	Ack     Kind = "ack"
)

func (o *Operation) did(k Kind) bool { return o.Kind == k && !o.End.Never() }

// before reports whether o had succeeded when next began.
func (o *Operation) before(next *Operation) bool {
	return !o.End.Never() && o.End.Order < next.Start.Order
}

// Violation is a pair of operations that breaks a guarantee.
type Violation struct {
	First, Second *Operation
	Why           string
}

// Guarantee returns the first violation in a list of operations, or nil. The list must be in the order of their starts.
type Guarantee func([]*Operation) *Violation

// firstPair returns the first pair of successful operations for which why returns a reason. The second one has this kind.
func firstPair(ops []*Operation, kind Kind, why func(first, second *Operation) string) *Violation {
	for _, second := range ops {
		if !second.did(kind) {
			continue
		}
		for _, first := range ops {
			if first == second || first.End.Never() {
				continue
			}
			if reason := why(first, second); reason != "" {
				return &Violation{first, second, reason}
			}
		}
	}
	return nil
}

// missed finds a read that returned an older value than an earlier read or write that it must see. Writes have one order, that
// of their zxids, so the consistency models differ only in mustSee.
func missed(ops []*Operation, mustSee func(earlier, read *Operation) bool) *Violation {
	return firstPair(ops, Read, func(o, r *Operation) string {
		if o.Kind != Read && o.Kind != Write || o.Zxid <= r.Zxid || !o.before(r) || !mustSee(o, r) {
			return ""
		}
		verb := "read"
		if o.Kind == Write {
			verb = "wrote"
		}
		return fmt.Sprintf("%s %s %q (position %d), and %.1f s later %s read %q (position %d).",
			o.Client, verb, o.Value, o.Zxid, (r.Start.At - o.End.At).Seconds(), r.Client, r.Value, r.Zxid)
	})
}

// Linearizability requires a read to see everything that any client had written or read before the read began.
func Linearizability(ops []*Operation) *Violation {
	return missed(ops, func(_, _ *Operation) bool { return true })
}

// SequentialConsistency requires a read to see everything that its client has written or read. With one order of writes, this
// is also session consistency.
func SequentialConsistency(ops []*Operation) *Violation {
	return missed(ops, func(o, r *Operation) bool { return o.Client == r.Client })
}

// CausalConsistency requires a read to see every operation from which a chain of messages between clients leads to it.
func CausalConsistency(ops []*Operation) *Violation {
	return missed(ops, func(o, r *Operation) bool {
		informed := map[string]*Operation{o.Client: o} // for each client, the operation after which it depends on o
		follows := func(next *Operation) bool { return informed[next.Client] != nil && informed[next.Client].before(next) }
		for _, m := range ops {
			if m.did(Tell) && follows(m) && informed[m.Value] == nil {
				informed[m.Value] = m
			}
		}
		return follows(r)
	})
}

// ReadYourWrites requires a read to see the writes of its client.
func ReadYourWrites(ops []*Operation) *Violation {
	return missed(ops, func(o, r *Operation) bool { return o.Client == r.Client && o.Kind == Write })
}

// MonotonicReads requires a read to see what its client has read before.
func MonotonicReads(ops []*Operation) *Violation {
	return missed(ops, func(o, r *Operation) bool { return o.Client == r.Client && o.Kind == Read })
}

// BoundedStaleness requires a read to see everything that ended more than bound before the read began.
func BoundedStaleness(bound time.Duration) Guarantee {
	return func(ops []*Operation) *Violation {
		return missed(ops, func(o, r *Operation) bool { return r.Start.At-o.End.At > bound })
	}
}

// EventualConsistency requires that all clients see the same value at a position, and the newest value once the members have
// settled.
func EventualConsistency(ops []*Operation) *Violation {
	if v := missed(ops, func(_, r *Operation) bool { return r.Settled }); v != nil {
		return v
	}
	return firstPair(ops, Read, func(o, r *Operation) string {
		if o.Kind != Read && o.Kind != Write || o.Zxid != r.Zxid || o.Value == r.Value {
			return ""
		}
		return fmt.Sprintf("The value at position %d was %q for %s, but %q for %s.", r.Zxid, o.Value, o.Client, r.Value, r.Client)
	})
}
