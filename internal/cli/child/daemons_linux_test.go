package child_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/coord-kv/coord/internal/cli/child"
	"github.com/coord-kv/coord/test/testenv"
)

// sleeper prints its process id, and runs until it gets a signal.
const sleeper = `sh -c 'echo $$; exec sleep 1000 >&-'`

// checkAlive checks whether a process runs, and ends it.
func checkAlive(t *testing.T, what string, pid int, want bool) {
	t.Helper()
	alive := testenv.Alive(pid)
	if alive != want {
		t.Errorf("%s is alive: %t, want %t", what, alive, want)
	}
	if alive {
		syscall.Kill(pid, syscall.SIGKILL)
	}
}

// withSu returns a PATH that has a stand-in for su, which needs no root. It runs a script.
func withSu(t *testing.T) string {
	dir := t.TempDir()
	if err := os.Symlink("/bin/sh", filepath.Join(dir, "su")); err != nil {
		t.Fatal(err)
	}
	return "PATH=" + dir + ":" + os.Getenv("PATH")
}

// Daemons of each form stay after an interrupt, while the work beside them is stopped and named.
func TestDetachedDaemons(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	testenv.NeedPrograms(t, "setsid")
	const script = `trap 'exit 124' USR1; trap 'kill -KILL $$' USR2
setsid -f ` + sleeper + `
setsid -w sh -c "$SLEEPER &"
setsid -f sh -c "setsid $SLEEPER; :"
read x; setsid ` + sleeper + ` &
wait`

	for _, test := range []struct {
		name   string
		end    func(*child.Process)
		nested bool
		stay   bool
	}{
		{"SIGTERM", func(p *child.Process) { p.Signal(syscall.SIGTERM) }, false, true},
		{"exit code of timeout", func(p *child.Process) { p.Signal(syscall.SIGUSR1) }, false, true},
		{"crash", func(p *child.Process) { p.Signal(syscall.SIGUSR2) }, false, true},
		{"nested", func(p *child.Process) { p.Signal(syscall.SIGTERM) }, true, true},
		{"end of a drain", func(p *child.Process) { p.Stop(child.ErrInterrupted, patient) }, false, true},
		{"death by a reload", func(p *child.Process) { p.Signal(syscall.SIGHUP) }, false, false},
		{"lost grant", func(p *child.Process) { p.Stop(errLost, patient) }, false, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			in, proceed, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			defer in.Close()

			var warnings []string
			c := child.Command{
				Stdin: in, Grace: patient, Reload: syscall.SIGHUP,
				Env:  []string{"SLEEPER=" + sleeper, "SELF=" + os.Args[0], "INNER=" + script},
				Warn: func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) },
			}
			program := script
			if test.nested {
				program = `CHILD_OF_TEST=$INNER exec "$SELF"`
			}

			p := run(t, c, program)
			daemons := []int{p.pid(), p.pid(), p.pid()}
			testenv.AwaitSurveys(t, daemons[0])
			proceed.Close()
			work := p.pid()

			test.end(p.Process)
			p.Wait()
			checkAlive(t, "the work", work, false)
			for i, pid := range daemons {
				checkAlive(t, fmt.Sprint("daemon ", i), pid, test.stay)
			}

			named := len(warnings) == 1 && strings.Contains(warnings[0], fmt.Sprintf("stopped process %d (", work))
			if test.stay && !test.nested && !named {
				t.Errorf("the warnings are %q, want one that names process %d", warnings, work)
			}
		})
	}
}

// postgres starts a session for each connection, and restarts if one of them is killed.
func TestNewChildOfDaemon(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	testenv.NeedPrograms(t, "setsid")
	const server = `trap 'go=1' USR1; echo $$; until [ "$go" ]; do sleep 0.01; done; setsid ` + sleeper + `; :`
	p := run(t, child.Command{Grace: patient, Env: []string{"SERVER=" + server}}, `setsid -f sh -c "$SERVER"; exec sleep 1000`)

	daemon := p.pid()
	testenv.AwaitSurveys(t, daemon)
	syscall.Kill(daemon, syscall.SIGUSR1)
	connection := p.pid()

	p.Signal(syscall.SIGTERM)
	p.Wait()
	checkAlive(t, "the daemon", daemon, true)
	checkAlive(t, "its child", connection, true)
}

// A handler may start the server again that its script had stopped. But a step that it waits for
// until it exits is work.
func TestChildrenOfHandler(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	testenv.NeedPrograms(t, "setsid")
	p := run(t, child.Command{Grace: patient}, `
await() { until [ "$go" ]; do sleep 0.01; done; go=; }
handle() { echo handling; await; setsid `+sleeper+` & await; echo $(setsid -f `+sleeper+`); exit 143; }
trap handle TERM; trap 'go=1' CONT
echo $$; while :; do sleep 0.01; done`)
	program := p.pid()
	proceed := func() int {
		testenv.AwaitSurveys(t, program)
		p.Signal(syscall.SIGCONT)
		return p.pid()
	}

	syscall.Kill(-program, syscall.SIGTERM)
	p.line()
	step := proceed()
	daemon := proceed()

	p.Wait()
	checkAlive(t, "the step", step, false)
	checkAlive(t, "the daemon", daemon, true)
}

// The same holds for the cleanup after a step that has timed out.
func TestDaemonAfterTimeout(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	testenv.NeedPrograms(t, "setsid", "timeout")
	p := run(t, child.Command{Grace: patient}, `timeout 2 sleep 1000
daemon=$(setsid -f `+sleeper+`); echo $daemon; exit 124`)

	daemon := p.pid()
	p.Wait()
	checkAlive(t, "the daemon", daemon, true)
}

// The supervisor gets no signal if a step of the script is stopped. The step's work has then been
// an orphan for long, but is no daemon.
func TestStoppedStep(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	testenv.NeedPrograms(t, "setsid", "timeout")
	for _, test := range []struct {
		name, step, exit string
		kill, stays      bool // kill is for the parent of the work
	}{
		{"timeout", `timeout -k 1h 2s setsid -f -w ` + sleeper, "124", false, false},
		{"daemon within its time limit", `timeout 1h setsid -w sh -c "$SLEEPER & sleep 1"; timeout 2 sleep 1000`, "124", false, true},
		{"killed su", `su -c "echo \$\$; setsid $SLEEPER; :"`, "0", true, false},
		{"su that ends by itself", `su -c 'setsid sh -c "$SLEEPER & sleep 1"; :'`, "1", false, true},
		{"daemon beside a timed out su", `setsid ` + sleeper + ` & timeout 1 su -c 'setsid sleep 1000 >&-; :'`, "0", false, true},
		{"time limit inside su", `su -c 'setsid sh -c "timeout 1 sleep 1000; $SLEEPER &"; :'`, "0", false, true},
		{"killed wrapper", `sh -c "echo \$\$; setsid $SLEEPER; :"`, "137", true, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			p := run(t, child.Command{Grace: patient, Env: []string{"SLEEPER=" + sleeper, withSu(t)}},
				"trap 'exit "+test.exit+"' CONT; echo $$; "+test.step+"; echo 0; while :; do sleep 0.01; done")

			program := p.pid()
			var work int
			if test.kill {
				parent := p.pid()
				work = p.pid()
				testenv.AwaitSurveys(t, work)
				testenv.AwaitSurveys(t, work) // for longer than most daemons take to detach
				syscall.Kill(parent, syscall.SIGKILL)
				p.line()
			} else {
				work = max(p.pid(), p.pid()) // a daemon may print after its step has ended
			}

			testenv.AwaitSurveys(t, program)
			p.Signal(syscall.SIGCONT)
			p.Wait()
			checkAlive(t, "the work", work, test.stays)
		})
	}
}

// su kills the shell of its job, reaps it two seconds later, and leaves the shell's child.
func TestStoppedSu(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	testenv.NeedPrograms(t, "su")
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}

	p := run(t, child.Command{Grace: patient}, `su nobody -s /bin/sh -c 'echo $PPID; sleep 1000 & echo $!; wait'; exit 0`)
	su, work := p.pid(), p.pid()

	// su installs its handler after the fork, so the job can be first. It then sleeps in wait(2).
	waitFor(t, "su waits for its shell", func() bool { return testenv.ProcessState(su) == "S" })
	syscall.Kill(su, syscall.SIGTERM)

	if r := p.Wait(); r.Code != 0 {
		t.Errorf("the result is %+v", r)
	}
	checkAlive(t, "the work", work, false)
}

// Process 1 of a container takes the daemons with it, so they get SIGTERM first.
func TestDaemonsOfProcessOne(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	testenv.NeedPrograms(t, "setsid")
	cmd := inNamespace(t, `setsid -f sh -c 'trap "echo stopped; exit" TERM; while :; do sleep 0.05; done'; sleep 1; exit 124`, "")
	cmd.Args = append(cmd.Args[:len(cmd.Args)-4], os.Args[0]) // without the shell

	if out, _ := cmd.Output(); string(out) != "stopped\n" {
		t.Errorf("the daemon says %q", out)
	}
}
