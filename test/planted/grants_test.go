package planted

// Mistakes with the identity, the time and the handover of grants.
func init() {
	bugs = append(bugs, []bug{
		{"grant-key-ignored", "a repeated release with a key frees the next grant of the session", []edit{
			{"api/handler/release.go", `token == 0 && attempt.Repeats(x)`, `token == 0 && attempt.Repeats(nil)`},
		}, "api:TestKeyPinsRelease"},
		{"grant-renews-any", "the renewal of a grant that has ended confirms the next one", []edit{
			{"api/handler/grant.go", `.Stat.Czxid == token`, `.Stat.Czxid >= token`},
		}, "api:TestURLsMeanOneGrant"},
		{"grant-time-from-lease", "a grant in an old lease reports the whole ttl, but doesn't renew it", []edit{
			{"api/recipesession.go", `if x.waited || !x.openedLease() {`, `if x.waited {`},
		}, "api:TestTimeCountsFromGrant"},
		{"resume-any-mode", "after a reconnect, a writer gets the grant of a reader", []edit{
			{"api/handler/locks.go", `p.Shared == in.Shared && `, ``},
		}, "api:TestResumeFindsOwnGrant"},
		{"transfer-forced", "a transfer starts the next leader while the old one is stopping", []edit{
			{"internal/recipe/lock/handover.go", `if leader.grace > 0 && enforced {`, `if leader.grace < 0 {`},
		}, "internal/recipe/lock:TestScenarios"},
		{"stop-releases-hold", "a member that stops gives a lock away while its holder is still working", []edit{
			{"api/hold.go", `case !hungUp:`, `case !hungUp && !w.c.s.frontend.IsDraining():`},
		}, "test/whole:TestStopKeepsGrants"},
		{"revocation-releases-hold", "a removed token frees a lock while its holder is still working", []edit{
			{"api/hold.go", `context.Cause(w.c.r.Context()) ==`, `w.c.r.Context().Err() ==`},
		}, "test/whole:TestHolders/token_is_removed"},
		{"no-time-to-stop", "a Go holder that is cut off is told to stop only when its session expires", []edit{
			{"coord/deadline.go", `-min(l.ttl/6, stopTime)`, `0`},
		}, "test/whole:TestHolders/program_is_cut_off"},
		{"close-before-stop", "Shutdown frees a lock under a running function", []edit{
			{"coord/internal/background/work.go", `w.holders > 0 &&`, `w.holders < 0 &&`},
		}, "coord:TestCloseKeepsGrantOfFunction"},
		{"delay-kills-other-grants", "the end of a connection with a delayed lock ends the other grants of its lease", []edit{
			{"fsm/claim.go", `return others || len(claimed) == 0`, `return len(claimed) == 0`},
		}, "api:TestDelayEndsOnlyItsLock"},
		{"transfer-names-a-node", "a successor that asks again loses its turn", []edit{
			{"internal/recipe/lock/handover.go", `return h.To, nil`, `return "", nil`},
		}, "api:TestSuccessorAsksAgain"},
	}...)
}
