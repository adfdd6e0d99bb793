package planted

// Mistakes with the identity, the time and the handover of grants.
func init() {
	bugs = append(bugs, []bug{
		{"grant-key-ignored", "a repeated release with a key frees the next grant of the session", []edit{
			{"internal/front/handler/grant.go", `if token != 0 || !attempt.Repeats(x) {`, `if token != 0 || !attempt.Repeats(nil) {`},
		}, "api:TestKeyPinsRelease"},
		{"grant-renews-any", "the renewal of a grant that has ended confirms the next one", []edit{
			{"internal/front/handler/grant.go", `.Stat.Czxid == token`, `.Stat.Czxid >= token`},
		}, "api:TestURLsMeanOneGrant"},
		{"grant-time-from-lease", "a grant in an old lease reports the whole ttl, but doesn't renew it", []edit{
			{"api/connsession.go", `if x.waited || x.secret == "" {`, `if x.waited {`},
		}, "api:TestTimeCountsFromGrant"},
		{"resume-any-mode", "after a reconnect, a writer gets the grant of a reader", []edit{
			{"internal/front/handler/locks.go", `p.Shared == in.Shared && `, ``},
		}, "api:TestResumeFindsOwnGrant"},
		{"transfer-forced", "a transfer starts the next leader while the old one is stopping", []edit{
			{"internal/recipe/lock/handover.go", `if leader.grace > 0 && next.grace > 0 {`, `if leader.grace < 0 {`},
		}, "internal/recipe/lock:TestScenarios"},
	}...)
}
