package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
)

func newLimits(g *globals) *cobra.Command {
	return g.command(&cobra.Command{
		Use:   "limits [NAME=VALUE...]",
		Short: "Show or set the limits for requests, for all members",
		Long: `Show the limits for requests: sizes, numbers, and the range of session timeouts. They are part of the
replicated state. With arguments, set these limits and leave the others unchanged. That needs the permission
to administer the root node.`,
		Example: `  coord limits
  coord limits data_bytes=2097152 session_max=1h`,
		Args: cobra.ArbitraryArgs,
		RunE: g.asks(func(ctx context.Context, a *invocation, args []string) error {
			l, err := a.limits(ctx, args)
			if err != nil {
				return failed(err, "show or set the limits")
			}
			if a.output == "json" {
				a.out.json(l.Body)
				return nil
			}
			var values map[string]json.RawMessage // a newer member may have more limits than spec.Limits
			if err := json.Unmarshal(l.Body, &values); err != nil {
				return failed(err, "read the limits")
			}
			rows := [][]string{}
			for _, name := range slices.Sorted(maps.Keys(values)) {
				rows = append(rows, []string{name, strings.Trim(string(values[name]), `"`)})
			}
			a.out.table(rows)
			return nil
		}),
	})
}

func (a *invocation) limits(ctx context.Context, args []string) (*coord.Answer, error) {
	if len(args) == 0 {
		_, answer, err := coord.Ask(ctx, a.Client, spec.ShowLimits, &spec.None{}, a.read())
		return answer, err
	}
	named := map[string]any{}
	for _, arg := range args {
		name, value, ok := strings.Cut(arg, "=")
		if !ok {
			return nil, usageError(a.c, fmt.Errorf("%q is not NAME=VALUE", arg))
		}
		if _, twice := named[name]; twice {
			return nil, usageError(a.c, fmt.Errorf("%s is given twice", name))
		}
		named[name] = value
		if n, err := strconv.ParseInt(value, 10, 64); err == nil {
			named[name] = n
		}
	}
	body, err := json.Marshal(named)
	if err != nil {
		return nil, err
	}
	return a.sendJSON(ctx, spec.SetLimits.Info, body, writeOptions{})
}
