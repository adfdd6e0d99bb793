package move

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/coord-kv/coord/test/zookeeper/servers"
)

var machines = []string{"zk1", "zk2", "zk3"}

// site is the operator of the machines that the script ./machines boots. The tests share these, so each one begins and ends with
// ZooKeeper serving, and none is parallel.
type site struct{ t *testing.T }

// options are those of the page, and long sessions for the tests.
var options = fmt.Sprintf(`name: $(hostname)
cluster: zk1=zk1:7071,zk2=zk2:7071,zk3=zk3:7071
peer-listen: 0.0.0.0:7071
zk-listen: 0.0.0.0:2181
zk-portable-sessions: true
zk-session-max: %s
`, sessionTimeout)

var configure sync.Once

func newSite(t *testing.T) *site {
	if os.Getenv("MACHINES") == "" {
		t.Skip("the test needs machines: run it with .ci/move")
	}
	s := &site{t}
	configure.Do(func() {
		s.local(`grep -q OF_TEST site.sh || echo 'START_TIME=${START_TIME_OF_TEST:-3m} STOP_TIME=${STOP_TIME_OF_TEST:-30s}
eval "plain_$(declare -f on)"
on() { [[ -z ${AT:-} || $2 != *$AT* ]] || flock -o fault sh -c "[ -s fault ] || { echo done >fault; $FAULT; }" </dev/null >&2 || return; plain_on "$@"; }' >>site.sh`)
		s.onAll("grep -q ^name /etc/coord.yaml || cat >>/etc/coord.yaml <<END\n" + options + "END")
		s.onAll("grep -q " + longSessions + " /etc/zookeeper/conf/zoo.cfg || " +
			"{ echo " + longSessions + " >>/etc/zookeeper/conf/zoo.cfg && systemctl restart zookeeper; }")
	})
	t.Cleanup(func() {
		if t.Failed() {
			for _, machine := range machines {
				out, _ := exec.Command("ssh", "-o", "ConnectTimeout=5", machine, "journalctl -n 15 -u coord -u coord-follow -u zookeeper").CombinedOutput()
				t.Logf("journal of %s:\n%s", machine, out)
			}
		}
	})
	s.expectService("zookeeper", machines...)
	return s
}

func connectString() string { return strings.Join(machines, ":2181,") + ":2181" }

// local runs a command of the operator's shell.
func (s *site) local(command string) string {
	s.t.Helper()
	return s.output(exec.Command("bash", "-ec", command))
}

func (s *site) on(machine, command string) string {
	s.t.Helper()
	return s.output(exec.Command("bash", "-c", `. ./site.sh; plain_on "$@"`, "on", machine, "set -e; "+command))
}

func (s *site) onAll(command string) {
	s.t.Helper()
	for _, machine := range machines {
		s.on(machine, command)
	}
}

func (s *site) output(cmd *exec.Cmd) string {
	s.t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		s.t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return strings.TrimSpace(string(out))
}

// role returns that of the service on a machine, or "" if it doesn't serve there.
func role(service, machine string) string {
	out, _ := exec.Command("coord", "zookeeper", "serves", service, machine+":2181").Output()
	return strings.TrimSpace(string(out))
}

func (s *site) expectService(service string, on ...string) {
	s.t.Helper()
	for _, machine := range on {
		servers.Until(s.t, service+" serves on "+machine, func() bool { return role(service, machine) != "" })
	}
}

// follower returns a machine where ZooKeeper doesn't lead, and the two others.
func (s *site) follower() (string, []string) {
	i := slices.IndexFunc(machines, func(machine string) bool { return role("zookeeper", machine) == "follower" })
	return machines[i], slices.Delete(slices.Clone(machines), i, i+1)
}

// fault returns the variables with which the script runs a command of the operator's shell once, just before the first command on
// a machine that contains this pattern. There, $SCRIPT is the script's process. If it fails, its exit code stands for that of ssh.
func fault(before, command string) []string { return []string{"AT=" + before, "FAULT=" + command} }

// try runs the script, with further environment variables.
func (s *site) try(args string, env ...string) (string, error) {
	s.t.Helper()
	cmd := exec.Command("bash", "-c", "rm -f fault; export SCRIPT=$$; exec bash ./move.sh "+args)
	cmd.Env = append(os.Environ(), env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // so that a fault can hit all of its processes, as Ctrl-C does
	out, err := cmd.CombinedOutput()
	s.t.Logf("$ ./move.sh %s\n%s", args, out)
	return string(out), err
}

func lastLine(out string) string {
	out = strings.TrimSpace(out)
	return out[strings.LastIndex(out, "\n")+1:]
}

// run runs the script, and expects success.
func (s *site) run(args string) string {
	s.t.Helper()
	out, err := s.try(args)
	if err != nil {
		s.t.Fatalf("move.sh %s: %v, want success", args, err)
	}
	return out
}

// asShown runs the script, and checks the lines that the page shows below the command, in which "…" matches any text.
func (s *site) asShown(args string) {
	s.t.Helper()
	out := s.run(args)
	page, err := os.ReadFile(os.Getenv("CHECKOUT") + "/docs/zookeeper/move.md")
	must(s.t, err)
	shown := regexp.MustCompile(`(?s)\$ \./move\.sh ` + args + "\n(.*?)(```|\\$ )").FindSubmatch(page)
	if shown != nil && !regexp.MustCompile("(?s)"+strings.ReplaceAll(regexp.QuoteMeta(string(shown[1])), "…", ".*")).MatchString(out) {
		s.t.Errorf("for %s, the page shows\n%s", args, shown[1])
	}
}

// fails runs the script, and expects a failure whose output matches a regular expression.
func (s *site) fails(args, pattern string, env ...string) {
	s.t.Helper()
	if out, err := s.try(args, env...); err == nil || !regexp.MustCompile("(?s)"+pattern).MatchString(out) {
		s.t.Fatalf("move.sh %s: %v, want a failure with %q", args, err, pattern)
	}
}

// expectOnly expects that a service serves on all machines, and that the other one neither runs nor would start at a boot.
func (s *site) expectOnly(service string) {
	s.t.Helper()
	s.expectService(service, machines...)
	for _, machine := range machines {
		got := s.on(machine, "for unit in zookeeper coord; do ! systemctl is-active -q $unit || echo $unit runs; "+
			"! systemctl is-enabled -q $unit 2>/dev/null || echo $unit is enabled; done")
		if want := service + " runs\n" + service + " is enabled"; got != want {
			s.t.Fatalf("systemctl on %s: %q, want %q", machine, got, want)
		}
	}
}
