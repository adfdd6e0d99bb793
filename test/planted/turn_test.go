package planted

func init() {
	const turn, admin = "internal/cluster/member/turn.go", "internal/cluster/member/firstadmin.go"
	bugs = append(bugs, []bug{
		{"turn-claim-unseen", "two members that ask at the same moment may both stop", []edit{
			{turn, `claimed := t.claims > 0`, `claimed := false`},
		}, "internal/cli:TestMayStop"},
		{"turn-not-held", "a second member may stop before the first one has", []edit{
			{turn, `held := now < t.heldUntil`, `held := false`},
		}, "internal/cli:TestMayStop"},
		{"turn-election", "a member counts as broken during an election", []edit{
			{turn, `m.unreadyFor() > max(brokenAfter, 20*m.electionTimeout())`, `true`},
		}, "internal/cli:TestMayStop"},
		{"turn-shutdown-anywhere", "members on machines stop together after a failed upgrade", []edit{
			{"internal/cli/admincmd/maystop.go", `preStop && responded.Sub(needed)`, `responded.Sub(needed)`},
		}, "internal/cli:TestMayStop"},
		{"admin-closes-used", "admin-token-file closes a cluster whose nodes come and go", []edit{
			{admin, `root.Pzxid == 0`, `root.NumChildren <= 1`},
		}, "internal/cli:TestNewClusterStartsClosed"},
		{"admin-too-late", "a new cluster serves before it has its rule", []edit{
			{"internal/cluster/member/backend.go", "r := m.offered.Load(); r != nil {\n\t\treturn r, nil", "r := m.replica.Load(); r != nil {\n\t\treturn r, nil"},
			{"internal/cluster/member/backend.go", "r := m.offered.Load(); r != nil {\n\t\treturn r.Stale()", "r := m.replica.Load(); r != nil {\n\t\treturn r.Stale()"},
		}, "internal/cli:TestNewClusterStartsClosed"},
	}...)
}
