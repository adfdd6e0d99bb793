// Package doctor adds forecasts and advice to the findings of package health, from the members' vitals. It does no I/O.
package doctor

import (
	"cmp"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/op"
)

func finding(severity, problem string, steps ...health.Step) health.Finding {
	return health.Finding{Severity: severity, Problem: problem, Steps: steps}
}

var step = health.NewStep

// Cluster is what is known about a cluster.
type Cluster struct {
	Health  *health.Report
	Members []Member          // those that have reported their vitals
	Skipped map[string]string // why others haven't, by name
	Denied  bool              // one of these reasons is that the caller is no administrator
	Now     time.Time

	Accounts map[string]map[string]limits.AccountUse // by member and account; a team has only its own

	known []health.Finding // those of Health, with what the checks have added
}

// Member has the vitals of a member, and the options that are needed to judge them.
type Member struct {
	health.Vitals
	Name            string
	Asked, Answered time.Time // the member has read its clock between these times
	DataDir         string
	SpaceMark       int64
	BackupEvery     time.Duration

	ClusterList string
	Socket      string // path of its administration socket; may be empty
	MaxData     int64  // 0 for the default
}

// checks are in the order in which findings of one severity are listed: causes before their effects.
var checks = []struct {
	name string
	run  func(*Cluster) []health.Finding
}{
	{"quorum", quorum}, {"disk-space", diskSpace}, {"memory", memory}, {"restarts", restarts},
	{"lag", lag}, {"token", tokens}, {"config-key", configKeys}, {"clock", clocks},
	{"lock-waiters", lockWaiters}, {"polling", polling}, {"busy-writer", busyWriters}, {"account-limit", accountLimits},
	{"versions", versions}, {"backup", backups}, {"history", histories},
	{"retries", retryLimits}, {"lock-schemes", lockSchemes}, {"imported-sessions", importedSessions}, {"incomplete", incomplete},
}

// Checks returns the names of all checks: those of package health, and doctor's own.
func Checks() []string {
	names := slices.Clone(health.Checks)
	for _, check := range checks {
		if !slices.Contains(names, check.name) {
			names = append(names, check.name)
		}
	}
	return names
}

// Names returns all values of Finding.Check: the names of the checks, and of the members' conditions.
func Names() []string {
	names := Checks()
	return append(names, slices.DeleteFunc(condition.Names(), func(name string) bool { return slices.Contains(names, name) })...)
}

// Examine returns the findings of the report and of all checks, the most serious first.
func Examine(c *Cluster) []health.Finding {
	c.known = append([]health.Finding{}, c.Health.Findings...)
	c.adviseRenewal()
	var added []health.Finding
	for _, check := range checks {
		if c.Health.Status == health.Unclear { // there is no one cluster to compare members of
			break
		}
		for _, f := range check.run(c) {
			f.Check, f.Kind = check.name, cmp.Or(f.Kind, "doctor-"+check.name)
			added = append(added, f)
		}
	}
	all := slices.Concat(c.known, added, recurring(c))
	health.Sort(all)
	for i := range all {
		all[i].Steps = slices.Clone(all[i].Steps)
		for j, s := range all[i].Steps {
			all[i].Steps[j] = c.Health.Permitted(s)
		}
	}
	return all
}

// amend calls change for the report's findings of these kinds, and reports whether there are any.
func (c *Cluster) amend(change func(*health.Finding), kinds ...string) (found bool) {
	for i := range c.known {
		if f := &c.known[i]; slices.Contains(kinds, f.Kind) {
			f.Steps, found = slices.Clip(f.Steps), true
			change(f)
		}
	}
	return found
}

// has reports whether a member has a condition without a subject.
func (c *Cluster) has(member string, k *condition.Kind) bool {
	return slices.ContainsFunc(c.Health.Members, func(m health.Member) bool { return m.Name == member && m.Has(k, "") })
}

func timeOf(t op.Time) time.Time { return time.UnixMilli(int64(t)) }

// newest returns the member to ask about the replicated state: the leader if possible.
func (c *Cluster) newest() (m Member) {
	for _, m = range c.Members {
		if m.Name == c.Health.Leader {
			break
		}
	}
	return m
}
