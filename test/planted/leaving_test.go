package planted

func init() { bugs = append(bugs, leavingBugs...) }

// leavingBugs are bugs in how clients leave a member that is full or stale.
var leavingBugs = []bug{
	{"move-ignores-open-writes", "a move for a watch makes the outcome of a write unknown", []edit{
		{"coord/room.go", `if e.p.idle() && len(e.lease.pings) == 0 {`, `if true {`},
	}, "coord:TestMoveKeepsWrites"},
	{"move-without-trial", "a client leaves its running watches for a member that is full too", []edit{
		{"coord/room.go", `f.Err.Code != op.Denied`, `false`},
	}, "coord:TestClientStaysWithoutBetterMember"},
	{"zk-stalls-add-up", "a short stall disconnects ZooKeeper's clients if there was one before", []edit{
		{"internal/front/zk/server.go", `s.staleAt = 0`, ``},
	}, "internal/front/zk:TestStaleMemberLetsClientsGo"},
	{"stale-keeps-connection", "a client behind a TCP balancer stays at a stale member", []edit{
		{"api/problem.go", `c.closeIfStale()`, ``},
	}, "api:TestStaleClosesConnection"},
	{"stale-closes-new-connection", "without a quorum, each retry costs a handshake", []edit{
		{"api/staleconn.go", `>= age`, `>= 0*age`},
	}, "api:TestStaleClosesConnection"},
}
