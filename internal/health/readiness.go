package health

import (
	"cmp"

	"github.com/coord-kv/coord/op"
)

// ProbeCheck is a condition for a member to be ready.
type ProbeCheck struct {
	Name    string
	Failure string // "" if the condition is met
}

// Readiness returns the conditions for clients to use this member. Full pools aren't among them:
// they fill on all members together, and a load balancer would then pass on no keep-alive and no
// release.
func Readiness(st *op.Status, draining bool) []ProbeCheck {
	leader := ProbeCheck{Name: "leader"}
	if st.Leader == 0 {
		leader.Failure = "no leader is known"
	}

	started, serving := Started(st), ProbeCheck{Name: "serving"}
	if draining {
		serving.Failure = "shutting down"
	} else if !st.Ready && started.Failure == "" {
		serving.Failure = st.Reason
	}
	return []ProbeCheck{started, leader, serving}
}

// Started returns the condition that a member has served since its start.
func Started(st *op.Status) ProbeCheck {
	check := ProbeCheck{Name: "started"}
	if !st.Ready && !st.Readable && !st.Differs {
		check.Failure = cmp.Or(st.Reason, "not caught up with a leader yet")
	}
	return check
}
