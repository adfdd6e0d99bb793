package planted

func init() { bugs = append(bugs, programBugs...) }

// programBugs are bugs in how a command ends its program.
var programBugs = []bug{
	{"daemon-stopped", "an interrupt stops a daemon that has detached", []edit{
		{"internal/cli/child/ending.go", `return withWork && s.isWork(p)`, `return withWork`},
	}, "internal/cli/child:TestDetachedDaemons"},
	{"nested-daemon-stopped", "an outer command takes the daemon of a nested one for work", []edit{
		{"internal/cli/child/daemons.go", `case !hasParent, parent.isSupervisor:`, `case !hasParent:`},
	}, "internal/cli/child:TestDetachedDaemons"},
	{"handler-daemon-stopped", "a daemon that a handler starts is stopped", []edit{
		{"internal/cli/child/daemons.go", `explained := s.endFollowsInterrupt()`, `explained := false`},
	}, "internal/cli/child:TestChildrenOfHandler"},
	{"timed-out-work-stays", "work that a timeout has cut off is taken for a daemon", []edit{
		{"internal/cli/child/timeouts.go", `r.mark, r.timedOut = work, true`, `r.timedOut = true`},
	}, "internal/cli/child:TestStoppedStep"},
	{"job-of-su-stays", "the job of a killed su is taken for a daemon", []edit{
		{"internal/cli/child/daemons.go", `p.runs && r.underSu && !isSu(parent)`, `false`},
	}, "internal/cli/child:TestStoppedStep"},
	{"second-sigterm", "a job gets another SIGTERM when its script has died", []edit{
		{"internal/cli/child/ending.go", `above.group == p.group && s.recordOf(above).terminated`, `false`},
	}, "internal/cli/child:TestOneSIGTERM"},
	{"sigterm-beside-parent", "a job gets SIGTERM from its parent and from the supervisor", []edit{
		{"internal/cli/child/ending.go", `hasParent[p.session] = true`, `hasParent[p.session] = false`},
	}, "internal/cli/child:TestOneSIGTERM"},
}
