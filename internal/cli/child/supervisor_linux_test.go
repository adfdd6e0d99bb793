package child_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/cli/child"
	"github.com/coord-kv/coord/test/testenv"
)

// init can end the main thread alone, as pthread_exit does. TestMain may run on another thread.
func init() {
	if os.Getenv("END_MAIN_THREAD") != "" {
		syscall.Syscall(syscall.SYS_EXIT, 0, 0, 0)
	}
}

// A program whose main thread has ended looks like a zombie, but its other threads work on.
func TestStopWithoutMainThread(t *testing.T) {
	c := run(t, child.Command{Env: []string{"SELF=" + os.Args[0]}}, `echo $$; END_MAIN_THREAD=1 exec "$SELF"`)
	pid := c.pid()
	waitFor(t, "the main thread has ended", func() bool { return testenv.ProcessState(pid) == "Z" })

	c.Stop(errLost, 0)
	if r := c.Wait(); r.Signal == 0 {
		t.Errorf("the result is %+v, want the end by a signal", r)
	}
}

// Each process starts the next one and exits, so one listing of /proc may have none that still runs.
func TestWaitsForHandedOnWork(t *testing.T) {
	done := filepath.Join(t.TempDir(), "done")
	run(t, child.Command{Env: []string{"DONE=" + done}, Grace: patient}, `trap '' TERM
		step() { if [ $1 = 0 ]; then : >"$DONE"; else step $(($1 - 1)) & fi; }
		step 100`).Wait()

	if _, err := os.Stat(done); err != nil {
		t.Errorf("Wait has returned before the last process has ended: %v", err)
	}
}

// The program of a nested command has its own group and supervisor, and so its time to stop.
func TestSupervisorKilled(t *testing.T) {
	testenv.Long(t)
	const inner = `trap 'sleep 0.5; exit' TERM; echo $$; while :; do sleep 0.05; done`
	c := run(t, child.Command{Env: []string{"SELF=" + os.Args[0], "INNER=" + inner}, Grace: 5 * time.Second},
		`echo $PPID; CHILD_OF_TEST=$INNER exec "$SELF"`)
	supervisor, program := c.pid(), c.pid()

	syscall.Kill(supervisor, syscall.SIGKILL)
	c.Wait()
	if testenv.Alive(program) {
		t.Error("Wait has returned while the nested program still runs")
	}
}

// Work in its own session survives only a normal end of the program.
func TestWorkAndInterrupts(t *testing.T) {
	testenv.NeedPrograms(t, "setsid")
	for _, test := range []struct {
		name, script string
		signal       syscall.Signal // sent to the program; 0 for none
		survives     bool
	}{
		{"failure", "exit 1", 0, true},
		{"crash", "kill -KILL $$", 0, false},
		{"exit code of timeout", "exit 124", 0, false},
		{"exit code of a killed child", "exit 137", 0, false},
		{"script that ignores Ctrl-Z", "trap '' TSTP; trap 'exit 1' INT", syscall.SIGINT, false},
		{"closed pipe", "kill -PIPE $$", 0, true},
		{"handler that ignores its signal", `trap 'trap "" INT; sleep 0.1; exit 0' INT; kill -INT 0; sleep 1000`, 0, false},
		{"cleanup by kill 0", "trap 'exit 0' TERM; kill 0; sleep 1000", 0, true},
		{"own time limit", "trap 'exit 1' TERM; kill 0; sleep 1000", 0, false},
		{"caught SIGTERM", "trap 'exit 0' TERM", syscall.SIGTERM, false},
		{"SIGTERM for the group, then forwarded", `trap 'trap "" TERM' TERM; kill 0`, syscall.SIGTERM, false},
		{"stopped service, handler that ignores", `trap 'trap "" TERM' TERM; kill $PPID $$`, syscall.SIGTERM, false},
		{"stopped service, exit before the forward", "trap 'exit 0' TERM; kill $PPID $$", 0, false},
		{"caught SIGQUIT", "trap 'exit 0' QUIT", syscall.SIGQUIT, false},
		{"ignored SIGHUP", "trap '' HUP", syscall.SIGHUP, true},
		{"SIGUSR2", "trap 'exit 0' USR2", syscall.SIGUSR2, true},
	} {
		// SIGCONT comes after the witness has started. SIGUSR1 ends a program that has ignored the
		// signal.
		p := run(t, child.Command{Grace: patient}, `trap 'exit 0' USR1; trap 'go=1' CONT
setsid sh -c 'echo $$; exec sleep 1000 >&-' &
until [ "$go" ]; do sleep 0.01; done
`+test.script+`
echo ready; while :; do sleep 0.01; done`)
		work := p.pid()
		p.Signal(syscall.SIGCONT)
		if test.signal != 0 {
			p.line()
			p.Signal(test.signal)
			p.Signal(syscall.SIGUSR1)
		}

		p.Wait()
		if alive := testenv.Alive(work); alive != test.survives {
			t.Errorf("%s: the work is alive: %t", test.name, alive)
		} else if alive {
			syscall.Kill(work, syscall.SIGKILL)
		}
	}
}

// The supervisor reads the program's signals in two steps, and an interrupt can come between them.
// Each order makes it read again, so a stream of orders makes that likely.
func TestInterruptWhileSupervisorLooks(t *testing.T) {
	testenv.NeedPrograms(t, "setsid")
	for round := range 30 {
		p := run(t, child.Command{Grace: patient}, `trap 'trap "" INT; sleep 0.01; exit 0' INT
trap 'go=1' CONT
setsid sh -c 'echo $$; exec sleep 1000 >&-' &
until [ "$go" ]; do sleep 0.01; done
sleep 0.01; kill -INT 0; sleep 1000`)
		work := p.pid()
		p.Signal(syscall.SIGCONT)

		for running := true; running; {
			select {
			case <-p.Done():
				running = false
			default:
				p.SetDeadline(time.Time{})
			}
		}

		if testenv.Alive(work) {
			syscall.Kill(work, syscall.SIGKILL)
			t.Fatalf("round %d: the work has survived the interrupt", round)
		}
	}
}

// An interrupt spares the work only if the program still ignores it, or takes it for a reload.
func TestHarmlessInterrupts(t *testing.T) {
	testenv.NeedPrograms(t, "setsid")
	for _, test := range []struct {
		name, script string
		survives     bool
	}{
		{"ignored to the end", "kill -INT 0", true},
		{"after a critical section", "trap 'exit 0' INT; kill -INT 0; sleep 1000", false},
		{"reload of the whole service", "kill -HUP $PPID 0", true},
		{"failure after a reload of the group", "kill -HUP 0; exit 1", false},
	} {
		p := run(t, child.Command{Grace: patient, Reload: syscall.SIGHUP}, `
trap '' INT; trap : HUP; trap 'go=1' CONT
setsid sh -c 'echo $$; exec sleep 1000 >&-' &
until [ "$go" ]; do sleep 0.01; done
`+test.script)
		work := p.pid()
		p.SetDeadline(time.Time{}) // after each order, the supervisor reads what is ignored
		p.Signal(syscall.SIGCONT)

		p.Wait()
		alive := testenv.Alive(work)
		if alive != test.survives {
			t.Errorf("%s: the work is alive: %t", test.name, alive)
		}
		if alive {
			syscall.Kill(work, syscall.SIGKILL)
		}
	}
}

// The first Ctrl-C stays pending in the witness, where it would hide the second.
func TestInterruptAfterIgnoredOne(t *testing.T) {
	testenv.NeedPrograms(t, "setsid")
	p := run(t, child.Command{Grace: patient}, `trap '' INT; trap 'go=1' CONT
await() { until [ "$go" ]; do sleep 0.01; done; go=; }
setsid sh -c 'echo $$; exec sleep 1000 >&-' &
await; kill -INT 0; echo ignored
await; trap 'exit 0' INT; kill -INT 0; sleep 1000`)
	work := p.pid()

	proceed := func() {
		p.SetDeadline(time.Time{}) // after each order, the supervisor reads the signals
		p.Signal(syscall.SIGCONT)
	}
	proceed()
	p.line()
	proceed()

	p.Wait()
	if testenv.Alive(work) {
		syscall.Kill(work, syscall.SIGKILL)
		t.Error("the work has survived the second interrupt")
	}
}
