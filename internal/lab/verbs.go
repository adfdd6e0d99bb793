package lab

import (
	"fmt"
	"strings"

	"github.com/coord-kv/coord/internal/lab/cluster"
)

// Verb is a subcommand of `coord lab` that changes a member.
type Verb struct {
	Name, Help string
	Change     cluster.Faults
}

// Verbs are the changes of links and processes.
var Verbs = []Verb{
	{"cut", "Drop all messages between a member and the others", cluster.Faults{Link: cluster.Cut}},
	{"cut-out", "Drop the messages that a member sends to the others", cluster.Faults{Link: cluster.NoSend}},
	{"cut-in", "Drop the messages that the others send to a member", cluster.Faults{Link: cluster.NoReceive}},
	{"slow", "Delay the log entries to and from a member by 3 seconds", cluster.Faults{Link: cluster.Slow}},
	{"heal", "Repair the link of a member", cluster.Faults{Link: cluster.Joined}},
	{"pause", "Freeze a member", cluster.Faults{Process: cluster.Paused}},
	{"kill", "Stop a member abruptly; its data stays", cluster.Faults{Process: cluster.Killed}},
	{"start", "Resume a paused member, or restart a killed member", cluster.Faults{Process: cluster.Running}},
}

// commands returns the commands that make a change, one a line.
func commands(member string, was, is cluster.Faults) string {
	if was == (cluster.Faults{}) {
		return ""
	}
	var lines []string
	for _, v := range Verbs {
		if (is.Link != was.Link && is.Link == v.Change.Link) || (is.Process != was.Process && is.Process == v.Change.Process) {
			lines = append(lines, "coord lab "+v.Name+" "+member)
		}
	}
	if is.Clock != was.Clock {
		lines = append(lines, fmt.Sprintf("coord lab clock %s %v", member, is.Clock))
	}
	return strings.Join(lines, "\n")
}
