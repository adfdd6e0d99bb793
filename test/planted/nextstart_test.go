package planted

// Bugs in the checks of the next start, and in the repair of lost files.
func init() {
	bugs = append(bugs, []bug{
		{"repair-misses-checkpoint", "a member doesn't notice that its checkpoint is gone", []edit{
			{"internal/cluster/storage/repair.go", `loss.NeedsCheckpoint = true`, ``},
		}, "internal/cluster/member"},
		{"repair-trusts-short-file", "a log file that was emptied counts as present", []edit{
			{"internal/cluster/storage/repair.go", `info.Size < size:`, `info.Size < 0:`},
		}, "internal/cluster/storage:TestRepairSeesShortFile"},
		{"repair-fills-other-directory", "a member writes its files into a directory that has replaced its own", []edit{
			{"internal/cluster/storage/repair.go", `taken || !w.f.Deleted() || `, `(taken && false) || `},
		}, "internal/cluster/member"},
		{"repair-keeps-old-manifest", "the new manifest isn't used after it was written", []edit{
			{"internal/cluster/storage/bolt.go", `m.boltHandle = fresh.boltHandle`, ``},
		}, "internal/cluster/member"},
		{"expiry-ignores-lifetime", "a new certificate for a day is critical", []edit{
			{"internal/health/condition/rules.go", `if lifetime <= 0 {`, `if true {`},
		}, "internal/health/condition"},
	}...)
}
