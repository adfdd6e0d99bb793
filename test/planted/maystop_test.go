package planted

func init() {
	const (
		rule, facts    = "internal/cluster/maystop/decide.go", "internal/cluster/maystop/facts.go"
		ledger, admin  = "internal/cluster/maystop/ledger.go", "internal/cluster/member/firstadmin.go"
		orders, drills = "internal/cluster/maystop:TestAllOrders", "internal/cli:TestMayStop"
	)
	bugs = append(bugs, []bug{
		{"turn-asking-unseen", "two members that ask at the same moment may both stop", []edit{
			{rule, `passing = r.objection(x.Name)`, ``},
		}, orders},
		{"turn-yes-unseen", "a second member may stop before the first one has", []edit{
			{rule, `cmp.Or(r.Permit.obstacle(name), r.unsettled(name),`, `cmp.Or(r.unsettled(name),`},
		}, orders},
		{"turn-silence-consents", "a voter that doesn't respond counts as ready", []edit{
			{rule, `lasting = cmp.Or(lasting, Obstacle{Cause: Unavailable, Member: x.Name, Detail: "doesn't respond"})`, ``},
		}, orders},
		{"turn-during-change", "a voter may stop while a removal is being committed", []edit{
			{rule, "case r.Changing:\n\t\treturn Obstacle", "case false:\n\t\treturn Obstacle"},
		}, orders},
		{"turn-old-voters", "a voter that has missed a removal may stop", []edit{
			{rule, `if !r.sameVoters(&f.Self) {`, `if false {`},
		}, orders},
		{"turn-cut-off-forgets", "a member that is cut off ignores the yes that it has seen", []edit{
			{facts, `return p.Note.Notice`, `return Notice{}`},
		}, orders},
		{"turn-broken-needed", "a member that doesn't serve may stop, although the majority needs its vote", []edit{
			{rule, `case r.isMajority(len(r.Voters) - 1):`, `case false:`},
		}, orders},
		{"turn-broken-overconfident", "a broken member promises a majority without having reached the leader", []edit{
			{rule, `v.Outage && !f.allConfirm(r)`, `false`},
		}, orders},
		{"turn-broken-blocks", "a broken member blocks its own repair", []edit{
			{rule, `case f.Broken:`, `case false:`},
		}, orders},
		{"turn-two-voters-silent", "the yes for one of two voters doesn't mention the outage", []edit{
			{rule, `Outage: !f.Self.isMajority(len(f.Self.Voters) - 1)`, `Outage: false`},
		}, orders},
		{"turn-leader-counts-holder", "the leader counts on a member that has a yes", []edit{
			{facts, `case n.Permit != Unclaimed:`, `case false:`},
		}, orders},
		{"turn-leader-counts-learner", "the leader counts on a learner that may be getting a yes", []edit{
			{facts, `case !n.Current, n.Learner:`, `case !n.Current:`},
		}, orders},
		{"turn-not-held", "a yes leaves no claim", []edit{
			{ledger, `l.grantedUntil = now + Hold`, ``},
		}, drills},
		{"turn-core-ignores", "changes of the members don't see the claims", []edit{
			{"internal/cluster/replica/core/members.go", `if 2*staying > len(voters) {`, `if 2*staying >= len(voters) {`},
		}, drills},
		{"turn-election", "a member counts as broken during an election", []edit{
			{"internal/cluster/member/maystop.go", `now-t.readyAt > max(brokenAfter, 20*m.electionTimeout())`, `true`},
		}, drills},
		{"turn-shutdown-anywhere", "members on machines stop together after a failed upgrade", []edit{
			{"internal/cluster/member/maystop.go", `Hook: ask.PreStop`, `Hook: true`},
		}, drills},
		{"admin-spares-used", "admin-token-file leaves a cluster open that has had a write", []edit{
			{admin, `err != nil || v.Access().HasRules()`, `err != nil || v.Read(&op.Exists{Path: op.Root}, nil).Stat.Pzxid != 0`},
		}, "internal/cli:TestNewClusterStartsClosed"},
		{"admin-too-late", "a new cluster serves before it has its rule", []edit{
			{"internal/cluster/member/backend.go", "r := m.offered.Load(); r != nil {\n\t\treturn r, nil", "r := m.replica.Load(); r != nil {\n\t\treturn r, nil"},
			{"internal/cluster/member/backend.go", "r := m.offered.Load(); r != nil {\n\t\treturn r.Stale()", "r := m.replica.Load(); r != nil {\n\t\treturn r.Stale()"},
		}, "internal/cli:TestNewClusterStartsClosed"},
	}...)
}
