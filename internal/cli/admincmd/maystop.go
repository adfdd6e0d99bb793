package admincmd

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/internal/protocol/health"
)

const (
	stopPoll    = 500 * time.Millisecond // on average; it varies, or two members could keep claiming the turn at the same moment
	stopSilence = 30 * time.Second       // without a response, after which the command fails

	serviceDelay  = 5 * time.Second  // a Service sends new connections until all nodes have removed the pod
	shutdownAfter = 20 * time.Second // time for a pod to come back, if all were deleted and not scaled to zero
)

func mayStop(g *command.Globals) *cobra.Command {
	preStop := false
	c := &cobra.Command{
		Use:   "may-stop",
		Short: "Wait until a member may stop",
		Long: `Wait until the member at the endpoint may stop: all other voters are ready, and none of them is about to stop.
The command stops nothing. After it has succeeded, the other voters wait until this member is back, or has gone on
running for 5 minutes. So you can run it on all machines at once.

Warnings don't delay it. A learner and the only voter may stop at once. So may a member that is still starting, or
hasn't been ready for 15 seconds.

--pre-stop is for the hook of a pod, which stops in any case. The command then takes at least 5 seconds, in which
Services drop the pod. It also succeeds once all voters that are up have wanted to stop for 20 seconds.

The command waits for ever, or for --timeout if that is set. Exit code 4: the time is over. Exit code 5: the
member doesn't run, or hasn't responded for 30 seconds.`,
		Example: "  coord -e unix:/var/lib/coord/admin.sock members may-stop && systemctl restart coord\n  coord members may-stop -e n2:7070 --timeout 10m",
		Args:    command.NoArgs,
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, _ []string) error {
			if len(a.Endpoints) != 1 {
				return command.UsageError(a.Cmd, errors.New("--endpoints has several members; name only the one that is to stop"))
			}
			v, err := awaitTurn(ctx, a, preStop)
			switch {
			case err != nil:
				return err
			case a.Output == "json":
				return a.Out.Encode(v)
			case !a.Quiet:
				a.Out.Line("%s may stop: %s", v.Member, command.OneLine(v.Reason))
			}
			return nil
		}),
	}
	c.Flags().BoolVar(&preStop, "pre-stop", false, "for the preStop hook of a pod: also succeed if the whole cluster stops")
	return g.WithFlags(c)
}

// awaitTurn asks the member until it may stop. Kubernetes stops a pod whose hook has failed, so a busy member gets time to respond.
func awaitTurn(ctx context.Context, a *command.Invocation, preStop bool) (*health.StopVerdict, error) {
	began := time.Now()
	if preStop {
		pause(ctx, serviceDelay)
	}
	var last *health.StopVerdict
	responded, needed := time.Now(), time.Now() // when the member last responded, and when a voter last wanted to stay
	for {
		v, err := askMayStop(ctx, a)
		switch {
		case err == nil && v.MayStop:
			return v, nil
		case err == nil:
			if last == nil || last.Reason != v.Reason {
				a.Note("waiting: %s", v.Reason)
			}
			last, responded = v, time.Now()
			if !v.AllStopping {
				needed = responded
			}
			if preStop && responded.Sub(needed) >= shutdownAfter {
				return &health.StopVerdict{Member: v.Member, MayStop: true, Reason: "the whole cluster is stopping"}, nil
			}
		case !mayPass(err), time.Since(responded) >= stopSilence:
			return nil, adminFailed(err, listMembersCommand, "ask whether the member may stop")
		}
		if ctx.Err() != nil || (a.Cmd.Flags().Changed("timeout") && time.Since(began) >= a.Timeout) {
			if last == nil {
				return nil, adminFailed(err, listMembersCommand, "ask whether the member may stop")
			}
			return nil, &command.Error{
				Code: command.ExitConflict, Err: fmt.Errorf("%s may not stop yet", last.Member), Why: command.OneLine(last.Reason), Next: "coord status",
			}
		}
		pause(ctx, stopPoll/2+rand.N(stopPoll))
	}
}

// mayPass reports whether an error can come from a healthy member that is busy.
func mayPass(err error) bool {
	f := endpoint.FailureOf(err)
	return f == endpoint.Timeout || f == endpoint.Limit
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

func askMayStop(ctx context.Context, a *command.Invocation) (*health.StopVerdict, error) {
	ctx, cancel := context.WithTimeout(ctx, oneLook)
	defer cancel()
	return command.AskMember(ctx, a.Globals, a.Endpoints[0], spec.MayStop, &spec.None{})
}
