package planted

func init() {
	bugs = append(bugs, []bug{
		{"prefix-quota", "a team can remove the quota of a name that it has by a prefix", []edit{
			{"fsm/permit.go", `rule = namedNode(path)`, ``},
		}, "fsm"},
		{"prefix-stays", "a removed prefix rule still applies", []edit{
			{"fsm/rules.go", `m.access.prefixes.Delete(prefix)`, `_ = prefix`},
		}, "fsm"},
		{"prefix-old-version", "a member accepts a prefix rule beside members of the previous release", []edit{
			{"fsm/rules.go", `s.stateVersion < stateversion.PrefixRules || `, ``},
		}, "fsm"},
		{"prefix-no-boundary", "clearing the history of a directory ignores the prefix rules in it", []edit{
			{"fsm/rules.go", `if path != op.Root {`, `if path != op.Root && op.CheckPath(path) == nil {`},
		}, "fsm"},
	}...)
}
