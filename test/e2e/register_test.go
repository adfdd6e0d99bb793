package e2e

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

// instances returns the registered instances of the service web.
func (c *cluster) instances() string {
	_, text, _ := c.members[0].do(c.t.Context(), "GET", "/v1/services/web", "", nil)
	return text
}

// awaitInstances waits until the instances contain this part, or no longer do.
func (c *cluster) awaitInstances(part string, has bool) {
	c.t.Helper()
	for end := time.Now().Add(slowest); strings.Contains(c.instances(), part) != has; {
		if time.Now().After(end) {
			c.t.Fatalf("%s: want %t: %s", part, has, c.instances())
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// TestRegisterRestarted: a command that was killed and started again replaces its old instance at once. If its id could
// also belong to another program, it waits until the old registration has expired.
func TestRegisterRestarted(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	for _, args := range [][]string{{"--ttl", "2m"}, {"--id", "a", "--ttl", "4s"}} {
		args = append([]string{"service", "register", "web", "--port", "80", "--address", "10.0.0.1"}, args...)
		run := func(tag string) *command {
			r := c.command(append(args, "--tag", tag, "--", "sh", "-c", holding)...)
			r.line()
			c.awaitInstances(tag, true)
			return r
		}
		run("first").cmd.Process.Kill()
		run("second").cmd.Process.Signal(syscall.SIGTERM)
		c.awaitInstances("second", false)
	}
}

// TestHoldRestarted: if a command that holds a group membership or a node is killed and started again, it has them
// again.
func TestHoldRestarted(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	for _, args := range [][]string{
		{"group", "join", "workers", "--id", "w1", "--ttl", "4s", "--", "sh", "-c", holding},
		{"create", "/w1", "-e", "--hold", "--session-ttl", "4s"},
	} {
		first := c.command(args...)
		first.line()
		first.cmd.Process.Kill()
		again := c.command(args...)
		again.line()
		again.cmd.Process.Signal(syscall.SIGTERM)
		again.ends()
	}
}

// TestRegisterDrain: with --drain, the program continues for some time after it was deregistered. A second signal stops
// it at once.
func TestRegisterDrain(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	r := c.talking("service", "register", "web", "--port", "80", "--drain", "1h", "--", "sh", "-c", "trap 'exit 5' TERM; "+holding)
	for registered, held := false, false; !registered || !held; {
		line := r.line()
		registered = registered || strings.Contains(line, "is registered at")
		held = held || line == "held"
	}
	r.cmd.Process.Signal(syscall.SIGTERM)
	c.awaitInstances("127.0.0.1", false)
	if !testenv.Alive(r.cmd.Process.Pid) {
		t.Error("the program has already ended")
	}
	r.cmd.Process.Signal(syscall.SIGTERM)
	r.says(5)
}
