package recipecmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/cli/wrapper"
	"github.com/coord-kv/coord/internal/recipe/lock"
)

// electFlags are the flags of coord elect.
type electFlags struct {
	wrapper.Flags
	lock.CandidateOptions
}

func newElect(g *command.Globals) *cobra.Command {
	o := &electFlags{}
	c := &cobra.Command{
		Use:   "elect NAME [--value TEXT] [--priority N] -- CMD [ARG...]",
		Short: "Run a program while this machine is the leader",
		Long: `Become a candidate, run a program after being elected, and resign when the program ends. If the
leadership is lost, the program is stopped and the command ends. To campaign again, restart the command, for
example with Restart=always of systemd.

The name is one path segment, such as scheduler for /elections/scheduler, or a path that begins with a slash, such
as /app/leader. If programs with Curator or kazoo are candidates too, give their --scheme.
` + fmt.Sprintf(wrapper.EnvHelp, "the leadership") + `
  COORD_ELECTION        the name of the election
  COORD_LEADER_TERM     a number that increases with each term. After the end of the term, writes with
                        --fence "term:$COORD_ELECTION=$COORD_LEADER_TERM" are refused
  COORD_FENCING_TOKEN   the same number
` + fmt.Sprintf(wrapper.CodesHelp, "the leadership"),
		Example: `  coord elect scheduler --value 10.0.0.1:80 -- ./scheduler
  coord elect scheduler --candidate host-1 --priority 10 -- ./scheduler`,
		RunE: g.AsksForever(o.run),
	}
	o.AddTo(c, "candidate", "name of the candidate, for people and for transfers")
	command.ParamFlags(c, &o.CandidateOptions)
	return wrapper.WithProgram(g, c)
}

func (o *electFlags) run(ctx context.Context, a *command.Invocation, args []string) error {
	if err := o.CheckFlags(a.Cmd); err != nil {
		return err
	}
	name, what := args[0], fmt.Sprintf("the leadership of %q", args[0])
	o.ID = o.Holder
	var e *election.Election
	var t *election.Term
	return o.Obtain(ctx, a, wrapper.Acquisition{
		Get: func(ctx context.Context, s *coord.Session) (err error) {
			limited, cancel := o.Limited(ctx, a)
			defer cancel()
			// A leader that is paused or reconnects can notice a transfer up to a TTL late, and its program then still gets --grace.
			grace := func(c *lock.Candidacy) { c.Grace = s.TTL() + o.Grace() + resignMargin }
			e = election.New(s, name, o.apply, grace, election.OnWait(noteWaiting(a, "election", name)))
			if outer := a.OuterSessions(); len(outer) > 0 {
				if l, err := e.Leader(limited); err == nil && slices.Contains(outer, l.Session) {
					return wrapper.WaitsForItself(what)
				}
			}
			t, err = e.Campaign(limited)
			return err
		},
		Failed: func(err error) error { return o.notElected(ctx, e, name, err) },
		Use: func(s *coord.Session) error {
			term := fmt.Sprint(t.Token().Zxid)
			return o.RunProgram(ctx, a, s, wrapper.Hold{
				What: what, See: command.Proposal("elections show", name), Ctx: t.Context(), Release: t.Resign,
				Locks: []command.ScriptLock{{Name: t.Token().Dir, Token: term, Term: true}},
				Env:   []string{"COORD_ELECTION=" + name, "COORD_LEADER_TERM=" + term, "COORD_FENCING_TOKEN=" + term},
			}, args[1:])
		},
	})
}

// resignMargin is the time for resigning after the program has ended.
const resignMargin = 5 * time.Second

func (o *electFlags) apply(c *lock.Candidacy) {
	c.CandidateOptions = o.CandidateOptions
}

// notElected returns the error if the candidate wasn't elected in time.
func (o *electFlags) notElected(ctx context.Context, e *election.Election, name string, err error) error {
	if ctx.Err() != nil {
		return command.Interrupted(ctx, fmt.Sprintf("withdrew from election %q", name))
	}
	if !errors.Is(err, context.DeadlineExceeded) {
		return command.ClientFailed(err, "stand for election %q", name)
	}
	out := &command.Error{
		Child: true, Code: o.NotGot, Err: fmt.Errorf("not elected in %q", name),
		Why: fmt.Sprintf("gave up after %s (--wait)", o.MaxWait), Next: command.Proposal("elections show", name),
	}
	if l, err := e.Leader(ctx); err == nil && l.Candidate != "" {
		out.Err = fmt.Errorf("the leader of %q is %s, term %d", name, l.Candidate, l.Token)
	}
	return out
}
