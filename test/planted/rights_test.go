package planted

// Bugs in the messages about rights.
func init() {
	bugs = append(bugs, []bug{
		{"rights-denial-reveals-rule", "a denial shows that another team has a rule", []edit{
			{"internal/frontend/access/denied.go", `allowed(rules, node, c) != has`, `rules.RuleFor(node).Path != rules.RuleFor(path).Path`},
		}, "api:TestDeniedRevealsNothing"},
		{"rights-of-others", "whoami lists the paths of other teams", []edit{
			{"fsm/grantees.go", `g.to != id || len(paths) == end`, `len(paths) == end`},
		}, "api:TestWhoamiShowsOwnRights"},
		{"rights-prefix-as-path", "a prefix rule is compared with the rule of the same text", []edit{
			{"internal/cli/admincmd/rulechange.go", `rand.Text()`, `rand.Text()[:0]`},
		}, "internal/cli:TestRulesNameLosers"},
		{"rights-loss-is-quiet", "-q hides who loses access", []edit{
			{"internal/cli/admincmd/rulechange.go", `a.Warn("%q loses`, `a.Note("%q loses`},
		}, "internal/cli:TestRulesNameLosers"},
	}...)
}
