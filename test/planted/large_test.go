package planted

// Bugs that only a large tree shows.
func init() {
	const room, memoryTest = "internal/cli/admincmd/memoryshortage.go", "internal/cli:TestDataIsComparedWithMemory"
	bugs = append(bugs, []bug{
		{"large-list-refused", "a list of children above max-answer-memory is refused", []edit{
			{"internal/zk/read.go", `int64(r.size-r.spliced) > limit`, `int64(r.size) > limit`},
		}, "internal/zk:TestListLargerThanTheShare"},
		{"large-deleted-name-counts", "a list's frame is too long after a deletion", []edit{
			{"fsm/tree.go", `d.nameBytes -= int64(len(op.Base(path)))`, ``},
		}, "fsm:TestNodesOfAPackedTree"},
		{"large-packed-length", "the export has no length for the data of a packed node", []edit{
			{"fsm/move.go", `leaf.setLengths(len(path), data)`, ``},
		}, "fsm:TestNodesOfAPackedTree"},
		{"large-slice-ignored", "the check of a move ignores the limit of the unit's slice", []edit{
			{room, `unit = values["Slice"]`, `unit = ""`},
		}, memoryTest},
		{"large-own-limit-refuses", "a limit of the command alone fails the check", []edit{
			{room, `s, guess.guessed = guess, true`, `s = guess`},
		}, memoryTest},
		{"large-follower-floods-log", "a follower reports a full standby again and again", []edit{
			{"internal/zk/zkmove/follow.go", `case trouble != "" && f.passed:`, `case trouble != "":`},
		}, "internal/zk/zkmove:TestFollowerReportsLastingTroubleOnce"},
		{"large-replay-is-current", "a member counts as current halfway through its log", []edit{
			{"internal/cluster/replica/stale.go", `why = r.overdue(p)`, ``},
		}, "internal/cluster/replica:TestStalledMemberIsStale"},
	}...)
}
