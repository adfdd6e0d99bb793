package nodecmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/units"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/op"
)

func newQuotas(g *command.Globals) *cobra.Command {
	c := command.Parent(&cobra.Command{
		Use:   "quotas",
		Short: "Show and set the quotas of subtrees and prefixes",
		Long: `A quota limits the number of nodes in a subtree, or in all recipes with a prefix, and the size of their data. If a soft
limit is exceeded, there is a warning in "coord quotas ls", in the log and in "coord status". Writes that would exceed a
hard limit are refused. A quota shows as "nearly full" from 90 % of a hard limit, and as "full" if it has no room for a
node of the usual size.`,
	})
	c.AddCommand(setQuota(g), removeQuota(g))
	return g.ListsAlone(c, &cobra.Command{
		Use:     "ls",
		Short:   "List the quotas and their usage",
		Example: "  coord quotas ls",
		Args:    command.NoArgs,
		RunE: g.Asks(func(ctx context.Context, a *command.Invocation, _ []string) error {
			l, answer, err := coord.Ask(ctx, a.Client, spec.ListQuotas, &spec.None{}, a.ReadHeader())
			if err != nil {
				return command.Failed(err, "list the quotas")
			}
			showQuotas(a, answer, l.Quotas...)
			return nil
		}),
	})
}

// showQuotas prints quotas as a table, or the response that has them.
func showQuotas(a *command.Invocation, answer *coord.Answer, list ...spec.QuotaUse) {
	if a.Output == "json" {
		a.Out.JSON(answer.Body)
		return
	}
	rows := [][]string{{"PATH", "NODES", "SOFT", "HARD", "BYTES", "SOFT", "HARD", "STATE"}}
	for _, q := range list {
		state := limits.StateOf(op.Quota(q.Quota), q.Nodes, q.Bytes).String()
		if q.Prefix { // at the end, because scripts split a line at its spaces
			state += " (prefix)"
		}
		rows = append(rows, []string{
			q.Path, fmt.Sprint(q.Nodes), command.LimitCell(q.Quota.SoftCount), command.LimitCell(q.Quota.HardCount),
			fmt.Sprint(q.Bytes), command.LimitCell(q.Quota.SoftBytes), command.LimitCell(q.Quota.HardBytes), state,
		})
	}
	a.Out.Table(rows)
}

// quotaName returns the path of a quota as people see it.
func quotaName(path string, prefix bool) string {
	if prefix {
		return rulekey.Text(rulekey.OfPrefix(path))
	}
	return path
}

const prefixQuotaHelp = "the quota of all recipes whose paths begin with PATH, such as /queues/shop-"

// readQuota returns a quota and its use. For a prefix without a quota, both are zero.
func readQuota(ctx context.Context, a *command.Invocation, path string, prefix bool) (spec.QuotaUse, error) {
	if !prefix {
		u, _, err := coord.Ask(ctx, a.Client, spec.ReadQuota, &spec.NodePath{Path: path})
		if err != nil {
			return spec.QuotaUse{}, err
		}
		return spec.QuotaUse{Path: u.Path, Quota: u.Quota, Nodes: u.Nodes, Bytes: u.Bytes}, nil
	}

	list, _, err := coord.Ask(ctx, a.Client, spec.ListQuotas, &spec.None{})
	if err != nil {
		return spec.QuotaUse{}, err
	}
	for _, q := range list.Quotas {
		if q.Prefix && q.Path == path {
			return q, nil
		}
	}
	return spec.QuotaUse{Path: path, Prefix: true}, nil
}

// writeQuota sets a quota, or removes it if it has no limit.
func writeQuota(ctx context.Context, a *command.Invocation, u spec.QuotaUse) (answer *coord.Answer, err error) {
	put, remove := spec.PutQuota, spec.DeleteQuota
	if u.Prefix {
		put, remove = spec.PutPrefixQuota, spec.DeletePrefixQuota
	}

	node := spec.NodePath{Path: u.Path}
	if u.Quota == (spec.Quota{}) { // the request would have no body
		_, answer, err = coord.Ask(ctx, a.Client, remove, &node)
	} else {
		_, answer, err = coord.Ask(ctx, a.Client, put, &spec.QuotaWrite{NodePath: node, Quota: u.Quota})
	}
	return answer, err
}

func quotaFailed(a *command.Invocation, err error, verb, path string, prefix bool) error {
	out, _ := errors.AsType[*command.Error](command.Failed(err, "%s the quota of %s", verb, quotaName(path, prefix)))
	is := func(code op.Code) bool { return errors.Is(err, &op.Error{Code: code}) }

	switch {
	case !prefix && is(op.NoNode) && rulekey.ValidPrefix(path):
		out.Why += "; for all names that begin with " + op.Base(path) + ", add --prefix"
		out.Next, out.Again = a.Again("prefix"), true
	case prefix && is(op.BadPath):
		out.Next = "coord quotas set --help"
	}
	return out
}

// changeQuota sets the limits that aren't negative, and keeps the others.
func changeQuota(ctx context.Context, a *command.Invocation, path string, prefix bool, given spec.Quota) error {
	u, err := readQuota(ctx, a, path, prefix)
	if err != nil {
		return err
	}

	q := &u.Quota
	for limit, n := range map[*int64]int64{
		&q.SoftCount: given.SoftCount, &q.HardCount: given.HardCount, &q.SoftBytes: given.SoftBytes, &q.HardBytes: given.HardBytes,
	} {
		if n >= 0 {
			*limit = n
		}
	}
	answer, err := writeQuota(ctx, a, u)
	if err != nil {
		return err
	}

	if a.Quiet && a.Output != "json" {
		return nil
	}
	if prefix && a.Output != "json" { // the members count a prefix only while it has a quota
		if u.Quota == (spec.Quota{}) {
			a.Shown(answer.Body, quotaName(path, prefix)+" has no quota")
			return nil
		}
		if u, err = readQuota(ctx, a, path, prefix); err != nil {
			a.Warn("the quota is set, but its use is unknown: %v", err)
			return nil
		}
	}
	showQuotas(a, answer, u)
	return nil
}

func setQuota(g *command.Globals) *cobra.Command {
	var given spec.Quota
	var prefix bool
	c := &cobra.Command{
		Use:   "set PATH",
		Short: "Set the quota of a subtree or a prefix",
		Long: `Set the limits that the flags name, and keep the others. 0 means no limit. The node itself counts too. A size is a number
of bytes, or has a unit, as in 64MiB. A subtree that is larger than the new limit stays, but can't grow.

With --prefix, a PATH such as /queues/shop- limits the sum of all queues whose names begin with shop-. A prefix ends in a
hyphen, and lies directly in the directory of a recipe. Only an administrator can set or remove such a quota.`,
		Example: "  coord quotas set /app --hard-count 10000 --soft-bytes 48MiB --hard-bytes 64MiB\n" +
			"  coord quotas set /queues/shop- --prefix --hard-count 50000 --hard-bytes 16MiB",
		Args:              command.PathArgs(0),
		ValidArgsFunction: g.CompletePath,
		RunE: g.Asks(func(ctx context.Context, a *command.Invocation, args []string) error {
			if given == (spec.Quota{SoftCount: -1, HardCount: -1, SoftBytes: -1, HardBytes: -1}) {
				return command.UsageError(a.Cmd, errors.New("no limit is given: use --soft-count, --hard-count, --soft-bytes or --hard-bytes"))
			}
			if err := changeQuota(ctx, a, args[0], prefix, given); err != nil {
				return quotaFailed(a, err, "set", args[0], prefix)
			}
			return nil
		}),
	}
	c.Flags().BoolVar(&prefix, "prefix", false, "set "+prefixQuotaHelp)
	limit := func(p *int64, name, help string) {
		*p = -1
		c.Flags().Func(name, help, func(s string) (err error) {
			*p, err = units.Named(name, s)
			if name == "hard-bytes" {
				*p, err = units.Limit(s)
			}
			if *p < 0 {
				return errors.New("must be a whole number, or 0 for no limit")
			}
			return err
		})
	}
	limit(&given.SoftCount, "soft-count", "`number` of nodes above which coord warns")
	limit(&given.HardCount, "hard-count", "`number` of nodes above which writes are refused")
	limit(&given.SoftBytes, "soft-bytes", "`size` of data above which coord warns")
	limit(&given.HardBytes, "hard-bytes", "`size` of data above which writes are refused")
	return g.WithFlags(c)
}

func removeQuota(g *command.Globals) *cobra.Command {
	var prefix bool
	c := &cobra.Command{
		Use:               "rm PATH",
		Short:             "Remove the quota of a subtree or a prefix",
		Example:           "  coord quotas rm /app\n  coord quotas rm /queues/shop- --prefix",
		Args:              command.PathArgs(0),
		ValidArgsFunction: g.CompletePath,
		RunE: g.Asks(func(ctx context.Context, a *command.Invocation, args []string) error {
			answer, err := writeQuota(ctx, a, spec.QuotaUse{Path: args[0], Prefix: prefix})
			if err != nil {
				return quotaFailed(a, err, "remove", args[0], prefix)
			}
			a.Shown(answer.Body, quotaName(args[0], prefix)+" has no quota")
			return nil
		}),
	}
	c.Flags().BoolVar(&prefix, "prefix", false, "remove "+prefixQuotaHelp)
	return g.WithFlags(c)
}
