package planted

// Bugs in undo, and in the secrets of the history.
func init() {
	bugs = append(bugs, []bug{
		{"undo-sequence-lost", "the record of a deleted directory lacks its sequence", []edit{
			{"fsm/replaced.go", `r.NextSequence = n.creates()`, ``},
		}, "internal/history/journal"},
		{"undo-sequence-lowered", "a restore lowers the sequence of a directory", []edit{
			{"fsm/create.go", `case x.Next > n.creates():`, `case x.Next > 0:`},
		}, "fsm"},
		{"undo-other-authors", "an undo brings back what others have deleted meanwhile", []edit{
			{"internal/history/versions/restore.go", `x.Zxid <= m.last && authorOf(x) == m.who`, `x.Zxid <= m.last && (m.who != author{} || authorOf(x) == m.who)`},
		}, "internal/history/journal"},
		{"undo-items-twice", "a second undo pushes the items again", []edit{
			{"internal/recipe/queue/ledger.go", `return sameDeletion && `, `return !sameDeletion && `},
		}, "internal/history/undo:TestItemsWithOneID"},
		{"undo-ledger-unguarded", "two undos at once both push an item", []edit{
			{"internal/recipe/queue/ledger.go", `Data: data, Parents: true}`, `Data: data, Parents: true, Replace: true}`},
		}, "internal/history/undo:TestTwoAtOnce"},
		{"undo-id-unchecked", "a delay goes to the item of a producer that was faster", []edit{
			{"internal/recipe/queue/restore.go", `&op.Check{Path: item, If: op.Cond{Absent: true}}, push`, `push`},
		}, "internal/history/undo:TestTwoAtOnce"},
		{"undo-window-loses-parent", "a parent is left out if its deleted nodes are in the next window", []edit{
			{"internal/history/versions/window.go", `need(c.beyond)`, ``},
		}, "internal/history/undo:TestBoundedMemory"},
		{"undo-evicts-itself", "the records of an undo push its deletion out of the journal", []edit{
			{"internal/history/journal/lane.go", `limit *= 2`, ``},
		}, "internal/history/undo:TestDeletionThatFillsJournal"},
		{"journal-ended-lane-forgotten", "the horizon of a lane ends with the lane", []edit{
			{"internal/history/journal/group.go", `l.parent.horizon = l.parent.horizon.Max(h)`, ``},
		}, "internal/history/journal:TestEndedLaneHidesOlderRecords"},
		{"journal-idle-by-leader", "a leader's wrong clock makes a recent deletion idle", []edit{
			{"internal/history/journal/queue.go", `cmp.Or(batch.Latest, q.now)`, `cmp.Or(batch.Wall, q.now)`},
		}, "internal/history/journal:TestDeletionOutlastsFlood"},
		{"undo-route-not-stretched", "the route of an undo doesn't let the journal grow", []edit{
			{"api/undo.go", `end := j.Stretch()`, `end := func() {}`},
		}, "api:TestUndoLargerThanFreeJournal"},
		{"undo-period-unlinked", "a job runs again in the period that has come back", []edit{
			{"internal/recipe/once/restore.go", `s.record.Token = token`, `_ = token`},
		}, "internal/history/undo:TestSeeds/once"},
		{"undo-zookeeper-forgotten", "the journal doesn't record that an ACL covers only its node", []edit{
			{"fsm/replaced.go", `return x.delayed, x.ownACL`, `return x.delayed, false`},
		}, "internal/cli:TestRoundTrip"},
		{"undo-json-is-configuration", "an application's JSON in /config counts as a configuration", []edit{
			{"internal/treefile/recognise.go", ` && record.Bytes != nil`, ``},
		}, "internal/history/undo:TestListsAllChanges"},
		{"secret-acl-within-txn", "an old value has the ACL that its transaction has set", []edit{
			{"fsm/replaced.go", `r.ACL = before.aclOf(r.Path, old)`, ``},
		}, "internal/history/journal"},
		{"secret-rule-of-today", "only today's rule guards an old value", []edit{
			{"internal/history/versions/rights.go", `byRule := !x.Complete ||`, `byRule := x.Complete ||`},
		}, "internal/history/journal"},
		{"secret-after-deletion", "a deletion opens the values from before an ACL", []edit{
			{"internal/history/versions/rights.go", `may := !hidden[x.Path] && `, `may := `},
		}, "internal/history/journal"},
		{"secret-transient", "the history shows a value that no state had", []edit{
			{"internal/history/versions/rights.go", `x.Data = nil`, ``},
		}, "internal/history/journal"},
	}...)
}
