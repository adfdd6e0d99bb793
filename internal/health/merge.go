package health

import (
	"cmp"
	"slices"

	"github.com/coord-kv/coord/internal/health/condition"
)

// merge makes one list of the members of r.Cluster, and of the others that answer.
func (r *Report) merge(reports []*Report, silent []Silent) {
	seen := map[string]*Member{}
	for _, one := range reports {
		if one.Cluster != r.Cluster { // its list says nothing about this cluster
			continue
		}
		r.Leader, r.Platform = cmp.Or(r.Leader, one.Leader), cmp.Or(r.Platform, one.Platform)
		r.State.merge(&one.State, one.Leader == one.Member)
		for _, m := range one.Members {
			mergeMember(seen, m, one.Leader == one.Member)
		}
	}
	for _, one := range reports {
		m := *one.Self()
		if s := seen[m.Name]; s != nil {
			m.Lag, m.Learner = s.Lag, s.Learner
			m.Up = m.Up && (one.Cluster == r.Cluster || s.Up) // it runs, but isn't the member that the cluster knows
		} else {
			m.Learner = true // it waits for a seat
		}
		r.Members = append(r.Members, m)
	}
	for _, m := range r.Members {
		delete(seen, m.Name)
	}
	r.addUnseen(seen, silent)
	slices.SortStableFunc(r.Members, func(a, b Member) int { return cmp.Compare(a.Name, b.Name) })
	r.Members = slices.CompactFunc(r.Members, func(a, b Member) bool { // two endpoints of one member
		return a.Answered() && a.Name == b.Name && a.Role == b.Role
	})
}

// Self returns the member that has made the report.
func (r *Report) Self() *Member { return cmp.Or(r.member(r.Member), &Member{Name: r.Member}) }

// member returns the member with this name, or nil.
func (r *Report) member(name string) *Member {
	if i := slices.IndexFunc(r.Members, func(m Member) bool { return m.Name == name }); i >= 0 {
		return &r.Members[i]
	}
	return nil
}

// mergeMember keeps the leader's view of a member, because only the leader knows how far behind others are. Without it, a
// member is up if any other has a connection to it. Its conditions may come through any member.
func mergeMember(seen map[string]*Member, m Member, byLeader bool) {
	old := seen[m.Name]
	if old == nil {
		seen[m.Name] = &m
		return
	}
	if m.Code == Relayed || (m.Code == Mute && old.Code != Relayed) {
		old.Code, old.Conditions = m.Code, m.Conditions
	}
	if byLeader {
		old.Up = m.Up
		old.Lag = m.Lag
		old.Learner = m.Learner
	} else if old.Lag == 0 {
		old.Up = old.Up || m.Up
	}
}

// addUnseen adds the members that haven't answered, and the endpoints. If one endpoint doesn't answer and one member is left, they
// belong together. If there are more, they stay separate, so that no member is listed twice.
func (r *Report) addUnseen(unseen map[string]*Member, silent []Silent) {
	if len(r.Members) == 0 { // nobody answers, so there are only endpoints
		for _, s := range silent {
			r.Members = append(r.Members, s.member())
		}
		return
	}
	r.Silent = silent
	for _, s := range unseen {
		m := Member{State: "down, as others see it"}
		switch {
		case len(silent) == 1 && len(unseen) == 1:
			m, r.Silent = silent[0].member(), nil
			if s.Up {
				m.State += ", but is up as others see it"
			}
		case s.Up:
			m.State = "up, as others see it"
		}
		m.Name = s.Name
		m.Learner = s.Learner
		m.Replaced = s.Replaced
		m.Lag = s.Lag
		m.Up = s.Up
		m.Code = s.Code
		switch {
		case !s.Up && s.Code == Relayed && s.Has(condition.NotServing, ""):
			m.State, m.Conditions = "runs, but doesn't serve, as others see it", s.Conditions
		case !s.Up:
			m.Code = Down
		case s.Code == Relayed:
			m.Conditions = s.Conditions
		case s.Code != Mute:
			m.Code = Unasked
		}
		m.Ready = m.Up && !m.Has(condition.NotServing, "")
		r.Members = append(r.Members, m)
	}
}

func (s Silent) member() Member {
	return Member{Endpoint: s.Endpoint, State: "does not answer: " + s.Reason, Silence: &s}
}
