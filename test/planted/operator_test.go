package planted

// Bugs in how sessions and busy writers are named.
func init() {
	bugs = append(bugs, []bug{
		{"session-account-public", "everybody sees the account of a session", []edit{
			{"api/handler/sessions.go", `ID: s.Account}) || v.Access().Administers(auth)`, `ID: s.Account}) || true`},
		}, "internal/cli:TestSessionsOfAnAccount"},
		{"session-account-old-version", "a ZooKeeper session records its account in state version 8 too", []edit{
			{"fsm/session.go", ` && m.stateVersion >= stateversion.SessionAccounts`, ``},
		}, "fsm:TestAccountOf"},
		{"busy-writer-one-member", "doctor doesn't add up a client's writes at several members", []edit{
			{"internal/cli/doctor/writers.go", `w.total += here.Rate`, `w.total = here.Rate`},
		}, "internal/cli:TestDoctor/busy-writer"},
	}...)
}
