package planted

// Bugs in the standby cluster.
func init() {
	const zkmove, follow = "internal/zk/zkmove", "internal/zk/zkmove/follow.go"
	bugs = append(bugs, []bug{
		{"standby-old-attempt", "a report of a failed attempt counts for the next one", []edit{
			{"fsm/standby.go", `x.Final == o.attempt`, `x.Final != 0`},
		}, zkmove},
		{"standby-undelivered", "a server is final although the cluster lacks its last records", []edit{
			{"fsm/standby.go", ` && x.Zxid <= o.zxid`, ``},
		}, zkmove + ":NeedsAMajority"},
		{"standby-copy-counts", "a copy of a server's directory counts as the server", []edit{
			{"fsm/standby.go", `old.proven && old.source == x.Source`, `old.proven`},
		}, zkmove},
		{"standby-gap", "a change is applied although an earlier one is missing", []edit{
			{"fsm/replay.go", `order > 0 || `, ``},
			{follow, ` || all[0].Zxid != f.standby.Zxid+1`, ``},
		}, zkmove},
		{"standby-starts-before-fence", "a server that starts while it is being fenced counts as stopped", []edit{
			{follow, "s.Attempt, true\n\t\tr.Running, err = f.Running()", `s.Attempt, true`},
		}, zkmove},
		{"standby-fence-lifted", "a follower removes the fence of the current attempt", []edit{
			{"internal/zk/zkmove/fence.go", `attempt == s.Attempt || `, ``},
		}, zkmove},
		{"standby-damage", "damage in the log of a stopped server is taken for its end", []edit{
			{follow, `f.tail.read(stopped)`, `f.tail.read(false)`},
		}, zkmove},
		{"standby-backlog", "a standby is ready although its followers can't keep up", []edit{
			{follow, ` || now.Sub(f.whole) > maxLag`, ``},
		}, zkmove},
		{"standby-observer-votes", "observers count as voters", []edit{
			{"internal/zk/zkmove/standby.go", `":observer|"`, `":nobody|"`},
		}, zkmove},
		{"standby-sessions-run-out", "the time of sessions passes during the standby", []edit{
			{"internal/cluster/replica/core/keepalives.go", ` || l.c.machine.IsStandby()`, ``},
		}, "internal/cluster/member"},
	}...)
}
