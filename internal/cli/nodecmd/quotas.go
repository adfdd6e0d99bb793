package nodecmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/command"
)

func newQuotas(g *command.Globals) *cobra.Command {
	c := command.Parent(&cobra.Command{
		Use:   "quotas",
		Short: "Show the quotas of subtrees",
		Long: `A quota limits the number of nodes in a subtree, and the size of their data. If a soft limit is exceeded, there is a
warning in "coord quotas ls", in the log and in "coord status". Writes that would exceed a hard limit are refused.`,
	})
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
			if a.Output == "json" {
				a.Out.JSON(answer.Body)
				return nil
			}
			rows := [][]string{{"PATH", "NODES", "SOFT", "HARD", "BYTES", "SOFT", "HARD", "STATE"}}
			for _, q := range l.Quotas {
				rows = append(rows, []string{
					q.Path, fmt.Sprint(q.Nodes), command.LimitCell(q.Quota.SoftCount), command.LimitCell(q.Quota.HardCount),
					fmt.Sprint(q.Bytes), command.LimitCell(q.Quota.SoftBytes), command.LimitCell(q.Quota.HardBytes), quotaState(&q),
				})
			}
			a.Out.Table(rows)
			return nil
		}),
	})
}

func quotaState(q *spec.QuotaUse) string {
	if q.Exceeded {
		return "above a soft limit"
	}
	return "ok"
}
