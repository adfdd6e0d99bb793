package planted

// Bugs by which a client's own load harms it.
func init() {
	bugs = append(bugs, []bug{
		{"bulk-delays-early-loss", "a download comes between the start of a holder's watch and its event", []edit{
			{"api/ws/batch.go", `w != nil && w.ofHolder()`, `w != nil && false`},
		}, "coord:EarlyLoss"},
		{"bulk-hides-loss", "a holder's reads wait behind a download, while its session is confirmed", []edit{
			{"coord/conn.go", `ofRecipe: true`, `ofRecipe: false`},
		}, "coord"},
		{"bulk-read-goes-back", "a postponed read is older than the event that has overtaken it", []edit{
			{"api/ws/bulk.go", `c.refresh(next.answer)`, ``},
		}, "coord"},
		{"bulk-blocks-reader", "a member reads no pings while it writes to a slow link", []edit{
			{"api/ws/batch.go", `if c.mustHandOver(len(p)) {`, `if false {`},
		}, "coord"},
		{"bulk-overfills-window", "a session sends more writes than the cluster stores responses for", []edit{
			{"coord/holdback.go", `p.stored += sign * c.cost.answer`, ``},
		}, "coord"},
		{"replay-delays-pong", "a confirmation waits for all watches that are catching up", []edit{
			{"api/ws/replay.go", `if !w.replays {`, `if true {`},
		}, "api/ws"},
		{"replay-hides-loss", "a holder's watch waits for other replays, while confirmations don't", []edit{
			{"api/ws/watch.go", `w.replays = !w.ofHolder()`, `w.replays = true`},
		}, "api/ws"},
	}...)
}
