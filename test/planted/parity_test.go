package planted

// Bugs that only an account with few rights meets.
func init() {
	const attempt = "internal/recipe/attempt/attempt.go"
	bugs = append(bugs, []bug{
		{"refusal-reads-root", "a team gets denied for / at a counter's bound", []edit{
			{attempt, `>= stateversion.RefusalsNeedNoRight`, `> 100+stateversion.RefusalsNeedNoRight`},
		}, "api:TestScenariosAsTeam"},
		{"refusal-too-new", "a member stores a refusal that an older one doesn't recognise", []edit{
			{attempt, `>= stateversion.RefusalsNeedNoRight`, `>= stateversion.Access`},
		}, "api:TestRefusalOutlastsUpgrade"},
		{"listing-reads-directory", "a team can't list its elections in Go", []edit{
			{"internal/recipe/children.go", `r.(Lister); ok &&`, `r.(Lister); ok && false &&`},
		}, "coord/election:TestAsTeam"},
	}...)
}
