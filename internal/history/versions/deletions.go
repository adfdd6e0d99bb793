package versions

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/internal/recipe/once"
	"github.com/coord-kv/coord/op"
)

// ZooKeeper's clients delete a subtree with many requests, children first, and nothing marks the first one. So the journal can't
// prove where a mistake begins. Deletions reports the requests that belong together beyond doubt, and lists the other possible
// beginnings instead of guessing: too early a beginning brings back nodes that an application has deleted on purpose.

// Extent has the nodes at and below Path that one author has deleted after the zxid Before.
type Extent struct {
	Path     string  `json:"path"`
	Nodes    int     `json:"nodes"`
	Requests int     `json:"requests"`
	Time     op.Time `json:"time"`   // of the first request
	Before   op.Zxid `json:"before"` // the last state with all nodes

	// Path is what an undo needs, and may not have been deleted at all. Highest names the deletion.
	Highest string `json:"highest"` // a deleted node of the least depth
	Others  bool   `json:"others"`  // some of the nodes aren't below Highest
}

// Deletion is one or more requests of an author that have deleted nodes.
type Deletion struct {
	Extent
	Caller  string       `json:"caller"`
	Session op.SessionID `json:"session,omitzero"`
	Last    op.Zxid      `json:"zxid"`            // of the last request
	Wider   []Extent     `json:"wider,omitempty"` // other candidates, which begin earlier; the smallest first
}

// Pauses between two requests, in milliseconds.
const (
	runPause   = 2_000  // a program that deletes a subtree rarely waits longer
	widerPause = 60_000 // it may have waited for a leader, or a user may have repeated it
)

// spareRuns is the number of runs beyond the limit of a list that can still be a part of a candidate.
const spareRuns = 32

// author tells apart those who delete. Programs at one address differ only by their sessions.
type author struct {
	caller  string
	session op.SessionID
}

func authorOf(x *history.Record) author { return author{x.Caller, x.Session} }

// run has the deletions of an author in one top-level directory, between two pauses or other changes of the caller. It grows
// backwards in time.
type run struct {
	Extent
	author
	last    op.Zxid
	lastAt  op.Time
	top     string  // the highest node of the last request; the others are below it, or beside it
	whole   bool    // the last request has deleted top recursively, so it needs no earlier ones
	certain *Extent // the run up to its first doubtful request; nil if it has none
}

func newRun(x *history.Record) *run {
	e := Extent{Path: x.Path, Nodes: 1, Requests: 1, Time: x.Time, Before: x.Zxid - 1, Highest: x.Path}
	return &run{Extent: e, author: authorOf(x), last: x.Zxid, lastAt: x.Time, top: x.Path, whole: x.Recursive}
}

// add adds an earlier deletion.
func (r *run) add(x *history.Record) {
	if x.Zxid <= r.Before {
		if r.certain == nil && (r.whole || !op.Within(x.Path, r.top)) {
			r.certain = new(r.Extent)
		}
		r.Requests++
	}
	r.Path = commonAncestor(r.Path, x.Path)
	r.Highest = higher(r.Highest, x.Path)
	r.Nodes++
	r.Time = x.Time
	r.Before = x.Zxid - 1
}

// higher returns the path of less depth, or else the first in order.
func higher(a, b string) string {
	if cmp.Or(op.Depth(a)-op.Depth(b), cmp.Compare(a, b)) <= 0 {
		return a
	}
	return b
}

func commonAncestor(a, b string) string {
	for !op.Within(b, a) {
		a = op.Parent(a)
	}
	return a
}

func topLevel(path string) string {
	for op.Depth(path) > 1 {
		path = op.Parent(path)
	}
	return path
}

// Deletions returns the latest deletions at and below a path that the caller may see, newest first. An application that goes on can
// push a mistake out of any limit. So the deletion of the highest directory follows, if it is older.
func (r *Reader) Deletions(ctx context.Context, path string, limit int) ([]*Deletion, error) {
	if err := r.check(ctx, path, true); err != nil {
		return nil, err
	}
	runs, err := r.runs(ctx, path, r.View.Zxid(), limit+spareRuns)
	if err != nil {
		return nil, err
	}
	var all []*Deletion
	for i, one := range runs[:min(limit, len(runs))] {
		all = append(all, r.deletion(one, runs[i+1:]))
	}
	if len(runs) <= limit {
		return all, nil
	}
	zxid, who, err := r.highestDeleted(ctx, path)
	listed := func(o *run) bool { return o.author == who && o.Before < zxid && zxid <= o.last }
	if err != nil || slices.ContainsFunc(runs[:limit], listed) {
		return all, err
	}
	runs, err = r.runs(ctx, path, zxid, 1+spareRuns)
	if len(runs) > 0 { // the journal may just have lost it
		all = append(all, r.deletion(runs[0], runs[1:]))
	}
	return all, err
}

// deletion returns the deletion that ends with a run.
func (r *Reader) deletion(last *run, earlier []*run) *Deletion {
	all := candidates(last, earlier)
	for i := range all {
		all[i].Others = all[i].Highest != all[i].Path
		all[i].Path = r.highestMissing(all[i].Path)
	}
	return &Deletion{Extent: all[0], Caller: last.caller, Session: last.session, Last: last.last, Wider: all[1:]}
}

// highestDeleted returns the latest request that has deleted a node of the least depth. Nodes that have ever had children come first.
func (r *Reader) highestDeleted(ctx context.Context, path string) (zxid op.Zxid, who author, err error) {
	best := math.MaxInt
	visible := r.filter(path)
	_, err = r.Journal.Scan(ctx, r.query(path, true), func(x *history.Record, _ history.Ref) bool {
		if !visible(x) || x.Type != op.Deleted {
			return true
		}
		rank := op.Depth(x.Path)
		if x.Complete && x.NextSequence == 0 {
			rank += math.MaxInt16
		}
		if rank < best || (rank == best && x.Zxid > zxid) {
			best = rank
			zxid, who = x.Zxid, authorOf(x)
		}
		return true
	})
	return zxid, who, err
}

// runs returns the latest runs up to a zxid, newest first.
func (r *Reader) runs(ctx context.Context, path string, upTo op.Zxid, limit int) ([]*run, error) {
	var all, open []*run // earlier deletions can still join the open ones
	records := &withoutQueueWork{next: func(x *history.Record) bool {
		dir := topLevel(x.Path)
		near := func(o *run) bool { return op.Within(o.top, dir) }
		open = slices.DeleteFunc(open, func(o *run) bool { return near(o) && o.endsAt(x) })
		if x.Type != op.Deleted || (once.IsTransient(x.Path) && !x.Recursive) {
			return true
		}
		if i := slices.IndexFunc(open, func(o *run) bool { return near(o) && o.author == authorOf(x) }); i >= 0 {
			open[i].add(x)
			return true
		}
		at, _ := slices.BinarySearchFunc(all, x.Zxid-1, func(o *run, z op.Zxid) int { return cmp.Compare(z, o.last) })
		if at == limit { // it is too old for the list, but older records may still belong to those in it
			return slices.ContainsFunc(open, func(o *run) bool { return o.Time-x.Time <= runPause })
		}
		all = slices.Insert(all, at, newRun(x))
		open = append(open, all[at])
		if len(all) > limit {
			open = slices.DeleteFunc(open, func(o *run) bool { return o == all[limit] })
			all = all[:limit]
		}
		return true
	}}
	visible := r.filter(path)
	_, err := r.Journal.Scan(ctx, r.query(path, true), func(x *history.Record, _ history.Ref) bool {
		return !visible(x) || x.Type >= history.Cleared || x.Zxid > upTo || records.add(x)
	})
	records.flush()
	return all, err
}

// endsAt reports whether an earlier record shows that the run has begun after it. A program that deletes a subtree writes nothing else.
func (r *run) endsAt(x *history.Record) bool {
	switch {
	case x.Zxid > r.Before:
		return false
	case x.Type == op.Created && x.Path == r.top:
		return true
	}
	return r.Time-x.Time > runPause || (x.Type != op.Deleted && authorOf(x) == r.author)
}

// candidates returns the extents that the deletion which ends with a run may have, the smallest first. Of the earlier runs below it, only
// the nearest one and all together count, so that the list stays short.
func candidates(r *run, earlier []*run) (all []Extent) {
	if r.certain != nil {
		all = append(all, *r.certain)
	}
	all = append(all, r.Extent)
	e, most := r.Extent, len(all)+2
	for _, o := range earlier {
		if o.author != r.author || !op.Within(o.Path, r.Path) {
			continue
		}
		if e.Time-o.lastAt > widerPause || o.top == r.top {
			break // the same node can only be deleted twice if it was created again
		}
		e = Extent{
			Path: r.Path, Nodes: e.Nodes + o.Nodes, Requests: e.Requests + o.Requests, Time: o.Time, Before: o.Before,
			Highest: higher(e.Highest, o.Highest),
		}
		all = append(all[:min(len(all), most-1)], e)
	}
	return all
}

// highestMissing returns path, or its highest ancestor that is gone too, as a container is after its last child. Bringing back the
// nodes then also brings back those parents as they were.
func (r *Reader) highestMissing(path string) string {
	for path != op.Root {
		parent := op.Parent(path)
		if _, exists := r.View.Usage(parent); exists || !r.administers(parent) {
			break
		}
		path = parent
	}
	return path
}
