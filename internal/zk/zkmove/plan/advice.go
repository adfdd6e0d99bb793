package plan

import (
	"strings"
)

// Repair is a set of things that the operator must do before the next command.
type Repair uint16

const (
	Reach          Repair = 1 << iota // the servers that give no report
	Fault                             // whatever the failed step has printed
	Mount                             // the volumes
	StartIfEmpty                      // ZooKeeper
	DropOlder                         // of two clusters
	Options                           // of the members
	MoveAway                          // data that belongs to no move
	RestartByHand                     // ZooKeeper
	Quorum                            // of ZooKeeper
	CorrectServers                    // the setting
	ForgetRecords                     // which a move without the script has made wrong
	AwaitRun                          // the other one
)

// Advice says why a run fails, and how to go on.
type Advice struct {
	Why    string
	Repair Repair
	Next   Command // may be empty
	Or     string  // another way, in which $0 stands for the script
}

// Verdict is the end of a run.
type Verdict struct {
	OK bool
	Advice
	state string // which service serves
	down  string
}

// succeed ends the run. next may be empty.
func (d *decider) succeed(text string, next Command) *Decision {
	v := &Verdict{OK: true, Why: text, Next: next}
	if d.down != 0 && next == "" {
		v.Or = "when " + d.names(d.down) + " is back, run: $0 " + string(d.settling())
	}
	return &Decision{End: v}
}

// refuse ends the run, and leaves the servers as they are.
func (d *decider) refuse(a Advice) *Decision {
	if d.down == 0 {
		a.Repair &^= Reach
	}
	v := &Verdict{Advice: a, state: "nothing has changed", down: d.names(d.down)}
	coord, zooKeeper := d.serving(Coord), d.serving(ZooKeeper)
	switch {
	case !d.Changed:
	case coord != 0:
		v.state = "coord serves on " + d.names(coord)
	case zooKeeper != 0:
		v.state = "ZooKeeper serves on " + d.names(zooKeeper)
	default:
		v.state = "no server is known to serve, but start neither service by hand"
	}
	return &Decision{End: v}
}

// settling returns the command that lets the service of the plan serve on all servers.
func (d *decider) settling() Command {
	if d.plan.Side == ZooKeeper {
		return Back
	}
	return OpenAgain
}

func (d *decider) names(s Set) string {
	var all []string
	for i := range s.all() {
		all = append(all, d.reports[i].Name)
	}
	return strings.Join(all, " ")
}

// Line returns the script's last line. again is the command line of the run.
func (v *Verdict) Line(r Run, script, again string) string {
	next := script + " " + string(v.Next)
	if v.Next == r.Command {
		next = again
	}
	parts := []string{"move.sh: " + v.Why}
	switch {
	case v.OK:
	case r.Interrupted:
		parts = []string{"move.sh was interrupted: " + v.state}
	default:
		parts = []string{"move.sh has failed: " + v.Why, v.state}
	}
	switch repairs := v.repairs(); {
	case repairs != "":
		parts = append(parts, repairs+", and run: "+next)
	case v.Next != "":
		parts = append(parts, "next: "+next)
	}
	if v.Or != "" {
		parts = append(parts, strings.ReplaceAll(v.Or, "$0", script))
	}
	return strings.Join(parts, "; ")
}

func (v *Verdict) repairs() string {
	var all []string
	for i, text := range []string{
		"bring " + v.down + " back or correct site.sh",
		"repair what the lines above say",
		"check that the volumes are mounted",
		"start ZooKeeper if COORD_DIR is still empty on all servers",
		"move the files of the older cluster away",
		"give each member its own name and the same option cluster",
		"there, run systemctl disable --now coord, move the files away",
		"start ZooKeeper, or correct CLIENT_PORT in site.sh",
		"wait for its quorum, or correct site.sh",
		"add the other voters to SERVERS, also those that are down",
		"make sure that it has the newest data, delete record.json in WORK on all servers",
		"wait until that run has ended",
	} {
		if v.Repair&(1<<i) != 0 {
			all = append(all, text)
		}
	}
	return strings.Join(all, ", ")
}

// Progress returns a line for the operator about a step that changes what may serve, or "". It has the last advice if the script is killed.
func (d Decision) Progress(servers []string, again string) string {
	text := map[Action]string{
		StopZooKeeper: "stopping ZooKeeper", Open: "stopping ZooKeeper, and opening coord", StartZooKeeper: "starting ZooKeeper",
		StopCoord: "stopping coord", StartCoord: "starting coord", StartStandby: "starting the standby",
		Import: "importing ZooKeeper's files", ImportStandby: "copying ZooKeeper's data", Export: "exporting coord's data",
	}[d.Then.Step.Action]
	if text == "" || d.where == 0 {
		return ""
	}
	var where []string
	for i := range d.where.all() {
		where = append(where, servers[i])
	}
	return "move.sh: " + text + " on " + strings.Join(where, " ") + "; if this run ends here, run it again: " + again
}
