package planted

func init() { bugs = append(bugs, moveBugs...) }

// moveBugs are bugs in the import from ZooKeeper, and in the export.
var moveBugs = []bug{
	{"import-gap", "an import goes on after missing records", []edit{
		{"internal/zk/zkmove/log.go", `zxid != j.zxid+1 &&`, `zxid <= j.zxid &&`},
	}, "internal/zk/zkmove"},
	{"import-long-record", "a damaged length makes the rest of a log look like a partial record", []edit{
		{"internal/zk/zkmove/log.go", `beginsWithBody(b, uint32(sum)) ||`, ``},
	}, "internal/zk/zkmove"},
	{"import-failed-multi", "an import applies the first operations of a failed multi", []edit{
		{"internal/zk/zkmove/log.go", `n > 0 && !failed &&`, `n > 0 &&`},
	}, "internal/zk/zkmove"},
	{"import-sessions-end", "the restore of an import ends its sessions", []edit{
		{"internal/cluster/backup/restore.go", `m.RebaseWithSessions(floor)`, `m.Rebase(floor)`},
	}, "internal/cluster/backup"},
	{"export-old-zxid", "ZooKeeper starts from an export below the zxids that clients have seen", []edit{
		{"internal/zk/zkmove/export.go", `state + 1<<32`, `state >> 32 << 32`},
	}, "internal/zk/zkmove"},
	{"move-minority", "a move trusts the files of a minority", []edit{
		{"internal/zk/zkmove/newest.go", `len(whole) < best.Needed &&`, `len(whole) < best.Needed-1 &&`},
	}, "internal/zk/zkmove"},
	{"import-fuzzy-contradiction", "an import takes a node that was deleted during the snapshot for a contradiction", []edit{
		{"internal/zk/zkmove/tree.go", `delete(t.unfit.missing, string(path))`, ``},
	}, "internal/zk/zkmove"},
	{"export-over-newer", "an export replaces what ZooKeeper has written since the import", []edit{
		{"internal/zk/zkmove/target.go", `cmp.Or(e.m.ImportedAt(), e.m.Zxid())`, `cmp.Or(e.m.Zxid())`},
	}, "internal/zk/zkmove"},
}
