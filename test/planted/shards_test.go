package planted

func init() {
	const faults = "coord/shard:TestRandomFaults"
	bugs = append(bugs, []bug{
		{"shard-passes-before-stop", "a shard gets its next owner while the old one is stopping", []edit{
			{"coord/shard/job.go", `background.After(ctx, w.stopTimeout)`, `background.After(ctx, 0)`},
		}, faults},
		{"shard-kept-by-hung-work", "hung work keeps its shard far beyond its time to stop", []edit{
			{"coord/shard/job.go", `background.After(ctx, w.stopTimeout)`, `background.After(ctx, 10*w.stopTimeout)`},
		}, faults},
		{"shard-not-restarted", "a shard whose work has failed stays without an owner", []edit{
			{"coord/shard/worker.go", "if w.plan != nil {\n\t\tw.reconcile(ctx, r.shard)", "if w.plan != nil && r.pause == 0 {\n\t\tw.reconcile(ctx, r.shard)"},
			{"coord/shard/worker.go", `case end == nil && planned:`, `case end == nil && planned && w.pauses[shard] == 0:`},
		}, faults},
		{"shard-larger-share-by-id", "a join moves more shards than it must", []edit{
			{"internal/recipe/shard/plan.go", `(has[id] > share) != hasMore`, `!hasMore`},
		}, faults},
		{"shard-owner-without-node", "routers keep the owner of a term that is over", []edit{
			{"internal/recipe/shard/state.go", ` || !slices.Contains(e.candidates, e.last.Node())`, ``},
		}, "coord/shard:TestChangeOfCount"},
		{"shard-no-cold-start", "the first worker of a cold start takes all shards", []edit{
			{"coord/shard/worker.go", `wait = coldStartTime`, `wait = settleTime`},
		}, "coord/shard:TestColdStartOfSlowWorkers"},
		{"shard-stops-for-dead-worker", "shards stop for a worker that has died", []edit{
			{"coord/shard/worker.go", ` && (!owned || w.state.HasSuccessor(shard))`, ``},
		}, "coord/shard:TestShardsDontStopForADeadWorker"},
	}...)
}
