// Package health judges a cluster: whether it works, what is wrong, what that means and what to do next.
//
// A [Report] begins as what one member knows. [Judge] merges those of several members and adds the verdict. So the report of a
// single member, which GET /v1/cluster/health returns, and that of coord status, which asks several endpoints, follow the same
// rules.
package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/op"
)

// Verdict says how a cluster is. Its value is the exit code of coord status.
type Verdict int

// The verdicts.
const (
	Healthy  Verdict = 0
	Unclear  Verdict = 1
	Degraded Verdict = 2
	NoQuorum Verdict = 3
)

func (v Verdict) String() string {
	return [...]string{"healthy", "could not tell", "degraded", "no quorum"}[v]
}

// MarshalText returns String with underscores.
func (v Verdict) MarshalText() ([]byte, error) {
	return []byte(strings.ReplaceAll(v.String(), " ", "_")), nil
}

// UnmarshalText reads what MarshalText returns.
func (v *Verdict) UnmarshalText(text []byte) error {
	for *v = Healthy; *v <= NoQuorum; *v++ {
		if known, _ := v.MarshalText(); string(known) == string(text) {
			return nil
		}
	}
	return fmt.Errorf("there is no verdict %q", text)
}

// Report is the state of a cluster.
type Report struct {
	Status  Verdict  `json:"status" enum:"healthy,could_not_tell,degraded,no_quorum" doc:"the verdict"`
	Member  string   `json:"member,omitempty" doc:"the member that answers"`
	Cluster string   `json:"cluster,omitempty" doc:"the id of the cluster"`
	Leader  string   `json:"leader,omitempty" doc:"the leader, if one is known"`
	Members []Member `json:"members" doc:"the members, as the one that answers sees them"`
	Silent  []Silent `json:"silent,omitempty" doc:"endpoints that don't answer and may belong to any member"`
	Voters  int      `json:"voters" doc:"number of voting members, 0 if unknown"`
	Up      int      `json:"up" doc:"number of voting members that are up"`
	Needed  int      `json:"needed" doc:"number of voting members that a quorum needs"`
	Meaning []string `json:"meaning" doc:"what is wrong and what it means, the worst first"`
	Next    string   `json:"next,omitempty" doc:"what to do"`
	State   State    `json:"state,omitzero" doc:"the replicated state"`

	// Unconfirmed is why the member couldn't prove that there is a quorum; "" if it could.
	Unconfirmed string `json:"unconfirmed,omitempty" doc:"why a linearizable read fails, if it does"`
}

// Member is a member, or an endpoint that may belong to any.
type Member struct {
	Name     string `json:"name,omitempty"`
	Endpoint string `json:"endpoint,omitempty"`
	Role     string `json:"role,omitempty" doc:"leader, follower, candidate or learner; only the member itself knows it"`
	Up       bool   `json:"up"`
	Ready    bool   `json:"ready" doc:"it serves requests"`
	State    string `json:"state" doc:"ok, or what is wrong"`
	Zxid     string `json:"zxid,omitempty"`
	Lag      uint64 `json:"lag" doc:"log entries that it is behind the leader"`
	Version  string `json:"version,omitempty" doc:"the release that it runs"`
	Learner  bool   `json:"learner,omitempty"`

	CertificateExpires op.Time `json:"certificate_expires,omitzero" doc:"when its TLS certificate expires; only the member itself reports it"`

	Conditions []op.MemberCondition `json:"conditions,omitempty" doc:"what is wrong or unfinished; only the member itself reports it"`
}

// Answered reports whether the member itself has answered. Otherwise, the fields are what others know about it.
func (m *Member) Answered() bool { return m.Zxid != "" }

// Silent is an endpoint that doesn't answer while others do.
type Silent struct {
	Endpoint string `json:"endpoint"`
	Reason   string `json:"reason"`
}

// Judge merges what members know, and judges their cluster. Each report has one member with a role: the one that made it.
// Silent has the endpoints that don't answer.
func Judge(reports []*Report, silent []Silent) *Report {
	r := &Report{Members: []Member{}}
	r.merge(reports, silent)
	r.judge(reports)
	r.checkCertificates(time.Now())
	return r
}

// merge makes one list of members.
func (r *Report) merge(reports []*Report, silent []Silent) {
	for _, s := range silent {
		r.Members = append(r.Members, Member{Endpoint: s.Endpoint, State: silentState + s.Reason})
	}
	seen := map[string]*Member{}
	for _, one := range reports {
		r.Cluster, r.Leader = cmp.Or(r.Cluster, one.Cluster), cmp.Or(r.Leader, one.Leader)
		r.State.merge(&one.State, one.Leader == one.Member)
		for i := range one.Members {
			m := &one.Members[i]
			if m.Name == one.Member {
				r.Members = append(r.Members, *m)
			}
			mergeMember(seen, *m, one.Leader == one.Member)
		}
	}
	r.addUnseen(seen)
	slices.SortStableFunc(r.Members, func(a, b Member) int { return cmp.Compare(a.Name, b.Name) })
}

// mergeMember keeps the leader's view of a member, because only the leader knows how far behind others are. Without it, a
// member is up if any other has a connection to it.
func mergeMember(seen map[string]*Member, m Member, byLeader bool) {
	old, ok := seen[m.Name]
	switch {
	case !ok, byLeader:
		seen[m.Name] = &m
	case m.Up && !old.Up && old.Lag == 0:
		old.Up = true
	}
}

// addUnseen adds what members know of others: their lag, and members that have no endpoint here. If one endpoint doesn't
// answer and one member is left, they belong together. If there are more, they stay separate, so that no member is listed
// twice.
func (r *Report) addUnseen(seen map[string]*Member) {
	if len(seen) == 0 {
		return // nobody answers, so there are only endpoints
	}
	members, mute := r.Members[:0:0], r.Members[:0:0]
	for _, m := range r.Members {
		if !m.Up {
			mute = append(mute, m)
			continue
		}
		if s, ok := seen[m.Name]; ok {
			m.Lag, m.Learner = s.Lag, s.Learner
			delete(seen, m.Name)
		}
		members = append(members, m)
	}
	for _, s := range seen {
		m := Member{State: "down, as others see it"}
		switch {
		case len(mute) == 1 && len(seen) == 1:
			m, mute = mute[0], nil
		case s.Up:
			m.State = "up, as others see it"
		}
		m.identify(s)
		members = append(members, m)
	}
	for _, m := range mute {
		r.Silent = append(r.Silent, Silent{m.Endpoint, strings.TrimPrefix(m.State, silentState)})
	}
	r.Members = members
}

// silentState begins the state of an endpoint that doesn't answer.
const silentState = "does not answer: "

// identify makes m the member s. If it doesn't answer here, it may still take part: it hangs, or can't be reached from here.
func (m *Member) identify(s *Member) {
	m.Name, m.Learner, m.Lag, m.Up, m.Ready = s.Name, s.Learner, s.Lag, s.Up, s.Up
	if s.Up && m.Endpoint != "" {
		m.State += ", but is up as others see it"
	}
}

// judge sets the verdict and explains it.
func (r *Report) judge(reports []*Report) {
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
	confirmed := func(one *Report) bool { return one.Unconfirmed == "" }
	switch {
	case len(reports) == 0:
		r.Status, r.Voters, r.Needed = Unclear, 0, 0
		if slices.ContainsFunc(r.Silent, func(s Silent) bool { return strings.HasPrefix(s.Reason, "unauthenticated") }) {
			r.say("the cluster shows its status only to callers with a valid token or certificate")
			break
		}
		if slices.ContainsFunc(r.Members, func(m Member) bool { return strings.Contains(m.State, "--allow-host") }) {
			r.say("the members don't accept the host names of these endpoints")
			break
		}
		r.say("no endpoint answers: the service is down, or not at these addresses")
	case differ(reports):
		r.Status = Unclear
		r.say("the endpoints belong to different clusters")
		r.Next = "give --endpoints of one cluster alone"
	case !slices.ContainsFunc(reports, confirmed):
		r.withoutQuorum(reports[len(reports)-1].Unconfirmed)
		r.sayConditions()
	default:
		r.withQuorum()
	}
	for _, s := range r.Silent {
		r.say("nothing answers at %s: %s", s.Endpoint, s.Reason)
		r.Next = cmp.Or(r.Next, "if "+s.Endpoint+" is no member of this cluster any more, leave it out of --endpoints")
	}
}

// differ reports whether the members belong to different clusters.
func differ(reports []*Report) bool {
	first := ""
	for _, one := range reports {
		first = cmp.Or(first, one.Cluster)
		if one.Cluster != "" && one.Cluster != first {
			return true
		}
	}
	return false
}

func (r *Report) say(format string, args ...any) {
	r.Meaning = append(r.Meaning, fmt.Sprintf(format, args...))
}

func (r *Report) withoutQuorum(why string) {
	r.Status = NoQuorum
	switch {
	case r.Cluster == "" && r.Up < r.Voters:
		r.say("a new cluster begins once all of its %s have started; missing: %s", phrase.Plural(r.Voters, "member"), r.down())
		r.Next = "start " + r.down() + " with the same --cluster list"
	case r.Cluster == "":
		r.say("the members of this new cluster are finding each other")
		r.Next = "coord status --wait healthy"
	case r.Up < r.Needed:
		reads := "reads with --consistency eventual still work"
		// A member that has lost its leader isn't ready, but still answers from its state.
		answers := func(m Member) bool { return m.Ready || strings.HasSuffix(m.State, "linearizable reads wait") }
		if !slices.ContainsFunc(r.Members, answers) {
			reads = "all other reads wait until a member has caught up with a leader"
		}
		r.say("%d of %s answer and %d are needed: writes and linearizable reads are refused; %s",
			r.Up, phrase.Plural(r.Voters, "member"), r.Needed, reads)
		r.Next = "start " + r.down() + " again"
	case r.slowDisks():
		r.say("no majority answers in time, probably because of the disks below")
	case r.separated():
		r.say("there is no leader, because the members run but can't connect to each other's peer addresses")
	default:
		r.say("there is no leader just now, and an election takes about a second: %s", why)
		r.Next = "coord status --wait healthy"
	}
}

func (r *Report) withQuorum() {
	if r.Up < r.Voters {
		r.Status = Degraded
		r.say("%d of %s answer; %s", r.Up, phrase.Plural(r.Voters, "member"), r.margin())
		r.Next = "start " + r.down() + " again"
	}
	if len(r.Silent) > 0 {
		r.Status = Degraded
	}
	for _, m := range r.Members {
		if m.Up && (!m.Ready || (m.Role != "" || m.Endpoint != "") && m.State != "ok") {
			r.Status = Degraded
			r.say("%s: %s", m.Name, m.State)
		}
	}
	r.sayConditions()
	switch {
	case r.Status != Healthy:
	case r.Voters == 1:
		r.say("its only member answers; if it stops, so does the service")
	default:
		r.say("%d of %d members answer; %s", r.Up, r.Voters, r.margin())
	}
	r.Meaning = append(r.Meaning, r.State.warnings()...)
}

// margin says how many more members may fail.
func (r *Report) margin() string {
	switch left := r.Up - r.Needed; left {
	case 0:
		return "one more loss stops writes"
	case 1:
		return "one more loss is survived"
	default:
		return fmt.Sprintf("%d more losses are survived", left)
	}
}

// down names the members that are not up.
func (r *Report) down() string {
	var names []string
	for _, m := range r.Members {
		if m.Up {
			continue
		}
		switch {
		case m.Name != "" && m.Endpoint != "":
			names = append(names, m.Name+" ("+m.Endpoint+")")
		case m.Name != "":
			names = append(names, m.Name)
		}
	}
	if len(names) == 0 {
		return "the missing members"
	}
	return strings.Join(names, " and ")
}

// OwnState returns what a member says about itself, for its State.
func OwnState(ready bool, reason string, readOnly, hasLeader bool) string {
	switch {
	case !ready:
		return "not ready: " + cmp.Or(reason, "not caught up yet")
	case reason != "":
		return reason
	case readOnly:
		return "writes are refused"
	case !hasLeader:
		return "knows no leader"
	}
	return "ok"
}
