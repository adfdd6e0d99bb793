package planted

func init() { bugs = append(bugs, observeBugs...) }

// observeBugs are bugs in the Go client's report of losses, and in its traces.
var observeBugs = []bug{
	{"transfer-counts-as-loss", "a leader that resigns after a transfer logs a lost term", []edit{
		{"coord/internal/hold/hold.go", `why != context.Canceled && !errors.Is(why, lock.ErrHandover)`, `why != context.Canceled`},
	}, "coord/internal/hold"},
	{"write-outside-its-wait", "the writes of a lock are traced below the call that has opened the session", []edit{
		{"internal/recipe/lock/waitqueue.go", `q.conn = recipe.ForCall(ctx, l.conn)`, ``},
	}, "coord:TestTrace"},
}
