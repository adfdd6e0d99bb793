package fsm

import (
	"slices"

	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/op"
)

// A limit refuses only new work; see package limits. Whether a request is new work follows from its effect, so it is executed
// and undone. Its operations wouldn't tell: a Set can grow or shrink a value, and each client library has its own transactions.
// The trial runs only at a limit.

// Demand returns what a request would do to the state, which stays as it is.
func (m *Machine) Demand(r *op.Request) limits.Demand { return m.writer.demand(r) }

func (m *machine) demand(r *op.Request) limits.Demand {
	// A repetition must get the first response. A refusal would tell its client that the write had no effect.
	if _, repeated := m.Answer(r); repeated {
		return limits.Demand{Purpose: limits.Frees}
	}
	switch x := r.Op.(type) {
	case *op.OpenSession:
		client := m.shareOwner(r.Auth)
		own, _ := m.clients.Get(client)
		bytes := sessionBytes + int64(len(x.Name)+len(x.Identity)+len(x.Metadata))
		return limits.Demand{Purpose: limits.Connects, Grows: true, Client: client, Sessions: own.sessions, Bytes: bytes}
	case *op.Replay:
		return limits.Demand{Purpose: limits.Adds, Grows: true}
	case *op.Delete:
		if _, ok := m.nodes.Get(x.Path); ok { // without a trial, which would double the time of a large deletion
			return limits.Demand{Purpose: limits.Frees}
		}
		return m.tryDemand(r)
	case *op.Create, *op.Set, *op.SetACL, *op.Lead, *op.Txn:
		return m.tryDemand(r)
	}
	if r.Op == nil || reads(r.Op) {
		return inspection(r)
	}
	// The rest ends or keeps sessions, or administers the cluster. A client that fills it must not prevent its own removal.
	return limits.Demand{Purpose: limits.Frees}
}

// inspection is the demand of a request that changes nothing. The response to a sequence number doesn't count, because it
// replaces those that the request acknowledges.
func inspection(r *op.Request) limits.Demand {
	return limits.Demand{Purpose: limits.Inspects, Grows: r.Key != nil}
}

// tryDemand is demand for an operation on nodes.
func (m *machine) tryDemand(r *op.Request) limits.Demand {
	c := caller{auth: r.Auth, claim: r.Claim}
	if s, ok := m.sessions.Get(r.Session); ok {
		c.session, c.zooKeeper = s.id, s.zooKeeper
	}
	d := inspection(r)
	m.try(func(e *effect) (keep bool) {
		m.zxid++
		switch err := m.write(&c, r.Op, m.defaultAllowance()).Err; {
		// The client needs the real error: a recipe goes on after no_node or node_exists. But a deletion that is still on its way
		// may let the request succeed after all, so it must be small. No such request can make up for a missing node.
		case err != nil && err.Code != op.NoNode && dataBytesOf(r.Op) > maxNote:
			d = limits.Demand{Purpose: limits.Adds, Grows: true}
		case err != nil:
		case len(e.events()) > 0:
			d.Purpose = e.purpose()
			// The weight has neither ACLs nor stored responses.
			d.Grows = m.weight() > e.before.weight() || (d.Purpose == limits.Adds && (r.Key != nil || e.has(op.ACLChanged)))
		case e.before.sum != m.sum: // it has set a quota or raised a sequence number
			d = limits.Demand{Purpose: limits.Frees}
		}
		return false
	})
	return d
}

// dataBytesOf returns the size of the values that an operation has.
func dataBytesOf(o op.Op) (bytes int) {
	switch x := o.(type) {
	case *op.Create:
		return len(x.Data)
	case *op.Set:
		return len(x.Data)
	case *op.Lead:
		return len(x.Data)
	case *op.Txn:
		for _, o := range slices.Concat(x.Then, x.Else) {
			bytes += dataBytesOf(o)
		}
	}
	return bytes
}

// effect is what a trial has changed so far.
type effect struct {
	m      *machine // has the state after it
	before state
	first  int // index of its first event
}

// try calls f, and undoes its changes unless it keeps them. f may run a transaction.
func (m *machine) try(f func(*effect) (keep bool)) {
	m.spent = budget{}
	m.atomically(func() *op.Error {
		e := &effect{m: m, before: m.beforeTxn, first: len(m.done.Events)}
		keep := f(e)
		m.beforeTxn = e.before // a transaction has cleared it
		if !keep {
			return &op.Error{}
		}
		return nil
	})
}

func (e *effect) events() []op.Event { return e.m.done.Events[e.first:] }

func (e *effect) has(t op.EventType) bool {
	return slices.ContainsFunc(e.events(), func(ev op.Event) bool { return ev.Type == t })
}

// weight is the size of the nodes as decisions count it. They can't use Size, which may differ between members.
func (s *state) weight() int64 {
	const nodeWeight = 256
	return s.dataBytes + s.pathBytes + nodeWeight*int64(s.nodes.Len())
}

// purpose judges the effect on the whole tree. A value that is overwritten by one of the same size counts as new work, because
// it takes space in the log.
func (e *effect) purpose() limits.Purpose {
	grown := e.m.weight() - e.before.weight()
	if grown < 0 || (grown == 0 && e.has(op.Deleted)) {
		return limits.Frees
	}
	return e.purposeOfGrowth(op.Root, true)
}

// maxNote is the size of the data that a node may have if it records the progress of accepted work. It is enough for the owner
// of a lock, or the value of a leader.
const maxNote = 8 << 10

// purposeOfGrowth judges an effect that needs more room below the node at scope. It isn't new work if each node that it leaves
// behind is a recipe's record of accepted work (accepted.go). With withNotes, it may also be a note for which the client has given up
// an ephemeral node. Only a reserve of a fixed size bounds these notes.
func (e *effect) purposeOfGrowth(scope string, withNotes bool) limits.Purpose {
	purpose := limits.Finishes
	notes := 0 // that the request may still write
	record := op.Root
	seen := map[string]bool{}
	// Backward, so that a node comes before the parents that were created for it.
	for _, ev := range slices.Backward(e.events()) {
		if seen[ev.Path] {
			continue
		}
		seen[ev.Path] = true
		old, existed := e.before.nodes.Get(ev.Path)
		n, exists := e.m.nodes.Get(ev.Path)
		if !exists {
			// A claim doesn't count: it takes its room from the reserve, so a client could repeat that for ever.
			pays := withNotes && existed && old.kind == op.Ephemeral
			if pays && rulekey.Covers(scope, ev.Path) && e.recordPurpose(ev.Path, old, scope) == limits.Adds {
				notes++
			}
			continue
		}
		switch p := e.recordPurpose(ev.Path, n, scope); {
		case ev.Type == op.ACLChanged:
			return limits.Adds
		case p != limits.Adds:
			purpose, record = min(purpose, p), ev.Path
		case n.dataLen == 0 && op.Within(record, ev.Path): // a parent of the record
		case n.dataLen <= maxNote:
			notes--
		default:
			return limits.Adds
		}
	}
	if notes < 0 {
		return limits.Adds
	}
	return purpose
}
