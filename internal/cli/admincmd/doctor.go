package admincmd

import (
	"cmp"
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
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/internal/server/config"
	"github.com/coord-kv/coord/op"
)

var doctorCodes = map[string]int{condition.Warning: 2, condition.Critical: 3}

func newDoctor(g *command.Globals) *cobra.Command {
	var ignore []string
	c := &cobra.Command{
		Use:   "doctor",
		Short: "List current and coming problems, with the commands that repair them",
		Long: `List current and coming problems, the most serious first, with the commands that repair them. The command
changes nothing, and needs no quorum. Any member reports the conditions of all; forecasts and measurements need each
member in --endpoints. If the cluster has rules, these need an administrator, except for your own account's limits.

Exit codes:

  0   no findings, or only notes
  1   unknown: no endpoint answers, they belong to different clusters, or a check was impossible
  2   warnings
  3   critical findings`,
		Example: `  coord doctor -e https://n1,https://n2,https://n3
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
			found := slices.DeleteFunc(doctor.Examine(cluster), func(f health.Finding) bool { return slices.Contains(ignore, f.Check) })
			if a.Output == "json" {
				err = a.Out.Encode(map[string]any{"findings": found})
			} else {
				printFindings(a, cluster, found)
			}
			if code := doctorCode(cluster, found); err == nil && code != 0 {
				err = &command.Error{Code: code, Silent: true, Err: errors.New("the cluster has problems, or couldn't be checked")}
			}
			return err
		}),
	}
	c.Flags().StringSliceVar(&ignore, "ignore", nil, "checks whose findings are left out, by the name that the output has in brackets")
	return g.WithFlags(c)
}

// doctorCode returns the exit code. It is 0 only if doctor could look, and found no problem.
func doctorCode(c *doctor.Cluster, found []health.Finding) int {
	switch {
	case c.Health.Status == health.Unclear:
		return command.ExitOther
	case len(found) > 0 && found[0].Severity != condition.Note:
		return doctorCodes[found[0].Severity]
	case slices.ContainsFunc(found, func(f health.Finding) bool { return f.Kind == health.KindUnchecked }):
		return command.ExitOther
	}
	return 0
}

// examineVitals examines the cluster, and asks each member that has answered for its vitals.
func examineVitals(ctx context.Context, g *command.Globals) (*doctor.Cluster, error) {
	g.Progress(askingMembers)
	a := askEnough(ctx, g, g.Timeout)
	if len(a.reports) == 0 {
		r := a.judge()
		var states []string
		for _, m := range r.Members {
			states = append(states, command.OneLine(m.Endpoint+" "+m.State))
		}
		return nil, &command.Error{Code: command.ExitOther, Err: errors.New(r.Meaning[0]), Why: strings.Join(states, "\n"), Next: r.Next}
	}
	ctx, cancel := context.WithTimeout(ctx, g.Timeout)
	defer cancel()
	members, errs := make([]*doctor.Member, len(a.reports)), make([]error, len(a.reports))
	accounts := make([]map[string]limits.AccountUse, len(a.reports))
	var wg sync.WaitGroup
	for i, r := range a.reports {
		wg.Go(func() {
			members[i], errs[i] = askVitals(ctx, g, *r.Self())
			if errs[i] == nil && !members[i].Restricted {
				accounts[i] = members[i].Accounts
			} else if who, err := command.AskMember(ctx, g, r.Self().Endpoint, spec.WhoAmI, &spec.None{}); err != nil {
				errs[i] = cmp.Or(errs[i], err)
			} else if own := who.Account; own != nil {
				accounts[i] = map[string]limits.AccountUse{own.Name: own.Limits}
			}
		})
	}
	wg.Wait()
	c := &doctor.Cluster{Skipped: map[string]string{}, Accounts: map[string]map[string]limits.AccountUse{}, Now: time.Now()}
	for i, r := range a.reports {
		c.Accounts[r.Self().Name] = accounts[i]
		if m := r.Self(); errs[i] != nil {
			c.Skipped[m.Name] = shortReason(m.Endpoint, errs[i])
			c.Denied = c.Denied || errors.Is(errs[i], &op.Error{Code: op.Denied})
		} else {
			c.Members, m.Conditions = append(c.Members, *members[i]), members[i].Conditions // these are newer
			m.Restricted, m.Socket = members[i].Restricted, cmp.Or(m.Socket, members[i].Socket)
		}
	}
	slices.SortStableFunc(c.Members, func(a, b doctor.Member) int { return strings.Compare(a.Name, b.Name) })
	c.Members = slices.CompactFunc(c.Members, func(a, b doctor.Member) bool { return a.Name == b.Name }) // two endpoints of one member
	c.Health = a.judge()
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
	m.DataDir = cfg.DataDir
	m.SpaceMark = cfg.SpaceMark
	m.MaxData = cfg.MaxData
	m.ClusterList = values["cluster"]
	if dir := values["data-dir"]; dir != "" {
		m.Socket = dir + "/" + storage.AdminSocket // not by this machine's rules: the member may run on another system
	}
	return m, nil
}

func printFindings(a *command.Invocation, c *doctor.Cluster, found []health.Finding) {
	colors := map[string]string{condition.Critical: command.Bad, condition.Warning: command.Poor, condition.Note: command.Good}
	problems := 0
	for _, f := range found {
		if f.Severity != condition.Note {
			problems++
		}
		a.Out.Line("%s [%s] %s", a.Out.Color(colors[f.Severity], f.Severity), f.Check, command.OneLine(a.AdviseIn(f.Problem)))
		for _, s := range f.Steps {
			if len(s.Command) == 0 {
				a.Out.Line("  %s", command.OneLine(a.AdviseIn(s.Advice)))
			} else {
				a.Out.Line("  %s:\n    %s", command.OneLine(a.AdviseIn(s.Advice)), repairCommand(a, s.Command))
			}
		}
		a.Out.Line("")
	}
	if a.Quiet {
		return
	}
	checked := len(c.Members)
	for _, m := range c.Health.Members {
		if m.Code == health.Relayed {
			checked++
		}
	}
	switch {
	case c.Health.Status == health.Unclear:
		a.Out.Line("the other checks need the endpoints of one cluster, and a member with data among them")
	case problems == 0 && doctorCode(c, found) != 0:
		a.Out.Line("members checked: %d of %d; problems: unknown, see the notes", checked, len(c.Health.Members))
	default:
		a.Out.Line("members checked: %d of %d; problems: %d", checked, len(c.Health.Members), problems)
	}
}
