package admincmd

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/units"
	"github.com/coord-kv/coord/internal/cli/command"
)

func newLimits(g *command.Globals) *cobra.Command {
	var yes bool
	c := &cobra.Command{
		Use:   "limits [NAME=VALUE...]",
		Short: "Show or set the limits for requests, for all members",
		Long: `Show the limits for requests: sizes, numbers, and the range of session timeouts. They are part of the
replicated state. With arguments, set these limits and leave the others unchanged. That needs the permission
to administer the root node. A size is a number of bytes, or has a unit. Below 1KiB it needs a unit, because
such a limit stops nearly all writes.`,
		Example: `  coord limits
  coord limits data_bytes=2MiB session_max=1h`,
		Args: cobra.ArbitraryArgs,
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, args []string) error {
			a.Progress("waiting for the cluster")
			l, err := printLimits(ctx, a, args, yes)
			if err != nil {
				return command.Failed(err, "show or set the limits")
			}
			if a.Output == "json" {
				a.Out.JSON(l.Body)
				return nil
			}
			var values map[string]json.RawMessage // a newer member may have more limits than spec.Limits
			if err := json.Unmarshal(l.Body, &values); err != nil {
				return command.Failed(err, "read the limits")
			}
			rows := [][]string{}
			for _, name := range slices.Sorted(maps.Keys(values)) {
				rows = append(rows, []string{name, strings.Trim(string(values[name]), `"`)})
			}
			a.Out.Table(rows)
			return nil
		}),
	}
	c.Flags().BoolVarP(&yes, "yes", "y", false, "accept a size below 1KiB without a unit")
	return g.WithFlags(c)
}

func printLimits(ctx context.Context, a *command.Invocation, args []string, yes bool) (*coord.Answer, error) {
	if len(args) == 0 {
		ctx, cancel := context.WithTimeout(ctx, a.Timeout)
		defer cancel()
		_, answer, err := coord.Ask(ctx, a.Client, spec.ShowLimits, &spec.None{}, a.ReadHeader())
		return answer, err
	}
	named := map[string]any{}
	for _, arg := range args {
		name, value, ok := strings.Cut(arg, "=")
		if !ok {
			return nil, command.UsageError(a.Cmd, fmt.Errorf("%q is not NAME=VALUE", arg))
		}
		if _, twice := named[name]; twice {
			return nil, command.UsageError(a.Cmd, fmt.Errorf("%s is given twice", name))
		}
		named[name] = value
		n, err := units.Named(name, value)
		if units.IsSize(name) && !yes {
			n, err = units.Limit(value)
		}
		if err != nil && units.IsSize(name) {
			return nil, command.UsageError(a.Cmd, fmt.Errorf("%s %q %w", name, value, err))
		}
		if err == nil {
			named[name] = n
		}
	}
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	body, err := json.Marshal(named)
	if err != nil {
		return nil, err
	}
	return a.SendJSON(ctx, spec.SetLimits.Info, body, command.WriteOptions{})
}
