package queuenode

import "github.com/coord-kv/coord/op"

// This file gives second meanings to a request, some fields and an error code. Clients and
// members of release 0.11 rely on them too. Add none: a new feature gets a verb of its own.

// Peek describes the items of a queue that are neither claimed nor delayed. It borrows op.Rank,
// outside of transactions, with its result's Rank and More.
type Peek struct {
	First     string // name of the first item; "" if there is none
	Available int32
	HandsOut  bool // without it, clients of release 0.11 don't send op.Receive
}

// PeekAt returns the read for the queue at this path.
func PeekAt(queue string) op.Op { return &op.Rank{Path: queue + Items} }

// PeeksAt reports whether o is a read that PeekAt returns, and for which queue.
func PeeksAt(o op.Op) (queue string, ok bool) {
	x, ok := o.(*op.Rank)
	if !ok {
		return "", false
	}
	queue, dir, name := Split(x.Path)
	return queue, dir == Items && name == ""
}

// Result returns the response to PeekAt.
func (p Peek) Result() op.Result {
	return op.Result{Rank: &op.RankInfo{First: p.First, Len: p.Available}, More: p.HandsOut}
}

// PeekOf is the inverse of Peek.Result.
func PeekOf(res *op.Result) Peek { return Peek{res.Rank.First, res.Rank.Len, res.More} }

// Receipt is what the result of an op.Receive has besides the item. It borrows Result.Count and
// Result.Rank.
type Receipt struct {
	Attempt int64 // from 1
	Left    int32 // items that are still available
}

// AddTo puts the receipt into a result.
func (r Receipt) AddTo(res *op.Result) { res.Count, res.Rank = r.Attempt, &op.RankInfo{Len: r.Left} }

// ReceiptOf is the inverse of Receipt.AddTo.
func ReceiptOf(res *op.Result) Receipt { return Receipt{res.Count, res.Rank.Len} }

// LastAttempt is the error of an op.Receive with NotLast whose item has only its last attempt left.
const LastAttempt = op.PreconditionFailed
