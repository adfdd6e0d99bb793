package api

import (
	"slices"
	"strings"
	"testing"
)

// TestTraitsAgree: no limit refuses what keeps something alive or ends it, and an overload doesn't
// lock the operator out.
func TestTraitsAgree(t *testing.T) {
	ofOperator := []string{
		"/v1/accounts", "/v1/rules", "/v1/quotas", "/v1/prefix-quotas", "/v1/cluster/members", "/v1/cluster/limits",
	}
	for _, rt := range newFixture(t).s.newRoutes() {
		name := rt.spec.Method + " " + rt.spec.Path
		if (rt.has(keepsAlive) || rt.has(endsGrant)) && !rt.has(noRateLimit|passesOverload) {
			t.Errorf("%s keeps something alive or ends it, but lacks noRateLimit or passesOverload", name)
		}

		forOperator := slices.ContainsFunc(ofOperator, func(p string) bool { return strings.HasPrefix(rt.spec.Path, p) })
		if (forOperator || rt.has(isProbe)) && !rt.has(passesOverload) {
			t.Errorf("%s is a probe or the operator's, but lacks passesOverload", name)
		}
	}
}
