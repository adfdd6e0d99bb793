package planted

// Bugs that make a small request pay for its neighbours, or a cached response wrong.
func init() {
	bugs = append(bugs, []bug{
		{"dns-reads-whole-service", "each DNS query decodes all instances", []edit{
			{"internal/dns/index.go", `size.Nodes < minCachedNodes`, `size.Nodes >= 0`},
		}, "internal/dns"},
		{"dns-ignores-new-rule", "DNS still shows a service that a new rule hides", []edit{
			{"internal/frontend/dircache.go", `e.access == v.Access()`, `e.to != 0`},
		}, "internal/dns"},
		{"dns-ignores-event", "DNS still shows an instance that has changed", []edit{
			{"internal/frontend/dircache.go", `len(events) == 0`, `len(events) >= 0`},
		}, "internal/dns"},
		{"tag-reads-whole-service", "a lookup by tag visits all instances", []edit{
			{"api/servicetags.go", `len(in.Tags) == 0`, `len(in.Tags) >= 0`},
		}, "api"},
		{"level-counts-subtree", "a read of one level counts as large as its subtree", []edit{
			{"api/handler/views.go", `depth == 1 && `, `depth == -1 && `},
		}, "api"},
		{"small-response-shared", "a small response looks at all ACLs", []edit{
			{"api/sharedbody.go", `if !c.s.shared.has(key) {`, `if c.s.shared.has(key) {`},
		}, "api"},
	}...)
}
