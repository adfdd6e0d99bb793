package planted

func init() { bugs = append(bugs, guessBugs...) }

// guessBugs are bugs in how a newcomer's input is read.
var guessBugs = []bug{
	{"flags-read-octal", "--priority 010 means 8", []edit{
		{"internal/cli/commands.go", `command.ReadUnits(root)`, ``},
	}, "internal/cli"},
	{"megabytes-are-guessed", "16MB is read as 16 MiB", []edit{
		{"internal/base/units/units.go", `case strings.TrimSuffix(strings.ToUpper(unit), "B"):`, `case strings.TrimSuffix(strings.ToUpper(unit), "B"), string(unit[0]):`},
	}, "internal/base/units"},
	{"timeout-of-variable-ends-wait", "COORD_TIMEOUT ends the wait for a lock", []edit{
		{"internal/cli/command/waitlimit.go", `a.from["timeout"] == byFlag`, `a.from["timeout"] != byDefault`},
	}, "internal/cli"},
}
