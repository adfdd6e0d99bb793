package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

// sudoStep runs a step that its command may not signal, as under sudo. It prints its process id.
const sudoStep = `setpriv --reuid 65534 sh -c 'echo $$; exec sleep 1000 >&- 2>&-'`

// quotedStep is sudoStep for use between double quotes.
var quotedStep = strings.ReplaceAll(sudoStep, "$", `\$`)

// withoutKill runs a command that may not signal other users. That needs no sudoers file.
func (c *cluster) withoutKill(t *testing.T, args ...string) *command {
	limited := []string{"--bounding-set", "-kill", "--inh-caps", "-kill"}
	if os.Geteuid() != 0 || exec.Command("setpriv", append(limited, "true")...).Run() != nil {
		t.Skip("needs root")
	}

	r := c.beginWith(exec.Command("setpriv", append(append(limited, binary), args...)...), true)
	r.t = t
	return r
}

// step returns the process id of a sudoStep.
func (r *command) step() int {
	pid := r.pid()
	r.t.Cleanup(func() {
		if testenv.Alive(pid) {
			syscall.Kill(pid, syscall.SIGKILL)
		}
	})
	return pid
}

// awaitLine returns the next line that has these words.
func (r *command) awaitLine(words string) string {
	r.t.Helper()
	for {
		if line := r.line(); strings.Contains(line, words) {
			return line
		}
	}
}

// TestJobOfAnotherUser: a job that coord can't stop keeps the grant until it ends, or until the
// grant is lost.
func TestJobOfAnotherUser(t *testing.T) {
	testenv.Long(t)
	testenv.NeedPrograms(t, "setpriv", "setsid")
	t.Parallel()
	c := startSteadyCluster(t, 1)
	const flags = " -q --ttl 2m --grace 100ms -- sh -c"

	// start runs a script, and waits until the command says that it waits for the step.
	start := func(t *testing.T, line, script string, interrupt bool) (r *command, step int) {
		r = c.withoutKill(t, append(strings.Fields(line+flags), script)...)
		step = r.step()
		if interrupt {
			r.cmd.Process.Signal(syscall.SIGTERM)
		}
		if said := r.awaitLine("WARNING: keeping"); !strings.Contains(said, fmt.Sprintf("process %d (", step)) {
			t.Errorf("the command says %q, want it to name process %d", said, step)
		}
		return r, step
	}

	for name, script := range map[string]string{"step": sudoStep + "; :", "session": "setsid -f -w " + sudoStep} {
		t.Run(name, func(t *testing.T) {
			r, step := start(t, "lock "+name, script, true)
			c.command("lock", name, "--try", "--", "true").says(124)

			syscall.Kill(step, syscall.SIGKILL)
			r.says(143)
			c.command("lock", name, "--try", "--", "true").says(0)
		})
	}

	t.Run("step that has timed out", func(t *testing.T) {
		r, step := start(t, "lock timed", "timeout 2 "+sudoStep+" & sleep 3", false)
		c.command("lock", "timed", "--try", "--", "true").says(124)

		syscall.Kill(step, syscall.SIGKILL)
		r.says(0)
	})

	t.Run("killed parent", func(t *testing.T) {
		parent := `sh -c "` + quotedStep + `; :"`
		r := c.withoutKill(t, append(strings.Fields("lock killed"+flags), "echo $$; "+parent+"; exit 143")...)
		program, step := r.pid(), r.step()
		testenv.AwaitSurveys(t, step)
		children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", program))
		pid, _ := strconv.Atoi(strings.TrimSpace(string(children)))
		if pid <= 0 {
			t.Fatalf("the program's children are %q", children)
		}

		syscall.Kill(pid, syscall.SIGTERM)
		r.awaitLine("WARNING: keeping")
		syscall.Kill(step, syscall.SIGKILL)
		r.says(143)
	})

	t.Run("nested", func(t *testing.T) {
		inner := filepath.Join(t.TempDir(), "pid")
		script := fmt.Sprintf(`%s lock inner -q --ttl 2m --grace 1h -- sh -c "%s; :" & echo $! >%s; wait`,
			binary, quotedStep, inner)
		r, step := start(t, "lock outer", script, true)

		c.command("lock", "outer", "--try", "--", "true").says(124)
		text, _ := os.ReadFile(inner)
		if pid, _ := strconv.Atoi(strings.TrimSpace(string(text))); !testenv.Alive(pid) {
			t.Error("the inner command was killed, so its lock will expire")
		}

		syscall.Kill(step, syscall.SIGKILL)
		r.says(143)
	})

	t.Run("job timeout", func(t *testing.T) {
		c.command("queues", "push", "jobs", "x").says(0)
		r, step := start(t, "queues pop jobs --keep --job-timeout 2s", "[ $COORD_ITEM_ATTEMPTS = 1 ] || exec echo second; "+sudoStep+"; :", false)
		c.command("queues", "pop", "jobs", "--try", "--", "true").says(124)

		syscall.Kill(step, syscall.SIGKILL)
		r.awaitLine("second")
		r.cmd.Process.Signal(syscall.SIGTERM)
		r.says(0)
	})

	t.Run("lost", func(t *testing.T) {
		r, step := start(t, "lock lost", sudoStep+"; :", true)
		c.command("locks", "break", "lost", "--yes").says(0)

		r.awaitLine(fmt.Sprintf("left process %d (sleep) running", step))
		r.awaitLine("couldn't be stopped")
		r.says(123)
	})
}

// TestDaemonOfAnotherUser: a daemon that coord can't stop doesn't keep the grant.
func TestDaemonOfAnotherUser(t *testing.T) {
	testenv.Long(t)
	testenv.NeedPrograms(t, "setpriv", "setsid")
	t.Parallel()
	c := startSteadyCluster(t, 1)

	// start runs a script. A command that keeps the grant for a daemon wouldn't end by itself.
	start := func(t *testing.T, name, grace, script string) *command {
		r := c.withoutKill(t, "lock", name, "--ttl", "2m", "--grace", grace, "--", "sh", "-c", script)
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Second)
		context.AfterFunc(ctx, func() { r.cmd.Process.Kill() })
		t.Cleanup(func() {
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				t.Error("the command didn't end, so the test has killed it")
			}
			cancel()
		})
		return r
	}

	for _, test := range []struct{ name, grace, script string }{
		{"setsid", "1h", "setsid -f " + sudoStep},
		{"in the session of a job", "1h", `setsid -f -w sh -c "(` + quotedStep + ` &); sleep 1000"`},
		{"nohup", "100ms", "(" + sudoStep + " &)"},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := start(t, test.name, test.grace, test.script+"; exec sleep 1000")
			testenv.AwaitSurveys(t, r.step())
			r.cmd.Process.Signal(syscall.SIGTERM)
			r.says(143)
		})
	}

	const inSession = `setpriv --reuid 65534 sh -c 'sleep 1000 >&- 2>&- & echo $!'`

	// A daemon that a survey finds before it detaches looks like the job of a stopped step, and
	// keeps the grant. So the script suspends the supervisor while it starts one.
	const betweenSurveys = `kill -STOP $PPID; until grep -q '^State:.T' /proc/$PPID/status; do sleep 0.01; done; ` +
		inSession + `; kill -CONT $PPID`

	for _, test := range []struct {
		name, script string
		code         int
	}{
		{"normal end", inSession, 0},
		{"cleanup with nohup", betweenSurveys, 137},
		{"cleanup with setsid", "echo $(setsid -f " + sudoStep + ")", 137},
	} {
		t.Run(test.name, func(t *testing.T) {
			script := fmt.Sprintf("%s; exit %d", test.script, test.code)
			r := start(t, test.name, "100ms", script)
			r.step()
			r.says(test.code)
		})
	}
}
