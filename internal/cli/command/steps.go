package command

import (
	"context"
	"errors"
	"slices"
	"strings"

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

// DeleteChildren deletes children of dir, with subtrees of any size. Their paths must be sorted.
// It returns the number of deleted nodes, also with an error. A missing child is no error.
func (a *Invocation) DeleteChildren(ctx context.Context, dir string, paths []string) (int64, error) {
	d := &subtreeDeleter{a: a, root: dir}
	for some := range slices.Chunk(paths, stepNodes) {
		if err := d.children(ctx, dir, some); err != nil {
			return d.deleted, err
		}
	}
	return d.deleted, nil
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

// stepNodes is the number of nodes that a step should have. It is far below the limit for a
// transaction, so that other requests needn't wait long. Steps must not be much smaller, because
// each one uses an idempotency key, even if it fails.
const stepNodes = 1000

var (
	errGone     = &op.Error{Code: op.NoNode}
	errTooLarge = &op.Error{Code: op.TooLarge}
)

// subtree deletes a node and everything below it. It doesn't wait for the node to be empty, which
// may never happen while other clients add children.
func (d *subtreeDeleter) subtree(ctx context.Context, path string) error {
	for {
		n, more, err := d.page(ctx, path)
		if err != nil {
			return err
		}
		if more && n > 0 {
			continue
		}

		switch err := d.step(ctx, []string{path}); {
		case errors.Is(err, errGone):
			return nil
		case n == 0 || !errors.Is(err, errTooLarge):
			return err
		}
	}
}

// list returns the first children of a node. A missing node has none.
func (d *subtreeDeleter) list(ctx context.Context, dir string) (list []spec.Child, more bool, err error) {
	in := &spec.ChildrenPage{Path: dir, Stat: true, Limit: stepNodes}
	page, _, err := Ask(ctx, d.a, spec.ReadChildren, in)
	switch {
	case errors.Is(err, errGone):
		return nil, false, nil
	case err != nil:
		return nil, false, err
	}
	return page.Children, page.Next != "", nil
}

// page deletes the first children of a node, and returns their number, and whether it had more.
func (d *subtreeDeleter) page(ctx context.Context, dir string) (n int, more bool, err error) {
	list, more, err := d.list(ctx, dir)
	if err != nil {
		return 0, false, err
	}

	var paths []string
	nodes := 0 // a lower bound, because a listing doesn't show deeper levels
	for i, child := range list {
		paths = append(paths, op.Join(dir, child.Name))
		nodes++
		if child.Stat != nil {
			nodes += int(child.Stat.NumChildren)
		}
		if nodes >= stepNodes || i == len(list)-1 {
			if err := d.children(ctx, dir, paths); err != nil {
				return 0, false, err
			}
			paths, nodes = nil, 0
		}
	}
	return len(list), more, nil
}

// children deletes children of dir with their subtrees: at once if possible, otherwise in halves.
func (d *subtreeDeleter) children(ctx context.Context, dir string, paths []string) error {
	if len(paths) == 0 {
		return nil
	}

	first, second := paths[:len(paths)/2], paths[len(paths)/2:]
	switch err := d.step(ctx, paths); {
	case errors.Is(err, errGone) && len(paths) == 1:
		return nil
	case errors.Is(err, errGone):
		if paths, err = d.remaining(ctx, dir, paths); err != nil {
			return err
		}
		// The later half comes first, because nodes often expire or are consumed in the order of
		// their names. In that order, every step would collide with these deletions.
		first, second = paths[len(paths)/2:], paths[:len(paths)/2]
	case !errors.Is(err, errTooLarge):
		return err
	case len(paths) == 1:
		return d.subtree(ctx, paths[0])
	}

	if err := d.children(ctx, dir, first); err != nil {
		return err
	}
	return d.children(ctx, dir, second)
}

// remaining returns those of the children of dir that may still exist.
func (d *subtreeDeleter) remaining(ctx context.Context, dir string, paths []string) (left []string, err error) {
	list, more, err := d.list(ctx, dir)
	if err != nil {
		return nil, err
	}

	byName := func(c spec.Child, name string) int { return strings.Compare(c.Name, name) }
	for _, path := range paths {
		i, found := slices.BinarySearchFunc(list, op.Base(path), byName)
		if found || (more && i == len(list)) {
			left = append(left, path)
		}
	}
	return left, nil
}

// step deletes subtrees in one transaction. Even the root needs one: coord history would take a
// plain recursive delete for the whole deletion, and offer to undo only that.
func (d *subtreeDeleter) step(ctx context.Context, paths []string) error {
	t := &spec.Txn{}
	if d.cond != (spec.If{}) {
		t.Checks = []spec.Operation{&spec.CheckOp{Path: spec.Path(d.root), If: d.cond}}
	}
	for _, p := range paths {
		t.Ops = append(t.Ops, &spec.DeleteOp{Path: spec.Path(p), Recursive: true})
	}

	res, _, err := AskToDelete(ctx, d.a, spec.RunTxn, t, WriteOptions{Fence: d.fence})
	if err != nil {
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
