package planted

// Bugs in the driver, the front ends and the Go client, which the simulator doesn't run, and in rare meetings of a slow disk with
// other events. Each names the test that shows it, mostly a scenario of test/whole.
func init() {
	const whole = "test/whole:TestWhole/"
	bugs = append(bugs, []bug{
		{"whole-reader-writes", "the reader of a stream writes to the log, and reads nothing while the disk pauses", []edit{
			{"internal/cluster/replica/replica.go", "&& !more {\n\t\tr.drive(false)", "&& !more {\n\t\tr.drive(true)"},
			{"internal/cluster/replica/driver.go", `mayWait && r.core.OnlyVoter() &&`, `mayWait &&`},
		}, whole + "disk-pause/leader"},
		{"whole-one-loop", "the driver has no goroutine for ticks while it waits for the disk", []edit{
			{"internal/cluster/replica/driver.go", `for range 2 {`, `for range 1 {`},
		}, whole + "(disk-pause|no-majority)"},
		{"whole-driver-no-sync", "the driver doesn't pass on that a write must be durable", []edit{
			{"internal/cluster/replica/write.go", `w.Entries, w.Sync)`, `w.Entries, false)`},
		}, whole + "rare/power-all"},
		{"whole-refused-for-ever", "a write for which the log had no space is never repeated", []edit{
			{"internal/cluster/replica/replica.go", `r.refused.due = true`, `r.refused.due = false`},
		}, whole + "rare/refused-write"},
		{"whole-poll-not-returned", "a long poll stays in its client's share", []edit{
			{"api/watch.go", `defer give()`, `_ = give`},
		}, whole + "storm"},
		{"whole-watch-not-returned", "a watch over WebSocket stays in its client's share", []edit{
			{"api/ws/watch.go", `c.s.frontend.Watches.GiveWith(c.who().Client, len(w.filter.Path))`, ``},
		}, whole + "limit/watches"},
		{"whole-key-ignored", "a write over HTTP is done again although it has an idempotency key", []edit{
			{"api/headers.go", `if len(c.r.Header["Idempotency-Key"]) == 0 || !c.route.spec.Headers.HasKey() {`, `if s == "" || c.route.spec.Headers.HasKey() {`},
		}, whole + "rare/lost-responses"},
		{"whole-loss-unnoticed", "the context of a lock goes on when the lock is broken", []edit{
			{"coord/internal/hold/hold.go", `h.end(lock.ExplainAside(lost(h.ctx)))`, `lost(h.ctx)`},
		}, whole + "limit/watches"},
		{"whole-relies-too-long", "the Go client relies on its session for longer than its timeout", []edit{
			{"coord/deadline.go", `at.Add(l.ttl - l.ttl/driftShare)`, `at.Add(l.ttl + l.ttl/4)`},
		}, whole + "rare/holder-cut-off"},
		{"whole-worker-gives-up", "a worker returns when an outage keeps it from opening a session", []edit{
			{"coord/keeper.go", `errors.Is(err, context.DeadlineExceeded), false`, `false, false`},
		}, whole + "rare/long-outage"},

		{"deliver-in-barrier", "Raft runs during a barrier, when its log is behind", []edit{
			{"internal/cluster/replica/core/writes.go", "before it.\n\t\tw.route(m, false)", "before it.\n\t\tw.deliver(m)"},
		}, "internal/cluster/replica/core:Barrier"},
		{"evict-unwritten", "entries leave the memory before the disk has them", []edit{
			{"internal/cluster/replica/core/apply.go", `c.log.Evict(min(c.applied, c.writes.durable()),`, `c.log.Evict(c.applied,`},
		}, whole + "rare/unwritten-entries"},
		{"checkpoint-outdated", "a member writes a checkpoint of the state that a snapshot has replaced", []edit{
			{"internal/cluster/replica/core/checkpoints.go", `q.state, q.current = noCheckpoint, nil // one that hasn't begun is dropped`, ``},
		}, "internal/cluster/replica/core:Barrier"},
		{"last-write-ahead", "a member that stops writes a commit index beyond its log", []edit{
			{"internal/cluster/replica/driver.go", `if r.core.Writing() { // the commit index`, `if false { // the commit index`},
		}, whole + "rare/refused-write"},
		{"end-hold-any-node", "the end of a connection releases a newer node with the path that it has held", []edit{
			{"api/handler/claim.go", `(n.Stat != nil && n.Stat.Czxid == h.Created)`, `n.Stat != nil`},
		}, whole + "rare/node-taken-again"},
	}...)
}
