package planted

// Bugs in the support window, and in the handling of unknown verbs.
func init() {
	bugs = append(bugs, []bug{
		{"old-peer-takes-part", "a member sends frames to one that is too old to decode them", []edit{
			{"internal/cluster/replica/core/frames.go", `if !c.contacts.of(to).tooOld && `, `if `},
		}, "internal/cluster/replica/core"},
		{"proxy-means-old-member", "a client takes a proxy's response for that of a member that is too old", []edit{
			{"coord/release.go", `member == "" || `, ``},
		}, "coord"},
		{"old-member-write-hidden", "a write that has taken effect at an old member is reported as refused", []edit{
			{"coord/request.go", `case noEffect:`, `case noEffect || true:`},
		}, "coord"},
		{"unknown-verb-hangs", "a request with an unknown verb gets a frame that the Go client ignores", []edit{
			{"api/ws/codec.go", `asReply: true`, `asReply: false`},
		}, "api"},
		{"mirror-leaks-watch", "a follower leaves its watch open when it reads everything again", []edit{
			{"internal/recipe/follow/mirror.go", `m.updates.Close()`, ``},
		}, "internal/recipe/follow"},
	}...)
}
