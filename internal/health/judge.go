package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/base/manual"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/health/platform"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
)

// Judge merges what members know, and judges their cluster. Each report has one member with a role: the one that made it.
// Silent has the endpoints that don't answer.
func Judge(reports []*Report, silent []Silent) *Report {
	clusters := byCluster(reports)
	r := &Report{Members: []Member{}}
	if len(clusters) > 0 {
		r.Cluster = clusters[0][0].Cluster
	}
	r.merge(reports, silent)
	r.count()
	switch {
	case len(reports) == 0:
		r.Status = Unclear
		r.Voters = 0
		r.Needed = 0
		why := silent[0].Code
		for _, sign := range []endpoint.Failure{endpoint.Starting, endpoint.TooOld} { // of a member that runs
			if !why.Runs() && slices.ContainsFunc(silent, func(s Silent) bool { return s.Code == sign }) {
				why = sign
			}
		}
		r.Meaning, r.Next = []string{withoutAnswer(why)}, why.Advice()
		return r
	case len(clusters) > 1:
		r.Status, r.Findings = Unclear, []Finding{r.split(clusters)}
	case r.Cluster == "" && slices.ContainsFunc(r.Members, func(m Member) bool { return m.Has(condition.JoinRefused, "") }):
		r.Status, r.Findings = Unclear, r.conditions()
		r.Meaning = []string{"no member with data answers, so the state of the cluster is unknown"}
	case !slices.ContainsFunc(reports, func(one *Report) bool { return one.Unconfirmed == "" }):
		r.Status = NoQuorum
		if r.onlyBlockedAnswer() {
			r.withoutWitness()
			break
		}
		causes := r.conditions()
		r.Findings = slices.Concat([]Finding{r.withoutQuorum(causes, reports[len(reports)-1].Unconfirmed)}, causes, r.absences())
	default:
		r.Findings = slices.Concat(r.conditions(), r.absences(), r.unchecked())
		r.withQuorum()
	}
	Sort(r.Findings)
	for _, f := range r.Findings {
		for i, s := range f.Steps {
			f.Steps[i] = r.Permitted(s)
		}
		if f.Severity != condition.Note {
			r.Meaning = append(r.Meaning, f.Problem)
		}
	}
	if next, ok := r.NextStep(); ok {
		r.Next = next.String()
	}
	return r
}

// NextStep returns the first step of the most serious problem that has one.
func (r *Report) NextStep() (Step, bool) {
	for _, f := range r.Findings {
		if f.Severity != condition.Note && len(f.Steps) > 0 {
			return f.Steps[0], true
		}
	}
	return Step{}, false
}

func (r *Report) count() {
	for _, m := range r.Members {
		if m.Name == "" || m.Learner {
			continue
		}
		r.Voters++
		if m.Up {
			r.Up++
		}
	}
	r.Needed = r.Voters/2 + 1
}

// names returns the names of the members that match.
func (r *Report) names(match func(*Member) bool) (names []string) {
	for i := range r.Members {
		if match(&r.Members[i]) {
			names = append(names, r.Members[i].Name)
		}
	}
	return names
}

func withoutAnswer(why endpoint.Failure) string {
	switch {
	case why == endpoint.Unauthenticated:
		return "the cluster shows its status only to callers with a valid token or certificate"
	case why == endpoint.HostName:
		return "the members don't accept the host names of these endpoints"
	case why == endpoint.Limit:
		return "a member runs, but refuses this client because of a limit"
	case why == endpoint.Starting:
		return "a member runs, but is still starting"
	case why == endpoint.NoLeader:
		return "a member runs, but has no leader"
	case why == endpoint.TooOld:
		return "a member runs, but its release is too old for this command"
	case why.Runs():
		return "a server runs, but it and this client don't agree on TLS"
	case why == endpoint.Timeout:
		return "no endpoint answers in time: the members are frozen or overloaded, or the network drops their packets"
	}
	return "no endpoint answers: the service is down, or not at these addresses"
}

// byCluster returns the reports of each cluster, the largest cluster first. Members without a cluster are in none.
func byCluster(reports []*Report) (all [][]*Report) {
	for _, one := range reports {
		if one.Cluster != "" && !slices.ContainsFunc(all, func(c []*Report) bool { return c[0].Cluster == one.Cluster }) {
			all = append(all, slices.DeleteFunc(slices.Clone(reports), func(o *Report) bool { return o.Cluster != one.Cluster }))
		}
	}
	slices.SortStableFunc(all, func(a, b []*Report) int { return len(b[0].Members) - len(a[0].Members) })
	return all
}

// split describes endpoints of different clusters. If the largest cluster lacks a member that runs
// alone, that member has probably created a cluster of its own, whose locks exclude nobody here. A
// member with peers is no such stray: production and a test cluster often have the same names.
func (r *Report) split(all [][]*Report) Finding {
	f := Finding{Check: "clusters", Kind: KindClusters, Severity: condition.Critical}
	var parts, home []string
	for i, reports := range all {
		var who []string
		for _, one := range reports {
			m := one.Self()
			who = append(who, m.Name+" ("+m.Endpoint+")")
			if i == 0 {
				home = append(home, m.Endpoint)
			} else if listed := all[0][0].member(m.Name); listed != nil && !listed.Up && len(one.Members) == 1 {
				f.Members = append(f.Members, m.Name)
				f.Steps = append(f.Steps,
					NewStep(m.Name+" is missing in "+r.Cluster+"; if clients have written to it, save their data",
						"coord", "backup", m.Name+".backup", "--endpoints", m.Endpoint),
					NewStep("if "+m.Name+" belongs there, stop it, and start it with the cluster list of the others, on its old directory or an empty one"),
					NewStep("if the directory is empty, let it join", "coord", "members", "replace", m.Name, "--endpoints", strings.Join(home, ",")))
			}
		}
		parts = append(parts, reports[0].Cluster+" has "+strings.Join(who, ", "))
	}
	f.Problem = "the endpoints belong to different clusters: " + strings.Join(parts, "; ")
	const unite = "each grants the same locks: back up all, keep one, and add the other members on empty directories"
	help := []string{"coord", "members", "add", "--help"}
	listed := func(f Finding) bool { return f.Kind == condition.SeveralClusters.ID }
	switch {
	case f.Steps != nil:
	case slices.ContainsFunc(r.conditions(), listed):
		f.Steps = []Step{NewStep("by their cluster list, they are meant to be one, but "+unite, help...)}
	default:
		f.Steps = []Step{
			NewStep("if these clusters are meant to be separate, give --endpoints of only one"),
			NewStep("if they are meant to be one, "+unite, help...),
		}
	}
	return f
}

// isEmpty reports whether a member of the cluster is missing because it runs on an empty directory.
func (r *Report) isEmpty(m *Member) bool {
	return !m.Up && r.Cluster != "" && (m.Has(condition.JoinRefused, "") || r.anyHas(condition.EmptyMember, m.Name))
}

func (r *Report) isOlderCopy(m *Member) bool { return r.anyHas(condition.OlderCopy, m.Name) }

func (r *Report) anyHas(k *condition.Kind, subject string) bool {
	return slices.ContainsFunc(r.Members, func(m Member) bool { return m.Has(k, subject) })
}

func (r *Report) withoutQuorum(causes []Finding, why string) Finding {
	f := Finding{Check: "quorum", Kind: KindQuorum, Severity: condition.Critical, Steps: []Step{}}
	wait := NewStep("wait for an election", "coord", "status", "--wait", "healthy")
	down := phrase.List(r.names(func(m *Member) bool { return !m.Up }), "and")
	empty := r.names(func(m *Member) bool { return !m.Learner && r.isEmpty(m) })
	separated := func(m Member) bool { return m.Answered() && r.anyHas(condition.PeerUnreachable, m.Name) }
	switch {
	case r.Cluster == "" && r.Up < r.Voters:
		f.Problem = fmt.Sprintf("a new cluster begins once all of its %s have started; missing: %s", phrase.Plural(r.Voters, "member"), down)
		f.Steps = []Step{NewStep("start " + down + " with the same --cluster list")}
	case r.Cluster == "":
		f.Problem, f.Steps = "the members of this new cluster are finding each other", []Step{wait}
	case r.Voters-len(empty) < r.Needed:
		f.Kind, f.Members = KindMajorityLost, r.names(func(m *Member) bool { return m.Up && !m.Learner })
		f.Problem = fmt.Sprintf("%s of %d run on empty directories (%s), so those with data can't form a majority; the survivors that answer: %s",
			phrase.Plural(len(empty), "voter"), r.Voters, strings.Join(empty, ", "), cmp.Or(strings.Join(f.Members, ", "), "none"))
		f.Steps = []Step{
			NewStep("if the old directories or volumes exist, start these members with them: nothing is lost then"),
			NewStep("otherwise restore from a survivor, whose directory you must keep; see " + manual.Ref("docs/operate/recovery.md#when-the-majority-is-lost")),
		}
	case slices.ContainsFunc(causes, func(f Finding) bool { return f.Kind == condition.PeerTooOld.ID }): // which has the repair
		f.Problem = "the members of this release are no majority, and don't work with the older ones below"
	case r.Up < r.Needed:
		reads := "reads with --consistency eventual still work"
		if !slices.ContainsFunc(r.Members, func(m Member) bool { return m.Ready || m.Code == Stale }) {
			reads = "all other reads wait until a member has caught up with a leader"
		}
		f.Problem = fmt.Sprintf("%d of %s answer and %d are needed: writes and linearizable reads are refused; %s",
			r.Up, phrase.Plural(r.Voters, "member"), r.Needed, reads)
		f.Steps = []Step{
			NewStep("start or reconnect "+down+", and "+wait.Advice, wait.Command...),
			NewStep("only if a majority is lost for good, restore from a survivor, following "+
				manual.Ref("docs/operate/recovery.md#when-the-majority-is-lost"), "coord", "restore", "--help"),
		}
	// In the next three cases, the repair is that of the conditions.
	case r.names((*Member).holdsWrite) != nil:
		f.Problem = "no majority can store writes, because of the data directories below"
	case slices.ContainsFunc(causes, func(f Finding) bool { return f.Kind == condition.SlowDisk.ID }):
		f.Problem = "no majority answers in time, probably because of the disks below"
	case slices.ContainsFunc(r.Members, separated):
		f.Problem = "there is no leader, because the members run but can't connect to each other's peer addresses"
	default:
		f.Problem, f.Steps = "there is no leader just now, and an election takes about a second: "+why, []Step{wait}
	}
	return f
}

// withQuorum sets the verdict by the findings, and says what it means.
func (r *Report) withQuorum() {
	if slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Severity != condition.Note && !f.Early }) {
		r.Status = Degraded
	}
	switch {
	case r.Status == Degraded && r.Up == r.Voters: // the findings say it
	case r.Voters == 1:
		r.Meaning = []string{"its only member answers; if it stops, so does the service"}
	default:
		r.Meaning = []string{fmt.Sprintf("%d of %d members answer; %s", r.Up, r.Voters, r.margin())}
	}
}

// margin says how many more members may fail.
func (r *Report) margin() string {
	switch left := r.Up - r.Needed; {
	case left == 0:
		return "one more loss stops writes"
	case r.anyHas(condition.NoRoomForFailover, ""):
		return "one more loss keeps the quorum, but the other members may lack room for all clients"
	case left == 1:
		return "one more loss is survived"
	default:
		return fmt.Sprintf("%d more losses are survived", left)
	}
}

// absences returns the findings of members and endpoints that don't answer.
func (r *Report) absences() (all []Finding) {
	down := 0
	for i := range r.Members {
		switch m := &r.Members[i]; {
		case r.isEmpty(m) && r.Status == NoQuorum && r.Voters-len(r.names(r.isEmpty)) < r.Needed: // no replacement can work
		case r.isEmpty(m):
			all = append(all, r.empty(m))
		case !m.Up && (r.isOlderCopy(m) || r.anyHas(condition.PeerTooOld, m.Name)): // it runs, and the condition has the repair
		case !m.Up && r.Cluster != "":
			all = append(all, r.down(m))
			down++
		case m.Silence != nil && m.Up:
			f := m.Silence.finding(m.Name+" "+m.State, "check the network between here and "+m.Endpoint)
			f.Members, f.Steps = []string{m.Name}, append(f.Steps, r.ReadLog(m.Name))
			all = append(all, f)
		}
	}
	for _, s := range r.Silent {
		refuses := s.Code.Runs() && s.Code != endpoint.Starting
		if refuses || len(r.Silent) > down { // otherwise these are the endpoints of the members above
			all = append(all, s.finding("nothing answers at "+s.Endpoint+": "+s.Reason,
				"if no member has the address "+s.Endpoint+" any more, remove it from --endpoints"))
		}
	}
	return all
}

func (s *Silent) finding(problem, advice string) Finding {
	if s.Code.Runs() {
		advice = s.Code.Advice()
	}
	return Finding{Check: "unreachable", Kind: KindSilent, Severity: condition.Warning, Problem: problem, Steps: []Step{NewStep(advice)}}
}

func (r *Report) empty(m *Member) Finding {
	replace := NewStep("if its data is lost, replace it", "coord", "members", "replace", m.Name)
	if r.Status == NoQuorum {
		replace.Advice = "if its data is lost, replace it once there is a quorum"
	}
	return Finding{
		Check: "empty-member", Kind: KindEmpty, Severity: condition.Critical, Members: []string{m.Name},
		Problem: m.Name + " runs on an empty data directory, so it has no vote and no data",
		Steps:   []Step{replace, NewStep("if its volume just isn't mounted, or data-dir is wrong, correct that and restart it instead")},
	}
}

func (r *Report) down(m *Member) Finding {
	f := Finding{
		Check: "unreachable", Kind: KindDown, Severity: CriticalIf(!m.Learner && r.Up <= r.Needed), Members: []string{m.Name},
		Problem: m.Name + " is unreachable",
	}
	silent := r.Silent // one of them may be its endpoint
	if m.Silence != nil {
		silent = []Silent{*m.Silence}
	}
	switch {
	case m.Replaced:
		f.Steps = []Step{NewStep("see what its replacement waits for", "coord", "members", "ls")}
		return f
	case m.Code == Relayed: // its conditions have the repair
		f.Problem, f.Steps = m.Name+" runs, but counts as down", []Step{r.ReadLog(m.Name)}
		return f
	case len(silent) > 0 && !slices.ContainsFunc(silent, func(s Silent) bool { return s.Code != endpoint.Timeout }):
		f.Steps = []Step{NewStep(m.Name+" is frozen or cut off: check its machine and the network; if only the process hangs, restart it", r.Platform.Restart(m.Name)...)}
	case r.Platform.Name == platform.Pod:
		f.Steps = []Step{NewStep("see why the pod of "+m.Name+" doesn't run", r.Platform.Start(m.Name)...)}
	default:
		f.Steps = []Step{NewStep("start "+m.Name+" on its machine, with its options and directory", r.Platform.Start(m.Name)...)}
	}
	f.Steps = append(f.Steps, NewStep("if it runs already or stops again, read its log", r.Platform.Log(m.Name)...))
	if r.Status != NoQuorum {
		f.Steps = append(f.Steps, NewStep("if its machine or data is lost, replace it", "coord", "members", "replace", m.Name))
	}
	return f
}

// unchecked names the members whose conditions are unknown, so that they aren't taken for healthy.
func (r *Report) unchecked() (all []Finding) {
	for _, x := range []struct {
		code          Code
		severity, why string
	}{
		{Mute, condition.Warning, "there was no response in time"},
		{Unasked, condition.Note, "the members that answer haven't asked for them"},
	} {
		if names := r.names(func(m *Member) bool { return m.Code == x.code && m.Silence == nil }); names != nil {
			all = append(all, Finding{
				Check: "incomplete", Kind: KindUnchecked, Severity: x.severity, Members: names,
				Problem: "the conditions of " + strings.Join(names, ", ") + " are unknown: " + x.why,
				Steps:   []Step{NewStep("name all members in --endpoints")},
			})
		}
	}
	return all
}
