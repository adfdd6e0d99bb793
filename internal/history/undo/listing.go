package undo

import (
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/treefile"
	"github.com/coord-kv/coord/op"
)

// An undo lists each node that it writes, also those that only follow from a restored one. The
// attempts and the delay of an item are in the item's line, because its new id isn't known yet.

// listed has the latest creations that a walk has listed. A plan changes nothing, so the state
// doesn't show which parents they bring. Ledgers are written out of the order of the walk.
type listed struct{ node, inHistory string }

func (w *walk) show(verb, path string, details ...string) {
	w.showChange(Change{Verb: verb, Path: path, Details: details})
}

// showItem lists an item of a queue that comes back.
func (w *walk) showItem(path string, data []byte, remarks ...string) {
	line := strings.Join(append([]string{treefile.Preview(data)}, remarks...), ", ")
	w.showChange(Change{Verb: "create", Path: path, Details: []string{line}, To: data})
}

func (w *walk) showChange(c Change) {
	w.part.changes = append(w.part.changes, c)

	switch {
	case c.Verb != "create":
	case op.Within(c.Path, historyDir):
		w.listed.inHistory = c.Path
	default:
		w.listed.node = c.Path
	}
}

// showParents lists the missing parents of a new node.
func (w *walk) showParents(path string) {
	dir := op.Parent(path)
	if !w.exists(dir) && !op.Within(w.listed.node, dir) && !op.Within(w.listed.inHistory, dir) {
		w.showParents(dir)
		w.show("create", dir, "a missing parent")
	}
}

// showOps lists the writes of a recipe's operations, unless the current entry has listed their nodes.
func (w *walk) showOps(why string, ops ...op.Op) {
	show := func(verb, path string) {
		if !slices.ContainsFunc(w.part.changes, func(c Change) bool { return c.Path == path }) {
			w.show(verb, path, why)
		}
	}

	for _, o := range ops {
		switch o := o.(type) {
		case *op.Create:
			if o.Parents {
				w.showParents(o.Path)
			}
			show("create", o.Path)
		case *op.Set:
			show("change", o.Path)
		case *op.Delete:
			for _, n := range slices.Backward(w.view.Read(&op.Subtree{Path: o.Path}, w.Auth).Nodes) {
				show("delete", n.Path)
			}
		}
	}
}

// setQuota changes and lists the quota of a node that exists.
func (w *walk) setQuota(o *op.SetQuota) {
	now, _ := w.view.Usage(o.Path)
	if now.Quota == o.Quota || !w.markUsed(o.Path) {
		return
	}

	w.do(o)
	w.show("change", o.Path, (&treefile.Change{New: &treefile.Node{Quota: o.Quota}}).Details()...)
}
