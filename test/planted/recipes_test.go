package planted

// Wrong operators in the conditions of recipes, which the recipe's own package must catch.
func init() {
	bugs = append(bugs, []bug{
		{"once-owner-inverted", "a run belongs to every session but the one that has started it", []edit{
			{"internal/recipe/once/once.go", `b.Session != o.conn.Session()`, `b.Session == o.conn.Session()`},
		}, "internal/recipe/once:TestMine"},
		{"list-always-replaced", "a later file deletes a list that it doesn't mention", []edit{
			{"internal/recipe/appconfig/lists.go", `wasList[list] && (`, `wasList[list] || (`},
		}, "internal/recipe/appconfig:TestStaleItems"},
		{"resign-unasked", "a leader that has missed events is told to resign without a transfer", []edit{
			{"internal/recipe/lock/loss.go", `changed && p.leads`, `changed || p.leads`},
		}, "internal/recipe/lock:TestOnlyLeaderIsAskedToResign"},
	}...)
}
