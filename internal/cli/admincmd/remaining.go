package admincmd

import (
	"context"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/command"
)

// noteRemaining says which sessions outlive a removed account. Ending them would pass their locks
// on while the holders still work.
func noteRemaining(ctx context.Context, a *command.Invocation, account string) {
	sessions, err := sessionsOf(ctx, a, account)
	if err != nil {
		a.Note("sessions and leases of %s may keep their locks until they expire; couldn't list them: %s", account, command.Reason(err))
		return
	}
	if len(sessions) == 0 {
		return
	}

	var nodes int
	var longest spec.Duration
	for _, s := range sessions {
		nodes += s.Ephemerals
		longest = max(longest, s.TTL)
	}

	a.Note("its sessions and leases (%d) keep their locks and other ephemeral nodes (%d) until they expire; the longest ttl is %s",
		len(sessions), nodes, time.Duration(longest))
	a.Note("to end them sooner, first stop its programs, and then run:")

	// Another cluster has sessions with the same ids. COORD_OUTPUT could select a form without accounts.
	a.Note(`%s | awk '$NF == "%s" {print $1}' | xargs -r -n1 %s`, a.Advise("sessions ls -o table"), account, a.Advise("sessions close --kill"))
}

func sessionsOf(ctx context.Context, a *command.Invocation, account string) (all []spec.Session, _ error) {
	// The caller may have removed its own account. a.Client would then wait for a new token.
	client, err := coord.New(append(a.ClientOptions(), coord.WithEndpoints(a.ClusterEndpoints()...))...)
	if err != nil {
		return nil, err
	}
	defer client.Close()

	var in spec.SessionPage
	for {
		pageCtx, cancel := context.WithTimeout(ctx, a.Timeout)
		page, _, err := coord.Ask(pageCtx, client, spec.ListSessions, &in)
		cancel()
		if err != nil {
			return nil, err
		}

		for _, s := range page.Sessions {
			if s.Account == account {
				all = append(all, s)
			}
		}
		if page.Next == 0 {
			return all, nil
		}
		in.After = page.Next
	}
}
