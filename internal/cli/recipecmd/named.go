package recipecmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/op"
)

// Functions that the commands of small recipes share. These commands have a name as their first argument.

// aName checks that there is one name, and at most extra other arguments.
func aName(what string, extra int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		switch {
		case len(args) == 0:
			return command.UsageError(c, fmt.Errorf("the name of a %s is missing", what))
		case len(args) > 1+extra:
			return command.UsageError(c, fmt.Errorf("unexpected argument %q", args[1+extra]))
		}
		return nil
	}
}

// aNameAnd checks that there is a name and one other argument.
func aNameAnd(what, more string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) == 1 {
			return command.UsageError(c, fmt.Errorf("the %s is missing", more))
		}
		return aName(what, 1)(c, args)
	}
}

// maybeName checks that there is at most a name. It is for the commands ls that, with a name, do what show does.
func maybeName(what string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return nil
		}
		return aName(what, 0)(c, args)
	}
}

// listNamed returns a command that lists names.
func listNamed[T any](g *command.Globals, of, short string, r spec.Route[spec.Page, T], names func(T) spec.Names) *cobra.Command {
	p := spec.Page{}
	c := &cobra.Command{
		Use:     "ls",
		Short:   short,
		Example: "  coord " + of + " ls",
		Args:    command.NoArgs,
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, _ []string) error {
			return listNames(ctx, a, r, names, p)
		}),
	}
	addPage(c, &p)
	return g.WithFlags(c)
}

func addPage(c *cobra.Command, p *spec.Page) {
	c.Flags().IntVar(&p.Limit, "limit", 0, "maximum number of entries (default: all)")
	c.Flags().StringVar(&p.After, "after", "", "start after this name or id")
}

func listNames[T any](ctx context.Context, a *command.Invocation, r spec.Route[spec.Page, T], names func(T) spec.Names, p spec.Page) error {
	return a.Listing(r.Tag(), p, [][]string{{"NAME"}}, func(p spec.Page) ([]byte, string, [][]string, error) {
		l, answer, err := command.Ask(ctx, a, r, &p, a.ReadHeader())
		if err != nil {
			return nil, "", nil, command.Failed(err, "list the %s", r.Tag())
		}
		var rows [][]string
		for _, name := range names(*l).Names {
			rows = append(rows, []string{command.Plain(name)})
		}
		return answer.Body, names(*l).Next, rows, nil
	})
}

// removeNamed returns a command that removes something by its name. contents returns the directories that can make it too large for
// one transaction, and may be nil.
func removeNamed(
	g *command.Globals, what string, r spec.Route[spec.Named, spec.DeletedName], so, example string, contents func(name string) []string,
) *cobra.Command {
	return g.WithFlags(&cobra.Command{
		Use:     "rm NAME",
		Short:   "Remove a " + what + ", " + so,
		Example: "  " + example,
		Args:    aName(what, 0),
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, args []string) error {
			return remove(ctx, a, what, r, args[0], contents)
		}),
	})
}

func remove(
	ctx context.Context, a *command.Invocation, what string, r spec.Route[spec.Named, spec.DeletedName], name string, contents func(string) []string,
) error {
	answer, err := deleteInSteps(ctx, a, r, name, contents)
	if err != nil {
		return withNextStep(command.Failed(err, "remove %s %q", what, name), a.Cmd.Parent().CommandPath()+" ls", op.NoNode)
	}
	a.Shown(answer.Body, name+" is removed")
	return nil
}

// deleteInSteps deletes something in one transaction. While it is too large for that, its contents are deleted in steps. The
// directories stay until the end, so an interruption leaves a working queue, with its limits and its next id.
func deleteInSteps(
	ctx context.Context, a *command.Invocation, r spec.Route[spec.Named, spec.DeletedName], name string, contents func(string) []string,
) (*coord.Answer, error) {
	for deleted := 0; ; {
		a.Progress("removing %s: %d nodes are deleted", name, deleted)
		_, answer, refusal := command.AskToDelete(ctx, a, r, &spec.Named{Name: name}, command.WriteOptions{})
		if contents == nil || !errors.Is(refusal, &op.Error{Code: op.TooLarge}) {
			return answer, refusal
		}
		if deleted == 0 {
			a.Note("%s is too large for one request: it is deleted in steps, not at once", name)
		}
		before := deleted
		for _, dir := range contents(name) {
			n, more, err := a.DeleteSomeChildren(ctx, dir)
			if err != nil {
				return nil, err
			}
			deleted += n
			if more {
				break
			}
		}
		if deleted == before { // other nodes make it too large
			return nil, refusal
		}
	}
}

// given returns a pointer to s, or nil if s is empty.
func given(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
