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
		Use:   "whoami",
		Short: "Show who you are, and what you may use",
		Long: `Show the identities that you have proven, one a line. What the rules let you use follows on standard error,
and so do your account's limits and use; scripts get them with -o json.
A deeper rule that doesn't name you, or a node's ACL, can take a permission away.`,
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
			if err := a.Out.Flush(); err != nil { // before the notes
				return err
			}

			noteRights(a, who)
			if x := who.Account; x != nil {
				account := spec.Account{Name: x.Name, Rate: x.Rate, Limits: &x.Limits}
				a.Note("%s", describeRate(account))
				return noteUse(a, respondent, account)
			}
			return nil
		}),
	})
}

// noteRights uses standard error, because scripts take each line of the output for an identity.
func noteRights(a *command.Invocation, who *spec.Caller) {
	for _, r := range who.Rights {
		a.Note("you may %s %s", permWords(r.Perms), scope(r.Path, r.Prefix))
	}

	switch {
	case who.Rights == nil:
		a.Note("this member doesn't say what you may use: it is starting")
	case len(who.Rights) == 0:
		a.Note("no rule gives you a permission")
	case who.MoreRights:
		a.Note("these are only the first %d rules that name you", len(who.Rights))
	}
}
