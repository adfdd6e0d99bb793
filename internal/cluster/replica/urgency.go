package replica

import (
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/cluster/replica/core"
	"github.com/coord-kv/coord/op"
)

// urgency says whether an input is worth an iteration of its own. It never changes the order of inputs: an iteration takes all.
type urgency uint8

const (
	urgent urgency = iota
	// afterRound is a linearizable read. While a ReadIndex round is in progress, it can only wait for the next one, and what ends
	// the round causes an iteration anyway.
	afterRound
	// patient is a request for a lock that others already wait for. It can share the sync of the next release, which it would
	// otherwise delay. A timer ends that wait after maxPatience.
	patient
	numUrgencies
)

const (
	maxPatience = time.Millisecond
	minWaiters  = 2 // of a lock, so that it doesn't become free while a request is patient
)

func (r *Replica) urgencyOfWrite(o op.Op) urgency {
	txn, ok := o.(*op.Txn)
	if !ok {
		return urgent
	}
	// A request for a lock creates a lock node, and then asks for its position. One that also deletes may be a release.
	at := slices.IndexFunc(txn.Then, func(o op.Op) bool { return o.Verb() == op.VerbRank })
	if at < 1 || slices.ContainsFunc(txn.Then, func(o op.Op) bool { return o.Verb() == op.VerbDelete }) {
		return urgent
	}
	x, ok := txn.Then[at-1].(*op.Create)
	if ok && x.Sequence && op.CheckPath(x.Path) == nil && r.pub.Load().View.Line(op.Parent(x.Path)).Waiting >= minWaiters {
		return patient
	}
	return urgent
}

func urgencyOfRead(r *core.Read) urgency {
	if r.Options.Level == op.Linearizable {
		return afterRound
	}
	return urgent
}
