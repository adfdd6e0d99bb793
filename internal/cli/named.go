package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/op"
)

// Functions that the commands of small recipes share. These commands have a name as their first argument.

// aName checks that there is one name, and at most extra other arguments.
func aName(what string, extra int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		switch {
		case len(args) == 0:
			return usageError(c, fmt.Errorf("the name of a %s is missing", what))
		case len(args) > 1+extra:
			return usageError(c, fmt.Errorf("unexpected argument %q", args[1+extra]))
		}
		return nil
	}
}

// aNameAnd checks that there is a name and one other argument.
func aNameAnd(what, more string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) == 1 {
			return usageError(c, fmt.Errorf("the %s is missing", more))
		}
		return aName(what, 1)(c, args)
	}
}

// maybeName checks that there is at most a name.
func maybeName(what string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return nil
		}
		return aName(what, 0)(c, args)
	}
}

// listNamed returns a command that lists names.
func listNamed[T any](g *globals, of, short string, r spec.Route[spec.Page, T], names func(T) spec.Names) *cobra.Command {
	p := spec.Page{}
	c := &cobra.Command{
		Use:     "ls",
		Short:   short,
		Example: "  coord " + of + " ls",
		Args:    noArgs,
		RunE:    g.asks(func(ctx context.Context, a *invocation, _ []string) error { return listNames(ctx, a, r, names, p) }),
	}
	addPage(c, &p)
	return g.command(c)
}

func addPage(c *cobra.Command, p *spec.Page) {
	c.Flags().IntVar(&p.Limit, "limit", 0, "maximum number of entries (default: all)")
	c.Flags().StringVar(&p.After, "after", "", "start after this name or id")
}

func listNames[T any](ctx context.Context, a *invocation, r spec.Route[spec.Page, T], names func(T) spec.Names, p spec.Page) error {
	return a.listing(r.Tag(), p, [][]string{{"NAME"}}, func(p spec.Page) ([]byte, string, [][]string, error) {
		l, answer, err := coord.Ask(ctx, a.Client, r, &p, a.read())
		if err != nil {
			return nil, "", nil, failed(err, "list the %s", r.Tag())
		}
		var rows [][]string
		for _, name := range names(*l).Names {
			rows = append(rows, []string{plain(name)})
		}
		return answer.Body, names(*l).Next, rows, nil
	})
}

// removeNamed returns a command that removes something by its name.
func removeNamed(g *globals, what string, r spec.Route[spec.Named, spec.DeletedName], so, example string) *cobra.Command {
	return g.command(&cobra.Command{
		Use:     "rm NAME",
		Short:   "Remove a " + what + ", " + so,
		Example: "  " + example,
		Args:    aName(what, 0),
		RunE: g.asks(func(ctx context.Context, a *invocation, args []string) error {
			_, answer, err := coord.Ask(ctx, a.Client, r, &spec.Named{Name: args[0]})
			if err != nil {
				return withNextStep(failed(err, "remove %s %q", what, args[0]), "coord "+what+" ls", op.NoNode)
			}
			a.shown(answer.Body, args[0]+" is removed")
			return nil
		}),
	})
}
