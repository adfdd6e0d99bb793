package e2e

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

// TestOnce: of two simultaneous commands, one runs its program. The other one does nothing, and so do later ones in the
// same period.
func TestOnce(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	first := c.command("once", "report", "--every", "1h", "--owner", "host-1", "--", "sh", "-c",
		"trap 'exit 3' INT; echo $COORD_ONCE; while :; do sleep 0.05; done")
	if name := first.line(); name != "report" {
		t.Errorf("COORD_ONCE is %q", name)
	}
	c.command("once", "report", "--every", "1h", "--", "echo", "again").says(0, `nothing to do for "report": it is already run by host-1`)
	c.command("once", "report", "--every", "1h", "-E", "9", "--", "echo", "again").says(9, "it is already run by host-1")
	first.cmd.Process.Signal(syscall.SIGINT)
	first.says(3)
	c.command("once", "report", "--every", "1h", "-E", "9", "--", "echo", "again").says(9, "it was run by host-1 in this period: exit code 3",
		"to allow another run in this period: coord rm /once/report/period")
	if out, _ := c.command("get", "/once/report/last").ends(); !strings.Contains(out, `"status":"exit code 3"`) {
		t.Errorf("the record is %s", out)
	}
	c.command("rm", "/once/report/period").says(0)
	if out, code := c.command("once", "report", "--every", "1h", "--", "echo", "again").ends(); code != 0 || out != "again\n" {
		t.Errorf("after deleting the period: output %q, exit code %d", out, code)
	}
	c.command("once", "report", "--every", "0s", "--", "true").says(125, "--every")
	c.command("once", "report", "--", "true").says(125, "--every is required")
	c.command("once", "a/b", "--every", "1h", "--", "true").says(125, "slash")
}

// TestOnceRetry: with --retry, a run whose program fails or can't be started doesn't count.
func TestOnceRetry(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	c.command("once", "report", "--every", "1h", "--retry", "--", "sh", "-c", "exit 4").says(4)
	c.command("once", "report", "--every", "1h", "--", "no-such-program").says(127, "couldn't run no-such-program")
	if out, code := c.command("once", "report", "--every", "1h", "--retry", "--", "echo", "done").ends(); code != 0 || out != "done\n" {
		t.Errorf("output %q, exit code %d", out, code)
	}
	c.command("once", "report", "--every", "1h", "--retry", "-E", "9", "--", "echo", "again").says(9, "it was run by")
}

// TestOnceKilled: if the machine that runs the job fails, the next command runs it. With --at-most-once, no command
// does in this period.
func TestOnceKilled(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	for _, name := range []string{"retried", "given-up"} {
		r := c.command("once", name, "--every", "1h", "--ttl", "15s", "--owner", "host-1", "--", "sh", "-c", holding)
		r.line()
		r.cmd.Process.Kill()
		r.ends()
	}
	next := func(name string, flags ...string) (said string, code int) {
		for ; t.Context().Err() == nil; time.Sleep(200 * time.Millisecond) { // polls a service
			r := c.command(append(append([]string{"once", name, "--every", "1h", "-E", "9"}, flags...), "--", "echo", "run again")...)
			said, code = r.ends()
			if !strings.Contains(r.errs.String(), "it is already run by host-1") {
				return said + r.errs.String(), code
			}
		}
		return said, code
	}
	if said, code := next("retried"); code != 0 || said != "run again\n" {
		t.Errorf("next command: output %q, exit code %d", said, code)
	}
	if said, code := next("given-up", "--at-most-once"); code != 9 || !strings.Contains(said, "host-1 started it in this period and didn't finish") {
		t.Errorf("with --at-most-once: output %q, exit code %d", said, code)
	}
}

// TestOnceLost: if the session of a run is ended by another client, its program is stopped.
func TestOnceLost(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	r := c.command("once", "report", "--every", "1h", "--", "sh", "-c", "echo $COORD_SESSION; while :; do sleep 0.05; done")
	if code, text, _ := c.members[0].do(t.Context(), "DELETE", "/v1/sessions/"+r.line(), "", nil); code != 200 {
		t.Fatalf("not ended: %d %s", code, text)
	}
	r.says(123, `the run of "report" was lost while sh ran`)
	if out, code := c.command("once", "report", "--every", "1h", "--", "echo", "again").ends(); code != 0 || out != "again\n" {
		t.Errorf("next command: output %q, exit code %d", out, code)
	}
}

// TestOnceStalled: with --at-most-once, a program that was stopped because its session couldn't be
// confirmed is unfinished, and isn't run again.
func TestOnceStalled(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	r := c.command("once", "report", "--every", "1h", "--at-most-once", "--ttl", "45s", "--grace", "15s", "--",
		"sh", "-c", "trap 'echo stopped; exit 1' TERM; "+holding)
	r.line()
	r.cmd.Process.Signal(syscall.SIGSTOP)
	r.line()
	r.cmd.Process.Signal(syscall.SIGCONT)
	r.says(123)
	c.command("once", "report", "--every", "1h", "--at-most-once", "-E", "9", "--", "echo", "again").says(9, "didn't finish")
}
