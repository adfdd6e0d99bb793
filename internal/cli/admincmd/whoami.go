package admincmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/command"
)

func newWhoami(g *command.Globals) *cobra.Command {
	return g.WithFlags(&cobra.Command{
		Use:     "whoami",
		Short:   "Show the identities that you have proven",
		Long:    "Show the identities that you have proven. An administrator can see what they may do with \"coord rules test\".",
		Example: "  coord whoami",
		Args:    command.NoArgs,
		RunE: g.Asks(func(ctx context.Context, a *command.Invocation, _ []string) error {
			who, answer, err := coord.Ask(ctx, a.Client, spec.WhoAmI, &spec.None{})
			if err != nil {
				return command.Failed(err, "find out who you are")
			}
			if a.Output == "json" {
				a.Out.JSON(answer.Body)
				return nil
			}
			for _, id := range who.Identities {
				a.Out.Line("%s", command.Plain(strings.TrimSuffix(id.Scheme+":"+id.ID, ":")))
			}
			return nil
		}),
	})
}
