package planted

// Bugs in how members join, move and leave.
func init() {
	bugs = append(bugs, []bug{
		{"join-removed-not-told", "a removed member isn't told to stop", []edit{
			{"internal/cluster/member/admit.go", `err = peer.ErrRemoved`, `err = nil`},
		}, "internal/cluster/member"},
		{"join-introduction-ignored", "a member ignores the ids and addresses in introductions", []edit{
			{"internal/cluster/member/admit.go", `m.learn(r, other)`, `_ = other`},
		}, "internal/cluster/member"},
		{"join-stranger-admitted", "an id that a majority doesn't have is admitted", []edit{
			{"internal/cluster/member/admit.go", `name == "" && isStranger`, `false && isStranger`},
		}, "internal/cluster/member"},
		{"join-false-name", "a member introduces itself with the id of another", []edit{
			{"internal/cluster/member/admit.go", `name != "" && name != other.Name`, `false`},
		}, "internal/cluster/member"},
		{"join-replaces-live-member", "auto-replace replaces a member that is up", []edit{
			{"internal/cluster/member/admit.go", ` && x.Silent >= m.cfg.ReplaceAfter`, ``},
		}, "internal/cluster/member"},
		{"join-same-labels", "the old and the new member have the same name in metrics", []edit{
			{"internal/cluster/member/backend.go", `; old != nil`, `; old != nil && false`},
		}, "internal/cluster/member"},
	}...)
}
