package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
)

// restarts reports members that are up at each look, because a supervisor starts them again. A member has the full count of its own
// starts. The others have those that they have seen, which matters if only their endpoints are known.
func restarts(c *Cluster) (all []health.Finding) {
	starts := c.starts()
	for _, name := range slices.Sorted(maps.Keys(starts)) {
		problem := fmt.Sprintf("%s keeps restarting: it has started %d times in the last %s", name, starts[name], span(condition.RecurrenceWindow))
		f := finding(condition.Warning, problem,
			step("unless you have restarted it, read its log from before a start; without an error there, check whether it was killed for its memory",
				c.Health.Platform.EarlierLog(name)...))
		f.Members = []string{name}
		all = append(all, f)
	}
	return all
}

// starts returns the number of starts of each member that keeps restarting.
func (c *Cluster) starts() map[string]int {
	starts := map[string]int{}
	for _, m := range c.Members {
		for name, n := range m.Restarts {
			starts[name] = max(starts[name], n)
		}
	}
	return starts
}

// recurring reports the conditions that have ended, but keep coming back. Each has the name of its condition, so that --ignore covers it.
func recurring(c *Cluster) (all []health.Finding) {
	starts := c.starts()
	for _, m := range c.Members {
		for _, r := range m.Recurring {
			last := r.Last
			present := func(x op.MemberCondition) bool { return x.Kind == last.Kind && x.Subject == last.Subject }
			if slices.ContainsFunc(m.Conditions, present) { // the report has it
				continue
			}
			if last.Name == condition.PeerUnreachable.Name && starts[last.Subject] > 0 { // the restarts are the cause
				continue
			}
			problem := fmt.Sprintf("%s had this %d times in the last %s, but not now: %s", m.Name, r.Times, span(condition.RecurrenceWindow), last.Problem)
			if last.Subject != "" {
				problem += " (" + last.Subject + ")"
			}
			if last.Cause != "" {
				problem += "; the last time: " + last.Cause
			}
			advice := strings.TrimSuffix(last.Repair, ": "+last.Command)
			f := finding(last.Severity, problem, step("if it comes back, "+advice, strings.Fields(last.Command)...))
			f.Check = last.Name
			f.Kind = "doctor-recurring"
			f.Members = []string{m.Name}
			all = append(all, f)
		}
	}
	return all
}
