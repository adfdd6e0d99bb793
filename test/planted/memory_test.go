package planted

// Bugs in the start without the log in memory, and in the event history between checkpoints.
func init() {
	bugs = append(bugs, []bug{
		{"memory-replay-spins", "a start that can't read its log panics or never ends", []edit{
			{"internal/cluster/replica/core/core.go", `if err != nil && c.Replaying() {`, `if err != nil && !errors.Is(err, ErrNoFiles) && c.Replaying() {`},
			{"internal/cluster/replica/replica.go", `if r.core.Replaying() {`, `if false {`},
		}, "internal/cluster/member:TestReplay"},
		{"memory-uncommitted-summaries", "a start treats its uncommitted entries as committed", []edit{
			{"internal/cluster/storage/recover.go", `log.entries[:r.HardState.GetCommit()-r.Base.Index]`, `log.entries`},
		}, "internal/cluster/member:TestReplay"},
		{"memory-replay-loses-events", "the replay of a long log drops the event history", []edit{
			{"internal/cluster/replica/replica.go", `opt.Config.OnReplayed = r.storeHistory`, ``},
		}, "internal/cluster/member:TestReplay"},
		{"memory-history-waits", "only a checkpoint stores events", []edit{
			{"internal/cluster/replica/replica.go", `r.startArchiver()`, ``},
		}, "internal/cluster/member:TestReplay"},
		{"memory-replaced-events", "events of a replaced state are stored beside those of the snapshot", []edit{
			{"internal/cluster/member/disk.go", `d.installing.Store(true)`, ``},
		}, "internal/cluster/member"},
		{"memory-same-interval", "all voters begin their checkpoints at the same index", []edit{
			{"internal/cluster/replica/core/checkpoints.go", `s.place++`, ``},
		}, "internal/cluster/replica/core"},
		{"memory-newcomer-waits", "a new member waits for a checkpoint at the idle pace", []edit{
			{"internal/cluster/replica/core/checkpoints.go", `q.current.Awaited.Store(p.awaited)`, ``},
			{"internal/cluster/replica/core/checkpoints.go", `q.current.Awaited.Store(true)`, ``},
		}, "internal/cluster/replica/core:NewMember"},
		{"memory-long-replay", "only the bytes of the log decide when a checkpoint is due", []edit{
			{"internal/cluster/replica/core/apply.go", `c.checkpoints.since.changes += len(done.Events)`, ``},
		}, "internal/cluster/replica/core:ManyChanges"},
	}...)
}
