package planted

func init() { bugs = append(bugs, holderBugs...) }

// holderBugs are bugs in how a holder learns of its loss, and in workers.
var holderBugs = []bug{
	{"refused-watch-only-retried", "a holder whose watch is refused never learns of its loss", []edit{
		{"coord/enginecalls.go", `s.polls = e.open != nil`, `s.polls = false`},
	}, "coord/internal/hold"},
	{"overdue-job-frees-slot", "a worker runs more jobs than it may while one is overdue", []edit{
		{"coord/queue/keep.go", `returned := slot.Overdue()`, `returned := func() {}`},
	}, "coord/queue"},
	{"two-last-attempts", "a job that crashes its worker makes the item beside it fail", []edit{
		{"internal/recipe/queue/slots.go", `return s != nil && s.all.hasLast()`, `return false`},
	}, "coord/queue"},
}
