package planted

// Bugs in how the core deals with slow disks and links.
func init() {
	const core = "internal/cluster/replica/core"
	bugs = append(bugs, []bug{
		{"slow-term-unsynced", "a member uses a new term before it is on the disk", []edit{
			{core + "/writes.go", `p.barrier || hs.GetTerm() != w.term || hs.GetVote() != w.vote`, `p.barrier || false`},
		}, core},
		{"slow-checkpoint-ahead", "a checkpoint is written before the log has reached it", []edit{
			{core + "/checkpoints.go", ` || q.current.Index > q.c.writes.durable()`, ``},
		}, core},
		{"slow-reports-unwritten", "a member reports an entry that a crash would lose, and is then refused as an older copy", []edit{
			{core + "/digests.go", `min(d.c.applied, d.c.writes.durable())`, `d.c.applied`},
		}, core},
		{"slow-entries-after-snapshot", "entries that waited for a slow disk are appended after the snapshot that replaces them", []edit{
			{core + "/writes.go", `p.Entries, p.bytes = nil, 0`, ``},
		}, core},
		{"slow-round-restarts", "the late answer to a ReadIndex round is ignored, so that a slow network makes all followers stale", []edit{
			{core + "/reads.go", `< q.round.first`, `< q.next`},
		}, core},
		{"slow-leader-waits", "a leader that can't commit waits for its entries before it hands over", []edit{
			{core + "/handover.go", `h.forceAt = c.cfg.ElectionTicks`, ``},
		}, core},
		{"slow-alike-hands-over", "a slow leader hands over although the others are as slow", []edit{
			{core + "/speed.go", `known && muchSlower(own, cost)`, `known && muchSlower(own, 0*cost)`},
			{core + "/speed.go", `!muchSlower(c.latency.wait, theirs)`, `!muchSlower(c.latency.wait, 0)`},
		}, core},
		{"slow-preference-circles", "two members that prefer each other exchange leadership every 10 seconds", []edit{
			{core + "/handover.go", `h.preferAt = c.now.Mono + h.backoff`, ``},
		}, core},
		{"slow-sessions-expire", "sessions expire while their keep-alives wait behind a stalled write", []edit{
			{core + "/keepalives.go", ` || l.c.writes.age() > millis(l.c.electionTimeout())`, ``},
		}, core},
	}...)
}
