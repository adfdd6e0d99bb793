package undo

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/coord-kv/coord/internal/history/versions"
	"github.com/coord-kv/coord/internal/recipe/appconfig"
	"github.com/coord-kv/coord/internal/treefile"
	"github.com/coord-kv/coord/op"
)

// The values of a configuration change only together, and with a version. So its first entry decides about all values: they come back
// in the transaction that creates the application's node, or else by a commit. The stored versions never change, and follow as plain nodes.

func (w *walk) visitConfig(e *versions.Entry) error {
	switch versions := appconfig.HistoryOf(w.in.node); {
	case w.in.newer:
		return w.forced(e)
	case !w.in.entered:
		return w.enterConfig(e)
	case !op.Within(e.Path, versions):
		return w.visitOther(e)
	case op.Parent(e.Path) != versions:
		w.in.versionsBack = true
		return w.plain(e)
	}
	values, err := w.peek(e.Path) // no reader may find a version without them
	if err == nil {
		err = w.plain(e)
	}
	if err != nil || values == nil {
		return err
	}
	return w.visit(values)
}

// visitOther restores what users have stored in a configuration besides its values.
func (w *walk) visitOther(e *versions.Entry) error {
	if w.isValue(e) {
		return nil
	}
	return w.plain(e)
}

func (w *walk) isValue(e *versions.Entry) bool {
	if op.Parent(e.Path) != w.in.node {
		return false
	}
	if e.Old == nil {
		return appconfig.CheckKey(op.Base(e.Path)) == nil
	}
	return appconfig.IsValue(&e.Old.Node) && e.Old.NextSequence == 0 && e.Old.Quota == op.Quota{}
}

func (w *walk) enterConfig(e *versions.Entry) error {
	now, ok, err := w.enter(e)
	if !ok {
		return err
	}
	var old *treefile.Node
	if e.Path == w.in.node {
		old = e.Old
	}
	w.in.entered = true
	if w.in.newer {
		return w.visitConfig(e)
	}
	values, err := w.values(e)
	switch {
	case err != nil:
		return err
	case now == nil:
		w.create(old)
		for _, v := range values {
			w.createValue(v.Old)
		}
		return nil
	case w.rollback: // the stored versions stay
		w.in.values, w.barred = values, w.in.node
		w.explain()
		return w.protect(e)
	case now.Stat.Czxid > e.Created && !w.isBack(now, old, values):
		w.barCreatedAgain(e)
		return nil
	}
	w.in.values = values
	return w.visitConfig(e)
}

// createValue is create without work that follows a subtree, because the walk hasn't reached the node yet.
func (w *walk) createValue(old *treefile.Node) {
	if old == nil {
		return
	}
	c := &treefile.Change{Path: old.Path, New: old}
	w.do(c.Ops(false)...)
	w.showChange(Describe(c))
}

// values returns the entries of the current configuration that are values, from the entry e on.
func (w *walk) values(e *versions.Entry) (values []*versions.Entry, err error) {
	bytes := 0
	for e != nil && op.Within(e.Path, w.in.node) {
		if w.isValue(e) && !w.in.succeeds(e) {
			values = append(values, e)
			bytes += len(e.Path) + len(cmp.Or(e.Old, &treefile.Node{}).Data)
		}
		if int64(bytes) > w.view.Limits().RequestBytes || len(values) > mostEntries {
			return nil, op.Errorf(op.TooLarge, "%s has more values than fit into a transaction; write them with coord export --at", &w.in)
		}
		if e, err = w.Tree.Next(w.ctx, e.Path); err != nil {
			return nil, err
		}
	}
	return values, nil
}

// isBack reports whether a configuration that was created again has the old version, and no other values. old may be nil.
func (w *walk) isBack(now, old *treefile.Node, values []*versions.Entry) bool {
	current, err := appconfig.New(w.reader()).Get(w.ctx, op.Base(now.Path), op.ReadOptions{})
	for _, v := range values {
		if key := op.Base(v.Path); current.Values[key] == string(v.Old.Data) {
			delete(current.Values, key)
		}
	}
	return err == nil && len(current.Values) == 0 && old != nil && string(old.Data) == string(now.Data)
}

// commitValues restores the values that enterConfig has left, as a new version.
func (w *walk) commitValues() error {
	if w.in.values == nil {
		return nil
	}
	app, err := w.Tree.Current(w.in.node)
	if app == nil {
		return err
	}
	change := appconfig.Change{
		Values: map[string]*string{}, Author: "coord undo", Comment: fmt.Sprintf("back to zxid %d", w.Tree.Zxid),
		If: &op.Cond{Version: app.Stat.Version, Mzxid: app.Stat.Mzxid},
	}
	for _, v := range w.in.values {
		now, err := w.Tree.Current(v.Path)
		if err != nil {
			return err
		}
		c := &treefile.Change{Path: v.Path, Old: now, New: v.Old}
		if !w.commits(c, v, app) {
			continue
		}
		if w.rollback {
			w.needForce(v.Path)
		}
		change.Values[op.Base(v.Path)] = nil
		if v.Old != nil {
			change.Values[op.Base(v.Path)] = new(string(v.Old.Data))
		}
		w.showChange(Describe(c))
	}
	if len(change.Values) == 0 {
		return nil
	}
	w.note("%s gets the restored values as a new version", &w.in)
	// The commit reports its own error. In a plan, the steps before it may yet remove the cause.
	ops, _ := appconfig.New(w.reader()).Planned(w.ctx, op.Base(app.Path), change)
	if versions := appconfig.HistoryOf(app.Path); w.in.versionsBack {
		ops = slices.DeleteFunc(ops, func(o op.Op) bool {
			x, ok := o.(*op.Create)
			return ok && x.Path == versions
		})
	}
	w.showOps("for the new version", ops...)

	w.part.act = func(ctx context.Context) error {
		_, err := appconfig.New(w.Conn).Commit(ctx, op.Base(app.Path), change)
		return err
	}
	return w.unchanged(app)
}

// commits reports whether a commit is to make the change of a value.
func (w *walk) commits(c *treefile.Change, e *versions.Entry, app *treefile.Node) bool {
	switch {
	case c.Old == nil && c.New == nil:
		return false
	case c.New == nil:
		return appconfig.IsValue(&c.Old.Node) && c.Old.Stat.NumChildren == 0
	case c.Old == nil && c.New.OwnACL() != nil && !slices.Equal(c.New.ACL, app.ACL):
		w.lose(e)
		w.note("%s had an ACL of its own, which a commit can't give it", c.Path)
		return false
	case c.Old == nil:
		return true
	case !w.rollback && c.ChangesData():
		w.lose(e)
		w.note("%s exists again, and keeps its new value", c.Path)
		return false
	}
	return c.ChangesData()
}
