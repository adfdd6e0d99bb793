package replica

import (
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/cluster/replica/core"
	"github.com/coord-kv/coord/internal/schema/locknode"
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
	// passive is an input that matters only for later ones.
	passive
	numUrgencies
)

const (
	maxPatience = time.Millisecond
	minWaiters  = 2 // of a lock, so that it doesn't become free while a request is patient
)

func (r *Replica) urgencyOfWrite(req *op.Request) urgency {
	if req.Claim != 0 && req.Op.Verb() == op.VerbOpenSession { // a request session; it comes with a request for a lock, or before a wait
		return patient
	}
	x := lockRequest(req.Op)
	if x != nil && op.CheckPath(x.Path) == nil && r.pub.Load().View.Line(op.Parent(x.Path)).Waiting >= minWaiters {
		return patient
	}
	return urgent
}

// lockRequest returns the creation of the lock node if o asks for a lock, and otherwise nil.
func lockRequest(o op.Op) *op.Create {
	switch x := o.(type) {
	case *op.Create:
		// ZooKeeper's clients only create their node. Its name tells it from that of a service or an item, which waits for nobody.
		if x.Sequence && x.Kind == op.Ephemeral && locknode.EndsInMark(x.Path) {
			return x
		}
	case *op.Txn:
		// coord's clients create their node, and then ask for its position. A transaction that also deletes may be a release.
		at := slices.IndexFunc(x.Then, func(o op.Op) bool { return o.Verb() == op.VerbRank })
		if at < 1 || slices.ContainsFunc(x.Then, func(o op.Op) bool { return o.Verb() == op.VerbDelete }) {
			return nil
		}
		if node, ok := x.Then[at-1].(*op.Create); ok && node.Sequence {
			return node
		}
	}
	return nil
}

func urgencyOfRead(r *core.Read) urgency {
	if r.Options.Level == op.Linearizable {
		return afterRound
	}
	return urgent
}
