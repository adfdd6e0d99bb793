package admincmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/command"
)

func setAccount(g *command.Globals) *cobra.Command {
	var in spec.AccountLimits
	var rate int
	c := &cobra.Command{
		Use:   "set ACCOUNT",
		Short: "Limit what an account may use",
		Long: `Limit what an account may use. The limits that you leave out stay, and 0 removes one. "coord accounts ls" shows
today's use.

At a limit, new work gets rate_limited, and commands and the client libraries wait and retry. Keep-alives, renewals,
releases, acknowledgements and resumed sessions pass, even if you set a limit below the present use.

For --rate, opening a session and a request to a recipe's route count as one write. The Go client runs recipes itself, so
each of its writes counts. A transaction counts once for each write in its branch with more writes, and a configuration
once for each changed key. Such a request is accepted whole, and the account's next writes are refused until the rate has
made up for it.`,
		Example: "  coord accounts set shop --rate 500\n" +
			"  coord accounts set shop --sessions 1000 --results 16MiB --connections 500 --byte-rate 2MiB",
		Args: positional("name of the account"),
		RunE: g.Asks(func(ctx context.Context, a *command.Invocation, args []string) error {
			if a.Cmd.Flags().Changed("rate") {
				in.Rate = new(int64(rate))
			}
			if in == (spec.AccountLimits{}) {
				return command.UsageError(a.Cmd, errors.New("--rate is required, or --sessions, --results, --connections or --byte-rate"))
			}
			in.AccountName = accountName(args[0])

			account, answer, err := coord.Ask(ctx, a.Client, spec.LimitAccount, &in)
			if err != nil {
				return adminFailed(err, listAccountsCommand, "set the limits of %q", in.Account)
			}
			a.Shown(answer.Body, "the limits are set; "+describeRate(*account))
			return noteUse(a, raiseToBusiest(ctx, a, *account), *account)
		}),
	}

	c.Flags().IntVar(&rate, "rate", 0, "writes a second at each member; 0 for no limit")
	command.OptionalSizeVar(c.Flags(), &in.Results, "results", "size of the responses that are stored for retries, such as 16MiB; 0 for no limit")
	command.OptionalSizeVar(c.Flags(), &in.ByteRate, "byte-rate", "bytes a second in writes above 16 KiB at each member, such as 2MiB; 0 for no limit")
	command.ParamFlags(c, &in)
	return g.WithFlags(c)
}

func describeRate(x spec.Account) string {
	switch l := x.Limits; {
	case x.Rate > 0:
		return fmt.Sprintf("%s is limited to %d writes a second at each member", x.Name, x.Rate)
	case max(l.Sessions.Limit, l.Results.Limit, l.Connections.Limit, l.ByteRate.Limit) == 0:
		return x.Name + " has no limit"
	}
	return x.Name + " may send any number of writes a second"
}
