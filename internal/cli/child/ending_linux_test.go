package child_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/cli/child"
	"github.com/coord-kv/coord/test/testenv"
)

// counter prints "term" for each SIGTERM. After the first, it runs a step that a second would end.
const counter = `trap 'echo term; got=1' TERM; echo $$
until [ "$got" ]; do sleep 0.01; done
sh -c 'echo cleaning; until [ -e "$DONE" ]; do sleep 0.01; done; echo cleaned'`

// A job gets one SIGTERM, although its script dies of the same signal.
func TestOneSIGTERM(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	testenv.NeedPrograms(t, "setsid")
	const late = `trap 'until [ -e "$DONE.late" ]; do sleep 0.01; done; exit 1' TERM; `

	for _, test := range []struct {
		name, script string
		toGroup      bool // the signal doesn't come through the caller
	}{
		{"below a shell", late + `sh -c "$JOB" & wait`, false},
		{"signal for the group", late + `sh -c "$JOB" & wait`, true},
		{"below a parent that passes it on", late + `sh -c 'trap "kill \$!" TERM; setsid sh -c "$JOB" & wait; wait' & wait`, false},
		{"nested", late + `CHILD_OF_TEST=$JOB "$SELF" & wait`, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			done := filepath.Join(t.TempDir(), "done")
			p := run(t, child.Command{Grace: patient, Env: []string{"JOB=" + counter, "DONE=" + done, "SELF=" + os.Args[0]}}, "echo $$; "+test.script)
			program, job := p.pid(), p.pid()

			if test.toGroup {
				testenv.AwaitSurveys(t, job)
				syscall.Kill(-program, syscall.SIGTERM)
			} else {
				p.Signal(syscall.SIGTERM)
			}
			said := p.line() + " " + p.line()

			os.WriteFile(done+".late", nil, 0o600)
			waitFor(t, "the script has ended", func() bool { return !testenv.Alive(program) })
			if testenv.Alive(job) {
				testenv.AwaitSurveys(t, job)
			}
			os.WriteFile(done, nil, 0o600)

			for p.lines.Scan() {
				said += " " + p.lines.Text()
			}
			p.Wait()
			if said != "term cleaning cleaned" {
				t.Errorf("the job says %q", said)
			}
		})
	}
}

// What the forwarded SIGTERM hasn't reached gets one when the program ends.
func TestSIGTERMForOtherGroups(t *testing.T) {
	testenv.NeedPrograms(t, "timeout")
	p := run(t, child.Command{Grace: time.Hour}, `timeout 1h `+sleeper+`; :`)
	job := p.pid()

	p.Signal(syscall.SIGTERM)
	p.Wait()
	checkAlive(t, "the job", job, false)
}

// A parent may wait for its job in another session without passing the signal on.
func TestSIGTERMBelowSilentParent(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	testenv.NeedPrograms(t, "setsid")
	const job = `trap 'echo term; exit' TERM; echo ready; while :; do sleep 0.01; done`
	p := run(t, child.Command{Grace: 6 * time.Second, Env: []string{"JOB=" + job}}, `sh -c 'trap : TERM; setsid sh -c "$JOB"; :'; :`)
	p.line()

	p.Signal(syscall.SIGTERM)
	if got := p.line(); got != "term" {
		t.Errorf("the job says %q", got)
	}
	p.Wait()
}

// systemd signals each process. The caller's SIGTERM would then be the program's second one.
func TestServiceStop(t *testing.T) {
	for _, test := range []struct {
		name              string
		supervisor, group bool // these get SIGTERM before the caller
		want              string
	}{
		{"whole service", true, true, "mark"},
		{"only the processes of coord", true, false, "term mark"},
		{"only the program's group", false, true, "term mark"},
	} {
		// A shell runs its traps in the order of the signals' numbers, so "mark" follows SIGTERM.
		p := run(t, child.Command{Grace: patient}, `trap 'echo term' TERM; trap 'echo mark' WINCH; trap 'exit 0' USR1
echo $PPID; echo $$; while :; do sleep 0.01; done`)
		supervisor, program := p.pid(), p.pid()
		if test.supervisor {
			deliverSIGTERM(t, supervisor)
		}
		if test.group {
			syscall.Kill(-program, syscall.SIGTERM)
			p.line()
		}

		for _, want := range []string{test.want, "term mark"} { // a repeated SIGTERM always arrives
			p.Signal(syscall.SIGTERM)
			p.Signal(syscall.SIGWINCH)
			said := p.line()
			if said != "mark" {
				said += " " + p.line()
			}
			if said != want {
				t.Errorf("%s: the program says %q, want %q", test.name, said, want)
			}
		}
		p.Signal(syscall.SIGUSR1)
		p.Wait()
	}
}

// deliverSIGTERM returns when the handler has run: kill wakes a thread, which only then sleeps
// again. Process.Signal leaves no time for that, unlike a SIGTERM that the caller receives.
func deliverSIGTERM(t *testing.T, pid int) {
	syscall.Kill(pid, syscall.SIGTERM)
	waitFor(t, "all threads sleep", func() bool {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
		return !slices.ContainsFunc(threads, func(file string) bool {
			status, _ := os.ReadFile(file)
			return !strings.Contains(string(status), "State:\tS")
		})
	})
}

// systemd doesn't signal a program that has left the service's control group, as a login does.
func TestServiceStopOutsideControlGroup(t *testing.T) {
	other := newControlGroup(t)
	p := run(t, child.Command{Grace: patient}, `trap 'echo term' TERM; trap 'echo mark' WINCH; trap 'exit 0' USR1
echo $PPID; echo $$; while :; do sleep 0.01; done`)
	supervisor, program := p.pid(), p.pid()
	if err := os.WriteFile(filepath.Join(other, "cgroup.procs"), fmt.Append(nil, program), 0); err != nil {
		t.Fatal(err)
	}

	// The supervisor's main thread has started the program and the witness.
	children, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", supervisor))
	if err != nil {
		t.Fatal(err)
	}
	deliverSIGTERM(t, supervisor)
	for word := range strings.FieldsSeq(string(children)) {
		if pid, _ := strconv.Atoi(word); pid != program {
			syscall.Kill(pid, syscall.SIGTERM)
		}
	}

	p.Signal(syscall.SIGTERM)
	p.Signal(syscall.SIGWINCH)
	if said := p.line(); said != "term" {
		t.Errorf("the program first says %q, want term", said)
	}
	p.Signal(syscall.SIGUSR1)
	p.Wait()
}

// newControlGroup returns the directory of an empty group of version 2 below that of the test.
func newControlGroup(t *testing.T) string {
	list, _ := os.ReadFile("/proc/self/cgroup")
	_, own, _ := strings.Cut(string(list), "0::")
	for _, root := range []string{"/sys/fs/cgroup/unified", "/sys/fs/cgroup"} {
		if _, err := os.Stat(filepath.Join(root, "cgroup.controllers")); err != nil {
			continue
		}
		if dir, err := os.MkdirTemp(filepath.Join(root, strings.TrimSpace(own)), "coord-test-"); err == nil {
			t.Cleanup(func() { os.Remove(dir) })
			return dir
		}
	}
	t.Skip("needs root, and control groups of version 2")
	return ""
}
