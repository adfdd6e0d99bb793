package check

import (
	"fmt"
	"slices"
)

// Guarantees that a consistency model alone doesn't give: they need a condition on the write, or a recipe.

// latest returns the last successful operation of one of these kinds by the client of o before o, or nil.
func latest(ops []*Operation, o *Operation, kinds ...Kind) *Operation {
	for _, p := range slices.Backward(ops) {
		if p.Client == o.Client && p.before(o) && slices.Contains(kinds, p.Kind) {
			return p
		}
	}
	return nil
}

// NoLostUpdate requires that no other write comes between a client's read and its next write.
func NoLostUpdate(ops []*Operation) *Violation {
	return firstPair(ops, Write, func(lost, w *Operation) string {
		r := latest(ops, w, Read, Write)
		if r == nil || r.Kind != Read || lost.Kind != Write || lost.Zxid <= r.Zxid || lost.Zxid > w.Zxid {
			return ""
		}
		return fmt.Sprintf("%s read %q and wrote %q. In between, %s wrote %q, which %[1]s never saw.",
			w.Client, r.Value, w.Value, lost.Client, lost.Value)
	})
}

// OnlyHolderWrites requires that no write of a lock holder is accepted after the lock has gone to another client.
func OnlyHolderWrites(ops []*Operation) *Violation {
	return firstPair(ops, Write, func(grant, w *Operation) string {
		own := latest(ops, w, Lock)
		if own == nil || grant.Kind != Lock || grant.Zxid <= own.Zxid || !grant.before(w) {
			return ""
		}
		return fmt.Sprintf("%s held the lock with token %d. The write of %s, whose token was %d, was still accepted.",
			grant.Client, grant.Zxid, w.Client, own.Zxid)
	})
}

// NoEarlyPassage requires that no client passes a double barrier before count clients have arrived.
func NoEarlyPassage(count int) Guarantee {
	return func(ops []*Operation) *Violation {
		entries := slices.DeleteFunc(slices.Clone(ops), func(o *Operation) bool { return o.Kind != Enter })
		for _, e := range entries {
			last := entries[min(count, len(entries))-1]
			if e.did(Enter) && (len(entries) < count || e.before(last)) {
				why := fmt.Sprintf("%s passed the barrier before %d clients had arrived.", e.Client, count)
				return &Violation{First: e, Second: last, Why: why}
			}
		}
		return nil
	}
}

// AcknowledgedOnce requires that an acknowledged item of a queue is neither received nor acknowledged again.
func AcknowledgedOnce(ops []*Operation) *Violation {
	again := func(ack, o *Operation) string {
		if ack.Kind != Ack || ack.Value != o.Value || (!ack.before(o) && (o.Kind != Ack || o.Start.Order < ack.Start.Order)) {
			return ""
		}
		return fmt.Sprintf("%s had acknowledged %q, but the %s of %s succeeded too.", ack.Client, ack.Value, o.Kind, o.Client)
	}
	if v := firstPair(ops, Receive, again); v != nil {
		return v
	}
	return firstPair(ops, Ack, again)
}
