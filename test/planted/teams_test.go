package planted

// Bugs in coord teams.
func init() {
	const dir = "internal/cli/admincmd/"
	bugs = append(bugs, []bug{
		{"teams-second-token", "a second add makes another token", []edit{
			{dir + "teamadd.go", `if s.hasToken() {`, `if false {`},
		}, "internal/cli:TestScenarios/teams"},
		{"teams-quota-stops-team", "a second add sets a quota below the team's data", []edit{
			{dir + "teamlimits.go", `return used > limit/2`, `return false`},
		}, "internal/cli:TestTeamsSpareRunningTeam"},
		{"teams-rm-takes-inner-team", "removing shop deletes the data of shop-eu", []edit{
			{dir + "team.go", `!slices.ContainsFunc(t.inner, inOther)`, `!slices.ContainsFunc(t.inner[:0], inOther)`},
		}, "internal/cli:TestScenarios/teams"},
		{"teams-rm-one-page", "removing a team deletes only the first page of its recipes", []edit{
			{dir + "team.go", `if page.Next == "" ||`, `if true ||`},
		}, "internal/cli:TestTeamsRemoveLargeData"},
	}...)
}
