package planted

// Bugs in what passes the rate of an account.
func init() {
	bugs = append(bugs, []bug{
		{"rate-passes-large", "a large write passes the rate with a release", []edit{
			{"internal/front/access/finish.go", ` || len(op.AppendOp(nil, o)) > MaxFinishBytes+f.moved`, ``},
		}, "test/whole:TestRateStillLimits"},
		{"rate-ack-waits", "an acknowledgement waits behind the refused request for the next item", []edit{
			{"coord/rate.go", `o.Verb() == op.VerbReceive || `, ``},
		}, "test/whole:TestTeamFinishes"},
		{"rate-new-writes-first", "new writes take the rate from refused ones", []edit{
			{"coord/pipeline.go", `c.resting = c.read == nil && p.rests.free.overRate != nil`, ``},
		}, "test/whole:TestRateIsFair"},
	}...)
}
