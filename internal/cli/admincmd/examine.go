package admincmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/protocol/health"
	"github.com/coord-kv/coord/op"
)

// quickProof is how long the first examination waits for the proof of a quorum. A member whose disk has stalled can't give one,
// and must not keep the operator waiting.
const quickProof = 1250 * time.Millisecond

// examine asks all endpoints for their report, and merges the reports. The proof of a quorum takes at most a third of the limit,
// so that there is time left for slow answers.
func examine(ctx context.Context, g *command.Globals, limit time.Duration) *health.Report {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	wait := limit / 3
	r := askAll(ctx, g, min(wait, quickProof), 2*wait)
	ready := func(m health.Member) bool { return m.Answered() && m.Ready }
	if r.Status == health.NoQuorum && wait > quickProof && slices.ContainsFunc(r.Members, ready) { // the network may be only slow
		r = askAll(ctx, g, wait, 2*wait)
	}
	return r
}

// askAll asks all endpoints at the same time. Each one waits for the proof of a quorum, and has limit for its answer.
func askAll(ctx context.Context, g *command.Globals, wait, limit time.Duration) *health.Report {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	endpoints := g.Endpoints
	reports, errs := make([]*health.Report, len(endpoints)), make([]error, len(endpoints))
	var wg sync.WaitGroup
	for i, e := range endpoints {
		wg.Go(func() { reports[i], errs[i] = examineEndpoint(ctx, g, e, wait) })
	}
	wg.Wait()
	var answers []*health.Report
	var silent []health.Silent
	for i, e := range endpoints {
		if errs[i] != nil {
			silent = append(silent, health.Silent{Endpoint: e, Reason: shortReason(e, errs[i])})
		} else {
			answers = append(answers, reports[i])
		}
	}
	r := health.Judge(answers, silent)
	if len(answers) == 0 {
		r.Next = command.UnreachableHint(silent[0].Reason)
	}
	return r
}

func examineEndpoint(ctx context.Context, g *command.Globals, endpoint string, wait time.Duration) (*health.Report, error) {
	r, err := command.AskMember(ctx, g, endpoint, spec.ShowHealth, &spec.HealthWait{Wait: wait.Truncate(time.Millisecond)})
	if errors.Is(err, &op.Error{Code: op.Unsupported}) { // as members of the first release answer
		r, err = examineOldMember(ctx, g, endpoint, wait)
	}
	if err != nil {
		return nil, err
	}
	for i := range r.Members {
		if r.Members[i].Name == r.Member {
			r.Members[i].Endpoint = endpoint
		}
	}
	return r, nil
}

// examineOldMember makes the report of a member whose release doesn't have /v1/cluster/health.
func examineOldMember(ctx context.Context, g *command.Globals, endpoint string, wait time.Duration) (*health.Report, error) {
	c, err := command.AskMember(ctx, g, endpoint, spec.ShowCluster, &spec.None{})
	if err != nil {
		return nil, err
	}
	version := ""
	if v, err := command.AskMember(ctx, g, endpoint, spec.ShowVersion, &spec.None{}); err == nil {
		version = v.Version
	}
	r := c.Report(version)
	probing, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	// A linearizable read of the root proves a quorum, even if it is denied.
	_, err = command.AskMember(probing, g, endpoint, spec.ReadNode, &spec.NodeRead{})
	if err != nil && !errors.Is(err, coord.ErrDenied) {
		r.Unconfirmed = command.Reason(err)
	}
	return r, nil
}

// pollInterval is the time between two examinations while a command waits.
const pollInterval = 250 * time.Millisecond

// await examines the cluster until it is healthy or ctx ends, and returns the last report. An examination may continue
// for up to limit after the end of ctx, because an incomplete report would be less useful.
func await(ctx context.Context, g *command.Globals, limit time.Duration) *health.Report {
	for {
		r := examine(context.WithoutCancel(ctx), g, limit)
		if r.Status == health.Healthy {
			return r
		}
		g.Progress("waiting until the cluster is healthy: %s", whyUnhealthy(r))
		t := time.NewTimer(pollInterval)
		select {
		case <-ctx.Done():
			t.Stop()
			return r
		case <-t.C:
		}
	}
}

// whyUnhealthy names a member that is catching up, or else the first problem.
func whyUnhealthy(r *health.Report) string {
	for _, m := range r.Members {
		if m.Up && m.Lag > 0 {
			return fmt.Sprintf("%s is %d log entries behind", m.Name, m.Lag)
		}
	}
	return strings.Join(r.Meaning[:min(1, len(r.Meaning))], "")
}

// shortReason returns why an endpoint doesn't answer, without its address.
func shortReason(endpoint string, err error) string {
	if e, ok := errors.AsType[*op.Error](err); ok && strings.HasPrefix(e.Detail, endpoint+": ") {
		return e.Detail[len(endpoint)+2:]
	}
	return command.Reason(err)
}
