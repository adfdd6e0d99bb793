package health

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/protocol/condition"
	"github.com/coord-kv/coord/op"
)

// restated are the conditions that a report derives from other fields, which members of all releases have.
var restated = []string{condition.NotServing.Name, condition.MemoryFull.Name, condition.OverQuota.Name, condition.CertificateExpiring.Name}

// Condition is a condition that one or more members report.
type Condition struct {
	op.MemberCondition
	Members []string
}

// String returns the members, the problem, its cause and its start time.
func (c Condition) String() string {
	text := strings.Join(c.Members, ", ") + ": " + c.Problem
	if c.Subject != "" {
		text += " (" + c.Subject + ")"
	}
	if c.Cause != "" {
		text += ": " + c.Cause
	}
	return text + Since(c.MemberCondition)
}

// Since returns the start time of a condition, for the end of a sentence.
func Since(c op.MemberCondition) string {
	return "; since " + c.Since.Std().Format(time.DateTime) + " UTC"
}

// Conditions returns the conditions of all members, the most serious first. It leaves out those that the report says in
// other words.
func (r *Report) Conditions() (all []Condition) {
	for _, m := range r.Members {
		for _, c := range m.Conditions {
			if slices.Contains(restated, c.Name) || c.Problem == condition.PeerUnreachable.Problem && r.stopped(c.Subject) {
				continue
			}
			replaces := func(o op.MemberCondition) bool {
				return o.Problem == condition.Replacing.Problem && o.Subject == c.Subject
			}
			if c.Problem == condition.PeerRefuses.Problem && slices.ContainsFunc(m.Conditions, replaces) {
				continue // the successor answers at the address of the old member
			}
			i := slices.IndexFunc(all, func(o Condition) bool { return o.Problem == c.Problem && o.Subject == c.Subject && o.Cause == c.Cause })
			if i < 0 {
				all = append(all, Condition{c, []string{m.Name}})
			} else if !slices.Contains(all[i].Members, m.Name) {
				all[i].Members, all[i].Since = append(all[i].Members, m.Name), min(all[i].Since, c.Since)
			}
		}
	}
	order := []string{condition.Critical, condition.Warning, condition.Note}
	slices.SortStableFunc(all, func(a, b Condition) int { return slices.Index(order, a.Severity) - slices.Index(order, b.Severity) })
	return all
}

// stopped reports whether a member answers neither the others nor at an endpoint that may be its own.
func (r *Report) stopped(name string) bool {
	return slices.ContainsFunc(r.Members, func(m Member) bool { return m.Name == name && !m.Up && (m.Endpoint != "" || len(r.Silent) > 0) })
}

// separated reports whether a member can't connect to one that answers here.
func (r *Report) separated() bool {
	return slices.ContainsFunc(r.Conditions(), func(c Condition) bool {
		return c.Name == condition.PeerUnreachable.Name && slices.ContainsFunc(r.Members, func(m Member) bool { return m.Name == c.Subject && m.Answered() })
	})
}

func (r *Report) slowDisks() bool {
	return slices.ContainsFunc(r.Conditions(), func(c Condition) bool { return c.Name == condition.SlowDisk.Name })
}

// sayConditions adds the conditions that need a repair. They degrade a healthy cluster.
func (r *Report) sayConditions() {
	for _, c := range r.Conditions() {
		if c.Severity != condition.Note {
			r.say("%s", c)
			r.Status, r.Next = cmp.Or(r.Status, Degraded), cmp.Or(r.Next, c.Repair)
		}
	}
}
