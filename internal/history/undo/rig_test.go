package undo_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/history/journal"
	"github.com/coord-kv/coord/internal/history/undo"
	"github.com/coord-kv/coord/internal/history/versions"
	"github.com/coord-kv/coord/internal/recipe/recipetest"
	"github.com/coord-kv/coord/op"
)

var (
	ctx    = context.Background()
	newest = op.ReadOptions{Level: op.Linearizable}
)

// rig is a world with a journal, and an operator who deletes nodes and undoes that.
type rig struct {
	*recipetest.World
	t        *testing.T
	journal  *journal.Journal
	operator *recipetest.Conn
	changed  func(*op.Request, []fsm.Replaced) // may be nil

	memory      int     // see versions.Reader
	first, last op.Zxid // of the operator's deletions
}

func newRig(t *testing.T, seed uint64, journalBytes int64) *rig {
	r := &rig{World: recipetest.New(seed), t: t}
	r.do(&op.SetLevel{Level: fsm.MaxLevel})
	options := journal.Options{FS: vfs.NewMem(), Dir: "/journal", Bytes: journalBytes, Room: func() int64 { return 1 << 40 }}
	r.journal = journal.Open(options, r.View(), r.Now())
	r.Journal = func(b *op.Batch, changes []fsm.Replaced, s fsm.State) {
		r.journal.Add(b, changes, s)
		if r.changed != nil {
			r.changed(b.Requests[0], changes)
		}
	}
	r.operator = r.Open()
	return r
}

func (r *rig) do(o op.Op) {
	r.t.Helper()
	if _, err := r.Guest().Do(ctx, o); err != nil {
		r.t.Fatalf("%s failed: %v", o.Verb(), err)
	}
}

// nodes returns the subtree at root without ephemeral nodes, parents first.
func (r *rig) nodes(root string) []op.Node {
	all := r.View().Read(&op.Subtree{Path: root}, nil).Nodes
	return slices.DeleteFunc(all, func(n op.Node) bool { return n.Stat.Kind == op.Ephemeral })
}

// remove deletes a subtree as the operator, if it exists.
func (r *rig) remove(path string) {
	res, err := r.operator.Do(ctx, &op.Delete{Path: path, If: op.Always, Recursive: true})
	if err != nil {
		return
	}
	if r.first == 0 {
		r.first = res.Zxid
	}
	r.last = res.Zxid
}

// removeSome deletes any part of the subtree at root: all at once, all from the leaves up, or a few of its subtrees.
func (r *rig) removeSome(root string) {
	all := r.nodes(root)
	switch how := r.Rand.IntN(5); {
	case len(all) == 0:
	case how == 0:
		r.remove(root)
	case how == 1:
		for _, n := range slices.Backward(all) {
			r.remove(n.Path)
		}
	default:
		for range 1 + r.Rand.IntN(4) {
			path := all[r.Rand.IntN(len(all))].Path
			if path != root && r.Chance(2) {
				path = op.Parent(path)
			}
			r.remove(path)
		}
	}
}

func (r *rig) reader() *versions.Reader {
	return &versions.Reader{Journal: r.journal, View: r.View(), Memory: r.memory}
}

func (r *rig) undoOf(tree *versions.Tree, err error) (*undo.Undo, error) {
	if err == nil {
		err = tree.WithHighestNumbers(ctx)
	}
	view := func() (*fsm.View, error) {
		r.Pause()
		return r.View(), nil
	}
	return &undo.Undo{Tree: tree, Conn: r.Guest(), View: view, Now: r.Now, Free: -1}, err
}

// bringBack undoes the operator's deletions at and below root.
func (r *rig) bringBack(root string) (*undo.Report, error) {
	u, err := r.undoOf(r.reader().Deleted(ctx, root, r.first, r.last))
	if err != nil {
		return nil, fmt.Errorf("reading the deletion %d-%d: %w", r.first, r.last, err)
	}
	return u.Apply(ctx, func(int, int) {})
}

// steps lets the programs take up to n steps.
func (r *rig) steps(n int) {
	for range r.Rand.IntN(n + 1) {
		r.Step()
	}
}

// finish runs all programs until one has ended.
func (r *rig) finish(f func()) {
	for task := r.Go(f); !task.Over(); {
		r.Step()
	}
}
