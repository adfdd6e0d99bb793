package planted

// Bugs in undo, and in the secrets of the history.
func init() {
	bugs = append(bugs, []bug{
		{"undo-sequence-lost", "the record of a deleted directory lacks its sequence", []edit{
			{"fsm/replaced.go", `r.NextSequence = n.creates()`, ``},
		}, "internal/cluster/journal"},
		{"undo-sequence-lowered", "a restore lowers the sequence of a directory", []edit{
			{"fsm/create.go", `case x.Next > n.creates():`, `case x.Next > 0:`},
		}, "fsm"},
		{"undo-other-authors", "an undo brings back what others have deleted meanwhile", []edit{
			{"internal/front/past/restore.go", `x.Zxid <= last && authorOf(x) == who`, `x.Zxid <= last && (who != author{} || authorOf(x) == who)`},
		}, "internal/cluster/journal"},
		{"secret-acl-within-txn", "an old value has the ACL that its transaction has set", []edit{
			{"fsm/replaced.go", `r.ACL = before.aclOf(r.Path, old)`, ``},
		}, "internal/cluster/journal"},
		{"secret-rule-of-today", "only today's rule guards an old value", []edit{
			{"internal/front/past/rights.go", `byRule := !x.Complete ||`, `byRule := x.Complete ||`},
		}, "internal/cluster/journal"},
		{"secret-after-deletion", "a deletion opens the values from before an ACL", []edit{
			{"internal/front/past/rights.go", `may := !hidden[x.Path] && `, `may := `},
		}, "internal/cluster/journal"},
		{"secret-transient", "the history shows a value that no state had", []edit{
			{"internal/front/past/rights.go", `x.Data = nil`, ``},
		}, "internal/cluster/journal"},
	}...)
}
