package versions

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/op"
)

// The journal is ordered by time, and a tree is read by path. A deletion can have more paths than fit into the memory of a request. So
// one scan of the journal collects only the first paths after a position, as many as fit, and the next scan continues behind them. The
// memory of a request and the data both grow with the member's memory, so a few scans cover any deletion.

// window has the changed paths of a tree that follow the path after, up to and including until.
type window struct {
	after  string // "" for the beginning
	until  string // "" for the end
	byPath map[string]*oldVersion
	sorted []*oldVersion // in the order of a listing
}

// oldVersion is what a path had. The data stays on the disk.
type oldVersion struct {
	path     string
	ref      history.Ref // nil if there was no node
	quota    *op.Quota   // of the node when it was deleted; may be nil
	hidden   bool        // the caller may not see the record
	life     Life
	mistaken bool        // the tree's deletion has taken the node
	repeated bool        // it has taken a later node at this path too
	again    *oldVersion // that node; only in queues, where a path isn't an identity

	// About all deletions of the path since.
	deleted         bool   // there was one
	unknownSequence bool   // a record of release 0.4 lacks nextSequence
	nextSequence    uint64 // the highest of the deleted nodes
}

// wasBytes is the approximate memory of a changed path without its text, including what an undo keeps for it.
const wasBytes = 256

// chargeBytes is the unit in which memory is charged.
const chargeBytes = 256 << 10

func (w *oldVersion) bytes() (n int) {
	for ; w != nil; w = w.again {
		n += wasBytes + len(w.path)
	}
	return n
}

// choose makes a record the one that has the old node.
func (w *oldVersion) choose(x *history.Record, ref history.Ref, visible bool) {
	w.ref, w.hidden = ref, !visible
	w.life.Created = x.Stat.Czxid
	switch x.Type {
	case op.Created:
		w.ref = nil
	case op.Deleted:
		w.life.Deleted, w.life.Author = x.Zxid, authorOf(x).hash()
		w.quota = nil
		if x.Quota != (op.Quota{}) {
			w.quota = new(x.Quota)
		}
	}
}

// noteDeletion takes what a restore needs from the record of a deletion.
func (w *oldVersion) noteDeletion(x *history.Record) {
	w.deleted = true
	w.nextSequence = max(w.nextSequence, x.NextSequence)
	w.unknownSequence = w.unknownSequence || !x.Complete
}

// next returns the first changed path after a path, or nil.
func (t *Tree) next(ctx context.Context, after string) (*oldVersion, error) {
	if comparePaths(after, t.window.after) < 0 {
		if err := t.load(ctx, after); err != nil {
			return nil, err
		}
	}
	for {
		if rest := t.window.from(after); len(rest) > 0 {
			return rest[0], nil
		}
		if t.window.until == "" {
			return nil, nil
		}
		if comparePaths(after, t.window.until) < 0 {
			after = t.window.until
		}
		if err := t.load(ctx, after); err != nil {
			return nil, err
		}
	}
}

// from returns the paths of the window that follow a path.
func (w *window) from(after string) []*oldVersion {
	i, found := slices.BinarySearchFunc(w.sorted, after, func(x *oldVersion, path string) int { return comparePaths(x.path, path) })
	if found {
		i++
	}
	return w.sorted[i:]
}

func (w *window) spans(path string) bool {
	return comparePaths(path, w.after) > 0 && (w.until == "" || comparePaths(path, w.until) <= 0)
}

func (w *window) sort() {
	w.sorted = slices.SortedFunc(maps.Values(w.byPath), func(a, b *oldVersion) int { return comparePaths(a.path, b.path) })
}

// load replaces the window by the one that begins after a path. After an error, the tree can't be used any more.
func (t *Tree) load(ctx context.Context, after string) error {
	t.window = window{after: after, byPath: map[string]*oldVersion{}}
	c := &collector{Tree: t}
	err := t.scan(ctx, t.root, t.recursive, func(x *history.Record, ref history.Ref, visible bool) error {
		if x.Zxid > t.upTo || comparePaths(x.Path, after) <= 0 {
			return nil
		}
		c.add(x, ref, visible)
		return c.fit()
	})
	if err == nil && t.deletion != nil {
		err = c.dropBystanders()
	}
	if err != nil {
		return err
	}
	t.window.sort()
	if t.forRestore {
		return t.raiseNumbers(ctx)
	}
	return nil
}

// scan calls f for the records of nodes since the zxid of the tree, the newest first. The error is that of f, or history_gone if
// the journal lacks a record.
func (t *Tree) scan(ctx context.Context, path string, recursive bool, f func(x *history.Record, ref history.Ref, visible bool) error) error {
	q := t.r.query(path, recursive)
	q.After.Zxid = t.Zxid
	var erased history.Horizon
	var refused error
	filter := t.r.filter(path)
	h, err := t.r.Journal.Scan(ctx, q, func(x *history.Record, ref history.Ref) bool {
		switch visible := filter(x); {
		case x.Type == history.Erased:
			erased = erased.Max(erasure(x, visible))
			return false
		case x.Type != history.Cleared && refused == nil:
			refused = f(x, ref, visible)
		}
		return refused == nil
	})
	h = h.Max(erased)
	if err == nil && t.Zxid < h.Zxid {
		err = t.r.gone(ctx, q, h)
	}
	return cmp.Or(err, refused)
}

// collector fills the window of a tree. The window's end only ever comes closer, so each path that stays has had all its records.
type collector struct {
	*Tree
	used   int    // bytes
	beyond string // the first path behind the window that the tree's deletion has taken
}

// add takes a record. Of those that count for a path, the oldest has the old node.
func (c *collector) add(x *history.Record, ref history.Ref, visible bool) {
	mistaken := c.deletion.took(x) && x.Stat.Czxid != x.Zxid // no state had a node that its own transaction has deleted
	if c.window.until != "" && comparePaths(x.Path, c.window.until) > 0 {
		c.passOver(x.Path, mistaken)
		return
	}
	w := c.window.byPath[x.Path]
	counts := true
	switch {
	case c.deletion == nil:
	case x.Type != op.Deleted: // a transaction may have changed a node before it has deleted it
		counts = w != nil && x.Type != op.Created && x.Zxid == w.life.Deleted && x.Stat.Czxid == w.life.Created
	case !mistaken: // it matters only if it has taken a parent
		counts = (x.NextSequence > 0 || !x.Complete) && x.Stat.Czxid != x.Zxid && (w == nil || !w.mistaken)
	}
	if w == nil && !counts {
		return
	}
	if w == nil {
		w = &oldVersion{path: x.Path}
		c.window.byPath[x.Path] = w
		c.used += w.bytes()
	}
	if x.Type == op.Deleted {
		w.noteDeletion(x)
	}
	w.repeated = w.repeated || (mistaken && w.mistaken)
	if mistaken && w.mistaken && op.Within(x.Path, queuenode.Dir) {
		w.again = new(*w)
		c.used += wasBytes + len(w.path)
	}
	if counts {
		w.choose(x, ref, visible)
		w.mistaken = w.mistaken || mistaken
	}
}

func (c *collector) passOver(path string, mistaken bool) {
	if mistaken && (c.beyond == "" || comparePaths(path, c.beyond) < 0) {
		c.beyond = path
	}
}

// fit drops the last quarter of the window if that is too large, and pays for the rest.
func (c *collector) fit() error {
	if w := &c.window; c.r.Memory > 0 && c.used > c.r.Memory && len(w.byPath) > 1 {
		w.sort()
		end := len(w.sorted) - 1
		for ; end > 0 && c.used > c.r.Memory/4*3; end-- {
			last := w.sorted[end]
			c.used -= last.bytes()
			c.passOver(last.path, last.mistaken)
			delete(w.byPath, last.path)
		}
		w.until, w.sorted = w.sorted[end].path, nil
	}
	unpaid := c.used - c.charged
	if unpaid < chargeBytes || c.r.Charge == nil {
		return nil
	}
	c.charged = c.used
	return c.r.Charge(unpaid)
}

// dropBystanders leaves the nodes that the deletion has taken, and their parents. A subtree is contiguous in a listing. So if a path of the
// window has such a node behind the window, it is a parent of the first one there.
func (c *collector) dropBystanders() error {
	needed := map[string]bool{}
	need := func(path string) {
		for ; path != "" && !needed[path]; path = op.Parent(path) {
			needed[path] = true
		}
	}
	need(c.beyond)
	for path, w := range c.window.byPath {
		if w.mistaken {
			need(op.Parent(path))
		}
	}
	maps.DeleteFunc(c.window.byPath, func(path string, w *oldVersion) bool { return !w.mistaken && !needed[path] })
	for _, w := range c.window.byPath {
		if w.hidden {
			return c.denied("this deletion")
		}
	}
	return nil
}

// denied returns the error for nodes that the caller may not see. Even their names may be secret.
func (t *Tree) denied(what string) error {
	return &op.Error{Code: op.Denied, Path: t.root, Detail: what + " has nodes that you may not read; name a smaller subtree, or ask an administrator"}
}
