package planted

// Bugs in the steps of move.sh, and in how they are decided.
func init() {
	const (
		dir          = "internal/zk/zkmove/plan"
		step, decide = dir + "/step.go", dir + "/decide.go"
		goals, serve = dir + "/goals.go", dir + "/serve.go"
		orders       = dir + ":TestAllOrders"
	)
	bugs = append(bugs, []bug{
		{"move-old-run-acts", "a server takes the steps of a run that another one has replaced", []edit{
			{step, `case s.Action == Prepare || s.Ballot != r.Ballot:`, `case s.Action == Prepare:`},
			{step, `case s.Plan != r.Plan:`, `case false:`},
		}, orders},
		{"move-shared-ballot", "two runs get the same ballot", []edit{
			{step, `s.Ballot > r.Ballot:`, `s.Ballot >= r.Ballot:`},
		}, orders},
		{"move-oldest-plan", "a run believes the first server that has a plan", []edit{
			{decide, `p.newer(d.stored)`, `d.stored.Ballot == 0`},
		}, orders},
		{"move-own-cluster", "a member without data may create a cluster", []edit{
			{step, `return t.on.Enrol(p.Origin)`, `return nil`},
		}, orders},
		{"move-no-fence", "ZooKeeper loses its fence when coord starts", []edit{
			{step, "case StartCoord:\n\t\tt.freeze(ZooKeeper)", "case StartCoord:\n\t\tt.freeze(ZooKeeper)\n\t\tdefer t.on.Unfence(ZooKeeper)"},
		}, orders},
		{"move-export-unfences", "an export removes the fence, although coord may serve again", []edit{
			{step, "t.record.Export, err = t.on.Export()\n\t\t\treturn err", "t.record.Export, err = t.on.Export()\n\t\t\treturn errors.Join(err, t.on.Unfence(ZooKeeper))"},
		}, orders},
		{"move-imports-any-server", "the import takes the first stopped server instead of the newest", []edit{
			{goals, `d.do(Import, newest)`, `d.do(Import, (newest | d.frozen(ZooKeeper)).first())`},
		}, orders},
		{"move-exports-any-member", "the way back takes the first member with data instead of the newest", []edit{
			{serve, `d.doAfter(GiveFiles, newest,`, `d.doAfter(GiveFiles, (newest | d.holding(Coord)).first(),`},
		}, orders},
		{"move-unknown-is-closed", "a standby that may have opened is removed", []edit{
			{serve, `r.Opening == Waits || r.Opening == Ended`, `r.Opening != Opened`},
		}, orders},
		{"move-abandons-writes", "coord serves again, although ZooKeeper may have acknowledged a write", []edit{
			{serve, `next != nil && d.mayAbandon() {`, `next != nil {`},
			{serve, `if d.mayAbandon() && d.isMajority(unused) {`, `if d.isMajority(unused | d.frozen(ZooKeeper)) {`},
		}, orders},
		{"move-retires-early", "coord's data is moved away before ZooKeeper has it", []edit{
			{serve, `d.doAfter(GiveFiles, newest, Export, d.up)`, `cmp.Or(d.do(Retire, d.up&^newest), d.doAfter(GiveFiles, newest, Export, d.up))`},
		}, orders},
		{"move-circle", "the advice for a standby that has ended is to repeat the command", []edit{
			{goals, `Next: Back, Or: "then begin again: $0 standby"}`, `Next: d.Command}`},
		}, orders},
		{"move-earlier-volume", "a volume of an earlier move counts as current", []edit{
			{dir + "/state.go", `r.Origin != p.Origin`, `false`},
		}, dir + ":TestVolumeOfAnEarlierMove"},
		{"move-trusts-export", "the way back goes on although the export has left ZooKeeper's old files", []edit{
			{"internal/zk/zkmove/host/export.go", `op.Zxid(c.First) < want`, `want == 0`},
		}, "internal/zk/zkmove/host:TestExportLooksForItsFiles"},
		{"move-coord-is-zookeeper", "coord at the client port counts as a single ZooKeeper", []edit{
			{"internal/zk/zkmove/running.go", `return !isCoord(at.String())`, `return true`},
		}, "internal/zk/zkmove:TestStandaloneVoterIsNotCoord"},
		{"move-keeps-standby-backup", "the standby's backup stays the newest one after the cut-over", []edit{
			{"internal/cluster/backup/schedule.go", `s.valid.Standby && !v.IsStandby()`, `false`},
		}, "internal/cluster/backup:TestBackupFollowsCutOver"},
		{"move-import-ignores-fence", "an import reads fenced files", []edit{
			{"internal/zk/zkmove/files.go", `case !j.IgnoreFence:`, `case false:`},
		}, "internal/zk/zkmove:TestImportRefusesAFence"},
		{"move-fenced-member-starts", "a member starts beside the ZooKeeper that has its data", []edit{
			{"internal/server/standby.go", `err != nil || dir == ""`, `err != nil || dir != ""`},
		}, "internal/server:TestMarksOfAMove"},
	}...)
}
