package versions

import (
	"context"
	"fmt"
	"slices"

	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/internal/treefile"
	"github.com/coord-kv/coord/op"
)

// Deleted returns the nodes at and below path that were deleted from the zxid first to last, by the author of the request last. Each is
// as it was right before its deletion. The tree also has those of their parents that have been deleted since, by anybody.
func (r *Reader) Deleted(ctx context.Context, path string, first, last op.Zxid) (*Tree, error) {
	if err := r.check(ctx, path, true); err != nil {
		return nil, err
	}
	who, err := r.authorAt(ctx, path, last)
	if err != nil {
		return nil, err
	}
	t := &Tree{Zxid: first - 1, r: r, root: path, recursive: true, upTo: r.View.Zxid(), deletion: &deletion{last, who}}
	return t, t.load(ctx, "")
}

// deletion selects the nodes that one caller has deleted, from after the zxid of its tree.
type deletion struct {
	last op.Zxid
	who  author
}

// took reports whether a record after the zxid of the tree is a part of the deletion. m may be nil.
func (m *deletion) took(x *history.Record) bool {
	return m != nil && x.Type == op.Deleted && x.Zxid <= m.last && authorOf(x) == m.who
}

// authorAt returns who has deleted nodes of a subtree at a zxid.
func (r *Reader) authorAt(ctx context.Context, path string, zxid op.Zxid) (who author, err error) {
	q := r.query(path, true)
	if zxid > q.UpTo {
		return who, op.Errorf(op.FutureZxid, "zxid %d is ahead of the current one, %d", zxid, q.UpTo)
	}
	q.After.Zxid = zxid - 1
	found, visible := false, r.filter(path)
	var erased history.Horizon
	h, err := r.Journal.Scan(ctx, q, func(x *history.Record, _ history.Ref) bool {
		switch may := visible(x); {
		case x.Type == history.Erased:
			erased = erased.Max(erasure(x, may))
		case x.Type == op.Deleted && x.Zxid == zxid && may:
			who, found = authorOf(x), true
		}
		return !found
	})
	h = h.Max(erased)
	switch {
	case err != nil || found:
		return who, err
	case zxid <= h.Zxid:
		return who, r.gone(ctx, q, h)
	}
	detail := fmt.Sprintf("zxid %d has deleted no node at or below %s that you may read", zxid, path)
	return who, &op.Error{Code: op.NoNode, Path: path, Detail: detail}
}

// recipeDiffers reports whether the recipe of path exists, and has another ACL. A queue that a producer has created again is open to
// all, and mustn't reveal the items that come back.
func (t *Tree) recipeDiffers(path string, acl []op.ACL) bool {
	for op.Depth(path) > 2 {
		path = op.Parent(path)
	}
	now := t.r.View.Read(&op.GetACL{Path: path}, []op.Identity{op.Super})
	return now.Err == nil && !slices.Equal(now.ACL, acl)
}

// ForRestore is Source with what treefile.ForRestore adds, and with the highest numbers that its paths have ever had.
func (t *Tree) ForRestore(ctx context.Context, now op.Time) treefile.Source {
	if err := t.WithHighestNumbers(ctx); err != nil {
		return func(string) ([]treefile.Node, bool, error) { return nil, false, err }
	}
	return treefile.ForRestore(t.root, t.Source(ctx), now, func(n *treefile.Node) bool { return n.Deleted })
}

// WithHighestNumbers makes the tree fit for a restore; see raiseNumbers.
func (t *Tree) WithHighestNumbers(ctx context.Context) error {
	t.forRestore = true
	return t.raiseNumbers(ctx)
}

// raiseNumbers gives each deleted node of the window the highest sequence number of all deletions of its path, and each fence register the highest
// token. Those before the tree's zxid count too, because a node that an application creates again begins with low numbers.
func (t *Tree) raiseNumbers(ctx context.Context) error {
	if !slices.ContainsFunc(t.window.sorted, func(w *oldVersion) bool { return w.deleted }) {
		return nil
	}
	tokens := map[string]uint64{}
	filter := t.r.filter(t.root)
	_, err := t.r.Journal.Scan(ctx, t.r.query(t.root, true), func(x *history.Record, ref history.Ref) bool {
		w, visible := t.window.byPath[x.Path], filter(x)
		if x.Type != op.Deleted || w == nil || w.ref == nil || !w.deleted {
			return true
		}
		w.nextSequence = max(w.nextSequence, x.NextSequence)
		if token := lock.FenceToken(x.Path, x.Data); visible && token > tokens[x.Path] {
			tokens[x.Path] = token
			w.ref = ref
		}
		return true
	})
	return err
}
