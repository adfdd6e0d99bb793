package queue

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
)

// LedgersDir has a directory for each queue to which an undo has brought items back. It is outside of the queue, so that deleting the
// queue again doesn't make those items look lost for a second time. The rule and the ACL of the queue cover it.
const LedgersDir = "/history" + Dir

// Ledger records which deleted items of a queue are back. It is written in the transaction that pushes them, and only if it hasn't changed
// since it was read. So each item comes back once, however many undos run, overlap or are interrupted, and whatever workers do meanwhile.
//
// It doesn't list the items, which can be a million. An undo goes through them in the order of their paths, so one Span describes its work.
type Ledger struct {
	path  string
	spans []Span   // the oldest first
	stat  *op.Stat // nil if there is no node
}

// Span has the items with paths from From to To that existed at one time and were deleted at another. Those times tell apart all items
// that have ever had one id.
type Span struct {
	From      string  `json:"from"` // relative to the queue
	To        string  `json:"to"`
	CreatedBy op.Zxid `json:"created_by"` // the items were created at this zxid or before
	First     op.Zxid `json:"first"`      // of their deletions
	Last      op.Zxid `json:"last"`
	Author    uint64  `json:"author,omitempty,string"` // of their deletions; 0 for any
}

// keptSpans is the number of undos that a ledger remembers.
const keptSpans = 100

// Ledger reads the ledger of the queue.
func (q *Queue) Ledger(ctx context.Context) (*Ledger, error) {
	l := &Ledger{path: op.Join(LedgersDir, op.Base(q.dir)) + "/restored"}
	res, err := q.conn.Read(ctx, &op.Get{Path: l.path}, op.ReadOptions{Level: op.Linearizable})
	if err != nil {
		return l, recipe.Unless(err, op.NoNode)
	}
	l.stat = res.Stat
	if json.Unmarshal(res.Data, &l.spans) != nil {
		return nil, op.Errorf(op.BadRequest, "%s isn't the record of an undo (its data is %.32q); delete it", l.path, res.Data)
	}
	return l, nil
}

// Has reports whether an item is back. name is its path, relative to the queue.
func (l *Ledger) Has(name string, created, deleted op.Zxid, author uint64) bool {
	return slices.ContainsFunc(l.spans, func(s Span) bool {
		sameDeletion := s.First <= deleted && deleted <= s.Last && (s.Author == 0 || s.Author == author)
		return sameDeletion && created <= s.CreatedBy && s.From <= name && name <= s.To
	})
}

// Adding returns the operation that adds a span. It replaces a shorter one with the same beginning.
func (l *Ledger) Adding(s Span) op.Op {
	spans := slices.DeleteFunc(slices.Clone(l.spans), func(old Span) bool {
		shorter := old.To <= s.To
		old.To = s.To
		return shorter && old == s
	})
	spans = append(spans, s)
	data, _ := json.Marshal(spans[max(0, len(spans)-keptSpans):]) // strings and numbers can always be encoded
	if l.stat == nil {
		return &op.Create{Path: l.path, Data: data, Parents: true}
	}
	return &op.Set{Path: l.path, Data: data, If: op.Cond{Version: l.stat.Version, Mzxid: l.stat.Mzxid}}
}
