package planted

func init() {
	const peer, core = "internal/cluster/peer", "internal/cluster/replica/core"
	bugs = append(bugs, []bug{
		{"link-urgent-large", "heartbeats use large packets", []edit{
			{peer + "/link.go", `r == roleUrgent || `, ``},
		}, peer},
		{"link-mtu-untested", "the MTU is blamed for any stream that stands still", []edit{
			{peer + "/link.go", `case p.carries(ctx, largePackets, testBytes):`, `case p.out[Bulk].flows():`},
			{peer + "/link.go", `p.reopenIfStill(Bulk)`, ``}, // its new stream would stop the time of the test
		}, peer},
		{"link-write-timeout", "a stream breaks because its write takes long, although data arrives", []edit{
			{peer + "/outgoing.go", `w.stall = 0`, ``},
		}, peer},
		{"link-busy-no-ping", "a stream that is never idle sends no pings, and seems to have a backlog", []edit{
			{peer + "/outgoing.go", `o.drain(w, batch, ping.C)`, `o.drain(w, batch, nil)`},
		}, peer},
		{"catch-up-ends-with-snapshot", "the log is kept only while the snapshot is sent", []edit{
			{core + "/retention.go", `case id == c.cfg.Self || `, `case true || `},
		}, core},
		{"catch-up-fills-disk", "the log that was kept for a member stays on a full disk", []edit{
			{core + "/retention.go", `r.surplus && !r.roomy()`, `false`},
		}, core},
		{"catch-up-large-probes", "each repetition of a probe has all its entries", []edit{
			{core + "/frames.go", `m.Entries = nil`, ``},
		}, core},
		{"forward-latest-probe", "only the response to the latest probe repairs the chain of forwarded requests", []edit{
			{core + "/forward.go", `number < f.last`, `number < f.number`},
		}, core},
		{"forward-stale-response", "a response from before the repair breaks the chain of forwarded requests again", []edit{
			{core + "/forward.go", ` || number <= f.stale`, ``},
		}, core},
		{"log-shared-limit", "other messages displace audit records", []edit{
			{"internal/server/spool/spool.go", `w.bytes[w.from]+len(p)`, `w.bytes[Log]+w.bytes[Audit]+len(p)`},
		}, "internal/server/spool"},
		{"connect-oldest-first", "each turn goes to a client that is about to give up", []edit{
			{"internal/frontend/line.go", `case impatient:`, `case impatient && false:`},
		}, "internal/frontend"},
	}...)
}
