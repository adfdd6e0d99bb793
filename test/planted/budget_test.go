package planted

// Bugs in the budget of memory.
func init() {
	bugs = append(bugs, []bug{
		{"budget-high-gomemlimit", "a high GOMEMLIMIT beats a low container", []edit{
			{"internal/base/memory/memory.go", `chosen < l.Bytes {`, `chosen < math.MaxInt64 {`},
		}, "internal/base/memory"},
		{"budget-session-paths", "the copy of a path in its session doesn't count", []edit{
			{"fsm/size.go", `bytes += inNames(path) // in its session`, ``},
		}, "fsm:SizeIsRealMemory"},
		{"budget-measurement-stays-local", "a follower whose memory is used up doesn't stop the writes at the others", []edit{
			{"internal/cluster/replica/core/memory.go", `uint64(m.own)`, `uint64(m.c.cfg.MaxData)`},
		}, "internal/cluster/replica/core:MeasuredMemory"},
		{"budget-export-uncounted", "a slow export keeps its state for ever", []edit{
			{"api/export.go", `defer c.hold(frontend.WholeState)()`, `_ = frontend.LargeAnswer`},
		}, "api:SlowReadersOfOldStates"},
		{"budget-two-states", "a member keeps its state while it loads a snapshot that doesn't fit beside it", []edit{
			{"internal/cluster/replica/core/snapshots.go", `c.machine.DropData()`, ``},
		}, "internal/cluster/member:CatchUpWithOneState"},
		{"budget-brake-stays-closed", "a member with too much live data collects before each request", []edit{
			{"internal/base/memory/brake.go", `base := max(b.limit, b.kept.Load())`, `base := b.limit`},
		}, "internal/base/memory"},
		{"budget-brake-stays-loose", "after a deletion, requests wait only just below the container's limit", []edit{
			{"internal/base/memory/brake.go", `if has < b.kept.Load() {`, `if false {`},
		}, "internal/base/memory"},
		{"budget-watch-paths", "a ZooKeeper watch with a path of 255 bytes counts like one with a short path", []edit{
			{"internal/zk/watches.go", `const withoutPath = 136`, `const withoutPath = -1 << 20`},
		}, "internal/zk:WatchesCountAsTheirMemory"},
		{"budget-announced-size", "a ZooKeeper request counts with its announced size", []edit{
			{"internal/zk/largeframe.go", `Bytes: min(max(r.n, firstPiece), rest)`, `Bytes: rest`},
		}, "internal/zk:SlowUploads"},
		{"budget-slow-uploads-fill", "slow ZooKeeper requests take the whole share of their neighbours", []edit{
			{"internal/frontend/holder.go", `share /= 2`, ``},
		}, "internal/zk:SlowUploads"},
	}...)
}
