package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/protocol/health"
)

const statusCodes = `Exit codes:

  0   healthy
  1   unknown: no endpoint answers, or they belong to different clusters
  2   degraded: the cluster works, but has a problem
  3   no quorum: writes and linearizable reads are refused`

// oneLook is the maximum time for one examination while the command waits for a healthy cluster.
const oneLook = 10 * time.Second

func newStatus(g *globals) *cobra.Command {
	wait := ""
	c := &cobra.Command{
		Use:   "status",
		Short: "Show the health of the cluster, with its problems and their consequences",
		Long: `Show the health of the cluster, with its problems and their consequences. The command asks every
endpoint. What it shows of members without an endpoint comes from those that answered. A linearizable read
proves that there is a quorum.

--wait healthy waits until the cluster is healthy, for at most --timeout.

` + statusCodes,
		Example: `  coord status
  coord status -e localhost:7070,localhost:7071,localhost:7072
  coord status --wait healthy --timeout 1m`,
		Args: noArgs,
		RunE: g.asksForever(func(ctx context.Context, a *invocation, _ []string) error {
			r, err := examineOnce(ctx, a, wait)
			if err != nil {
				return err
			}
			if a.output == "json" {
				err = a.out.encode(r)
			} else {
				printReport(a, r)
			}
			if err == nil && r.Status != health.Healthy {
				err = &exitError{code: int(r.Status), silent: true, err: errors.New(r.Status.String())}
			}
			return err
		}),
	}
	c.Flags().StringVar(&wait, "wait", "", "wait until the cluster has this status; only healthy is supported")
	return g.command(c)
}

func examineOnce(ctx context.Context, a *invocation, wait string) (*health.Report, error) {
	switch wait {
	case "":
		return examine(ctx, a.globals, a.timeout), nil
	case "healthy":
		ctx, cancel := context.WithTimeout(ctx, a.timeout)
		defer cancel()
		return await(ctx, a.globals, min(a.timeout, oneLook)), nil
	}
	return nil, usageError(a.c, fmt.Errorf("--wait %q: only healthy is supported", wait))
}

func printReport(a *invocation, r *health.Report) {
	if a.output == "raw" {
		a.out.line("%s", r.Status)
		return
	}
	how := map[health.Verdict]string{health.Healthy: good, health.Degraded: poor, health.Unclear: poor, health.NoQuorum: bad}[r.Status]
	name := ""
	if r.Cluster != "" {
		name = "cluster " + r.Cluster + ": "
	}
	a.out.line("%s%s", name, a.out.color(how, r.Status.String()))
	for _, m := range r.Meaning {
		a.out.line("%s", m)
	}
	if r.Next != "" {
		a.out.line("next: %s", typed(a.c).sameService(a.c, r.Next))
	}
	if len(r.Members) == 0 {
		return
	}
	a.out.line("")
	rows := [][]string{{"MEMBER", "ENDPOINT", "ROLE", "ZXID", "LAG", "VERSION", "STATE"}}
	for _, v := range r.Members {
		lag := "-" // unknown for a member that is down
		if v.Zxid != "" || v.Up {
			lag = fmt.Sprint(v.Lag)
		}
		rows = append(rows, []string{
			dash(v.Name), dash(v.Endpoint), dash(v.Role), dash(v.Zxid), lag, dash(v.Version), v.State,
		})
	}
	a.out.table(rows)
	if lines := stateLines(&r.State); len(lines) > 0 {
		a.out.line("\n%s", strings.Join(lines, "\n"))
	}
}

func dash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

func newCheck(g *globals) *cobra.Command {
	format, member := "text", false
	c := &cobra.Command{
		Use:   "check",
		Short: "Show the health of the cluster in one line, for monitoring",
		Long: `Show the health of the cluster in one line, for monitoring. The format is text, json, nagios or
prometheus (for the textfile collector of the node exporter).

--member checks only whether the endpoint serves. The exit code is 0 if it does, otherwise 1. Use this for the health
check of a container: a container must not be restarted because another member is down.

` + statusCodes + `

With --format nagios, the exit codes are those of a plugin: 0 OK, 1 WARNING (degraded), 2 CRITICAL (no quorum), 3
UNKNOWN.`,
		Example: `  coord check
  coord check --format nagios -e n1:7070,n2:7070,n3:7070
  coord check --member -q`,
		Args: noArgs,
		RunE: g.asksForever(func(ctx context.Context, a *invocation, _ []string) error {
			if a.output == "json" && !a.c.Flags().Changed("format") {
				format = "json"
			}
			render, ok := formats[format]
			if !ok {
				return usageError(a.c, fmt.Errorf("--format %q: use text, json, nagios or prometheus", format))
			}
			if member {
				return checkMember(ctx, a)
			}
			r := examine(ctx, a.globals, a.timeout)
			code := int(r.Status)
			if format == "nagios" {
				code = nagiosCodes[r.Status]
			}
			if !a.quiet {
				if err := render(a.out, r); err != nil {
					return err
				}
			}
			if code != 0 {
				return &exitError{code: code, silent: true, err: errors.New(r.Status.String())}
			}
			return nil
		}),
	}
	c.Flags().StringVar(&format, "format", "text", "output format: text, json, nagios or prometheus")
	c.Flags().BoolVar(&member, "member", false, "check only whether the endpoint serves")
	return g.command(c)
}

func checkMember(ctx context.Context, a *invocation) error {
	endpoints := a.endpoints
	if len(endpoints) != 1 {
		return usageError(a.c, errors.New("--member works only with one endpoint, and --endpoints has several"))
	}
	ctx, cancel := context.WithTimeout(ctx, a.timeout/3) // the same as for status
	defer cancel()
	if _, err := askMember(ctx, a.globals, endpoints[0], spec.Readyz, &spec.Readiness{}); err != nil {
		return &exitError{
			code: exitOther, err: fmt.Errorf("%s does not serve", endpoints[0]), why: shortReason(endpoints[0], err), next: "coord status",
		}
	}
	if !a.quiet {
		a.out.line("ok")
	}
	return nil
}

var formats = map[string]func(*printer, *health.Report) error{
	"text": func(p *printer, r *health.Report) error {
		p.line("%s: %s", r.Status, strings.Join(r.Meaning, "; "))
		return nil
	},
	"json":       func(p *printer, r *health.Report) error { return p.encode(r) },
	"nagios":     nagios,
	"prometheus": prometheusText,
}

// nagiosCodes are the exit codes of a plugin (OK, WARNING, CRITICAL, UNKNOWN).
var nagiosCodes = map[health.Verdict]int{health.Healthy: 0, health.Degraded: 1, health.NoQuorum: 2, health.Unclear: 3}

// nagios writes the output of a plugin: a status, a text, and after a bar the values for graphs. The text must not
// contain a bar.
func nagios(p *printer, r *health.Report) error {
	state := [...]string{"OK", "WARNING", "CRITICAL", "UNKNOWN"}[nagiosCodes[r.Status]]
	words := strings.ReplaceAll(strings.Join(r.Meaning, "; "), "|", "/")
	p.line("COORD %s - %s | members=%d members_up=%d quorum=%d", state, words, r.Voters, r.Up, r.Needed)
	return nil
}

// prometheusText writes the text format. The names differ from those of the server's metrics, because these values are
// measured from outside.
func prometheusText(p *printer, r *health.Report) error {
	for _, m := range []struct {
		name, help string
		value      int
	}{
		{"status", "How the cluster is: 0 healthy, 1 could not tell, 2 degraded, 3 no quorum.", int(r.Status)},
		{"members", "Voting members of the cluster, 0 if unknown.", r.Voters},
		{"members_up", "Voting members that answer.", r.Up},
		{"quorum_members", "Voting members that are needed, 0 if unknown.", r.Needed},
	} {
		p.line("# HELP coord_check_%s %s\n# TYPE coord_check_%[1]s gauge\ncoord_check_%[1]s %[3]d", m.name, m.help, m.value)
	}
	return nil
}
