package planted

func init() { bugs = append(bugs, waitingBugs...) }

// waitingBugs leave a place in line behind, or take away what a request was granted.
var waitingBugs = []bug{
	{"request-session-no-withdrawal", "the place of a request outlives its member", []edit{
		{"fsm/session.go", `s.request.exists() && why != ClosedByOwner`, `false`},
	}, "fsm"},
	{"request-session-not-opened", "a waiting request has no request session", []edit{
		{"api/handler/requestsession.go", `if !c.claim.wrote || !c.mayOpen() {`, `if c.claim.wrote || !c.mayOpen() {`},
	}, "test/whole"},
	{"request-session-not-kept", "a request loses its place at a healthy member", []edit{
		{"api/handler/requestsession.go", `b.KeepAliveLater(s.id, done, nil)`, `done(nil)`},
	}, "test/whole"},
	{"request-session-not-closed", "a place in a barrier that was granted after a wait is taken away 10 s later", []edit{
		{"api/recipesession.go", `err = x.Deliver()`, ``},
	}, "api:TestCostOfHandover"},
	{"request-session-close-unchecked", "a lock is granted although its request session may still expire", []edit{
		{"api/handler/requestsession.go", `k.lose(closed.Err)`, `_ = closed`},
	}, "api:TestUnconfirmedRequestSession"},
	{"unsent-item-counts", "an item that nobody was sent costs an attempt", []edit{
		{"fsm/claim.go", `m.uncountReceipt(n.path)`, `_ = n`},
	}, "api"},
	{"denied-waiter-stays", "a waiter that has lost its rights blocks its line", []edit{
		{"fsm/claim.go", `return own && !c.zooKeeper`, `return own && c.zooKeeper`},
	}, "coord"},
	{"last-attempt-blocks-slots", "a second last attempt keeps a worker from the items behind it", []edit{
		{"fsm/queue.go", `const maxPassedOver = 1000`, `const maxPassedOver = 0`},
	}, "coord/queue"},
	{"fence-first-holder-only", "the second holder of a semaphore doesn't pass a fence", []edit{
		{"fsm/lock.go", `return s.isHolder(s.all.At(at))`, `return at == 0`},
	}, "internal/recipe/lock"},
	{"close-shows-expired", "the history shows a closed session as expired", []edit{
		{"fsm/session.go", `m.recordReleases(id, released)`, `_ = released`},
	}, "internal/recipe/lock"},
}
