package planted

// Bugs that show only with many holders, many items or a long round trip.
func init() {
	const lock, core = "internal/recipe/lock", "internal/cluster/replica/core"
	bugs = append(bugs, []bug{
		{"holders-history-grows", "releases add records that nobody tidies", []edit{
			{lock + "/records.go", `l.tidy(record.Path)`, ``},
		}, lock + ":TestManyHolders"},
		{"holders-all-read", "a holder of a semaphore that has no record reads all others", []edit{
			{lock + "/own.go", ` || h.Slots > 0`, ``},
		}, lock + ":TestManyHolders"},
		{"history-gap-ignored", "the latest records are taken to have the latest numbers", []edit{
			{lock + "/records.go", `case len(res.Nodes) == keepRecords:`, `case len(res.Nodes) >= 0:`},
		}, lock + ":TestLongHistory"},
		{"forward-slow-link-late", "the leader refuses every request from a slow link as late", []edit{
			{core + "/forward.go", ` + f.q.c.reads.roundTrip()`, ``},
		}, core + ":TestScenarios"},
		{"forward-outage-as-slow-link", "after an outage, an abandoned write may arrive seconds late", []edit{
			{core + "/reads.go", `min(q.took[0], `, `min(`},
		}, core + ":TestScenarios"},
		{"retry-all-overwrites", "a transaction retries an item that has changed since it was read", []edit{
			{"internal/cli/recipecmd/queuefailed.go", `IfMatch: x.Stat.ETag, `, ``},
		}, "internal/cli:TestRetryAllBesideOthers"},
	}...)
}
