package recipecmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/units"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/op"
)

func newCounter(g *command.Globals) *cobra.Command {
	c := command.Parent(&cobra.Command{
		Use:   "counters",
		Short: "Read and change numbers that many clients share",
		Long: `A counter is a number that many clients can change. It starts at 0. Each addition takes effect once,
even if connections or members fail. If the command fails, the addition had no effect, except with exit code
5, where the outcome is unknown.`,
	})
	c.AddCommand(getCounter(g), addCounter(g), setCounter(g), listNamed(g, "counters", "List the counters", spec.ListCounters,
		func(l spec.Counters) spec.Names { return spec.Names(l) }),
		removeNamed(g, "counter", spec.DeleteCounter, "which is 0 then", "coord counters rm hits", nil))
	return c
}

// wholeNumber parses an argument.
func wholeNumber(c *cobra.Command, s string) (int64, error) {
	n, err := units.Int[int64](s)
	if err != nil {
		return 0, command.UsageError(c, fmt.Errorf("%q %w", s, err))
	}
	return n, nil
}

func printCounter(a *command.Invocation, v *spec.Counter, answer *coord.Answer) {
	if a.Output == "json" {
		a.Out.JSON(answer.Body)
		return
	}
	a.Out.Line("%d", v.Value)
}

func getCounter(g *command.Globals) *cobra.Command {
	return g.WithFlags(&cobra.Command{
		Use:     "get NAME",
		Aliases: []string{"show"},
		Short:   "Print the value of a counter",
		Example: "  coord counters get hits",
		Args:    aName("counter", 0),
		RunE: g.Asks(func(ctx context.Context, a *command.Invocation, args []string) error {
			v, answer, err := coord.Ask(ctx, a.Client, spec.ReadCounter, &spec.PollNamed{Name: args[0]}, a.ReadHeader())
			if err != nil {
				return command.Failed(err, "read counter %q", args[0])
			}
			printCounter(a, v, answer)
			return nil
		}),
	})
}

func addCounter(g *command.Globals) *cobra.Command {
	in := spec.Addition{Add: 1}
	c := &cobra.Command{
		Use:   "add NAME [N]",
		Short: "Add to a counter, and print the new value",
		Long: `Add N to a counter, and print the new value. N defaults to 1. Write -- before a negative N.

Exit code 4: the new value would be outside of --min and --max. Nothing was changed.`,
		Example: "  coord counters add hits\n  coord counters add seats --min 0 -- -1",
		Args:    aName("counter", 1),
		RunE: g.Asks(func(ctx context.Context, a *command.Invocation, args []string) error {
			if len(args) > 1 {
				var err error
				if in.Add, err = wholeNumber(a.Cmd, args[1]); err != nil {
					return err
				}
			}
			in.Name = args[0]
			v, answer, err := coord.Ask(ctx, a.Client, spec.AddToCounter, &in)
			if err != nil {
				return withNextStep(command.Failed(err, "add to counter %q", args[0]), command.Proposal("counters get", args[0]), op.PreconditionFailed)
			}
			printCounter(a, v, answer)
			return nil
		}),
	}
	command.ParamFlags(c, &in.Bounds)
	c.SetFlagErrorFunc(numberFlagError)
	return g.WithFlags(c)
}

// numberFlagError returns the error for a negative number, which looks like a flag.
func numberFlagError(c *cobra.Command, err error) error {
	return command.DashError(c, err, "put -- before a negative number, such as: "+c.CommandPath()+" seats -- -1")
}

func setCounter(g *command.Globals) *cobra.Command {
	c := &cobra.Command{
		Use:     "set NAME N",
		Short:   "Set the value of a counter",
		Example: "  coord counters set seats 100",
		Args:    aNameAnd("counter", "value"),
		RunE: g.Asks(func(ctx context.Context, a *command.Invocation, args []string) error {
			n, err := wholeNumber(a.Cmd, args[1])
			if err != nil {
				return err
			}
			v, answer, err := coord.Ask(ctx, a.Client, spec.SetCounter, &spec.CounterValue{Name: args[0], Value: n})
			if err != nil {
				return command.Failed(err, "set counter %q", args[0])
			}
			printCounter(a, v, answer)
			return nil
		}),
	}
	c.SetFlagErrorFunc(numberFlagError)
	return g.WithFlags(c)
}
