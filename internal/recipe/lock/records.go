package lock

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/op"
)

// The history of a lock.
//
// Each grant has a record: a TTL node in the history directory of the lock. It is a sequence node, so the transaction
// of the grant can append it without reading the directory. If the lock is free, the record is created together with
// the participant's node, and the record's czxid is the token. A participant that has to wait deletes the record again,
// and creates one when it gets the lock. One that expects to wait enters without a record.
//
// The client that ends a grant adds the reason to the record, and so does the state machine when the holder closes its session. If a
// record has no reason and its participant's node doesn't exist, the session has expired. No process has to be alive to record that.
//
// The record of a participant doesn't expire. Any other may be deleted before its time; see
// fsm/leftovers.go.

// keepRecords is the number of records for one lock or election.
const keepRecords = 64

// historyRecord is the data of a record. locknode.Released depends on the order of its fields.
type historyRecord struct {
	Token   op.Zxid      `json:"token,omitempty"` // if it isn't the czxid of the record
	Owner   string       `json:"owner"`
	Session op.SessionID `json:"session,omitzero"`
	Ended   string       `json:"ended,omitempty"`   // Released or Broken
	By      string       `json:"by,omitempty"`      // who broke the lock
	Orderly bool         `json:"orderly,omitempty"` // see PastHolder
	Since   op.Time      `json:"since,omitzero"`    // of an ended grant whose first record may be gone
}

// Why a grant ended.
const (
	Released = "released"
	Expired  = "expired"
	Broken   = "broken"
)

func (l *waitQueue) recordOp(data []byte) *op.Create {
	// Recognised by fsm/implicit.go, fsm/accepted.go and access/finish.go.
	return &op.Create{
		Path: op.Join(historyOf(l.dir), locknode.RecordPrefix), Data: data,
		Kind: op.TTL, TTL: locknode.RecordTTL, Sequence: true, Parents: true,
	}
}

// ending returns the operations that end a grant: the deletion of its node, and the record of the reason.
func ending(node *op.Delete, record string, t historyRecord) []op.Op {
	if record == "" {
		l := waitQueue{dir: op.Parent(node.Path)}
		return []op.Op{node, l.recordOp(encode(t))}
	}
	// Recognised by fsm/implicit.go, fsm/accepted.go and access/finish.go.
	return []op.Op{node, &op.Create{
		Path: record, Data: encode(t), Kind: op.TTL, TTL: locknode.RecordTTL, Replace: true, Parents: true,
	}}
}

// release executes the transaction by which a holder gives up the node at path, which begins with
// the operations of ending. A holder that has lost the right to write the history deletes only its
// node, which needs no right.
func (l *waitQueue) release(txn *op.Txn, path string) error {
	res, err := l.do(txn)
	if errors.Is(err, &op.Error{Code: op.Denied}) {
		_, err = l.do(deleteParticipant(path))
		return err
	}
	// If later holders have pushed the grant's record out, the release has added one.
	if err == nil && len(res.Results) > 1 {
		if record := res.Results[1]; record.Stat != nil && record.Stat.Version == 0 {
			l.tidy(record.Path)
		}
	}
	return err
}

// latestRecords reads the last keepRecords records of a lock or election, in order. There are
// usually few others. But if many grants begin or end at once, tidy falls behind.
func latestRecords(ctx context.Context, r recipe.Reader, dir string) (last []op.Node, _ error) {
	page := &op.Children{Path: historyOf(dir), Limit: 4 * keepRecords, WithData: true, WithStat: true}
	res, err := r.Read(ctx, page, linearizable)
	if err == nil && !res.More {
		return res.Nodes[max(0, len(res.Nodes)-keepRecords):], nil
	}
	if err == nil {
		page.After, err = beforeLatest(ctx, r, page.Path, res)
	}
	if err != nil {
		return nil, recipe.Unless(err, op.NoNode)
	}

	for n, err := range recipe.Pages(ctx, r, page) {
		if err != nil {
			return nil, recipe.Unless(err, op.NoNode)
		}
		last = append(last, n)
	}
	return last[max(0, len(last)-keepRecords):], nil
}

// beforeLatest returns a name that the last keepRecords records of a history follow, and at most as
// many others. listed is a listing of the history. The numbers have gaps of any size, so the search
// goes back from the last one in growing steps, and then bisects.
func beforeLatest(ctx context.Context, r recipe.Reader, history string, listed *op.Result) (after string, _ error) {
	// Cversion counts creations and deletions. After it has wrapped around, high is too low, which
	// only makes the caller read more.
	low, high := int64(-1), (int64(uint32(listed.Stat.Cversion))+int64(listed.Stat.NumChildren))/2-1
	for step := int64(keepRecords); high-low > keepRecords; step *= 2 {
		middle := max(high-step, (low+high)/2)
		name := fmt.Sprintf("%s%0*d", locknode.RecordPrefix, locknode.Digits, middle)
		res, err := r.Read(ctx, &op.Children{Path: history, After: name, Limit: keepRecords}, asOf(listed.Zxid))
		switch {
		case err != nil:
			return "", err
		case len(res.Nodes) == keepRecords:
			low, after = middle, name
		default:
			high = middle
		}
	}
	return after, nil
}

// recordOf returns the path of the record with this token, or "" if it isn't among the latest.
func recordOf(ctx context.Context, r recipe.Reader, dir string, token op.Zxid) (string, error) {
	records, err := latestRecords(ctx, r, dir)
	for _, n := range slices.Backward(records) { // that of a holder is usually the last one
		if pastHolderOf(n).Token == token {
			return n.Path, nil
		}
	}
	return "", err
}

// maxTidied is the number of records that tidy deletes at once.
const maxTidied = 1000

// tidy deletes all records except the last keepRecords. About one in keepRecords new records causes
// that. A hash of the record's number selects them. The number itself isn't suitable: numbers have
// gaps, because waiters delete their records, so certain multiples might never occur.
func (l *waitQueue) tidy(record string) {
	const golden = 0x9e3779b97f4a7c15
	n, _ := locknode.Number(record)
	if n < keepRecords || n*golden>>32%keepRecords != 0 {
		return
	}

	ctx, cancel := l.aside()
	defer cancel()
	res, err := l.conn.Read(ctx, &op.Children{Path: historyOf(l.dir), Limit: maxTidied}, linearizable)
	if err != nil {
		return // a later grant will do it
	}
	var old []op.Op
	for _, c := range res.Nodes[:min(len(res.Nodes), max(0, int(res.Stat.NumChildren)-keepRecords))] {
		// Recognised by access/finish.go.
		old = append(old, &op.Delete{Path: c.Path, If: op.Always})
	}
	if len(old) > 0 {
		l.do(&op.Txn{Then: old})
	}
}
