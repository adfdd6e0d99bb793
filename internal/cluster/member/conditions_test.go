package member

import (
	"strings"
	"testing"

	"github.com/coord-kv/coord/op"
)

// TestOpenChange: each kind of change has a condition with its own way out, which names a disk that is too full.
func TestOpenChange(t *testing.T) {
	x := newCluster(t, 1).nodes[0]
	m, err := Open(x.cfg)
	must(t, err)
	defer m.Close()
	const plenty = 1 << 40
	old := op.MemberProgress{Member: op.Member{Name: "n2", ID: 2, Role: op.Voter}}
	next := func(role op.MemberRole, replaces, behind uint64, free int64) op.MemberProgress {
		return op.MemberProgress{Member: op.Member{Name: "n2", ID: 3, Role: role, Target: op.Voter, Replaces: replaces}, Up: true, Behind: behind, Free: free}
	}
	for _, c := range []struct {
		members         []op.MemberProgress
		problem, repair string
		full            bool
	}{
		{[]op.MemberProgress{next(op.NoRole, 0, 100, plenty)}, "addition", "rm n2", false},
		{[]op.MemberProgress{next(op.Learner, 0, 10, 0)}, "promotion", "rm n2", false}, // it has the data
		{[]op.MemberProgress{old, next(op.Learner, 2, 100, 0)}, "replacement", "replace n2 --cancel", true},
		{[]op.MemberProgress{old}, "removal", "rm n2 --cancel", false},
	} {
		s := op.Status{Ready: true, Committed: 100, CheckpointIndex: 50, CheckpointBytes: 1 << 20, Plan: op.Plan{Members: c.members, WaitingFor: "n2"}}
		m.addConditions(&s)
		if got := s.Conditions; len(got) != 1 || !strings.Contains(got[0].Problem, c.problem) || !strings.HasSuffix(got[0].Repair, c.repair) ||
			strings.Contains(s.Plan.WaitingFor, "disk") != c.full {
			t.Errorf("the %s waits for %s, and has %+v", c.problem, s.Plan.WaitingFor, got)
		}
	}
}
