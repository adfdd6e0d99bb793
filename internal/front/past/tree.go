package past

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/front/handler"
	"github.com/coord-kv/coord/internal/protocol/history"
	"github.com/coord-kv/coord/internal/protocol/treefile"
	"github.com/coord-kv/coord/op"
)

// Tree is a node or a subtree as it was at a zxid.
type Tree struct {
	Zxid op.Zxid

	r       *Reader
	root    string
	changed map[string]was // the paths that have changed since
	partial bool           // it has only the nodes in changed; see Deleted
	existed []string       // those of them that had a node, in the order of a listing
}

// was is what a path had. The data stays on the disk, because a busy subtree can have a million of these.
type was struct {
	ref    history.Ref // nil if there was no node
	quota  *op.Quota   // of the node when it was deleted; may be nil
	hidden bool        // the caller may not see the record

	// About all deletions of the path since.
	deleted         bool   // there was one
	nextSequence    uint64 // the highest of the deleted nodes
	unknownSequence bool   // a record of release 0.4 lacks it
}

// choose makes a record the one that has the old node.
func (w *was) choose(x *history.Record, ref history.Ref, visible bool) {
	w.ref, w.hidden = ref, !visible
	switch {
	case x.Type != op.Deleted:
	case x.Quota == op.Quota{}:
		w.quota = nil
	default:
		w.quota = new(x.Quota)
	}
}

// noteDeletion takes what a restore needs from the record of a deletion.
func (w *was) noteDeletion(x *history.Record) {
	w.deleted = true
	w.nextSequence = max(w.nextSequence, x.NextSequence)
	w.unknownSequence = w.unknownSequence || !x.Complete
}

// The approximate memory of a changed path without its text, and the unit in which it is charged.
const (
	wasBytes    = 192
	chargeBytes = 256 << 10
)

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
	t := &Tree{Zxid: at.Zxid, r: r, root: path, changed: map[string]was{}}
	q.After.Zxid = at.Zxid
	if err := t.collect(ctx, q, func(*history.Record) bool { return true }); err != nil {
		return nil, err
	}
	for path, w := range t.changed {
		if w.ref != nil {
			t.existed = append(t.existed, path)
		}
	}
	slices.SortFunc(t.existed, comparePaths)
	return t, nil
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

// collect finds for each path the first of the records that counts. counts gets all records of nodes, the newest first.
func (t *Tree) collect(ctx context.Context, q history.Query, counts func(*history.Record) bool) error {
	var erased history.Horizon
	var refused error
	unpaid, filter := 0, t.r.filter(t.root)
	h, err := t.r.Journal.Scan(ctx, q, func(x *history.Record, ref history.Ref) bool {
		w, known := t.changed[x.Path]
		visible := filter(x)
		switch x.Type {
		case history.Cleared:
			return true
		case history.Erased:
			erased = erased.Max(erasure(x, visible))
			return false
		case op.Created:
			ref = nil
		case op.Deleted:
			w.noteDeletion(x)
		}
		switch {
		case counts(x):
			w.choose(x, ref, visible)
		case x.Type != op.Deleted:
			return true
		}
		t.changed[x.Path] = w
		if !known {
			unpaid += wasBytes + len(x.Path)
		}
		if unpaid >= chargeBytes && t.r.Charge != nil && refused == nil {
			refused, unpaid = t.r.Charge(unpaid), 0
		}
		return refused == nil
	})
	h = h.Max(erased)
	if err == nil && t.Zxid < h.Zxid {
		err = t.r.gone(ctx, q, h)
	}
	return cmp.Or(err, refused)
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
	w, changed := t.changed[t.root]
	if w.ref != nil {
		n, err := t.old(ctx, t.root)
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
func (t *Tree) old(ctx context.Context, path string) (treefile.Node, error) {
	w := t.changed[path]
	if w.hidden {
		return treefile.Node{Node: op.Node{Path: path}}, nil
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
	return n, nil
}

// aclOf returns the ACL that an export has for a node. That of a recipe is only written at the recipe's own node, if the subtree has
// that: it may have changed since the node has.
func (t *Tree) aclOf(path string, acl []op.ACL, inherited bool) []op.ACL {
	if !inherited || op.Depth(t.root) > 2 || (t.partial && t.recipeDiffers(path, acl)) {
		return acl
	}
	return op.OpenACL
}

// Source returns the subtree, for an export.
func (t *Tree) Source(ctx context.Context) treefile.Source {
	return func(after string) (page []treefile.Node, more bool, err error) {
		if after == "" && !t.partial {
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
		next, found := slices.BinarySearchFunc(t.existed, after, comparePaths)
		if found {
			next++
		}
		oldBefore := func(path string) bool {
			for ; next < len(t.existed) && (path == "" || comparePaths(t.existed[next], path) <= 0); next++ {
				if !yield(t.old(ctx, t.existed[next])) {
					return false
				}
			}
			return true
		}
		current := handler.SubtreeSource(v, t.root, t.r.Auth)
		for more := !t.partial; more; {
			page, rest, err := current(after)
			if err != nil && !errors.Is(err, &op.Error{Code: op.NoNode}) {
				yield(treefile.Node{}, err)
				return
			}
			for _, n := range page {
				after = n.Path
				if _, changed := t.changed[n.Path]; changed || v.Owner(n.Path) != 0 {
					continue
				}
				n.ACL, n.Covers = t.aclOf(n.Path, n.ACL, v.InheritsACL(n.Path)), false
				if !oldBefore(n.Path) || !yield(n, nil) {
					return
				}
			}
			more = rest && len(page) > 0
		}
		oldBefore("")
	}
}
