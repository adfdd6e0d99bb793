package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
)

func newQuotas(g *globals) *cobra.Command {
	return g.command(&cobra.Command{
		Use:   "quotas",
		Short: "List the quotas and their usage",
		Long: `List the quotas and their usage. A quota limits the number of nodes in a subtree, and the size of their
data. If a soft limit is exceeded, there is a warning here, in the log and in "coord status". Writes that
would exceed a hard limit are refused.`,
		Example: `  coord quotas`,
		Args:    noArgs,
		RunE: g.asks(func(ctx context.Context, a *invocation, _ []string) error {
			l, answer, err := coord.Ask(ctx, a.Client, spec.ListQuotas, &spec.None{}, a.read())
			if err != nil {
				return failed(err, "list the quotas")
			}
			if a.output == "json" {
				a.out.json(answer.Body)
				return nil
			}
			rows := [][]string{{"PATH", "NODES", "SOFT", "HARD", "BYTES", "SOFT", "HARD", "STATE"}}
			for _, q := range l.Quotas {
				rows = append(rows, []string{
					q.Path, fmt.Sprint(q.Nodes), limit(q.Quota.SoftCount), limit(q.Quota.HardCount),
					fmt.Sprint(q.Bytes), limit(q.Quota.SoftBytes), limit(q.Quota.HardBytes), quotaState(&q),
				})
			}
			a.out.table(rows)
			return nil
		}),
	})
}

// limit formats a limit for a table.
func limit(n int64) string {
	if n == 0 {
		return "-"
	}
	return fmt.Sprint(n)
}

func quotaState(q *spec.QuotaUse) string {
	if q.Exceeded {
		return "above a soft limit"
	}
	return "ok"
}
