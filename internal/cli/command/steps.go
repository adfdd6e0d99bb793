package command

import (
	"context"
	"errors"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/op"
)

// DeleteInSteps deletes a subtree of any size, from the leaves up, and returns the number of deleted nodes, also with an
// error. cond is a condition on its root, and fence a fencing token or "". A missing subtree is no error.
func (a *Invocation) DeleteInSteps(ctx context.Context, path string, cond spec.If, fence string) (int64, error) {
	d := &subtreeDeleter{a: a, root: path, cond: cond, fence: fence}
	d.count(ctx)
	err := d.subtree(ctx, path)
	return d.deleted, err
}

// DeleteSomeChildren deletes the first children of a node, with their subtrees, and leaves the node. It returns the number of
// children, and whether the node had more. A missing node is no error.
func (a *Invocation) DeleteSomeChildren(ctx context.Context, path string) (n int, more bool, err error) {
	d := &subtreeDeleter{a: a, root: path, silent: true}
	return d.page(ctx, path)
}

// subtreeDeleter deletes a subtree in steps, each in one transaction. Each step checks the condition on the root, which
// stays true because deleting children doesn't change their parent's data.
type subtreeDeleter struct {
	a       *Invocation
	root    string
	cond    spec.If
	fence   string
	silent  bool // it shows no progress
	deleted int64
	nodes   int64 // at the start; 0 if it is unknown
}

// count reads the size of the subtree. It ignores errors, because only the progress shows the size.
func (d *subtreeDeleter) count(ctx context.Context) {
	if u, _, err := Ask(ctx, d.a, spec.ReadQuota, &spec.NodePath{Path: d.root}); err == nil {
		d.nodes = u.Nodes
	}
}

// stepNodes is the maximum number of nodes in a step. It is far below the limit for a transaction, so that other
// requests needn't wait long.
const stepNodes = 1000

// subtree deletes a node and everything below it.
func (d *subtreeDeleter) subtree(ctx context.Context, path string) error {
	for {
		switch n, _, err := d.page(ctx, path); {
		case err != nil:
			return err
		case n == 0:
			return d.step(ctx, []string{path})
		}
	}
}

// page deletes the first children of a node, and returns their number, and whether it had more.
func (d *subtreeDeleter) page(ctx context.Context, path string) (n int, more bool, err error) {
	in := &spec.ChildrenPage{NodePath: spec.NodePath{Path: path}, Stat: true, NodePage: spec.NodePage{Limit: stepNodes}}
	page, _, err := Ask(ctx, d.a, spec.ReadChildren, in)
	switch {
	case errors.Is(err, &op.Error{Code: op.NoNode}):
		return 0, false, nil // another client has already deleted it
	case err != nil:
		return 0, false, err
	}
	return len(page.Children), page.Next != "", d.children(ctx, path, page.Children)
}

// children deletes children of path: leaves together, and others one by one.
func (d *subtreeDeleter) children(ctx context.Context, path string, list []spec.Child) error {
	var leaves, others []string
	for _, n := range list {
		if child := op.Join(path, n.Name); n.Stat != nil && n.Stat.NumChildren == 0 {
			leaves = append(leaves, child)
		} else {
			others = append(others, child)
		}
	}
	if err := d.step(ctx, leaves); err != nil {
		return err
	}
	for _, child := range others {
		err := d.step(ctx, []string{child})
		if errors.Is(err, &op.Error{Code: op.TooLarge}) {
			err = d.subtree(ctx, child)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// step deletes subtrees in one transaction. If another client has deleted one of them, it deletes them one by one.
func (d *subtreeDeleter) step(ctx context.Context, paths []string) error {
	if len(paths) == 0 {
		return nil
	}
	t := &spec.Txn{}
	if d.cond != (spec.If{}) {
		t.Checks = []spec.Operation{&spec.CheckOp{Target: spec.Target{Path: spec.Path(d.root)}, If: d.cond}}
	}
	for _, p := range paths {
		t.Ops = append(t.Ops, &spec.DeleteOp{Target: spec.Target{Path: spec.Path(p)}, Recursive: true})
	}
	res, _, err := Ask(ctx, d.a, spec.RunTxn, t, WriteOptions{Fence: d.fence}.Header())
	switch gone := errors.Is(err, &op.Error{Code: op.NoNode}); {
	case gone && len(paths) == 1:
		return nil
	case gone || (errors.Is(err, &op.Error{Code: op.TooLarge}) && len(paths) > 1):
		for _, p := range paths {
			if err := d.step(ctx, []string{p}); err != nil {
				return err
			}
		}
		return nil
	case err != nil:
		return err
	}
	for _, r := range res.Results {
		if r.Deleted != nil {
			d.deleted += *r.Deleted
		}
	}
	if !d.silent {
		d.a.Progress("deleting %s: %d of %d nodes", d.root, d.deleted, max(d.deleted, d.nodes))
	}
	return nil
}
