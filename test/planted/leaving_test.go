package planted

func init() { bugs = append(bugs, leavingBugs...) }

// leavingBugs are bugs in how clients leave a member that is full or stale.
var leavingBugs = []bug{
	{"move-ignores-open-writes", "a move for a watch makes the outcome of a write unknown", []edit{
		{"coord/relocation.go", `if e.p.idle() && len(e.lease.pings) == 0 {`, `if true {`},
	}, "coord:TestMoveKeepsWrites"},
	{"move-without-trial", "a client leaves its running watches for a member that is full too", []edit{
		{"coord/relocation.go", `f.Err.Code != op.Denied`, `false`},
	}, "coord:TestClientStaysWithoutBetterMember"},
	{"sessions-share-dials", "the outage of a watch uses up the dials of a session", []edit{
		{"coord/dials.go", `d.budget = &e.redials`, ``},
	}, "coord:TestSessionHasItsOwnDials"},
	{"silent-address-stays-first", "each second connection waits for a silent address", []edit{
		{"coord/dials.go", `range d.pending[:i]`, `range d.pending[:0]`},
	}, "coord:TestOvertakenAddressComesLast"},
	{"redials-delay-learned-member", "redials of a dead balancer keep a client from a member", []edit{
		{"coord/dials.go", `if d.isLearned(c.to) && fromMember(c.err) {`, `if false {`},
	}, "coord:TestLearnedMemberIsTriedAgain"},
	{"stuck-handshake-delays-round", "a stuck handshake keeps a client from its other endpoints", []edit{
		{"coord/dials.go", `c, d.redial != nil)`, `c, true)`},
	}, "coord:TestStuckHandshakeInList"},
	{"stuck-handshake-after-outage", "a second fault soon after an outage costs a session", []edit{
		{"coord/dials.go", ` || (d.budget.spent() && !d.redialed.Load())`, ``},
	}, "coord:TestStuckHandshakeAfterOutage"},
	{"starved-process-redials", "a process with a low CPU limit loses its locks to its own redials", []edit{
		{"coord/dials.go", `return time.Since(due) > maxLateness`, `return false`},
	}, "coord:TestStarvedProcessDoesntRedial"},
	{"outage-counts-as-comparison", "a client that starts in an outage uses two clusters", []edit{
		{"coord/clusters.go", `len(ids) > 0 || o.reached`, `true`},
	}, "coord:TestListThatIsDownAtTheStart"},
	{"zk-stalls-add-up", "a short stall disconnects ZooKeeper's clients if there was one before", []edit{
		{"internal/zk/server.go", `s.staleAt = 0`, ``},
	}, "internal/zk:TestStaleMemberLetsClientsGo"},
	{"stale-keeps-connection", "a client behind a TCP balancer stays at a stale member", []edit{
		{"api/problem.go", `c.closeIfStale()`, ``},
	}, "api:TestStaleClosesConnection"},
	{"stale-closes-new-connection", "without a quorum, each retry costs a handshake", []edit{
		{"api/staleconn.go", `>= age`, `>= 0*age`},
	}, "api:TestStaleClosesConnection"},
}
