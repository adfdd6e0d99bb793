package planted

func init() { bugs = append(bugs, hungBugs...) }

// hungBugs are bugs in how hung work is shown and ended.
var hungBugs = []bug{
	{"every-run-overdue", "a start fails behind a run that is in time", []edit{
		{"internal/recipe/once/once.go", `Overdue: s.Overdue`, `Overdue: true`},
	}, "coord/once"},
	{"period-without-chain", "a caller that asks all the time runs a job a third too often", []edit{
		{"internal/recipe/once/period.go", `max(shortestPeriod(every), longestPeriod(every)+min(left, 0))`, `shortestPeriod(every)`},
	}, "internal/recipe/once"},
	{"retry-begins-period", "a late retry makes the next night skip its run", []edit{
		{"internal/recipe/once/period.go", `return min(left, s.period.Stat.TTL)`, `return longestPeriod(every)`},
	}, "internal/recipe/once"},
	{"failure-counts-for-ever", "the alert for a failed job that never runs again never ends", []edit{
		{"internal/frontend/metrics/hung.go", ` && now.Sub(r.Ended.Std()) < failureCounts`, ``},
	}, "internal/frontend/metrics"},
	{"survey-skips-rest-of-queue", "a scrape that ends inside a queue hides its other items", []edit{
		{"internal/frontend/metrics/hung.go", `resumes && !walkQueue(begun, claim)`, `resumes && claim == "" && !walkQueue(begun, claim)`},
	}, "internal/frontend/metrics"},
	{"failed-item-loses-data", "an item that an operator fails loses its data", []edit{
		{"internal/recipe/queue/remove.go", `Path: q.aside(to), Data: r.item.Data}`, `Path: q.aside(to)}`},
	}, "internal/cli"},
	{"fail-ignores-token", "a command for an earlier delivery takes an item from its next worker", []edit{
		{"internal/recipe/queue/remove.go", `token != 0 && token != r.claim`, `token != 0 && r.claim == 0`},
	}, "internal/cli"},
	{"failed-item-keeps-claim", "the worker of an item that an operator has failed can still renew it", []edit{
		{"internal/recipe/queue/remove.go", `[]string{q.claim(id), q.item(id), q.count(id)}`, `[]string{q.item(id), q.count(id)}`},
	}, "internal/cli"},
}
