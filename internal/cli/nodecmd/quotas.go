package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/protocol/room"
	"github.com/coord-kv/coord/internal/server/config"
	"github.com/coord-kv/coord/op"
)

func newQuotas(g *command.Globals) *cobra.Command {
	c := command.Parent(&cobra.Command{
		Use:   "quotas",
		Short: "Show and set the quotas of subtrees",
		Long: `A quota limits the number of nodes in a subtree, and the size of their data. If a soft limit is exceeded, there is a
warning in "coord quotas ls", in the log and in "coord status". Writes that would exceed a hard limit are refused.
A quota shows as "nearly full" from 90 % of a hard limit, and as "full" if it has no room for a node of the usual size.`,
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
		state := room.StateOf(op.Quota(q.Quota), q.Nodes, q.Bytes)
		rows = append(rows, []string{
			q.Path, fmt.Sprint(q.Nodes), command.LimitCell(q.Quota.SoftCount), command.LimitCell(q.Quota.HardCount),
			fmt.Sprint(q.Bytes), command.LimitCell(q.Quota.SoftBytes), command.LimitCell(q.Quota.HardBytes), state.String(),
		})
	}
	a.Out.Table(rows)
}

func setQuota(g *command.Globals) *cobra.Command {
	var given spec.Quota
	c := &cobra.Command{
		Use:   "set PATH",
		Short: "Set the quota of a subtree",
		Long: `Set the limits that the flags name, and keep the others. 0 means no limit. The node itself counts too. A size is a number
of bytes, or has a unit, as in 64MiB. A subtree that is larger than the new limit stays, but can't grow.`,
		Example:           "  coord quotas set /app --hard-count 10000 --soft-bytes 48MiB --hard-bytes 64MiB",
		Args:              command.PathArgs(0),
		ValidArgsFunction: g.CompletePath,
		RunE: g.Asks(func(ctx context.Context, a *command.Invocation, args []string) error {
			if given == (spec.Quota{SoftCount: -1, HardCount: -1, SoftBytes: -1, HardBytes: -1}) {
				return command.UsageError(a.Cmd, errors.New("no limit is given: use --soft-count, --hard-count, --soft-bytes or --hard-bytes"))
			}
			node := spec.NodePath{Path: args[0]}
			u, answer, err := coord.Ask(ctx, a.Client, spec.ReadQuota, &node)
			if err == nil {
				q := &u.Quota
				for limit, n := range map[*int64]int64{
					&q.SoftCount: given.SoftCount, &q.HardCount: given.HardCount, &q.SoftBytes: given.SoftBytes, &q.HardBytes: given.HardBytes,
				} {
					if n >= 0 {
						*limit = n
					}
				}
				// Without a limit, the request would have no body.
				if *q == (spec.Quota{}) {
					_, answer, err = coord.Ask(ctx, a.Client, spec.DeleteQuota, &node)
				} else {
					_, answer, err = coord.Ask(ctx, a.Client, spec.PutQuota, &spec.QuotaWrite{NodePath: node, Quota: *q})
				}
			}
			if err != nil {
				return command.Failed(err, "set the quota of %s", args[0])
			}
			if !a.Quiet || a.Output == "json" {
				showQuotas(a, answer, spec.QuotaUse{Path: u.Path, Quota: u.Quota, Nodes: u.Nodes, Bytes: u.Bytes})
			}
			return nil
		}),
	}
	limit := func(p *int64, name, help string) {
		*p = -1
		c.Flags().Func(name, help, func(s string) (err error) {
			n, err := strconv.ParseUint(s, 10, 63)
			*p = int64(n)
			if err != nil && strings.HasSuffix(name, "bytes") {
				*p, err = config.ParseSize(s)
			} else if err != nil {
				err = errors.New("it must be a whole number, or 0 for no limit")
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
	return g.WithFlags(&cobra.Command{
		Use:               "rm PATH",
		Short:             "Remove the quota of a subtree",
		Example:           "  coord quotas rm /app",
		Args:              command.PathArgs(0),
		ValidArgsFunction: g.CompletePath,
		RunE: g.Asks(func(ctx context.Context, a *command.Invocation, args []string) error {
			_, answer, err := coord.Ask(ctx, a.Client, spec.DeleteQuota, &spec.NodePath{Path: args[0]})
			if err != nil {
				return command.Failed(err, "remove the quota of %s", args[0])
			}
			a.Shown(answer.Body, args[0]+" has no quota")
			return nil
		}),
	})
}
