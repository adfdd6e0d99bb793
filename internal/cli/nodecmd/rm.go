package nodecmd

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/op"
)

func newRm(g *command.Globals) *cobra.Command {
	w, recursive, yes := &command.WriteFlags{}, false, false
	c := &cobra.Command{
		Use:   "rm PATH",
		Short: "Delete a node, or with -R a whole subtree",
		Long: `Delete a node, or with -R the node and everything below it.

At a terminal, -R asks for confirmation unless you add -y. A subtree within the limit changed_nodes (65,536)
is deleted in one transaction. A larger one is deleted in steps, from the leaves up, and the command prints a note:
others can see it partly deleted, and if the command is interrupted, the rest stays.

Exit code 3: the node doesn't exist. 4: it has children and -R is missing, or the condition isn't met.`,
		Example: `  coord rm /app/db-url
  coord rm /app/db-url --if-version 3
  coord rm -R /app -y`,
		Args:              command.PathArgs(0),
		ValidArgsFunction: g.CompletePath,
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, args []string) error {
			path := args[0]
			if path == op.Root {
				return command.UsageError(a.Cmd, errors.New("/ is built in and can't be deleted"))
			}
			if recursive && !yes && !command.Confirm(a.IO, "Delete "+path+" and everything below it?") {
				return &command.Error{Code: command.ExitOther, Err: errors.New("nothing was deleted"), Why: "the response was not yes"}
			}
			n, err := remove(ctx, a, path, recursive, w.VersionCondition(a.Cmd), w.WriteOptions(a.Cmd))
			if err != nil {
				return command.Failed(err, "delete %s", path)
			}
			switch {
			case a.Output == "json":
				return a.Out.Encode(map[string]any{"path": path, "deleted": n})
			case a.Output == "table" && !a.Quiet:
				a.Out.Line("%s deleted, %s", path, phrase.Plural(int(n), "node"))
			}
			return nil
		}),
	}
	f := c.Flags()
	f.BoolVarP(&recursive, "recursive", "R", false, "include everything below the node")
	f.BoolVarP(&yes, "yes", "y", false, "don't ask for confirmation")
	w.AddTo(c, true)
	return g.WithFlags(c)
}

// remove deletes a node or a subtree, and returns the number of deleted nodes.
func remove(ctx context.Context, a *command.Invocation, path string, recursive bool, v spec.IfVersion, w command.WriteOptions) (int64, error) {
	a.Progress("deleting %s", path)
	var res *spec.Deleted
	err := within(ctx, a.Timeout, func(ctx context.Context) (err error) {
		in := &spec.NodeDeletion{NodePath: spec.NodePath{Path: path}, IfVersion: v, Recursive: recursive}
		res, _, err = coord.Ask(ctx, a.Client, spec.DeleteNode, in, w.Header())
		return err
	})
	if recursive && errors.Is(err, &op.Error{Code: op.TooLarge}) {
		d := &subtreeDeleter{a: a, root: path, cond: spec.If{IfVersion: v, IfMatch: w.IfMatch}, fence: w.Fence}
		a.Note("%s is too large for one request: it is deleted in steps, not at once", path)
		d.count(ctx)
		if err := d.subtree(ctx, path); err != nil {
			a.Note("%s were deleted before this", phrase.Plural(int(d.deleted), "node"))
			return d.deleted, err
		}
		return d.deleted, nil
	}
	if err != nil {
		return 0, err
	}
	return res.Deleted, nil
}

// within calls f with a separate timeout.
func within(ctx context.Context, d time.Duration, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	return f(ctx)
}

// subtreeDeleter deletes a subtree in steps, each in one transaction. Each step checks the condition on the root, which
// stays true because deleting children doesn't change their parent's data.
type subtreeDeleter struct {
	a       *command.Invocation
	root    string
	cond    spec.If
	fence   string
	deleted int64
	nodes   int64 // at the start; 0 if it is unknown
}

// count reads the size of the subtree. It ignores errors, because only the progress shows the size.
func (d *subtreeDeleter) count(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, d.a.Timeout)
	defer cancel()
	if u, _, err := coord.Ask(ctx, d.a.Client, spec.ReadQuota, &spec.NodePath{Path: d.root}); err == nil {
		d.nodes = u.Nodes
	}
}

// stepNodes is the maximum number of nodes in a step. It is far below the limit for a transaction, so that other
// requests needn't wait long.
const stepNodes = 1000

// subtree deletes a node and everything below it.
func (d *subtreeDeleter) subtree(ctx context.Context, path string) error {
	for {
		var page *spec.Children
		err := within(ctx, d.a.Timeout, func(ctx context.Context) (err error) {
			in := &spec.ChildrenPage{NodePath: spec.NodePath{Path: path}, Stat: true, NodePage: spec.NodePage{Limit: stepNodes}}
			page, _, err = coord.Ask(ctx, d.a.Client, spec.ReadChildren, in)
			return err
		})
		switch {
		case errors.Is(err, &op.Error{Code: op.NoNode}):
			return nil // another client has already deleted it
		case err != nil:
			return err
		case len(page.Children) == 0:
			return d.step(ctx, []string{path})
		}
		if err := d.children(ctx, path, page.Children); err != nil {
			return err
		}
	}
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
	var res *spec.TxnAnswer
	err := within(ctx, d.a.Timeout, func(ctx context.Context) (err error) {
		res, _, err = coord.Ask(ctx, d.a.Client, spec.RunTxn, t, command.WriteOptions{Fence: d.fence}.Header())
		return err
	})
	switch gone := errors.Is(err, &op.Error{Code: op.NoNode}); {
	case gone && len(paths) == 1:
		return nil
	case gone || errors.Is(err, &op.Error{Code: op.TooLarge}) && len(paths) > 1:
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
	d.a.Progress("deleting %s: %d of %d nodes", d.root, d.deleted, max(d.deleted, d.nodes))
	return nil
}
