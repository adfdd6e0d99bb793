package planted

// Bugs in when a leader hands over, and in who waits for the disk.
func init() {
	const replica = "internal/cluster/replica"
	const core = replica + "/core"
	bugs = append(bugs, []bug{
		{"handover-reader-writes", "a reader does the write to the log although other voters could commit without it", []edit{
			{replica + "/driver.go", `mayWait && r.core.OnlyVoter() && `, ``},
		}, "coord/coordtest"},
		{"handover-backlog-counts", "a healthy leader takes its backlog for a fault", []edit{
			{core + "/commits.go", `wait{now, c.requests.uncommitted}`, `wait{now, 0}`},
		}, ""},
		{"handover-repeats", "a successor that is as slow as its predecessor hands over again", []edit{
			{core + "/speed.go", `s.stayTill = c.now.Mono + trialTime`, ``},
		}, ""},
		{"handover-stuck-stays", "a successor stays although it commits nothing", []edit{
			{core + "/speed.go", `, c.commits.stuck():`, `:`},
		}, ""},
		{"handover-no-drain", "an attempt ends before the backlog is committed", []edit{
			{core + "/handover.go", `h.active() && c.requests.uncommitted > 0`, `false && c.requests.uncommitted > 0`},
		}, ""},
		{"handover-pause-blames-disk", "a pause of the process counts as time of the disk", []edit{
			{core + "/writes.go", `minus(w.age(), w.pausedFor())`, `w.age()`},
		}, core},
	}...)
}
