package planted

func init() { bugs = append(bugs, backupBugs...) }

// backupBugs are bugs in backup and restore.
var backupBugs = []bug{
	{"backup-unchecked", "a backup replaces the old file although its checksums don't match", []edit{
		{"internal/backup/file.go", `if err == nil {`, `if true {`},
	}, "internal/backup"},
	{"backup-floor", "a restored cluster reuses the zxids of an earlier restore", []edit{
		{"internal/backup/restore.go", `max(seconds, `, `max(0*seconds, `},
	}, "internal/backup"},
	{"backup-committed-only", "the backup of a survivor lacks the entries above its commit index", []edit{
		{"internal/backup/survivor.go", `<= s.Last.Index {`, `<= s.Last.Index || e.GetIndex() > found.HardState.GetCommit() {`},
	}, "internal/backup"},
	{"backup-stale", "a member without a majority replaces good backups with its old state", []edit{
		{"internal/backup/schedule.go", `op.Linearizable`, `op.Eventual`},
	}, "internal/backup"},
	{"backup-prunes-others", "a new cluster deletes the backups of its predecessor", []edit{
		{"internal/backup/schedule.go", `e.Name() == own &&`, `!at.IsZero() && strings.HasSuffix(name, ".backup") &&`},
	}, "internal/backup"},
	{"backup-half-restored", "a member starts on the directory of an interrupted restore", []edit{
		{"internal/storage/dir.go", `i.Name == AdminSocket`, `i.Name == AdminSocket || i.Name == restoringName`},
	}, "internal/backup"},
}
