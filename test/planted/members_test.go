package planted

func init() { bugs = append(bugs, memberBugs...) }

// memberBugs are bugs in changes of the membership.
var memberBugs = []bug{
	{"members-empty-start", "a new member starts with an empty configuration", []edit{
		{"internal/cluster/replica/core/core.go", `raftlog.New(s.HardState, s.ConfState)`, `raftlog.New(s.HardState, s.ConfState)
			if !inConf(s.ConfState, c.cfg.Self) { c.log = raftlog.New(s.HardState, &raftpb.ConfState{}) }`},
	}, "internal/cluster/replica/core"},
	{"members-snapshot-lacks", "a new member is sent a checkpoint from before it joined", []edit{
		{"internal/cluster/replica/core/snapshots.go", `if !inConf(at.GetConfState(), to) {`, `if false {`},
	}, "internal/cluster/replica/core"},
	{"members-snapshot-blocks", "no member gets a checkpoint until one has all members", []edit{
		{"internal/cluster/replica/core/snapshots.go", `if !inConf(at.GetConfState(), to) {`, `if at.GetIndex() < q.c.confIndex {`},
	}, "internal/cluster/replica/core"},
	{"members-checkpoint-conf", "a checkpoint gets the configuration of the time when it is complete", []edit{
		{"internal/cluster/replica/core/checkpoints.go", `CreateSnapshot(index, conf)`, `CreateSnapshot(index, c.conf)`},
	}, "internal/cluster/replica/core"},
	{"members-checkpoint-frozen", "a member that catches up writes a checkpoint with a later configuration", []edit{
		{"internal/cluster/replica/core/checkpoints.go", `c.applied < c.confIndex`, `false`},
	}, "internal/cluster/replica/core"},
	{"members-log-dropped", "the log after a snapshot is deleted while the snapshot is sent", []edit{
		{"internal/cluster/replica/core/retention.go", `needs := slices.Collect(maps.Values(c.snapshots.sending))`, `needs := slices.Collect(maps.Values(c.snapshots.sending))[:0]`},
	}, "internal/cluster/replica/core"},
	{"members-old-commit", "a member starts with a configuration that is two changes old", []edit{
		{"internal/cluster/storage/recover.go", `return previous`, `return 0 * previous`},
	}, "internal/cluster/storage"},
	{"members-snapshot-twice", "a discarded snapshot takes the file of an equal one with it", []edit{
		{"internal/cluster/storage/snapshot.go", ` && !slices.ContainsFunc(s.pending, same)`, ``},
	}, "internal/cluster/storage"},
	{"members-same-boot", "a directory and its copy start with the same boot number", []edit{
		{"internal/cluster/storage/store.go", `rand.Uint64N(1 << 10)`, `rand.Uint64N(1)`},
	}, "internal/cluster/storage"},
	{"members-write-after-change", "a leader proposes writes after an uncommitted change", []edit{
		{"internal/cluster/replica/core/members.go", `m.due || m.lastChange > m.c.committed`, `m.due`},
	}, "internal/cluster/replica/core"},
	{"members-change-after-cancel", "a leader proposes a change although an entry in its log cancels the plan", []edit{
		{"internal/cluster/replica/core/members.go", `!m.due || c.applied < c.lastIndex()`, `!m.due || m.lastChange > c.committed`},
	}, "internal/cluster/replica/core"},
	{"members-commit-unsynced", "a change is applied before the commit index is durable", []edit{
		{"internal/cluster/replica/core/writes.go", `p.Sync = true
		p.barrier = true`, ``},
	}, "internal/cluster/replica/core"},
	{"members-removed-early", "a member is told to stop before a majority has applied its removal", []edit{
		{"internal/cluster/replica/core/contacts.go", `2*applied <= len(c.conf.GetVoters())`, `applied < 0`},
	}, "internal/cluster/replica/core"},
	{"members-unknown-refused", "a member refuses messages of members that joined while it was away", []edit{
		{"internal/cluster/replica/core/validate.go", `case m.GetTo() != c.cfg.Self:`, `case m.GetTo() != c.cfg.Self || !c.isMember(from):`},
	}, "internal/cluster/replica/core"},
	{"members-majority-lost", "a voter is removed although the others have no majority", []edit{
		{"internal/cluster/replica/core/members.go", `2*len(down) < len(voters)`, `2*len(down) <= len(voters)`},
	}, "internal/cluster/replica/core"},
	{"members-dead-voter-counts", "a successor votes before the dead voter is removed", []edit{
		{"internal/cluster/replica/core/members.go", ` || !c.contacts.up(x.Replaces)`, ``},
	}, "internal/cluster/replica/core"},
	{"members-promote-behind", "a learner is promoted although it is far behind", []edit{
		{"internal/cluster/replica/core/contacts.go", ` || x.behind > maxBehind`, ``},
	}, "internal/cluster/replica/core"},
	{"members-promote-full", "a learner is promoted although its disk is nearly full", []edit{
		{"internal/cluster/replica/core/contacts.go", `case !k.c.space.enough(id):`, `case false:`},
	}, "internal/cluster/replica/core"},
	{"members-stranger-stale", "the check for an unknown member uses a stale read", []edit{
		{"internal/cluster/member/admit.go", `Level: op.Linearizable`, `Level: op.Eventual`},
	}, "internal/cluster/member"},
	{"members-leader-first", "a leader that is leaving takes no other step, although no voter can succeed it", []edit{
		{"internal/cluster/replica/core/members.go", `case x.ID == m.c.lead:`, `case false:`},
	}, "internal/cluster/replica/core"},
	{"members-version-1", "a request to change the members enters a log of state version 1", []edit{
		{"internal/cluster/replica/core/members.go", `if len(ms.Members) == 0 {`, `if false {`},
	}, "internal/cluster/replica/core"},
	{"members-id-returns", "a removed id takes a seat again", []edit{
		{"fsm/members.go", `case slices.Contains(ms.Removed, x.ID):`, `case false:`},
	}, "fsm"},
	{"members-old-id", "a member with a new disk takes the seat under the id that it replaces", []edit{
		{"fsm/members.go", `cmp.Or(ms.ByID(x.ID), ms.Seat(x.Name))`, `ms.Seat(x.Name)`},
	}, "fsm"},
}
