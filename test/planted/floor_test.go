package planted

// Bugs in the raise of an old state to the floor.
func init() {
	const upgrade = "internal/cluster/replica/core/upgrade.go"
	bugs = append(bugs, []bug{
		{"floor-reads", "a member answers reads from a state below the floor", []edit{
			{"internal/cluster/replica/core/reads.go", ` && !q.c.upgrade.belowFloor()`, ``},
		}, "internal/cluster/replica/core:Floor"},
		{"floor-writes", "a member forwards a write that is decided below the floor", []edit{
			{upgrade, `u.belowFloor() && u.proposed == 0`, `u.belowFloor() && u.c.isLeader() && u.proposed == 0`},
		}, "internal/cluster/replica/core:Floor"},
		{"floor-unasked", "a new member waits a day for a leader of the previous release", []edit{
			{upgrade, "\t\tu.askForFloor()\n", ``},
		}, "internal/cluster/replica/core:Floor"},
		{"floor-too-high", "the raise to the floor ends the way back to the previous release", []edit{
			{upgrade, `u.raise(c.cfg.MinLevel)`, `u.raise(c.cfg.MaxLevel)`},
		}, "internal/cluster/replica/core:FirstProposal"},
		{"floor-while-behind", "a leader whose state is only behind announces a raise", []edit{
			{upgrade, `u.belowFloor() && c.leading && !c.reaper.holdsWrites()`, `u.belowFloor()`},
		}, "internal/cluster/replica/core:Floor"},
	}...)
}
