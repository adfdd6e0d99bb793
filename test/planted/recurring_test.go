package planted

// Bugs in what is reported about faults that come back, lifetimes of tokens, and backups without rules.
func init() {
	bugs = append(bugs, []bug{
		{"own-starts-forgotten", "a member doesn't remember its earlier starts", []edit{
			{"internal/cluster/member/restarts.go", `m.restarts.note(m.id, at)`, `_ = at`},
		}, "internal/cli"},
		{"recurring-never-ends", "a fault that was repaired is reported for two hours", []edit{
			{"internal/health/condition/episodes.go", ` || now.Sub(e[len(e)-1]) > recurrenceIn`, ``},
		}, "internal/cli"},
		{"lasting-condition-recurs", "each look at a condition counts as an episode", []edit{
			{"internal/frontend/vitals/faults.go", `if x.last.Since != c.Since {`, `if true {`},
		}, "internal/cli"},
		{"token-lifetime-old-version", "tokens record their issue in state version 5 too", []edit{
			{"fsm/accounts.go", ` && m.stateVersion >= stateversion.TokenLifetimes`, ``},
		}, "fsm"},
		{"open-backup-stays-newest", "no backup follows the first rule", []edit{
			{"internal/cluster/backup/schedule.go", `s.valid.Open && v.Access().HasRules()`, `false`},
		}, "internal/cluster/backup"},
	}...)
}
