package admincmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/health/condition"
)

const statusCodes = `Exit codes:

  0   healthy
  1   unknown: no endpoint answers, or they belong to different clusters
  2   degraded: the cluster works, but has a problem
  3   no quorum: writes and linearizable reads are refused`

const askingMembers = "asking the members"

// oneLook is the maximum time for one examination while the command waits for a healthy cluster.
const oneLook = 10 * time.Second

func newStatus(g *command.Globals) *cobra.Command {
	wait := ""
	c := &cobra.Command{
		Use:   "status",
		Short: "Show the health of the cluster, with its problems and their consequences",
		Long: `Show the health of the cluster, with its problems and their consequences. The command asks every
endpoint. One is enough, because each member reports the conditions of all. A linearizable read proves that
there is a quorum.

--wait healthy waits until the cluster is healthy, for at most --timeout.

` + statusCodes,
		Example: `  coord status
  coord status -e localhost:7070,localhost:7071,localhost:7072
  coord status --wait healthy --timeout 1m`,
		Args: command.NoArgs,
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, _ []string) error {
			r, err := examineOnce(ctx, a, wait)
			if err != nil {
				return err
			}
			if a.Output == "json" {
				err = a.Out.Encode(r)
			} else {
				printReport(a, r)
			}
			if err == nil && r.Status != health.Healthy {
				err = &command.Error{Code: int(r.Status), Silent: true, Err: errors.New(r.Status.String())}
			}
			return err
		}),
	}
	c.Flags().StringVar(&wait, "wait", "", "wait until the cluster has this status; only healthy is supported")
	return g.WithFlags(c)
}

func examineOnce(ctx context.Context, a *command.Invocation, wait string) (*health.Report, error) {
	a.Progress(askingMembers)
	switch wait {
	case "":
		return examine(ctx, a.Globals, a.Timeout), nil
	case "healthy":
		ctx, cancel := context.WithTimeout(ctx, a.Timeout)
		defer cancel()
		return await(ctx, a.Globals, min(a.Timeout, oneLook)), nil
	}
	return nil, command.UsageError(a.Cmd, fmt.Errorf("--wait %q: only healthy is supported", wait))
}

func printReport(a *command.Invocation, r *health.Report) {
	if a.Output == "raw" {
		a.Out.Line("%s", r.Status)
		return
	}
	how := map[health.Verdict]string{health.Healthy: command.Good, health.Degraded: command.Poor, health.Unclear: command.Poor, health.NoQuorum: command.Bad}[r.Status]
	name := ""
	if r.Cluster != "" {
		name = "cluster " + r.Cluster + ": "
	}
	a.Out.Line("%s%s", name, a.Out.Color(how, r.Status.String()))
	for _, m := range r.Meaning {
		a.Out.Line("%s", command.OneLine(m))
	}
	for _, f := range r.Findings {
		if f.Severity == condition.Note {
			a.Out.Line("note: %s", command.OneLine(a.AdviseIn(f.Problem)))
		}
	}
	if next, _ := r.NextStep(); len(next.Command) > 0 {
		a.Out.Line("next: %s: %s", command.OneLine(a.AdviseIn(next.Advice)), repairCommand(a, next.Command))
	} else if r.Next != "" {
		a.Out.Line("next: %s", command.OneLine(a.AdviseIn(r.Next)))
	}
	if len(r.Members) == 0 {
		return
	}
	a.Out.Line("")
	rows := [][]string{{"MEMBER", "ENDPOINT", "ROLE", "ZXID", "LAG", "VERSION", "STATE"}}
	measured := slices.ContainsFunc(r.Members, func(m health.Member) bool { return m.Name == r.Leader && m.Answered() })
	for _, v := range r.Members {
		lag := "-" // unknown for a member that is down, and without the leader for one that doesn't serve
		if (v.Answered() || v.Up) && (measured || v.Ready) {
			lag = fmt.Sprint(v.Lag)
		}
		rows = append(rows, []string{
			command.Dash(v.Name), command.Dash(v.Endpoint), command.Dash(v.Role), command.Dash(v.Zxid), lag, command.Dash(v.Version), v.State,
		})
	}
	a.Out.Table(rows)
	if lines := stateLines(r); len(lines) > 0 {
		a.Out.Line("\n%s", a.AdviseIn(strings.Join(lines, "\n")))
	}
}

func newCheck(g *command.Globals) *cobra.Command {
	format := "text"
	member := false
	live := false
	c := &cobra.Command{
		Use:   "check",
		Short: "Show the health of the cluster in one line, for monitoring",
		Long: `Show the health of the cluster in one line, for monitoring. The format is text, json, nagios or
prometheus (for the textfile collector of the node exporter).

--member checks only whether the endpoint serves, like /readyz. --live checks only whether it responds, like /livez,
which needs no quorum: use --live if a failure restarts the member. Both exit with 0 or 1.

` + statusCodes + `

With --format nagios, the exit codes are those of a plugin: 0 OK, 1 WARNING (degraded), 2 CRITICAL (no quorum), 3
UNKNOWN.`,
		Example: `  coord check
  coord check --format nagios -e https://n1,https://n2,https://n3
  coord check --member -q`,
		Args: command.NoArgs,
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, _ []string) error {
			if a.Output == "json" && !a.Cmd.Flags().Changed("format") {
				format = "json"
			}
			render, ok := formats[format]
			if !ok {
				return command.UsageError(a.Cmd, fmt.Errorf("--format %q: use text, json, nagios or prometheus", format))
			}
			a.Progress(askingMembers)
			if member || live {
				return checkMember(ctx, a, live)
			}
			r := examine(ctx, a.Globals, a.Timeout)
			code := int(r.Status)
			if format == "nagios" {
				code = nagiosCodes[r.Status]
			}
			if !a.Quiet {
				if err := render(a.Out, r); err != nil {
					return err
				}
			}
			if code != 0 {
				return &command.Error{Code: code, Silent: true, Err: errors.New(r.Status.String())}
			}
			return nil
		}),
	}
	c.Flags().StringVar(&format, "format", "text", "output format: text, json, nagios or prometheus")
	c.Flags().BoolVar(&member, "member", false, "check only whether the endpoint serves")
	c.Flags().BoolVar(&live, "live", false, "check only whether the endpoint responds")
	return g.WithFlags(c)
}

func checkMember(ctx context.Context, a *command.Invocation, live bool) error {
	endpoints := a.Endpoints
	if len(endpoints) != 1 {
		return command.UsageError(a.Cmd, errors.New("--member and --live work only with one endpoint, and --endpoints has several"))
	}
	ctx, cancel := context.WithTimeout(ctx, a.Timeout/3) // the same as for status
	defer cancel()
	var err error
	if live {
		_, err = command.AskMember(ctx, a.Globals, endpoints[0], spec.Livez, &spec.None{})
	} else {
		_, err = command.AskMember(ctx, a.Globals, endpoints[0], spec.Readyz, &spec.Readiness{})
	}
	if err != nil {
		return &command.Error{
			Code: command.ExitOther, Err: fmt.Errorf("%s does not serve", endpoints[0]), Why: shortReason(endpoints[0], err), Next: "coord status",
		}
	}
	if !a.Quiet {
		a.Out.Line("ok")
	}
	return nil
}

var formats = map[string]func(*command.Printer, *health.Report) error{
	"text": func(p *command.Printer, r *health.Report) error {
		p.Line("%s: %s", r.Status, strings.Join(r.Meaning, "; "))
		return nil
	},
	"json":       func(p *command.Printer, r *health.Report) error { return p.Encode(r) },
	"nagios":     nagios,
	"prometheus": prometheusText,
}

// nagiosCodes are the exit codes of a plugin (OK, WARNING, CRITICAL, UNKNOWN).
var nagiosCodes = map[health.Verdict]int{health.Healthy: 0, health.Degraded: 1, health.NoQuorum: 2, health.Unclear: 3}

// nagios writes the output of a plugin: a status, a text, and after a bar the values for graphs. The text must not
// contain a bar.
func nagios(p *command.Printer, r *health.Report) error {
	state := [...]string{"OK", "WARNING", "CRITICAL", "UNKNOWN"}[nagiosCodes[r.Status]]
	words := strings.ReplaceAll(strings.Join(r.Meaning, "; "), "|", "/")
	p.Line("COORD %s - %s | members=%d members_up=%d quorum=%d", state, words, r.Voters, r.Up, r.Needed)
	return nil
}

// prometheusText writes the text format. The names differ from those of the server's metrics, because these values are
// measured from outside.
func prometheusText(p *command.Printer, r *health.Report) error {
	for _, m := range []struct {
		name, help string
		value      int
	}{
		{"status", "How the cluster is: 0 healthy, 1 could not tell, 2 degraded, 3 no quorum.", int(r.Status)},
		{"members", "Voting members of the cluster, 0 if unknown.", r.Voters},
		{"members_up", "Voting members that answer.", r.Up},
		{"quorum_members", "Voting members that are needed, 0 if unknown.", r.Needed},
	} {
		p.Line("# HELP coord_check_%s %s\n# TYPE coord_check_%[1]s gauge\ncoord_check_%[1]s %[3]d", m.name, m.help, m.value)
	}
	return nil
}
