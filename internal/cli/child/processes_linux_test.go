package child_test

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/cli/child"
	"github.com/coord-kv/coord/test/testenv"
)

// readCalls returns the number of reads by this process and by the descendants that were reaped.
func readCalls(t *testing.T) (n int) {
	text, _ := os.ReadFile("/proc/self/io")
	_, rest, _ := strings.Cut(string(text), "syscr:")
	if _, err := fmt.Sscan(rest, &n); err != nil || n == 0 {
		t.Skip("the kernel doesn't count reads")
	}
	return n
}

// The end of a program reads fewer files than the machine has processes. This test isn't parallel,
// because it counts the reads of all children.
func TestOtherProcessesAreNotRead(t *testing.T) {
	testenv.NeedPrograms(t, "setsid")
	if _, err := os.Stat("/proc/thread-self/children"); err != nil {
		t.Skip("the kernel doesn't list children")
	}
	const others = 300 // each would take two reads
	for range others {
		other := exec.Command("sleep", "1000")
		if err := other.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			other.Process.Kill()
			other.Wait()
		})
	}

	for _, test := range []struct {
		name, script string
		stop, stays  bool
	}{
		{name: "normal end", script: "echo $$"},
		{name: "orphan", script: "sleep 1000 & echo $!"},
		{name: "daemon", script: `setsid -w sh -c 'sleep 1000 >&- & echo $!'`, stays: true},
		{name: "stop", script: "echo $$; exec sleep 1000", stop: true},
	} {
		// A process that ends during each of several walks makes the supervisor read all.
		fewest := 2 * others
		for try := 0; try < 5 && fewest >= 2*others; try++ {
			before := readCalls(t)
			p := run(t, child.Command{Grace: patient}, test.script)
			pid := p.pid()
			if test.stop {
				p.Stop(errLost, patient)
			}
			p.Wait()
			fewest = min(fewest, readCalls(t)-before)

			if alive := testenv.Alive(pid); alive != test.stays {
				t.Errorf("%s: its process is alive: %t, want %t", test.name, alive, test.stays)
			}
			if test.stays {
				syscall.Kill(pid, syscall.SIGKILL)
			}
		}
		if fewest >= 2*others {
			t.Errorf("%s: at least %d reads beside %d other processes, want fewer", test.name, fewest, others)
		}
	}
}

// Each interrupt makes the outer supervisor survey, so that some surveys see the end of the inner
// one, which is the daemon's parent until then.
func TestDaemonOfEndingSupervisor(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	testenv.NeedPrograms(t, "setsid")
	const script = `trap 'exit 3' INT; setsid -f ` + sleeper + `; while :; do sleep 1000 & wait; done`

	for i := range 4 {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			c := child.Command{Grace: patient, Env: []string{"CHILD_OF_TEST=" + script, "TEST=" + os.Args[0]}}
			p := run(t, c, `exec "$TEST"`)
			daemon := p.pid()
			testenv.AwaitSurveys(t, daemon)

			for ticks, ended := time.Tick(time.Millisecond), false; !ended; {
				p.Signal(syscall.SIGINT)
				select {
				case <-p.Done():
					ended = true
				case <-ticks:
				}
			}
			checkAlive(t, "the daemon", daemon, true)
		})
	}
}
