package move

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var orders = flag.Int("orders", 4, "number of orders that TestReplay repeats, from the first one on")

// order is one of the model in internal/zk/zkmove/plan, with the outcomes that it has there.
type order struct {
	from, command, accident, before, machine string
	outcomes                                 []string
}

func readOrders(t *testing.T) (all []order) {
	raw, err := os.ReadFile(os.Getenv("CHECKOUT") + "/internal/zk/zkmove/plan/testdata/replayed.txt")
	must(t, err)
	for line := range strings.Lines(string(raw)) {
		switch f := strings.Fields(line); line[0] {
		case '#':
		case '\t':
			last := &all[len(all)-1]
			last.outcomes = append(last.outcomes, strings.TrimSpace(line))
		default:
			all = append(all, order{from: f[0], command: f[1], accident: f[2], before: f[3], machine: machines[f[4][0]-'a']})
		}
	}
	return all
}

// commands returns the commands of the operator's shell that cause the accident, and that repair its cause.
func (x order) commands() (cause, repair string) {
	on := func(command string) string { return fmt.Sprintf("ssh %s '%s'", x.machine, command) }
	switch kind, second, _ := strings.Cut(x.accident, ":"); kind {
	case "second-run":
		return "AT= ./move.sh " + second + " >second 2>&1; true", "cat second"
	case "interrupt":
		return "kill -TERM -$SCRIPT", ""
	case "kill":
		return "kill -KILL $SCRIPT", ""
	case "lost-connection":
		return "exit 255", ""
	case "death":
		return "power " + x.machine + " off", "power " + x.machine + " on"
	case "power-cut":
		return "power " + x.machine + " off; power " + x.machine + " on; exit 255", ""
	case "reboot": // which starts both services, whether they are enabled or not
		return on("systemctl restart zookeeper coord; true"), ""
	case "missing-volume":
		return on("systemctl stop coord; mount -t tmpfs -o mode=755 none /var/lib/coord"), on("systemctl stop coord; umount /var/lib/coord")
	case "other-options":
		return on("sed -i s/^cluster/#lost/ " + coordFile), on("sed -i s/^#lost/cluster/ " + coordFile)
	}
	return "echo unknown accident; false", "false"
}

// TestReplay repeats orders of the model with real servers, and follows the last lines. The outcome must be one of the model's,
// only one service may remain, and it must have every write.
func TestReplay(t *testing.T) {
	o := &operator{site: newSite(t)}
	all := readOrders(t)
	at := "ZooKeeper"
	for _, x := range all[:min(*orders, len(all))] {
		t.Logf("=== %+v", x)
		if at != x.from {
			for _, command := range map[string][]string{"ZooKeeper": {"back"}, "standby": {"back", "standby"}, "coord": {"import"}}[x.from] {
				o.run(command)
			}
		}
		at = o.replay(x)
	}
	o.run("back")
	o.expectOnly("zookeeper")
	o.expectWritten()
}

var advised = regexp.MustCompile(`: \./move\.sh ([a-z-]+)`)

// replay returns where the order has led: to ZooKeeper, a standby or coord.
func (o *operator) replay(x order) string {
	o.write("zk1")
	cause, repair := x.commands()
	command := x.command
	out, err := o.try(command, fault(" "+x.before+":*--server "+x.machine, cause)...)
	o.local("[ -s fault ]") // the accident has happened
	if said := o.local(repair); said != "" {
		o.t.Log(said)
	}
	var results []string
	for len(results) < 5 {
		results = append(results, command+map[bool]string{true: " succeeds", false: " fails"}[err == nil])
		next := advised.FindStringSubmatch(lastLine(out))
		if err == nil || next == nil {
			break
		}
		o.writeIfServed()
		command = next[1]
		out, err = o.try(command)
	}
	at, settle := "ZooKeeper", "back"
	if slices.ContainsFunc(machines, func(machine string) bool { return role("coord", machine) != "" }) {
		at, settle = "coord", "open"
	}
	if outcome := strings.Join(results, ", ") + ", " + at + " serves"; !slices.Contains(x.outcomes, outcome) {
		o.t.Fatalf("the outcome is %q, and those of the model are %q", outcome, x.outcomes)
	}
	if strings.Contains(lastLine(out), "the standby is ready") {
		return "standby"
	}
	if repair != "" { // a server may have missed the move
		o.run(settle)
	}
	o.expectOnly(strings.ToLower(at))
	o.expectWritten()
	if at == "coord" {
		o.onAll("ls /var/lib/zookeeper/version-2/log.+*")
	} else {
		o.onAll("ls -d /var/lib/coord/.fenced")
	}
	return at
}

// writeIfServed writes between two runs, so that older copies of the data lack something.
func (o *operator) writeIfServed() {
	for _, service := range []string{"zookeeper", "coord"} {
		if !slices.ContainsFunc(machines, func(machine string) bool { return role(service, machine) == "" }) {
			o.write("zk1")
		}
	}
}
