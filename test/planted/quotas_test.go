package planted

// Bugs by which leftovers fill a quota or go without need, or a full quota doesn't show.
func init() {
	bugs = append(bugs, []bug{
		{"quota-waits-for-tick", "a burst of locks fills a quota", []edit{
			{"internal/cluster/replica/core/reaper.go", `|| r.awaited ||`, `|| !r.c.ticked ||`},
		}, "internal/cluster/replica/core:TestBurstOfLocksPassesQuota"},
		{"quota-erases-in-vain", "past holders go although other data fills the quota", []edit{
			{"fsm/crowded.go", `limit == 0 || room <= 0`, `limit == 0`},
		}, "fsm:TestQuotaKeepsPastHoldersIfThatIsNoHelp"},
		{"quota-bytes-never-full", "a quota that is a few bytes short doesn't show as full", []edit{
			{"internal/limits/quota.go", `bytesFull(nodes, bytes, q.HardBytes)`, `above(bytes+1, q.HardBytes)`},
		}, "internal/limits:TestQuotaState"},
		{"prefix-forgets-deletions", "an emptied queue still fills the quota of its prefix", []edit{
			{"fsm/tree.go", `m.addPrefixSize(p.path, -1, -int64(p.node.dataLen))`, ``},
		}, "fsm:TestPrefixSizes"},
		{"prefix-checks-parent", "a new recipe passes the quota of its prefix", []edit{
			{"fsm/create.go", `m.checkPrefixQuotas(c, path,`, `m.checkPrefixQuotas(c, parent.path,`},
		}, "fsm:TestPrefixActsLikeDirectory"},
		{"prefix-keeps-failing-item", "at the quota of its prefix, an item can't move to the failed ones", []edit{
			{"fsm/accepted.go", `!rulekey.Covers(scope, queue)`, `!op.Within(queue, rulekey.Text(scope))`},
		}, "internal/cli:TestScenarios"},
		{"prefix-takes-neighbours", "the leftovers of other teams give way to the quota of a prefix", []edit{
			{"fsm/leftoversearch.go", `, prefix: op.Base(path)}`, `}`},
		}, "fsm:TestLeftoversGiveWayWithinPrefix"},
	}...)
}
