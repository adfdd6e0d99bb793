package planted

// Bugs in what passes the rate of an account.
func init() {
	bugs = append(bugs, []bug{
		{"rate-passes-large", "a large write passes the rate with a release", []edit{
			{"internal/frontend/access/finish.go", ` || len(op.AppendOp(nil, o)) > MaxFinishBytes+f.moved`, ``},
		}, "test/whole:TestRateStillLimits"},
		{"rate-ack-waits", "an acknowledgement waits behind the refused request for the next item", []edit{
			{"internal/recipe/queue/receive.go", `recipe.Acquiring(context.WithoutCancel(ctx))`, `context.WithoutCancel(ctx)`},
		}, "test/whole:TestTeamFinishes"},
		{"rate-run-waits", "the end of a run waits behind a refused acquisition", []edit{
			{"internal/recipe/once/once.go", `_, err = r.o.conn.Do(recipe.Finishing(ctx),`, `_, err = r.o.conn.Do(ctx,`},
		}, "test/whole:TestRateLetsEndsOvertake"},
		{"rate-eviction-waits", "a transfer waits behind a refused acquisition of the successor", []edit{
			{"internal/recipe/lock/handover.go", `do(recipe.Finishing(e.conn.Context()),`, `do(e.conn.Context(),`},
		}, "test/whole:TestRateLetsEvictionOvertake"},
		{"rate-new-writes-first", "new writes take the rate from refused ones", []edit{
			{"coord/backoff.go", `c.resting, c.waitsFor = true, p.rests.free.overRate`, ``},
		}, "test/whole:TestRateIsFair"},
		{"byte-rate-new-writes-first", "new large writes take the byte rate from refused ones", []edit{
			{"coord/backoff.go", `case len(limited) > 0 && c.isLarge():`, `case false:`},
		}, "coord:TestByteRateKeepsTurns"},
	}...)
}
