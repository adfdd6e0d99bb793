package past

import (
	"cmp"
	"context"
	"slices"

	"github.com/coord-kv/coord/internal/protocol/history"
	"github.com/coord-kv/coord/op"
)

// Deletion is the deletion of a subtree. ZooKeeper's clients delete one with many requests, children first, so the state before
// the last request would have only a part of it.
type Deletion struct {
	Path   string  `json:"path"`
	Nodes  int     `json:"nodes"`
	Caller string  `json:"caller"`
	Time   op.Time `json:"time"`   // of the first request
	Before op.Zxid `json:"before"` // the last state with all nodes
	Last   op.Zxid `json:"zxid"`   // of the last request
}

// deletionPause is the longest time between two requests of one deletion, in milliseconds.
const deletionPause = 10_000

// Deletions returns the latest deletions at and below a path that the caller may see, newest first.
func (r *Reader) Deletions(ctx context.Context, path string, limit int) ([]*Deletion, error) {
	if err := r.check(path); err != nil {
		return nil, err
	}
	var all []*Deletion
	open := map[string]*Deletion{} // by path
	newestFirst := func(a, b *Deletion) int { return cmp.Compare(b.Last, a.Last) }
	q := history.Query{Path: path, Recursive: true, UpTo: r.View.Zxid()}
	visible := r.filter(path)
	_, err := r.Journal.Scan(ctx, q, func(x *history.Record, _ history.Ref) bool {
		if x.Type == op.Created { // an earlier deletion of this path is another one
			delete(open, x.Path)
		}
		if !visible(x) || x.Type != op.Deleted {
			return true
		}
		if d := joined(open, x); d != nil {
			d.Nodes = d.Nodes + 1
			d.Time = x.Time
			d.Before = x.Zxid - 1
			return true
		}
		d := &Deletion{Path: x.Path, Nodes: 1, Caller: x.Caller, Time: x.Time, Before: x.Zxid - 1, Last: x.Zxid}
		at, _ := slices.BinarySearchFunc(all, &Deletion{Last: x.Zxid - 1}, newestFirst)
		if at == limit { // it is too old for the list, but older records may still belong to those in it
			return slices.ContainsFunc(all, func(d *Deletion) bool { return d.Time-x.Time <= deletionPause })
		}
		all, open[x.Path] = slices.Insert(all, at, d), d
		if len(all) > limit {
			delete(open, all[limit].Path)
			all = all[:limit]
		}
		return true
	})
	return all, err
}

// joined returns the deletion of an ancestor that x is a part of, or nil.
func joined(open map[string]*Deletion, x *history.Record) *Deletion {
	for dir := op.Parent(x.Path); dir != ""; dir = op.Parent(dir) {
		if d := open[dir]; d != nil && d.Caller == x.Caller && d.Time-x.Time <= deletionPause {
			return d
		}
	}
	return nil
}
