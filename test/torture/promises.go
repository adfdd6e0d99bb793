//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/test/check"
	"github.com/coord-kv/coord/test/workload"
)

// What coord promises about slow faults has time limits, which a busy machine can break. So the test waits with all its patience for
// what must happen, and only reports how long that took. What must not happen is a doubt: the fault is repeated.

// doubt notes a broken promise that a busy machine could explain.
func (r *round) doubt(format string, args ...any) { r.current().Doubt = fmt.Sprintf(format, args...) }

// checkKeeper checks that a holder keeps its lock through the fault.
func (r *round) checkKeeper(began time.Time) {
	if err := r.CheckKeeper(began); err != nil {
		r.doubt("%v", err)
	}
}

// maxDoubts is the number of doubts in a row that make a violation.
const maxDoubts = 3

// measure keeps the longest time of each kind for the report.
func (r *round) measure(what string, d time.Duration) { r.Longest[what] = max(r.Longest[what], d) }

func (r *round) timed(what string, f func()) {
	began := time.Now()
	f()
	r.measure(what, time.Since(began))
}

// leader returns the leader that a member reports, or nil.
func (r *round) leader(asked *machine) *machine {
	name := asked.Status().Leader
	if i := slices.IndexFunc(r.members, func(m *machine) bool { return m.Name == name }); i >= 0 {
		return r.members[i]
	}
	return nil
}

func (r *round) awaitLeader() (leader *machine) {
	r.Await("there is a leader", func() bool {
		leader = r.leader(r.members[0])
		return leader != nil
	})
	return leader
}

// timesStale returns how often members have become stale.
func (r *round) timesStale(machines []*machine) (n int) {
	for _, m := range machines {
		n += r.logged(m, "can't serve current data")
	}
	return n
}

// steadyTime is longer than a member needs to notice that it is stale.
const steadyTime = 7 * time.Second

// awaitSteady waits for a period in which some members are always ready, their leader stays, and each writer succeeds. It returns
// when the last writer first succeeded in that period.
func (r *round) awaitSteady(machines []*machine) (working time.Time) {
	var since check.Moment
	var term uint64
	var trouble error
	r.AwaitSuccess("the cluster works steadily", func() error {
		time.Sleep(4 * workload.PollTime)
		for _, m := range machines {
			switch s := m.Status(); {
			case !s.Ready:
				trouble = fmt.Errorf("%s wasn't ready", m.Name)
			case s.Term != term:
				trouble, term = fmt.Errorf("%s was in a new term", m.Name), s.Term
			default:
				continue
			}
			since, working = r.Now(), time.Time{}
		}
		if p := r.IdleWriter(since); p != "" {
			return fmt.Errorf("%w, and a client of %s hasn't written since", trouble, p)
		}
		if working.IsZero() {
			working = time.Now()
		}
		if r.Now().At-since.At < steadyTime {
			return trouble
		}
		return nil
	})
	return working
}

// probe checks that a member answers its probes and coord status.
func (r *round) probe(m *machine, unhealthy bool) {
	c := &http.Client{Transport: &http.Transport{TLSClientConfig: r.TLS}, Timeout: workload.CallTime}
	defer c.CloseIdleConnections()
	for _, path := range []string{"/readyz", "/metrics"} {
		r.timed("answer of "+path, func() {
			r.AwaitSuccess(m.Name+" answers "+path, func() error {
				resp, err := workload.Send(context.Background(), c, "GET", r.URL(m.Machine)+path, "")
				if err != nil {
					return err
				}
				defer resp.Body.Close()
				if resp.StatusCode != 200 && (resp.StatusCode != 503 || path != "/readyz") {
					return errors.New(resp.Status)
				}
				_, err = io.Copy(io.Discard, resp.Body)
				return err
			})
		})
	}
	r.AwaitSuccess("coord status shows the state of "+m.Name, func() (err error) {
		var report health.Report
		r.timed("answer of coord status", func() { err = r.operate("status", &report) })
		switch {
		case err != nil:
			return err
		case !slices.ContainsFunc(report.Members, func(x health.Member) bool { return x.Name == m.Name && x.Answered() }):
			return fmt.Errorf("%s doesn't answer", m.Name)
		case unhealthy && report.Status == health.Healthy:
			return errors.New("the cluster is called healthy")
		}
		return nil
	})
}

// awaitFinding waits until coord doctor names a member together with the cause of its trouble.
func (r *round) awaitFinding(m *machine, cause *regexp.Regexp) {
	r.AwaitSuccess(fmt.Sprintf("coord doctor names %s and %s", m.Name, cause), func() error {
		var report struct{ Findings []health.Finding }
		if err := r.operate("doctor", &report); err != nil {
			return err
		}
		var problems []string
		for _, f := range report.Findings {
			if strings.Contains(f.Problem, m.Name) && cause.MatchString(f.Problem) {
				return nil
			}
			problems = append(problems, f.Problem)
		}
		time.Sleep(time.Second)
		return fmt.Errorf("it says %q", problems)
	})
}

// operate runs a command with the endpoints of all members, and decodes its output. Its exit code is a verdict, not an error.
func (r *round) operate(command string, answer any) error {
	cmd := exec.Command(currentProgram(), command, "-o", "json")
	for _, m := range r.members {
		cmd.Args = append(cmd.Args, "-e", r.URL(m.Machine))
	}
	if r.TLS != nil {
		cmd.Args = append(cmd.Args, "--tls-dir", certsDir)
	}
	var complaint strings.Builder
	cmd.Stderr = &complaint
	output, failure := cmd.Output()
	if err := json.Unmarshal(output, answer); err != nil {
		return fmt.Errorf("coord %s: %w: %s", command, errors.Join(failure, err), complaint.String())
	}
	return nil
}
