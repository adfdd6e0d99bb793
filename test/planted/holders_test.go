package planted

func init() { bugs = append(bugs, holderBugs...) }

// holderBugs are bugs in how a holder learns of its loss, in workers, and in large or unusual requests.
var holderBugs = []bug{
	{"refused-watch-only-retried", "a holder whose watch is refused never learns of its loss", []edit{
		{"coord/poll.go", `if e.open == nil && patient {`, `if patient {`},
	}, "coord/internal/hold"},
	{"overdue-job-frees-slot", "a worker runs more jobs than it may while one is overdue", []edit{
		{"coord/queue/keep.go", `returned := slot.Overdue()`, `returned := func() {}`},
	}, "coord/queue"},
	{"poll-skips-rest", "a long poll continues after events that didn't fit into its response", []edit{
		{"api/watch.go", `w.pos = first[n-1].Zxid`, `w.pos = pos`},
	}, "api"},
	{"path-header-unchecked", "a header reaches a path that a proxy doesn't allow", []edit{
		{"api/router/path.go", ` || !mayArriveAs(sent, arrived)`, ``},
	}, "api"},
	{"two-last-attempts", "a job that crashes its worker makes the item beside it fail", []edit{
		{"internal/recipe/queue/consume.go", `, NoLastUntil: slots.last}`, `}`},
	}, "coord/queue"},
}
