// Package undo brings back the nodes of a deletion, or takes a subtree back to an older state. The command and the console both use it.
//
// An undo walks the paths that have changed, in the order of a listing, and compares each with the newest state (walk.go). It collects
// what differs into one transaction, applies that, and goes on. Its memory is therefore one transaction and one window of package versions,
// whatever its size. If another client gets in its way, it plans that transaction again.
//
// Nothing but the state records its progress: a node that is back doesn't differ any more. So the same undo continues an interrupted one.
//
// Plain nodes are restored as they were (nodes.go). The nodes of a recipe refer to each other by zxids and ids, which no copy has, and
// their clients go on meanwhile. So each recipe has a function that restores the meaning with the recipe's operations, or leaves the
// recipe alone and says why (recipes.go, queues.go and configs.go).
package undo

import (
	"context"
	"errors"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/history/versions"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/treefile"
	"github.com/coord-kv/coord/op"
)

// Undo is the undo of one caller.
type Undo struct {
	Tree *versions.Tree // a deletion or a state; see versions.Tree.WithHighestNumbers
	Conn recipe.Conn
	Auth []op.Identity
	View func() (*fsm.View, error) // returns the newest state
	Now  func() op.Time

	// Force lets a state replace that of a recipe which exists, and lets an undo begin although it doesn't fit into a limit.
	Force bool
	// Compared is the zxid of the state for which the caller has seen the changes, or 0. No node that was written since is overwritten.
	Compared op.Zxid
	// Free is the memory that the data may still take, or -1 for no limit.
	Free int64
}

// Change is what happens to a node, for people.
type Change struct {
	Verb    string // "create", "change" or "delete"
	Path    string
	Details []string

	From, To []byte // the whole values, of which Details has previews; nil if the data stays
}

// Describe returns the Change for a node that is created, changed or deleted.
func Describe(c *treefile.Change) Change {
	out := Change{Verb: c.Verb(), Path: c.Path, Details: c.Details()}
	if c.Old != nil && (c.New == nil || c.ChangesData()) {
		out.From = c.Old.Data
	}
	if c.New != nil && (c.Old == nil || c.ChangesData()) {
		out.To = c.New.Data
	}
	return out
}

// order puts deletions first, as in their transaction.
func (c Change) order() int {
	if c.Verb == "delete" {
		return 0
	}
	return 1
}

// Plan passes the changes to show, a transaction at a time, and changes nothing. Report.Refusal says whether Apply would begin.
func (u *Undo) Plan(ctx context.Context, show func([]Change) error) (*Report, error) {
	var need demand
	report, err := u.run(ctx, func(w *walk, s *step) error {
		need.add(w, s)
		return show(s.changes)
	})
	if err == nil && report.Refusal == nil && !u.Force {
		report.Refusal = need.refusal(u.Free)
	}
	return report, err
}

// Apply makes the changes, unless Plan has a refusal, which is then the error. It calls progress after each transaction. The report has
// what was applied, also with an error.
func (u *Undo) Apply(ctx context.Context, progress func(done, all int)) (*Report, error) {
	plan, err := u.Plan(ctx, func([]Change) error { return nil })
	switch {
	case err != nil:
		return &Report{}, err
	case plan.Refusal != nil:
		return &Report{}, plan.Refusal
	}
	done := 0
	return u.run(ctx, func(_ *walk, s *step) error {
		if s.refusal != nil { // a client has used the recipe since the plan
			return changedSince(s.refusal.Err.Path)
		}
		err := u.write(ctx, s)
		if err == nil {
			done += len(s.changes)
			progress(done, plan.Changes())
		}
		return err
	})
}

func (u *Undo) write(ctx context.Context, s *step) error {
	do := func(o op.Op) error {
		_, err := u.Conn.Do(ctx, o)
		return err
	}
	if s.act == nil {
		return treefile.StepOf(s.ops()).Apply(do)
	}
	err := s.act(ctx)
	for _, code := range []op.Code{op.BadVersion, op.NodeExists, op.NoNode} {
		if errors.Is(err, &op.Error{Code: code}) {
			return errors.Join(treefile.ErrConflict, err)
		}
	}
	return err
}

// mostConflicts is how often one transaction is planned. An application that creates a tree again causes a conflict for each directory.
const mostConflicts = 50

// run walks the tree, and passes each step that writes to use. After a conflict, it plans the step again with a newer state.
func (u *Undo) run(ctx context.Context, use func(*walk, *step) error) (*Report, error) {
	w, report := newWalk(ctx, u), &Report{Counts: map[string]int{}}
	defer report.finish(w)
	for conflicts := 0; !w.ended; {
		start := w.position.clone()
		s, err := w.nextStep()
		if err == nil && s.writes() {
			err = use(w, s)
		}
		switch {
		case err == nil:
			report.add(s)
			conflicts, w.lead = 0, w.lead/2
		case errors.Is(err, &op.Error{Code: op.QuotaExceeded}):
			if !u.Force || s == nil || s.entries <= 1 {
				return report, quotaUsedUp(w.view, err)
			}
			w.position, w.most = start, s.entries/2 // a part of the step may fit
		case !errors.Is(err, treefile.ErrConflict):
			return report, err
		case conflicts == mostConflicts:
			e, _ := errors.AsType[*op.Error](err)
			return report, changedSince(e.Path)
		default:
			conflicts++
			w.position = start
			w.outrun(err)
		}
	}
	return report, nil
}

func changedSince(path string) error {
	return &op.Error{Code: op.BadVersion, Outcome: op.Decided, Path: path, Detail: path + ": " + treefile.ErrConflict.Error()}
}
