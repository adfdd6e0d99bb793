package health

import (
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
)

// Finding is a current or coming problem.
type Finding struct {
	Check    string   `json:"check" doc:"the name of the check or condition, as in coord doctor --ignore"`
	Severity string   `json:"severity" enum:"critical,warning,note"`
	Problem  string   `json:"problem" doc:"for people"`
	Steps    []Step   `json:"steps" doc:"the repair"`
	Kind     string   `json:"kind" doc:"identifies it for programs"`
	Members  []string `json:"members,omitempty" doc:"the members that have the problem or report it"`
	Early    bool     `json:"early,omitempty" doc:"nothing fails yet, and the cluster counts as healthy"`
}

// Step is a step of a repair.
type Step struct {
	Advice  string   `json:"advice"`
	Command []string `json:"command,omitempty" doc:"the program and its arguments"`
}

// NewStep returns a step, with or without a command.
func NewStep(advice string, command ...string) Step { return Step{advice, command} }

func (s Step) String() string {
	if len(s.Command) == 0 {
		return s.Advice
	}
	return s.Advice + ": " + strings.Join(s.Command, " ")
}

// The kinds of the findings that need several members. All other findings of a Report have the kind of a condition.
const (
	KindQuorum       = "quorum"
	KindMajorityLost = "majority-lost"
	KindClusters     = "clusters"
	KindDown         = "down"
	KindEmpty        = "empty"
	KindSilent       = "silent"
	KindUnchecked    = "unchecked"
)

// Checks are the values of Finding.Check for these kinds.
var Checks = []string{"quorum", "clusters", "unreachable", "empty-member", "incomplete"}

// Sort orders findings, the most serious first.
func Sort(all []Finding) {
	slices.SortStableFunc(all, func(a, b Finding) int { return condition.Compare(a.Severity, b.Severity) })
}

// CriticalIf returns the severity of a problem that is at least a warning.
func CriticalIf(urgent bool) string {
	if urgent {
		return condition.Critical
	}
	return condition.Warning
}

// Export returns a condition as a member's status has it.
func Export(c condition.Condition) op.MemberCondition {
	x := op.MemberCondition{
		Kind: c.ID, Name: c.Name, Severity: c.Severity, Early: c.Early, Problem: c.Problem, Subject: c.Subject, Cause: c.Cause, Repair: c.Advice(),
	}
	x.Command = strings.ReplaceAll(c.Command, "NAME", c.Subject)
	if !c.Since.IsZero() {
		x.Since = op.Time(c.Since.UnixMilli())
	}
	return x
}

// Has reports whether the member has a condition.
func (m *Member) Has(k *condition.Kind, subject string) bool {
	return slices.ContainsFunc(m.Conditions, func(c op.MemberCondition) bool { return c.Kind == k.ID && c.Subject == subject })
}

// holdsWrite reports whether the member repeats a write that has failed, or acknowledges none.
func (m *Member) holdsWrite() bool {
	return m.Has(condition.DirectoryMoved, "") || m.Has(condition.DirectoryDeleted, "") || m.Has(condition.LowSpace, condition.LogWrite)
}

// reported is a condition of one member.
type reported struct {
	op.MemberCondition
	by string
}

// conditions returns one finding for each kind and subject that members report.
func (r *Report) conditions() (all []Finding) {
	var groups [][]reported
	for i := range r.Members {
		m := &r.Members[i]
		for _, c := range m.Conditions {
			if r.explains(m, c) {
				continue
			}
			at := slices.IndexFunc(groups, func(g []reported) bool {
				return g[0].Kind == c.Kind && g[0].Problem == c.Problem && (g[0].Subject == c.Subject || pooled(c.Kind))
			})
			if at < 0 {
				at, groups = len(groups), append(groups, nil)
			}
			groups[at] = append(groups[at], reported{c, m.Name})
		}
	}
	for _, g := range groups {
		all = append(all, r.findingOf(g))
	}
	return all
}

func pooled(kind string) bool {
	k := condition.Find(kind)
	return k != nil && k.Pooled
}

// explains reports whether a condition of m is only the effect of what another finding says.
func (r *Report) explains(m *Member, c op.MemberCondition) bool {
	subject := r.member(c.Subject)
	switch c.Kind {
	case condition.NotServing.ID:
		return r.Status == NoQuorum || r.isEmpty(m) || r.isOlderCopy(m) || m.Has(condition.JoinRefused, "") || m.holdsWrite()
	case condition.NextStart.ID:
		return m.Has(condition.DirectoryMoved, "") && (c.Cause == m.cause(condition.DirectoryMoved, "") || c.Subject == dataDirOption)
	case condition.NoAdminSocket.ID:
		return m.Has(condition.DirectoryMoved, "")
	case condition.NoCommit.ID:
		return r.Voters-len(r.names(func(m *Member) bool { return !m.Learner && (!m.Up || m.holdsWrite()) })) < r.Needed &&
			r.names((*Member).holdsWrite) != nil
	case condition.ServesPartly.ID:
		return r.Status == NoQuorum || m.Has(condition.MemoryFull, "")
	case condition.MemoryFull.ID:
		return r.anyHas(condition.MemoryUsedByClients, "")
	case condition.MemoryNearlyFull.ID:
		return r.anyHas(condition.MemoryUsedByClients, "") || r.anyHas(condition.MemoryBorrowed, "")
	case condition.JoinRefused.ID, condition.FirstStart.ID:
		return r.isEmpty(m)
	case condition.EmptyMember.ID:
		return subject != nil && r.isEmpty(subject)
	case condition.PeerUnreachable.ID: // unless the subject may run, and only the link is broken
		return subject != nil && (r.isEmpty(subject) || (!subject.Up && (subject.Silence != nil || len(r.Silent) > 0)))
	case condition.PeerRefuses.ID: // a successor answers at the address of the old member
		return (subject != nil && r.isEmpty(subject)) || m.Has(condition.Replacing, c.Subject)
	}
	return false
}

func (r *Report) findingOf(group []reported) Finding {
	c := group[0]
	f := Finding{Check: c.Name, Kind: c.Kind, Severity: c.Severity, Early: c.Early}
	var causes, owned []string
	for _, x := range group {
		f.Members, c.Since = append(f.Members, x.by), min(c.Since, x.Since)
		if x.Subject != c.Subject {
			c.Subject = ""
		}
		if x.Cause != "" && !slices.Contains(causes, x.Cause) {
			causes, owned = append(causes, x.Cause), append(owned, x.Cause+" (at "+x.by+")")
		}
	}
	f.Members = slices.Compact(f.Members)
	f.Problem = strings.Join(f.Members, ", ") + ": " + c.Problem
	if c.Subject != "" {
		f.Problem += " (" + c.Subject + ")"
	} else if c.Kind == condition.PeerDistant.ID {
		f.Problem += r.distant(group)
	}
	subject := r.member(c.Subject)
	down := c.Kind == condition.PeerUnreachable.ID && subject != nil && !subject.Up // all links to it fail alike
	switch {
	case len(causes) == 1:
		f.Problem += ": " + causes[0]
	case len(causes) > 1 && (pooled(c.Kind) || down): // the longest usually names the most members
		f.Problem += ": for example, " + slices.MaxFunc(causes, func(a, b string) int { return len(a) - len(b) })
	case len(causes) > 1:
		f.Problem += ": " + strings.Join(owned, "; ")
	}
	if c.Since != 0 {
		f.Problem += "; since " + c.Since.Std().Format(time.DateTime) + " UTC"
	}
	// Repair ends with the command, for clients that have no field for it.
	f.Steps = []Step{{strings.TrimSuffix(c.Repair, ": "+c.Command), strings.Fields(c.Command)}}
	r.adviseOnFiles(&f, c.Subject)
	if c.Kind == condition.OlderCopy.ID {
		r.adviseOnOlderCopy(&f, c.Subject)
	}
	if c.Name == condition.NotServing.Name {
		f.Steps = append(f.Steps, r.ReadLog(c.by))
	}
	return f
}

// distant names the few members to which all slow links lead, or returns "" if that would take over half of the members. Both ends
// report a link, so one distant member makes all members report one.
func (r *Report) distant(links []reported) string {
	links = slices.Clone(links)
	var ends []string
	for len(links) > 0 {
		count, most := map[string]int{}, ""
		for _, l := range links {
			for _, name := range []string{l.Subject, l.by} {
				count[name]++
				if count[name] > count[most] {
					most = name
				}
			}
		}
		ends = append(ends, most)
		links = slices.DeleteFunc(links, func(l reported) bool { return l.by == most || l.Subject == most })
	}
	if 2*len(ends) > len(r.Members) {
		return ""
	}
	slices.Sort(ends)
	return " (all such links end at " + phrase.List(ends, "or") + ")"
}

// ReadLog returns the step that shows the log of a member.
func (r *Report) ReadLog(member string) Step {
	return NewStep("read the log of "+member, r.Platform.Log(member)...)
}
