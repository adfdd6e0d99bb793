package admincmd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/op"
)

// quickProof is how long the first examination waits for the proof of a quorum. A member whose disk has stalled can't give one,
// and must not keep the operator waiting.
const quickProof = 1250 * time.Millisecond

// stragglerTime is how long a member may take beyond its wait for the proof, once another member has answered.
const stragglerTime = 500 * time.Millisecond

// answers has the reports of the endpoints that have answered, and the others.
type answers struct {
	reports   []*health.Report
	silent    []health.Silent
	abandoned int // how many of the silent ones didn't get the full time
}

func (a *answers) judge() *health.Report { return health.Judge(a.reports, a.silent) }

// examine asks all endpoints for their report, and merges the reports.
func examine(ctx context.Context, g *command.Globals, limit time.Duration) *health.Report {
	return askEnough(ctx, g, limit).judge()
}

// askEnough asks all endpoints, and asks again with more patience while that could change the verdict. The proof of a quorum takes
// at most a third of the limit, so that there is time left for slow answers.
//
// A frozen member accepts connections, but never answers. It isn't worth waiting for if the others see it as down. They need a second
// for that, hence the second quick round.
func askEnough(ctx context.Context, g *command.Globals, limit time.Duration) *answers {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	end, slow := time.Now().Add(limit), limit/3
	quick := min(slow, quickProof)
	wait := quick
	for round := 1; ; round++ {
		patience := wait + stragglerTime
		if round == 3 {
			patience = limit
		}
		a := askAll(ctx, g, wait, patience, 2*slow)
		r := a.judge()
		down, slowNetwork := 0, false
		for _, m := range r.Members {
			if m.Code == health.Down {
				down++
			}
			slowNetwork = slowNetwork || m.Code == health.Mute || (r.Status == health.NoQuorum && m.Answered() && m.Ready)
		}
		switch {
		case a.abandoned > down && round < 3:
		case slowNetwork && wait < slow:
			wait = slow
		default:
			return a
		}
		if time.Until(end) < wait+stragglerTime {
			return a
		}
	}
}

// askAll asks all endpoints at the same time. Each one waits for the proof of a quorum, and has limit for its response, but only
// patience after the first response of another one.
func askAll(ctx context.Context, g *command.Globals, wait, patience, limit time.Duration) *answers {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	asking, abandon := context.WithCancel(ctx)
	defer abandon()
	timer := time.AfterFunc(limit+patience, abandon)
	defer timer.Stop()
	answered := sync.OnceFunc(func() { timer.Reset(patience) })
	endpoints := g.Endpoints
	reports, errs := make([]*health.Report, len(endpoints)), make([]error, len(endpoints))
	var wg sync.WaitGroup
	for i, e := range endpoints {
		wg.Go(func() {
			reports[i], errs[i] = examineEndpoint(asking, g, e, wait)
			if errs[i] == nil {
				answered()
			}
		})
	}
	wg.Wait()
	a := new(answers)
	for i, e := range endpoints {
		switch {
		case errs[i] == nil:
			a.reports = append(a.reports, reports[i])
		case errors.Is(errs[i], context.Canceled) && ctx.Err() == nil:
			a.abandoned++
			a.silent = append(a.silent, health.Silent{Endpoint: e, Reason: "no response in time", Code: endpoint.Timeout})
		case errors.Is(errs[i], &op.Error{Code: op.Starting}):
			a.silent = append(a.silent, health.Silent{Endpoint: e, Reason: shortReason(e, errs[i]), Code: endpoint.Starting})
		default:
			a.silent = append(a.silent, health.Silent{Endpoint: e, Reason: shortReason(e, errs[i]), Code: endpoint.FailureOf(errs[i])})
		}
	}
	return a
}

func examineEndpoint(ctx context.Context, g *command.Globals, endpoint string, wait time.Duration) (*health.Report, error) {
	r, err := command.AskMember(ctx, g, endpoint, spec.ShowHealth, &spec.HealthWait{Wait: wait.Truncate(time.Millisecond)})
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
		if wakeup.Sleep(ctx, pollInterval) != nil {
			return r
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
