package planted

// Bugs in the followers of services, groups, configurations and latches.
func init() {
	bugs = append(bugs, []bug{
		{"mirror-ahead", "a follower shows a node from a later transaction than the others", []edit{
			{"internal/recipe/follow/draft.go", `c.node == nil || c.node.Stat.Mzxid > d.pos`, `c.node == nil`},
		}, "internal/recipe/discovery"},
		{"mirror-ignores-acl", "a follower keeps the nodes that the ACL of their recipe has hidden", []edit{
			{"internal/recipe/follow/draft.go", `if ev.Type == op.ACLChanged {`, `if false {`},
		}, "internal/recipe/discovery"},
		{"mirror-starves", "a follower never returns while nodes keep changing", []edit{
			{"internal/recipe/follow/mirror.go", `if !m.draft.spend(len(paths), len(m.entries)) {`, `if false {`},
		}, "internal/recipe/discovery"},
		{"mirror-keeps-deleted", "a follower doesn't report a deletion that it has found by reading everything", []edit{
			{"internal/recipe/follow/mirror.go", ` || countSelected(entries) != countSelected(m.entries)`, ``},
		}, "internal/recipe/discovery"},
		{"latch-last-count-quiet", "the last count of a latch wakes nobody", []edit{
			{"fsm/latch.go", `latch.children() < needed`, `latch.children() <= needed`},
		}, "internal/recipe/barrier"},
	}...)
}
