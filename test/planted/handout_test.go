package planted

func init() { bugs = append(bugs, handOutBugs...) }

// handOutBugs are bugs in the receipts that the state machine decides, and in their pipeline.
var handOutBugs = []bug{
	{"receive-miscounts", "a receipt reports one attempt too few", []edit{
		{"fsm/queue.go", `int64(n.version) + 2`, `int64(n.version) + 1`},
	}, "internal/recipe/queue"},
	{"receive-no-delay", "an item that was handed out to a lost consumer is received again at once", []edit{
		{"internal/recipe/queue/handout.go", `RetryDelay: l.firstDelay(), `, ``},
	}, "internal/recipe/queue"},
	{"receive-old-limits", "a busy consumer goes on with the queue's former limits", []edit{
		{"internal/recipe/queue/handout.go", `, Mzxid: l.mzxid}`, `}`},
	}, "internal/recipe/queue"},
	{"receive-without-data", "an item of more than 1 KiB arrives empty", []edit{
		{"internal/recipe/queue/handout.go", `len(item.Data) < int(item.Stat.DataLength)`, `false`},
	}, "internal/recipe/queue"},
	{"receive-always-reads", "each receipt of a backlog begins with a read", []edit{
		{"internal/recipe/queue/handout.go", `r.backlog.Store(d.left > 0)`, ``},
	}, "internal/recipe/queue"},
	{"extra-receipt-waits", "an idle worker has several places in the wait queue", []edit{
		{"internal/recipe/queue/consume.go", `Terms{NoLastUntil: context.Background()}`, `Terms{Wait: true, NoLastUntil: context.Background()}`},
	}, "coord/queue"},
	{"extra-receipt-takes-last", "pipelined receipts bring a worker several last attempts", []edit{
		{"internal/recipe/queue/consume.go", `Terms{NoLastUntil: context.Background()}`, `Terms{}`},
	}, "coord/queue"},
	{"receive-large-results", "the stored results of pipelined receipts leave no room for acknowledgements", []edit{
		{"fsm/queue.go", `> queuenode.MaxReceivedData`, `> 64<<10`},
	}, "test/check"},
}
