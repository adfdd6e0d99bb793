package planted

func init() {
	const (
		storage = "internal/cluster/storage"
		member  = "internal/cluster/member"
		core    = "internal/cluster/replica/core"
	)
	bugs = append(bugs, []bug{
		{"files-copy-forgets-unsynced", "the copy of a log file after a failed sync lacks the records that weren't synced", []edit{
			{storage + "/repair.go", `f.WriteAt(w.buf[:w.sent], w.synced)`, `f.WriteAt(nil, w.synced)`},
		}, storage + ":RepairAfter"},
		{"files-deletes-named-checkpoint", "after a failed commit, a checkpoint is deleted that the manifest may name", []edit{
			{storage + "/snapshot.go", `s.writable() == nil && `, ``},
		}, storage + ":Uncertain"},
		{"files-snapshot-repeats", "a leader sends a damaged snapshot again", []edit{
			{member + "/streams.go", `s.file.Verify()`, ``},
		}, "test/files:DamagedSnapshot"},
		{"files-repair-needs-quorum", "a demanded checkpoint waits for an index that only a quorum reaches", []edit{
			{core + "/checkpoints.go", `q.deadline == 1`, `false`},
		}, "test/files:DamagedSnapshot"},
		{"files-no-background-reading", "a member never reads its files until it needs them", []edit{
			{member + "/files.go", `verifying.Go(func() { m.verifyFiles(running) })`, ``},
		}, "test/files:DamagedHistory"},
		{"files-stop-hides-loss", "a member that stops without its directory reports success", []edit{
			{member + "/files.go", `return &LossError{loss.Err}`, `return nil`},
		}, "test/files:StopAfterMove"},
		{"files-read-only-is-lost", "the files of a read-only directory count as lost", []edit{
			{storage + "/faults.go", `isWriteProtected(err) && probeWriting`, `false && probeWriting`},
		}, "test/files:IdleReadOnly"},
		{"files-refusal-is-slow", "the time for which a write was refused counts as that of a sync", []edit{
			{core + "/writes.go", `c.writes.running.refused = true`, ``},
		}, "test/files:UnwritableMember"},
		{"files-slow-stop-gives-up", "a stop gives up on a disk that is only slow", []edit{
			{"internal/server/stop.go", `seen, idle = now, -1`, `seen = now`},
		}, "internal/server:StopWatch"},
		{"files-deletion-frees-nothing", "no checkpoint follows a large deletion", []edit{
			{core + "/checkpoints.go", `q.burden.peak = max(q.burden.peak, c.machine.Size())`, ``},
		}, "test/files:RoomAfterDeletion"},
	}...)
}
