package versions

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"iter"
	"slices"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/internal/protocol/acltext"
	"github.com/coord-kv/coord/internal/treefile"
	"github.com/coord-kv/coord/op"
)

// An undo reads a tree as its changed paths, while the state goes on.

// Life tells a node from others that have had its path.
type Life struct {
	Created op.Zxid
	Deleted op.Zxid // 0 if the node still exists
	Author  uint64  // a hash of who has deleted it; never 0 then
}

func (a author) hash() uint64 {
	h := fnv.New64a()
	fmt.Fprint(h, a.caller, " ", uint64(a.session))
	return h.Sum64() | 1
}

// Entry is a path that has changed since the zxid of a tree.
type Entry struct {
	Path string
	Old  *treefile.Node // nil if there was no node
	Life
	Taken    bool   // the tree's deletion has taken the node; in a state, any deletion
	Repeated bool   // the deletion has taken a later node at this path too
	Again    *Entry // that node; only below /queues
}

// Next returns the first entry after a path, in the order of a listing, or nil. "" is the beginning.
func (t *Tree) Next(ctx context.Context, after string) (*Entry, error) {
	for {
		w, err := t.next(ctx, after)
		if w == nil || err != nil {
			return nil, err
		}
		if w.ref != nil || !w.hidden {
			return t.entry(ctx, w)
		}
		after = w.path
	}
}

func (t *Tree) entry(ctx context.Context, w *oldVersion) (*Entry, error) {
	if w.ref == nil {
		return &Entry{Path: w.path}, nil
	}
	n, err := t.old(ctx, w)
	if err != nil {
		return nil, err
	}
	if w.hidden || slices.ContainsFunc(n.ACL, acltext.Masked) {
		return nil, t.denied("this state")
	}
	e := &Entry{Path: w.path, Old: &n, Life: w.life, Repeated: w.repeated, Taken: w.mistaken || (t.deletion == nil && w.deleted)}
	if w.again != nil {
		e.Again, err = t.entry(ctx, w.again)
	}
	return e, err
}

// Ahead yields the deleted nodes from an entry on, as far as the tree has them in memory. The entry must be the last one from Next.
func (t *Tree) Ahead(e *Entry) iter.Seq2[string, Life] {
	return func(yield func(string, Life) bool) {
		for _, w := range slices.Concat([]*oldVersion{t.window.byPath[e.Path]}, t.window.from(e.Path)) {
			for ; w != nil; w = w.again {
				if w.ref != nil && w.deleted && !yield(w.path, w.life) {
					return
				}
			}
		}
	}
}

// Scan calls f for the records of a subtree since the zxid of the tree, the newest first. That subtree may be another than the tree's.
// taken says that the record is a part of the tree's deletion. A record that the caller may not see has no data.
func (t *Tree) Scan(ctx context.Context, path string, f func(x *history.Record, taken bool)) error {
	return t.scan(ctx, path, true, func(x *history.Record, _ history.Ref, visible bool) error {
		t.r.mask(x)
		if !visible {
			x.Data = nil
		}
		f(x, t.deletion.took(x))
		return nil
	})
}

// Former returns an older node at a path, or nil if none is known. It doesn't move the window, so a
// path outside of that takes a scan.
func (t *Tree) Former(ctx context.Context, path string) (n *op.Node, err error) {
	if w := t.window.byPath[path]; w != nil && w.ref != nil {
		old, err := t.old(ctx, w)
		return &old.Node, err
	}
	if op.Within(path, t.root) && t.window.spans(path) {
		return nil, nil
	}

	err = t.scan(ctx, path, false, func(x *history.Record, _ history.Ref, visible bool) error {
		if visible && x.Type != op.Created {
			n = &op.Node{Path: path, Data: slices.Clone(x.Data), Stat: x.Stat}
		}
		return nil
	})
	if errors.Is(err, &op.Error{Code: op.HistoryGone}) { // the tree itself may still be complete
		err = nil
	}
	return n, err
}

// Root returns the path of the tree's top node.
func (t *Tree) Root() string { return t.root }

// Deletion returns the last zxid and the author of the deletion whose nodes the tree has. ok is false if the tree is a state.
func (t *Tree) Deletion() (last op.Zxid, author uint64, ok bool) {
	if t.deletion == nil {
		return 0, 0, false
	}
	return t.deletion.last, t.deletion.who.hash(), true
}

// UpTo returns the zxid of the last change that the tree takes into account.
func (t *Tree) UpTo() op.Zxid { return t.upTo }

// EndAt makes the tree ignore the changes after a zxid.
func (t *Tree) EndAt(ctx context.Context, zxid op.Zxid) error {
	if zxid >= t.upTo {
		return nil
	}
	t.upTo = zxid
	return t.load(ctx, "")
}

// Follow makes a newer view the present. The entries stay the same.
func (t *Tree) Follow(v *fsm.View) { t.r.View = v }

// Current returns the node that a path has now, with its ACL in the form of an entry's, or nil.
func (t *Tree) Current(path string) (*treefile.Node, error) {
	v := t.r.View
	usage, exists := v.Usage(path)
	if !exists {
		return nil, nil
	}
	res := v.ReadForCopy(&op.Get{Path: path}, t.r.Auth)
	if res.Err != nil {
		return nil, res.Err
	}
	acl := t.aclOf(path, v.Read(&op.GetACL{Path: path}, t.r.Auth).ACL, v.InheritsACL(path))
	n := op.Node{Path: path, Data: res.Data, Stat: *res.Stat}
	now := &treefile.Node{Node: n, ACL: acl, Quota: usage.Quota, NextSequence: v.NextSequence(path)}
	now.ZooKeeperKind, now.ZooKeeperACL = v.AsZooKeeper(path)
	return now, nil
}
