package planted

// Bugs that show only in a rare order of events.
func init() {
	bugs = append(bugs, []bug{
		{"slot-always-reused", "a slot is reused while the core still has its call", []edit{
			{"internal/cluster/replica/slot.go", `k == nil || !k.Reusable()`, `k == nil`},
		}, "internal/cluster/replica"},
		{"write-reused-early", "a WebSocket write is reused while its reader is still submitting it", []edit{
			{"api/ws/write.go", `r.submit != nil && r.abandon != nil`, `r.submit != nil`},
		}, "api/ws"},
		{"proof-dated-late", "a proof counts from when it is applied, so a member that is always far behind seems current", []edit{
			{"internal/cluster/replica/core/reads.go", `q.provedAt = first.start`, `q.provedAt = q.c.now.Mono`},
		}, "internal/cluster/replica/core"},
		{"stale-drops-keep-alive", "a stale member doesn't pass a refused keep-alive on to the leader", []edit{
			{"internal/cluster/replica/core/keepalives.go", `k = &KeepAlive{Session: k.Session, Age: k.Age}`, `return`},
		}, "internal/cluster/replica/core"},
		{"founder-other-list", "a restored member counts an empty member whose list lacks it", []edit{
			{"internal/cluster/peer/founders.go", `indexOf(answer.Members, mine.Name) < 0`, `len(answer.Members) == 0`},
		}, "internal/cluster/peer"},
		{"follower-reads-overdue", "a follower reads a TTL node that is overdue after downtime", []edit{
			{"internal/cluster/replica/core/frames.go", ` || c.reaper.holds(m)`, ``},
		}, "internal/cluster/replica/core"},
	}...)
}
