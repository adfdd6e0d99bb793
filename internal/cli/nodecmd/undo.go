package nodecmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/protocol/history"
	"github.com/coord-kv/coord/internal/protocol/treefile"
	"github.com/coord-kv/coord/op"
)

func newUndo(g *command.Globals) *cobra.Command {
	o, in := &importFlags{verb: "undo"}, &spec.Export{Format: string(treefile.JSON), ForRestore: true}
	c := &cobra.Command{
		Use:   "undo PATH --deleted ZXIDS | --to TIME|ZXID",
		Short: "Bring back deleted nodes, or restore a subtree to an earlier state",
		Long: `With --deleted, bring back the nodes that a deletion has taken, each as it was just before, and change nothing else.
coord history PATH -R prints this command after a deletion.

With --to, restore the state at a time or zxid: deleted nodes come back, newer ones are deleted, and data and access
control lists get their old values. The state at a zxid includes the change with that zxid. Changing a recipe that
exists needs --force.

Both show the difference first, and ask at a terminal unless you add -y. Restored directories continue their sequence
numbers. Ephemeral nodes, locks and elections stay as they are. An undo makes new writes, which can be undone too. The
member must have had the option journal-size at the time; see docs/history.md.

Exit code 3: there is no such deletion, or the node didn't exist then. 4: another client has changed a node since it was
compared. 7: the history doesn't reach back that far.`,
		Example:           "  coord undo /app --deleted 4711-4720\n  coord undo /app --to '10m ago' --dry-run\n  coord undo /app/db-url --to 4711 -y",
		Args:              command.PathArgs(0),
		ValidArgsFunction: g.CompletePath,
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, args []string) error {
			in.Path = args[0]
			usage := &command.Error{Code: command.ExitUsage, Next: "coord history -R " + command.Pasteable(in.Path)}
			switch _, _, ok := history.ParseRange(in.Deleted); {
			case (in.At == "") == (in.Deleted == ""):
				usage.Err, usage.Why = errors.New("give either --deleted or --to"), "--deleted takes the zxids of a deletion, and --to "+momentHelp
			case in.Deleted != "" && !ok:
				usage.Err, usage.Why = errors.New("--deleted is invalid"), "it takes the zxid of a deletion, or a range such as 4711-4720"
			default:
				return o.undo(ctx, a, in)
			}
			return usage
		}),
	}
	c.Flags().StringVar(&in.Deleted, "deleted", "", "the zxid of the deletion to bring back, or the range of its requests, such as 4711-4720")
	c.Flags().Var(momentFlag{&in.At}, "to", "the state to restore: "+momentHelp)
	o.addTo(c)
	return g.WithFlags(c)
}

// oldState is the file that an undo applies.
type oldState struct {
	text  []byte
	notes []string
}

func (o *importFlags) undo(ctx context.Context, a *command.Invocation, in *spec.Export) error {
	read, mode := readState, treefile.Prune
	if in.Deleted != "" {
		read, mode = readDeleted, treefile.BringBack
	}
	var old oldState
	err := withJournal(ctx, a, in.Path, true, func(a *command.Invocation) (err error) {
		old, err = read(ctx, a, in)
		return err
	})
	if e, ok := errors.AsType[*command.Error](err); ok && e.Code == command.ExitNotFound && mode == treefile.Prune {
		mode, old.text = treefile.Remove, []byte("{}")
		err = o.mayRemove(ctx, a, in.Path, e)
	}
	if err != nil {
		return err
	}
	plan, err := o.compare(ctx, a, in.Path, "the old state", old.text, mode)
	if err != nil {
		return err
	}
	if err := plan.LeaveRecipes(nodeExists(ctx, a)); err != nil {
		return command.Failed(err, "read %s", in.Path)
	}
	if parent := op.Parent(in.Path); parent != "" {
		res, err := (&subtreeReader{a: a}).read(ctx, &op.Exists{Path: parent}, op.Eventual)
		if err == nil && res.Stat == nil { // the steps report a lasting error
			plan.Warnings = append(plan.Warnings, parent+" is missing too: it is created without its old data, ACL and sequence numbers, unless you undo it instead")
		}
	}
	plan.Notes = append(plan.Notes, old.notes...)
	if first, _, ok := history.ParseRange(in.Deleted); ok {
		o.incomplete = plan.WarnOfLost(fmt.Sprintf("coord export %s --at %d", command.Pasteable(in.Path), first-1))
	}
	return o.apply(ctx, a, in.Path, plan)
}

// mayRemove returns nil if an undo to a time before the creation of root may delete it, and otherwise the error of the export. A wrong
// zxid costs the whole subtree then, so a script must ask for that with -y.
func (o *importFlags) mayRemove(ctx context.Context, a *command.Invocation, root string, missing *command.Error) error {
	switch found, err := nodeExists(ctx, a)(root); {
	case err != nil:
		return command.Failed(err, "read %s", root)
	case !found:
		return missing
	case !o.yes && !o.dryRun && !atTerminal(a):
		missing.Next = "to delete it with all nodes below it, add -y"
		return missing
	}
	a.Note("%s didn't exist then, so the undo deletes it", root)
	return nil
}

// readState reads a subtree as it was at in.At.
func readState(ctx context.Context, a *command.Invocation, in *spec.Export) (old oldState, err error) {
	var zxid op.Zxid
	old.text, zxid, err = exportAt(ctx, a, in)
	if err == nil {
		old.notes = partlyDeleted(ctx, a, in.Path, zxid)
	}
	return old, err
}

// readDeleted reads the nodes of the deletion in.Deleted.
func readDeleted(ctx context.Context, a *command.Invocation, in *spec.Export) (old oldState, err error) {
	old.text, err = download(ctx, a, exportRequest(a, in), in.Path)
	if err != nil {
		return old, pastFailed(err, "read the deleted nodes of", in.Path, "")
	}
	return old, nil
}
