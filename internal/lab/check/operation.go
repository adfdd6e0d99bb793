package check

import (
	"time"

	"github.com/coord-kv/coord/op"
)

// Moment is a time, and a zxid in the order of the lab's events.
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
	Refused    bool    // the operation has failed, and has certainly had no effect
	Settled    bool    // all members had applied all writes when the operation began
}

// Kind says what an Operation does.
type Kind string

// The kinds of operations.
const (
	Initial Kind = "initial" // the value of the node before the first operation; it has no client and no times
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

// Violation is a pair of operations that breaks a guarantee. If Kept is set, only the cluster's
// order of the writes breaks the guarantee, and Why is a remark on the verdict "kept".
type Violation struct {
	First, Second *Operation
	With          []*Operation // further reads without which the pair would keep the guarantee
	Why           string
	Kept          bool // the guarantee holds if the write First counts before the write Second
}

// IDs returns the IDs of First, Second and With.
func (v *Violation) IDs() []string {
	ids := []string{v.First.ID, v.Second.ID}
	for _, o := range v.With {
		ids = append(ids, o.ID)
	}
	return ids
}

// Guarantee returns a violation in a list of operations, or nil. The list must begin with the Initial value, and be in the
// order of the starts.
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
				return &Violation{First: first, Second: second, Why: reason}
			}
		}
	}
	return nil
}
