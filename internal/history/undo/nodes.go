package undo

import (
	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/history/versions"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/internal/treefile"
	"github.com/coord-kv/coord/op"
)

// frame is a node with work that must follow its subtree.
type frame struct {
	path string

	quota    op.Quota // a subtree may be larger than its quota
	sequence uint64   // a container with one counts as used, and is deleted while it is empty

	newer     *treefile.Node // to delete
	children  int32          // of newer, that haven't been deleted
	numbered  bool           // newer has given out sequence numbers
	explained bool           // a note says why a node below newer stays
}

// plain restores a node as it was, unless a lock needs it. That can be inside another recipe.
func (w *walk) plain(e *versions.Entry) error {
	now, err := w.Tree.Current(e.Path)
	switch {
	case w.servesLock(e, now):
		return w.leaveLockNode(e)
	case err != nil && e.Old == nil:
		w.stay("%s stays: no permission to read it", e.Path)
	case err != nil:
		return err
	case e.Old == nil:
		return w.remove(now)
	case now == nil:
		w.create(e.Old)
		if e.Repeated {
			w.note("%s was deleted more than once, and comes back as it was the first time", e.Path)
		}
	case now.Stat.Kind == op.Ephemeral:
		w.barred = e.Path
		w.lose(e)
		w.note("%s is ephemeral now, and stays as it is", e.Path)
	case w.rollback:
		return w.overwrite(now, e.Old)
	default:
		w.keep(now, e)
	}
	return nil
}

func (w *walk) create(old *treefile.Node) {
	n := *old
	n.Stat.NumChildren = 0
	w.change(&treefile.Change{Path: n.Path, New: &n})
}

// keep handles a deleted node that exists again. Only its sequence number and a missing quota come back.
func (w *walk) keep(now *treefile.Node, e *versions.Entry) {
	if differs := (&treefile.Change{Old: now, New: e.Old}); differs.ChangesData() || differs.ChangesACL() {
		w.note("%s exists again, and keeps its new data and ACL", e.Path)
		if differs.ChangesData() {
			w.lose(e)
		}
	}
	w.keepContent(now, e.Old)
}

func (w *walk) keepContent(now, old *treefile.Node) {
	n := *old
	n.Data, n.ACL = now.Data, now.ACL
	n.ZooKeeperACL = now.ZooKeeperACL
	w.change(&treefile.Change{Path: n.Path, Old: now, New: &n})
}

func (w *walk) overwrite(now, old *treefile.Node) error {
	if now.Stat.Kind != old.Stat.Kind {
		w.note("%s stays %s, and was %s; for that, delete it first", now.Path, now.Stat.Kind, old.Stat.Kind)
	}
	c := &treefile.Change{Path: now.Path, Old: now, New: new(*old)}
	w.change(c)
	if !c.ChangesData() && !c.ChangesACL() { // for example, an earlier attempt has restored it
		return nil
	}
	return w.unchanged(now)
}

// unchanged returns an error if the caller hasn't seen the data of a node that is to be overwritten or deleted.
func (w *walk) unchanged(now *treefile.Node) error {
	if w.Compared != 0 && now.Stat.Mzxid > w.Compared {
		return changedSince(now.Path)
	}
	return nil
}

// change creates or changes a node. It may modify c.New.
func (w *walk) change(c *treefile.Change) {
	n := c.New
	if n.UnknownSequence {
		w.remark(unknownSequence, c.Path)
	}
	if c.Empty() {
		return
	}

	parents := c.Old == nil && (c.Path == w.Tree.Root() || w.in.partial)
	if parents {
		w.showParents(c.Path)
	}
	w.do(c.Ops(parents)...)

	later := frame{path: c.Path}
	if c.Old == nil || c.Old.Quota != n.Quota {
		later.quota = n.Quota
	}
	switch {
	case !c.SkipsNumbers():
	case n.Stat.Kind == op.Container:
		later.sequence = n.NextSequence
	default: // at once, because an application may use the directory
		w.part.last = append(w.part.last, &op.RaiseSequence{Path: c.Path, Next: n.NextSequence})
	}
	if later != (frame{path: c.Path}) {
		w.open = append(w.open, later)
	}
	shown := *c
	if c.Old == nil { // the number of a new directory is of no interest, and its children aren't known yet
		shown.New = new(*n)
		shown.New.NextSequence = 0
	}
	w.showChange(Describe(&shown))
}

// remove deletes a newer node after its subtree. now may be nil.
func (w *walk) remove(now *treefile.Node) error {
	if now == nil || now.Stat.Kind == op.Ephemeral {
		return nil
	}
	role, _, _ := queue.RoleOf(now.Path + "/00-0")
	w.open = append(w.open, frame{path: now.Path, newer: now, children: now.Stat.NumChildren, numbered: role == queue.Waiting && now.NextSequence > 0})
	return w.unchanged(now)
}

// sequential matches the path of a sequence node.
var sequential = lazy.Regexp(`\d{10}$`)

// leaveNode does the work of the lowest frame.
func (w *walk) leaveNode() {
	f := w.open[len(w.open)-1]
	w.open = w.open[:len(w.open)-1]
	if f.quota != (op.Quota{}) {
		w.do(&op.SetQuota{Path: f.path, Quota: f.quota})
	}
	if f.sequence > 0 {
		w.part.last = append(w.part.last, &op.RaiseSequence{Path: f.path, Next: f.sequence})
	}
	if f.newer == nil {
		return
	}
	if f.children > 0 {
		if !f.explained {
			w.stay("%s stays: a node below it is ephemeral, unreadable or brand new", f.path)
		}
		return
	}
	c := &treefile.Change{Path: f.path, Old: f.newer}
	w.part.first = append(w.part.first, c.Ops(false)...)
	w.showChange(Describe(c))
	if f.numbered {
		w.remark(deletedSequence, f.path)
	}
	if n := len(w.open); n > 0 && w.open[n-1].path == op.Parent(f.path) {
		parent := &w.open[n-1]
		parent.children--
		parent.numbered = parent.numbered || sequential().MatchString(f.path)
	}
}
