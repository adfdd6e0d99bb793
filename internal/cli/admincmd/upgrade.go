package admincmd

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/op"
)

func newUpgrade(g *command.Globals) *cobra.Command {
	return g.WithFlags(&cobra.Command{
		Use:   "upgrade",
		Short: "Finish an upgrade now: the old release can't start afterwards",
		Long: `Finish an upgrade now. The replicated state has a version. It stays at the old version until all
members have run the new release for 24 hours (raise-state-version-after), so that you can go back to the old release.
This command raises the version at once:

  - the new features of this release become available
  - the old release can't start any more, on any member

The command is refused while a member runs the old release. It doesn't wait for members that are down; start them with
the new release. "coord status" shows the version of the state, and what delays the next one. You need the permission
to administer the root node.`,
		Example: `  coord upgrade`,
		Args:    command.NoArgs,
		RunE: g.Asks(func(ctx context.Context, a *command.Invocation, _ []string) error {
			u, answer, err := coord.Ask(ctx, a.Client, spec.RaiseLevel, &spec.None{})
			if err != nil {
				return notUpgraded(err)
			}
			if a.Output == "json" {
				a.Out.JSON(answer.Body)
				return nil
			}
			a.Out.Line("the state has version %d; a release without that version can't start any more", u.StateLevel)
			if len(u.Down) > 0 {
				a.Out.Line("down: %s; start with this release or a newer one", strings.Join(u.Down, ", "))
			}
			return nil
		}),
	})
}

// notUpgraded explains why the state version wasn't raised.
func notUpgraded(err error) error {
	if e, ok := errors.AsType[*op.Error](err); ok && e.Code == op.PreconditionFailed {
		return &command.Error{Code: command.ExitConflict, Err: errors.New("couldn't upgrade the state"), Why: e.Detail, Next: "coord status"}
	}
	return command.Failed(err, "upgrade the state")
}
