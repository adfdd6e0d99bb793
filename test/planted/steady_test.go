package planted

// Bugs by which steady use fills a cluster, or a cleanup takes too much.
func init() {
	bugs = append(bugs, []bug{
		{"steady-no-share", "past holders have no bound", []edit{
			{"internal/cluster/replica/core/reaper.go", `Surplus(r.c.memory.limit,`, `Surplus(0,`},
		}, "test/whole:TestSteadyUse"},
		{"steady-oldest-first", "a flood of orders pushes out a nightly lock", []edit{
			{"fsm/surplus.go", `cmp.Compare(a.worth, b.worth)`, `cmp.Compare(0, 0)`},
		}, "fsm:TestFloodOfNames"},
		{"steady-holder-loses-record", "the record of a holder expires", []edit{
			{"fsm/leftovers.go", `return strings.HasPrefix(path, dir+"/")`, `return strings.HasPrefix(dir, path)`},
		}, "fsm:TestHolderKeepsRecord"},
		{"steady-parent-takes-data", "the parent of a lock is deleted with a client's value", []edit{
			{"fsm/change.go", `m.overwrite(x.Path, m.makePersistent(x.Path, n),`, `m.overwrite(x.Path, n,`},
		}, "fsm:TestImplicitDirectories"},
		{"steady-slow-reaper", "many clients outrun the reaper", []edit{
			{"internal/cluster/replica/core/reaper.go", `min(reapBatch+r.created, reapMost)`, `reapBatch`},
		}, "internal/cluster/replica/core:TestReaperKeepsUp"},
	}...)
}
