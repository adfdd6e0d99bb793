package planted

// Bugs in the checks that precede a move from ZooKeeper, or back.
func init() {
	const zkmove = "internal/zk/zkmove"
	bugs = append(bugs, []bug{
		{"move-empty-directory-votes", "an empty directory counts for the majority", []edit{
			{zkmove + "/newest.go", `len(whole) < best.Needed`, `len(whole)+len(partial) < best.Needed`},
		}, zkmove},
		{"move-old-standby-unfences", "a backup from before the opening removes the fence", []edit{
			{zkmove + "/export.go", `case !o.Current:`, `case false:`},
		}, zkmove},
		{"move-loopback-fits", "a member on loopback is taken to serve the clients of all addresses", []edit{
			{zkmove + "/successor.go", `return !a[0].IsLoopback()`, `return true`},
		}, zkmove},
		{"standby-purge-unnoticed", "a standby catches up for ever with a log that is purged", []edit{
			{zkmove + "/follow.go", `f.matched && !gap`, `f.matched`},
		}, zkmove},
	}...)
}
