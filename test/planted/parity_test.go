package planted

// Bugs that only an account with few rights meets.
func init() {
	const attempt = "internal/recipe/attempt/attempt.go"
	bugs = append(bugs, []bug{
		{"refusal-reads-root", "a team gets denied for / at a counter's bound", []edit{
			{attempt, `Path: nowhere, If: op.Always`, `Path: op.Root, If: op.Cond{Absent: true}`},
		}, "api:TestScenariosAsTeam"},
		{"refusal-stored-earlier", "a retry doesn't recognise a refusal that old data has", []edit{
			{attempt, ` || (e.Code == op.NodeExists && e.Path == op.Root)`, ``},
		}, "internal/recipe/attempt"},
		{"listing-reads-directory", "a team can't list its elections in Go", []edit{
			{"internal/recipe/children.go", `r.(Lister); ok &&`, `r.(Lister); ok && false &&`},
		}, "coord/election:TestAsTeam"},
	}...)
}
