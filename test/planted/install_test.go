package planted

func init() {
	bugs = append(bugs, []bug{
		{"install-ping-skips-loop", "a member whose disk hangs counts as alive", []edit{
			{"internal/cluster/replica/ping.go", `c.AfterWrite(func() { close(answered) })`, `close(answered)`},
		}, "internal/cluster/member"},
		{"install-foreign-watchdog", "a member resets the watchdog of its parent process", []edit{
			{"internal/server/systemd.go", `pid != "" &&`, `false &&`},
		}, "internal/server"},
		{"install-dirty-revision", "a build with uncommitted changes claims to be its commit", []edit{
			{"internal/cli/command/version.go", `revision += "+dirty"`, ``},
		}, "internal/cli/command"},
	}...)
}
