package planted

// Bugs by which leftovers fill a quota or go without need, or a full quota doesn't show.
func init() {
	bugs = append(bugs, []bug{
		{"quota-waits-for-tick", "a burst of locks fills a quota", []edit{
			{"internal/cluster/replica/core/reaper.go", `|| r.awaited ||`, `|| !r.c.ticked ||`},
		}, "internal/cluster/replica/core:TestBurstOfLocksPassesQuota"},
		{"quota-erases-in-vain", "past holders go although other data fills the quota", []edit{
			{"fsm/crowded.go", `limit == 0 || room <= 0`, `limit == 0`},
		}, "fsm:TestQuotaKeepsPastHoldersIfThatIsNoHelp"},
		{"quota-bytes-never-full", "a quota that is a few bytes short doesn't show as full", []edit{
			{"internal/protocol/room/quota.go", `bytesFull(nodes, bytes, q.HardBytes)`, `above(bytes+1, q.HardBytes)`},
		}, "internal/protocol/room:TestQuotaState"},
	}...)
}
