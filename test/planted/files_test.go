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
			{core + "/checkpoints.go", "q.urgency = requested\n\t\t\tq.beginIfDue()", `q.urgency = requested`},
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
		{"files-failed-member-stays", "a member of a cluster stays up with a failed disk", []edit{
			{member + "/files.go", `lasts && m.shouldExit(ctx, loss)`, `lasts && m.shouldExit(ctx, loss) && false`},
		}, "test/files:MemberExitsAfterRelapse"},
		{"files-read-only-member-exits", "a member exits although its next start is refused", []edit{
			{member + "/files.go", `errors.Is(failure, syscall.EROFS)`, `errors.Is(failure, syscall.ENOSPC)`},
		}, "test/files:UnwritableMemberStays"},
		{"files-exit-without-manifest", "a member exits after a failed write, although its manifest is lost", []edit{
			{storage + "/repair.go", `cmp.Or(loss.Err, s.findOpenLoss())`, `cmp.Or(loss.Err)`},
		}, "test/files:SuspendedMember"},
		{"files-recreated-acknowledges", "a member acknowledges writes in a directory that it has created again", []edit{
			{core + "/writes.go", `if c.suspended {`, `if false {`},
		}, "test/files:MoveToAnotherVolume"},
		{"files-slow-stop-gives-up", "a stop gives up on a disk that is only slow", []edit{
			{"internal/server/stop.go", `seen, idle = now, -1`, `seen = now`},
		}, "internal/server:StopWatch"},
		{"files-deletion-frees-nothing", "no checkpoint follows a large deletion", []edit{
			{core + "/checkpoints.go", `q.reclaimable.peak = max(q.reclaimable.peak, c.machine.Size())`, ``},
		}, "test/files:RoomAfterDeletion"},
	}...)
}
