package recipecmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/op"
)

func breakLock(g *command.Globals) *cobra.Command {
	yes, in := false, spec.Break{}
	c := g.WithFlags(&cobra.Command{
		Use:   "break NAME [-y]",
		Short: "Take a lock from its holder",
		Long: `Take a lock from its holder. The next waiter gets the lock, with a higher token, and the lock's history says who has
broken it. The old holder is told, but may continue for a moment: only writes with a fencing token are safe from it. This
also ends a lock delay (--delay) or a minimum hold (--at-least).

At a terminal, the command names the holder, asks for confirmation, and takes the lock only from that holder. With -y or
without a terminal, it takes the lock from whoever holds it then. Of several holders, it takes the first. To choose a
holder, give --token the token that coord locks show prints.`,
		Example: "  coord locks break nightly\n  coord locks break nightly --token 41 -y",
		Args:    recipeName("a lock"),
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, args []string) error {
			failed := func(err error) error {
				return withNextStep(command.Failed(err, "break lock %q", args[0]), command.Proposal("locks show", args[0]), op.NotHolder)
			}
			in.Name, in.By = args[0], cmp.Or(in.By, author(a))
			if !yes && a.CanAsk() {
				token, err := confirmBreak(ctx, a, &in.LockToken)
				if err != nil {
					return failed(err)
				}
				in.Token = token
			}

			ctx, cancel := context.WithTimeout(ctx, a.Timeout)
			defer cancel()
			b, answer, err := coord.Ask(ctx, a.Client, spec.BreakLock, &in)
			if err != nil {
				return failed(err)
			}
			if a.Output == "json" {
				a.Out.JSON(answer.Body)
				return nil
			}
			a.Note("taken from %s (%s), token %d", command.Plain(b.Broken.Owner), sessionText(b.Broken.Session), b.Broken.Token)
			return nil
		}),
	})
	c.Flags().BoolVarP(&yes, "yes", "y", false, "don't ask for confirmation")
	c.Flags().StringVar(&in.By, "by", "", byUsage)
	command.ParamFlags(c, &in)
	return c
}

// confirmBreak asks about the grant that in selects now, and returns its token. The answer can take
// long, and must not hit a later holder.
func confirmBreak(ctx context.Context, a *command.Invocation, in *spec.LockToken) (op.Zxid, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	l, _, err := coord.Ask(ctx, a.Client, spec.ReadLock, &in.LockName)
	if err != nil {
		return 0, err
	}

	grants := breakQuestions(in.Name, l)
	at := slices.IndexFunc(grants, func(g breakQuestion) bool { return in.Token == 0 || g.token == in.Token })
	switch {
	case len(grants) == 0:
		return 0, op.Errorf(op.NotHolder, "nobody holds it")
	case at < 0:
		return 0, op.Errorf(op.NotHolder, "nobody holds it with token %d", in.Token)
	case grants[at].token == 0:
		return 0, op.Errorf(op.Denied, "you may not read who holds it; with -y, the command takes it from whoever does")
	}
	return grants[at].token, a.Confirm(false, grants[at].text)
}

// breakQuestion asks whether to break the grant with this token.
type breakQuestion struct {
	token op.Zxid
	text  string
}

// breakQuestions returns a question for each grant that can be broken, in the order of lock.Break.
func breakQuestions(name string, l *spec.Lock) (all []breakQuestion) {
	if d := l.Delayed; d != nil {
		text := fmt.Sprintf("End the delay of lock %q after %s (token %d), who may still be working?", name, command.Plain(d.Owner), d.Token)
		return []breakQuestion{{d.Token, text}}
	}
	if len(l.Holders) == 0 && l.KeptAfter != nil {
		return []breakQuestion{{*l.KeptAfter, fmt.Sprintf("End the minimum hold of lock %q after token %d?", name, *l.KeptAfter)}}
	}

	for _, h := range l.Holders {
		who := fmt.Sprintf("%s (token %d, held for %s)", command.Plain(h.Owner), h.Token, cmp.Or(command.Span(h.HeldFor), "?"))
		if len(l.Holders) > 1 {
			who += fmt.Sprintf(", one of %d holders", len(l.Holders))
		}
		all = append(all, breakQuestion{h.Token, fmt.Sprintf("Take lock %q from %s, who may still be working?", name, who)})
	}
	return all
}
