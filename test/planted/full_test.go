package planted

// Bugs that keep a cluster from leaving a limit, or let new work pass one.
func init() {
	const (
		table   = "test/whole:TestFull/"
		core    = "internal/cluster/replica/core:"
		reserve = "internal/cluster/replica/core/reserve.go"
	)
	bugs = append(bugs, []bug{
		{"full-no-receipts", "a receipt counts as new work", []edit{
			{"fsm/accepted.go", `case e.isClaim(path, n), e.isConsumer(path, n):`, `case e.isConsumer(path, n):`},
		}, table + "root-nodes"},
		{"full-no-grants", "the record of a grant counts as new work", []edit{
			{"fsm/accepted.go", ` e.recordsGrant(path, n),`, ``},
		}, table + "max-data/items"},
		{"full-retry-refused", "the repetition of a write that has succeeded is refused", []edit{
			{"fsm/purpose.go", `m.Answer(r); repeated {`, `m.Answer(r); repeated && false {`},
		}, "fsm:TestDemand$"},
		{"full-trial-kept", "a trial leaves its changes in the state", []edit{
			{"fsm/purpose.go", "d = limits.Demand{Purpose: limits.Frees}\n\t\t}\n\t\treturn false", "d = limits.Demand{Purpose: limits.Frees}\n\t\t}\n\t\treturn true"},
		}, "fsm:TestDemandChangesNothing"},
		{"full-note-elsewhere", "an ephemeral node outside a quota's subtree pays for a node inside it", []edit{
			{"fsm/purpose.go", `rulekey.Covers(scope, ev.Path)`, `rulekey.Covers(op.Root, ev.Path)`},
		}, "fsm:TestScenarios/reserve"},
		{"full-notes-pass-quota", "each deleted ephemeral node pays for a node beyond a quota", []edit{
			{"fsm/quota.go", `m.stateVersion < stateversion.HardQuotas)`, `true)`},
		}, "fsm:TestScenarios/reserve"},
		{"shared-ignores-rights", "callers share a response although an ACL tells them apart", []edit{
			{"fsm/grantees.go", `if !yield(a.ref.List) {`, `if !yield(a.ref.List[:0]) {`},
		}, "api:TestSharedResponseKeepsRights"},
		{"wait-interrupts-read", "the end of a wait looks like an outage", []edit{
			{"api/handler/wait.go", `if !waitIsOver(ctx) {`, `if ctx.Err() != nil {`},
		}, "api:TestWaitEndsDuringStep"},
		{"full-late-writes", "writes that were admitted in time use up the reserve", []edit{
			{reserve, `return d.Purpose == limits.Adds && d.Grows`, `return d.Purpose < limits.Adds && d.Grows`},
		}, core + "TestLateWritesLeaveReserve"},
		{"full-endless-reserve", "the reserve has no bound", []edit{
			{reserve, `r.used = max(0, r.used+`, `r.used = min(0, r.used+`},
		}, core + "TestReserveHasShares"},
		{"full-keys-stay", "only a client's write deletes outdated keys", []edit{
			{"internal/cluster/replica/core/reaper.go", "\tr.expireKeys(&next)\n", ""},
		}, core + "TestKeysExpireWithoutWrites"},
	}...)
}
