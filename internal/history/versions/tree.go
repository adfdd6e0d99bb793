package versions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/internal/treefile"
	"github.com/coord-kv/coord/op"
)

// Tree is a node or a subtree as it was at a zxid.
type Tree struct {
	Zxid op.Zxid

	r          *Reader
	root       string
	recursive  bool
	upTo       op.Zxid   // later changes don't count
	deletion   *deletion // if not nil, the tree has only the nodes of this deletion; see Deleted
	forRestore bool      // see raiseNumbers
	window     window
	charged    int // bytes; each window uses those of the one before
}

// At returns a node or a subtree as it was at a zxid, or at a time if that isn't 0. A time means the state before the first later
// change that the journal has of the top-level directory, so that people can use the zxid for the nodes around it too.
func (r *Reader) At(ctx context.Context, path string, recursive bool, at history.Moment) (*Tree, error) {
	if err := r.check(ctx, path, recursive); err != nil {
		return nil, err
	}
	q := r.query(path, recursive)
	if at.Time != 0 {
		var err error
		at.Zxid, err = r.zxidAt(ctx, q, at.Time)
		if err != nil {
			return nil, err
		}
	}
	if at.Zxid > q.UpTo {
		return nil, op.Errorf(op.FutureZxid, "zxid %d is ahead of the current one, %d", at.Zxid, q.UpTo)
	}
	t := &Tree{Zxid: at.Zxid, r: r, root: path, recursive: recursive, upTo: q.UpTo}
	return t, t.load(ctx, "")
}

func (r *Reader) zxidAt(ctx context.Context, q history.Query, t op.Time) (op.Zxid, error) {
	q.After.Time = t
	zxid, top := q.UpTo, q
	top.Path = topLevel(q.Path)
	top.Recursive = q.Recursive || q.Path != op.Root
	earliest := func(x *history.Record, _ history.Ref) bool {
		if x.Type != history.Cleared {
			zxid = min(zxid, x.Zxid-1)
		}
		return true
	}
	h, err := r.Journal.Scan(ctx, top, earliest)
	if err == nil && t < h.Time && q != top { // the lost changes may be those of a busy neighbour
		h, err = r.Journal.Scan(ctx, q, earliest)
	}
	if err == nil && t < h.Time {
		err = r.gone(ctx, q, h)
	}
	return zxid, err
}

// comparePaths orders paths like a listing of a subtree: the nodes below /a come before /a-b.
func comparePaths(a, b string) int {
	for i := range min(len(a), len(b)) {
		switch {
		case a[i] == b[i]:
		case a[i] == '/':
			return -1
		case b[i] == '/':
			return 1
		default:
			return cmp.Compare(a[i], b[i])
		}
	}
	return cmp.Compare(len(a), len(b))
}

// Node returns the top node. Its stat has at least Mzxid, Mtime, Version, Kind and TTL.
func (t *Tree) Node(ctx context.Context) (op.Node, error) {
	w, err := t.next(ctx, "")
	if err != nil {
		return op.Node{}, err
	}
	changed := w != nil && w.path == t.root
	if changed && w.ref != nil {
		if err := t.r.reserve(w.ref.Size()); err != nil {
			return op.Node{}, err
		}

		n, err := t.old(ctx, w)
		if err == nil && n.Unreadable() {
			err = &op.Error{Code: op.Denied, Path: t.root, Detail: "the ACL that " + t.root + " had then doesn't let you read it"}
		}
		return n.Node, err
	}
	res := t.r.View.Read(&op.Get{Path: t.root}, t.r.Auth)
	if changed || res.Err != nil || res.Stat.Kind == op.Ephemeral { // check has found that the caller may read it
		return op.Node{}, &op.Error{Code: op.NoNode, Path: t.root, Detail: fmt.Sprintf("%s didn't exist at zxid %d, or was ephemeral", t.root, t.Zxid)}
	}
	return op.Node{Path: t.root, Data: res.Data, Stat: *res.Stat}, nil
}

// old returns a node from the journal, or only its path if the caller may not read it.
func (t *Tree) old(ctx context.Context, w *oldVersion) (treefile.Node, error) {
	path := w.path
	if w.hidden {
		return treefile.Node{Path: path}, nil
	}
	x, err := w.ref.Load(ctx)
	if err != nil {
		return treefile.Node{}, err
	}
	t.r.mask(x)
	x.Stat.Pzxid = x.Zxid // the stat of a built-in node could be zero otherwise, which means unreadable
	// Quotas have no history. An import must neither remove the current one, nor leave a restored node without its own.
	now, _ := t.r.View.Usage(path)
	n := treefile.Node{Node: x.Node, ACL: t.aclOf(path, x.ACL, x.Inherited), Quota: cmp.Or(now.Quota, *cmp.Or(w.quota, &op.Quota{}))}
	n.NextSequence, n.UnknownSequence = max(w.nextSequence, t.r.View.NextSequence(path)), w.unknownSequence
	n.Deleted = w.deleted
	n.ZooKeeperKind, n.ZooKeeperACL = t.asZooKeeper(x)
	return n, nil
}

// asZooKeeper is fsm.View.AsZooKeeper for a record. If that doesn't say, an ACL that the node still
// has keeps its reach.
func (t *Tree) asZooKeeper(x *history.Record) (kind, acl bool) {
	v := t.r.View
	if x.HasZooKeeper {
		return x.ZooKeeperKind, x.ZooKeeperACL
	}

	_, acl = v.AsZooKeeper(x.Path)
	return false, acl && slices.Equal(x.ACL, v.Read(&op.GetACL{Path: x.Path}, t.r.Auth).ACL)
}

// aclOf returns the ACL that an export has for a node. That of a recipe is only written at the recipe's own node, if the subtree has
// that: it may have changed since the node has.
func (t *Tree) aclOf(path string, acl []op.ACL, inherited bool) []op.ACL {
	if !inherited || op.Depth(t.root) > 2 || (t.deletion != nil && t.recipeDiffers(path, acl)) {
		return acl
	}
	return op.OpenACL
}

// Source returns the subtree, for an export.
func (t *Tree) Source(ctx context.Context) treefile.Source {
	return func(after string) (page []treefile.Node, more bool, err error) {
		if after == "" && t.deletion == nil {
			if _, err := t.Node(ctx); err != nil {
				return nil, false, err
			}
		}
		bytes := 0
		for n, err := range t.nodes(ctx, after) {
			if err != nil || len(page) == treefile.PageNodes || bytes > fsm.PageBytes {
				return page, true, err
			}
			page, bytes = append(page, n), bytes+len(n.Path)+len(n.Data)
		}
		return page, false, nil
	}
}

// nodes merges the old nodes with the unchanged ones, and yields those after a path.
func (t *Tree) nodes(ctx context.Context, after string) iter.Seq2[treefile.Node, error] {
	return func(yield func(treefile.Node, error) bool) {
		v := t.r.View
		next, err := t.next(ctx, after)
		// oldUpTo yields the old nodes up to a path, or all for "". It reports whether that path has changed, and whether to go on.
		oldUpTo := func(path string) (changed, more bool) {
			for err == nil && next != nil && (path == "" || comparePaths(next.path, path) <= 0) {
				changed = next.path == path
				if next.ref != nil && !yield(t.old(ctx, next)) {
					return changed, false
				}
				next, err = t.next(ctx, next.path)
			}
			if err != nil {
				yield(treefile.Node{}, err)
			}
			return changed, err == nil
		}
		current := treefile.FromView(v, t.root, t.r.Auth)
		for more := t.deletion == nil; more; {
			page, rest, err := current(after)
			if err != nil && !errors.Is(err, &op.Error{Code: op.NoNode}) {
				yield(treefile.Node{}, err)
				return
			}
			for _, n := range page {
				after = n.Path
				changed, more := oldUpTo(n.Path)
				if !more {
					return
				}
				if changed || v.Owner(n.Path) != 0 {
					continue
				}
				n.ACL, n.Covers = t.aclOf(n.Path, n.ACL, v.InheritsACL(n.Path)), false
				if !yield(n, nil) {
					return
				}
			}
			more = rest && len(page) > 0
		}
		oldUpTo("")
	}
}
