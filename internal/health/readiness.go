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
	checks := []ProbeCheck{{Name: "started"}, {Name: "leader"}, {Name: "serving"}}
	if draining {
		checks[2].Failure = "shutting down"
	}
	switch {
	case st.Ready:
	case st.Readable || st.Differs: // it has served before
		checks[2].Failure = cmp.Or(checks[2].Failure, st.Reason)
	default:
		checks[0].Failure = cmp.Or(st.Reason, "not caught up with a leader yet")
	}
	if st.Leader == 0 {
		checks[1].Failure = "no leader is known"
	}
	return checks
}
