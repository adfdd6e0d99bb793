package planted

// Bugs that break what discovery, configurations and fences promise on a healthy cluster.
func init() {
	bugs = append(bugs, []bug{
		{"join-again-shares-node", "an old handle removes the member or instance that has replaced it", []edit{
			{"internal/recipe/group/group.go", `if own && !anew {`, `if own {`},
		}, "coord/group"},
		{"instance-gives-up-session", "all instances vanish when an outage ends", []edit{
			{"coord/engine.go", `case endures:`, `case endures && false:`},
		}, "coord/discovery"},
		{"override-forgets-own-status", "the end of an override makes a sick instance passing", []edit{
			{"internal/recipe/discovery/override.go", "}\n\treturn x.health()", "}\n\treturn health{Status: Passing}"},
		}, "internal/recipe/discovery"},
		{"guard-waits-for-paused-client", "a former holder blocks its successor with an unfinished request", []edit{
			{"coord/fence/http.go", `_ = control.SetReadDeadline(time.Unix(1, 0))`, ``},
		}, "coord/fence"},
	}...)
}
