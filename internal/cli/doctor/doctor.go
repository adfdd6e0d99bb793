// Package doctor derives the findings of coord doctor from what the members of a cluster report. It does no I/O.
package doctor

import (
	"cmp"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/protocol/condition"
	"github.com/coord-kv/coord/internal/protocol/health"
	"github.com/coord-kv/coord/op"
)

// Severity says how urgent a finding is.
type Severity string

// The severities.
const (
	Critical Severity = "critical" // requests fail, or will soon
	Warning  Severity = "warning"  // needs a repair
	Note     Severity = "note"     // may be intended
)

var severities = []Severity{Critical, Warning, Note}

// Finding is a current or coming problem.
type Finding struct {
	Check    string   `json:"check"`
	Severity Severity `json:"severity"`
	Problem  string   `json:"problem"`
	Steps    []Step   `json:"steps"`
}

// Step is a step of a repair.
type Step struct {
	Advice  string   `json:"advice"`
	Command []string `json:"command,omitempty"` // the program and its arguments
}

func finding(s Severity, problem string, steps ...Step) Finding {
	return Finding{Severity: s, Problem: problem, Steps: steps}
}

func step(advice string, command ...string) Step { return Step{advice, command} }

// Cluster is what is known about a cluster.
type Cluster struct {
	Health  *health.Report
	Members []Member          // those that have reported their vitals
	Skipped map[string]string // why others haven't, by name
	Now     time.Time
}

// Member has the vitals of a member, and the options that are needed to judge them.
type Member struct {
	health.Vitals
	Name            string
	Asked, Answered time.Time // the member has read its clock between these times
	DataDir         string
	SpaceMark       int64
	BackupEvery     time.Duration

	PreferredLeaders []string
}

// checks are in the order in which findings of one severity are listed: causes before their effects.
var checks = []struct {
	name string
	run  func(*Cluster) []Finding
}{
	{"quorum", quorum}, {"unreachable", unreachable}, {"disk-space", diskSpace}, {"memory", memory}, {"slow-disk", slowDisk},
	{"serving", serving}, {"lag", lag}, {"certificate", certificates}, {"token", tokens}, {"subject", subjects}, {"clock", clocks},
	{"lock-waiters", lockWaiters}, {"polling", polling}, {"quota", quotas}, {"versions", versions}, {"backup", backups},
	{"preferred-leaders", preferredLeaders}, {"lock-schemes", lockSchemes}, {"imported-sessions", importedSessions}, {"incomplete", incomplete},
}

// Checks returns the names of all checks.
func Checks() (names []string) {
	for _, check := range checks {
		names = append(names, check.name)
	}
	return names
}

// Names returns all values of Finding.Check: the names of the checks, and of the members' conditions.
func Names() []string {
	names := Checks()
	return append(names, slices.DeleteFunc(condition.Names(), func(name string) bool { return slices.Contains(names, name) })...)
}

// Examine returns the members' conditions and the findings of all checks, the most serious first.
func Examine(c *Cluster) []Finding {
	all := append([]Finding{}, conditions(c)...) // first, because they are causes
	for _, check := range checks {
		for _, f := range check.run(c) {
			f.Check = check.name
			all = append(all, f)
		}
	}
	slices.SortStableFunc(all, func(a, b Finding) int {
		return cmp.Compare(slices.Index(severities, a.Severity), slices.Index(severities, b.Severity))
	})
	return all
}

func criticalIf(urgent bool) Severity {
	if urgent {
		return Critical
	}
	return Warning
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
