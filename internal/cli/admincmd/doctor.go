package admincmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/cli/doctor"
	"github.com/coord-kv/coord/internal/protocol/health"
	"github.com/coord-kv/coord/internal/server/config"
	"github.com/coord-kv/coord/op"
)

var doctorCodes = map[doctor.Severity]int{doctor.Warning: 2, doctor.Critical: 3}

func newDoctor(g *command.Globals) *cobra.Command {
	var ignore []string
	c := &cobra.Command{
		Use:   "doctor",
		Short: "List current and coming problems, with the commands that repair them",
		Long: `List current and coming problems, the most serious first, with the commands that repair them. The command
changes nothing, and needs no quorum. Name all members in --endpoints. If the cluster has rules, most checks need an
administrator.

Exit codes:

  0   no findings, or only notes
  1   unknown: no endpoint answers, or they belong to different clusters
  2   warnings
  3   critical findings`,
		Example: `  coord doctor -e n1:7070,n2:7070,n3:7070
  coord doctor --ignore backup,polling -o json`,
		Args: command.NoArgs,
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, _ []string) error {
			for i, name := range ignore {
				ignore[i] = strings.ToLower(strings.TrimSpace(name))
				if !slices.Contains(doctor.Names(), ignore[i]) {
					return command.UsageError(a.Cmd, fmt.Errorf("--ignore %q: the checks are %s", name, strings.Join(doctor.Names(), ", ")))
				}
			}
			cluster, err := examineVitals(ctx, g)
			if err != nil {
				return err
			}
			found := slices.DeleteFunc(doctor.Examine(cluster), func(f doctor.Finding) bool { return slices.Contains(ignore, f.Check) })
			if a.Output == "json" {
				err = a.Out.Encode(map[string]any{"findings": found})
			} else {
				printFindings(a, cluster, found)
			}
			if err == nil && len(found) > 0 && found[0].Severity != doctor.Note {
				err = &command.Error{Code: doctorCodes[found[0].Severity], Silent: true, Err: errors.New(found[0].Problem)}
			}
			return err
		}),
	}
	c.Flags().StringSliceVar(&ignore, "ignore", nil, "checks whose findings are left out, by the name that the output has in brackets")
	return g.WithFlags(c)
}

// examineVitals examines the cluster, and asks each member that has answered for its vitals.
func examineVitals(ctx context.Context, g *command.Globals) (*doctor.Cluster, error) {
	g.Progress(askingMembers)
	r := examine(ctx, g, g.Timeout)
	if r.Status == health.Unclear {
		var states []string
		for _, m := range r.Members {
			if m.Endpoint != "" && !m.Answered() {
				states = append(states, command.OneLine(m.Endpoint+" "+m.State))
			}
		}
		return nil, &command.Error{Code: command.ExitOther, Err: errors.New(r.Meaning[0]), Why: strings.Join(states, "\n"), Next: r.Next}
	}
	r.Members = slices.CompactFunc(r.Members, func(a, b health.Member) bool { return a.Name == b.Name }) // two endpoints of one member
	ctx, cancel := context.WithTimeout(ctx, g.Timeout)
	defer cancel()
	members, errs := make([]*doctor.Member, len(r.Members)), make([]error, len(r.Members))
	var wg sync.WaitGroup
	for i, m := range r.Members {
		if m.Answered() {
			wg.Go(func() { members[i], errs[i] = askVitals(ctx, g, m) })
		}
	}
	wg.Wait()
	c := &doctor.Cluster{Health: r, Skipped: map[string]string{}, Now: time.Now()}
	for i, m := range r.Members {
		switch {
		case errors.Is(errs[i], &op.Error{Code: op.Unsupported}):
			c.Skipped[m.Name] = "the release is too old"
		case errs[i] != nil:
			c.Skipped[m.Name] = shortReason(m.Endpoint, errs[i])
		case members[i] != nil:
			c.Members, r.Members[i].Conditions = append(c.Members, *members[i]), members[i].Conditions // these are newer
		}
	}
	return c, nil
}

func askVitals(ctx context.Context, g *command.Globals, of health.Member) (*doctor.Member, error) {
	m := &doctor.Member{Name: of.Name, Asked: time.Now(), BackupEvery: 24 * time.Hour}
	v, err := command.AskMember(ctx, g, of.Endpoint, spec.ShowVitals, &spec.None{})
	if err != nil {
		return nil, err
	}
	m.Vitals, m.Answered = *v, time.Now()
	settings, err := command.AskMember(ctx, g, of.Endpoint, spec.ShowSettings, &spec.None{})
	if err != nil {
		return nil, err
	}
	values, cfg := map[string]string{}, config.New()
	for _, s := range settings.Settings {
		values[s.Name] = s.Value
	}
	for _, o := range cfg.Options() {
		if value := values[o.Name]; value != "" {
			o.Value.Set(value) // the default stays if this release can't read the value
		}
	}
	if every, err := time.ParseDuration(values["backup-every"]); err == nil {
		m.BackupEvery = every
	}
	m.DataDir, m.SpaceMark, m.PreferredLeaders = cfg.DataDir, cfg.SpaceMark, cfg.PreferredLeaders
	return m, nil
}

func printFindings(a *command.Invocation, c *doctor.Cluster, found []doctor.Finding) {
	colors := map[doctor.Severity]string{doctor.Critical: command.Bad, doctor.Warning: command.Poor, doctor.Note: command.Good}
	problems := 0
	for _, f := range found {
		if f.Severity != doctor.Note {
			problems++
		}
		a.Out.Line("%s [%s] %s", a.Out.Color(colors[f.Severity], string(f.Severity)), f.Check, command.OneLine(f.Problem))
		for _, s := range f.Steps {
			if len(s.Command) == 0 {
				a.Out.Line("  %s", command.OneLine(s.Advice))
			} else {
				a.Out.Line("  %s:\n    %s", command.OneLine(s.Advice), repairCommand(a, s.Command))
			}
		}
		a.Out.Line("")
	}
	if !a.Quiet {
		a.Out.Line("members checked: %d of %d; problems: %d", len(c.Members), len(c.Health.Members), problems)
	}
}

// repairCommand returns a line for a shell. Clients choose paths and the names of locks, so every word is quoted as needed.
func repairCommand(a *command.Invocation, args []string) string {
	var words []string
	for _, w := range args {
		words = append(words, command.Pasteable(w))
	}
	line := strings.Join(words, " ")
	if args[0] != "coord" || args[1] == "tls" { // these don't connect to the cluster
		return line
	}
	return command.Typed(a.Cmd).SameService(a.Cmd, line)
}
