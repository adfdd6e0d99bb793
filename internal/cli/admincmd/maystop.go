package admincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/cluster/maystop"
	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
)

const (
	stopPoll    = 500 * time.Millisecond // on average; it varies, or two members could keep claiming the turn at the same moment
	stopSilence = 30 * time.Second       // without a response, after which the command fails

	serviceDelay = 5 * time.Second // a Service sends new connections until all nodes have removed the pod
)

func mayStop(g *command.Globals) *cobra.Command {
	var ask health.StopRequest
	c := &cobra.Command{
		Use:   "may-stop",
		Short: "Wait until a member may stop",
		Long: `Wait until the member at the endpoint may stop: a majority remains, the member can start again as far as it knows,
and its files have all its data. If the stop may make the cluster unavailable, as with one or two voters, the answer
says so. The command stops nothing. The endpoint must be the member's own, because behind a load balancer or proxy,
the permission may be that of another member.

Once a member has permission, the other voters and changes of the members wait until it is back, or has gone on
running for 5 minutes. So you can run the command on all machines at once.

A voter waits until all other voters are ready. A learner doesn't. A member that hasn't been ready for 15 seconds
waits only while another one has permission, or the majority needs its vote. Other warnings don't delay a stop.

--force permits the stop in any case, and prints what it has overridden. It also releases a hook that waits there.

--pre-stop is for the hook of a pod, which stops in any case. The command then takes at least 5 seconds, in which
Services drop the pod. It doesn't wait for faults that a new pod can repair. It also succeeds once most voters, and
all that are up, have been in their hooks for 20 seconds. In a pod, it ends a member that doesn't respond.

The command waits for ever, or for --timeout if that is set. Exit code 4: the time is over. Exit code 5: the
member doesn't run, or hasn't responded for 30 seconds.`,
		Example: "  coord -e unix:/var/lib/coord/admin.sock members may-stop && systemctl restart coord\n  coord members may-stop -e https://n2 --timeout 10m",
		Args:    command.NoArgs,
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, _ []string) error {
			if len(a.Endpoints) != 1 {
				return command.UsageError(a.Cmd, errors.New("--endpoints has several members; name only the one that is to stop"))
			}
			v, err := awaitTurn(ctx, a, ask)
			switch {
			case v != nil && a.Output == "json":
				return cmp.Or(a.Out.Encode(v), err)
			case err == nil && !a.Quiet:
				a.Out.Line("%s may stop: %s", v.Member, command.OneLine(v.Reason))
			}
			return err
		}),
	}
	c.Flags().BoolVar(&ask.Force, "force", false, "succeed at once, even if the stop loses the majority or data")
	c.Flags().BoolVar(&ask.PreStop, "pre-stop", false, "for the preStop hook of a pod: also succeed if the whole cluster stops")
	return g.WithFlags(c)
}

// awaitTurn asks the member until it may stop. If the time is over first, it returns the last no and an error. Kubernetes stops a
// pod whose hook has failed, so a busy member gets time to respond.
func awaitTurn(ctx context.Context, a *command.Invocation, ask health.StopRequest) (*health.StopVerdict, error) {
	began := time.Now()
	if ask.PreStop {
		wakeup.Sleep(ctx, serviceDelay)
	}
	var last *health.StopVerdict
	for responded := time.Now(); ; {
		v, err := askToStop(ctx, a, ask)
		switch {
		case err == nil && v.MayStop:
			return v, nil
		case err == nil:
			if last == nil {
				a.Note("waiting: %s (--force overrides this)", v.Reason)
			} else if last.Reason != v.Reason {
				a.Note("waiting: %s", v.Reason)
			}
			last, responded = v, time.Now()
		case !mayPass(err), time.Since(responded) >= stopSilence:
			if ask.PreStop && endpoint.FailureOf(err) == endpoint.Timeout {
				endHungMember(ctx, a)
			}
			return nil, adminFailed(err, listMembersCommand, "ask whether the member may stop")
		}
		if ctx.Err() != nil || (a.Cmd.Flags().Changed("timeout") && time.Since(began) >= a.Timeout) {
			if last == nil {
				return nil, adminFailed(err, listMembersCommand, "ask whether the member may stop")
			}
			return last, &command.Error{
				Code: command.ExitConflict, Err: fmt.Errorf("%s may not stop yet", last.Member), Why: command.OneLine(last.Reason), Next: afterRefusal(last),
			}
		}
		wakeup.Sleep(ctx, stopPoll/2+rand.N(stopPoll))
	}
}

// afterRefusal returns the next step after a refusal.
func afterRefusal(v *health.StopVerdict) string {
	switch maystop.Cause(v.Cause) {
	case maystop.LostFiles:
		return "move the data directory back if it was moved, or else save the data with coord backup and see coord doctor; " +
			"--force overrides this refusal, and can lose data"
	case maystop.Taken:
		return "restart the member that has the turn, or wait for the turn to end; --force overrides this refusal, and can cost the majority"
	case maystop.NextStart:
		return "repair that, and ask again; --force overrides this refusal"
	}
	return "see coord status, and ask again; --force overrides this refusal, and can cost the majority"
}

// mayPass reports whether an error can come from a healthy member that is busy.
func mayPass(err error) bool {
	f := endpoint.FailureOf(err)
	return f == endpoint.Timeout || f == endpoint.Limit
}

func askToStop(ctx context.Context, a *command.Invocation, ask health.StopRequest) (*health.StopVerdict, error) {
	ctx, cancel := context.WithTimeout(ctx, oneLook)
	defer cancel()
	return command.AskMember(ctx, a.Globals, a.Endpoints[0], spec.MayStop, &ask)
}
