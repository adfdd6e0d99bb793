package planted

// Bugs of a member that has no room for responses or connections.
func init() {
	bugs = append(bugs, []bug{
		{"burst-txn-without-room", "a transaction is executed before its response has room", []edit{
			{"api/txn.go", `c.reserve(expected)`, `c.reserve(0*expected)`},
		}, "api"},
		{"burst-frozen-keeps-room", "unread responses stop the other requests of their client", []edit{
			{"internal/frontend/reservation.go", `overdueAfter = time.Second`, `overdueAfter = time.Hour`},
		}, "api"},
		{"burst-overdue-unbounded", "slow readers get rooms without end", []edit{
			{"internal/frontend/reservation.go", `p.overdue+int64(r.expected) > answers.Total || `, ``},
		}, "internal/frontend"},
		{"burst-closes-stream", "a full member closes connections that are in use", []edit{
			{"api/headersize.go", `c.SetIdle(state == http.StateIdle)`, `c.SetIdle(true)`},
		}, "api"},
		{"burst-closes-newest", "a full member closes the connections that were used last", []edit{
			{"internal/frontend/idle.go", `cmp.Compare(a.since, b.since)`, `cmp.Compare(b.since, a.since)`},
		}, "internal/frontend"},
	}...)
}
