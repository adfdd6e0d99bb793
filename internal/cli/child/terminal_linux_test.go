package child_test

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/coord-kv/coord/test/testenv"
)

// openTerminal returns both ends of a new pseudo-terminal.
func openTerminal(t *testing.T) (user, program *os.File) {
	user, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Skip(err)
	}
	t.Cleanup(func() { user.Close() })
	if err := unix.IoctlSetPointerInt(int(user.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	n, err := unix.IoctlGetInt(int(user.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	program, err = os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { program.Close() })
	return user, program
}

// A program can read from the terminal and receives Ctrl-C, even if its output isn't the terminal, as in a pipeline.
func TestTerminal(t *testing.T) {
	for _, pipeline := range []bool{false, true} {
		user, program := openTerminal(t)
		parent := exec.Command(os.Args[0])
		parent.Env = append(os.Environ(), `CHILD_OF_TEST=trap 'echo interrupted; exit 3' INT; read x; echo "got $x"; while :; do sleep 0.01; done`)
		parent.Stdin, parent.Stdout = program, program
		var out io.Reader = user
		if pipeline {
			r, w, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			defer r.Close()
			defer w.Close()
			out, parent.Stdout = r, w
		}
		parent.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
		if err := parent.Start(); err != nil {
			t.Fatal(err)
		}
		lines := bufio.NewScanner(out)
		expect := func(what string) {
			t.Helper()
			for lines.Scan() { // the terminal echoes the input
				if strings.Contains(lines.Text(), what) {
					return
				}
			}
			t.Fatalf("pipeline %t: it doesn't say %q: %v", pipeline, what, lines.Err())
		}
		io.WriteString(user, "hello\n")
		expect("got hello")
		io.WriteString(user, "\x03")
		expect("interrupted")
		parent.Wait()
		if code := parent.ProcessState.ExitCode(); code != 3 {
			t.Errorf("pipeline %t: it ended with %d", pipeline, code)
		}
	}
}

// A shell's "kill %1" signals a whole pipeline, whose program may exit before the caller forwards
// the signal. Here the caller is suspended for that time.
func TestInterruptOfPipeline(t *testing.T) {
	testenv.NeedPrograms(t, "setsid")
	_, terminal := openTerminal(t)

	// The first sleep keeps the group from being orphaned, which would continue the caller.
	caller := exec.Command(os.Args[0])
	caller.Env = append(os.Environ(), `CHILD_OF_TEST=trap '' TERM; sleep 1000 & echo $! $PPID
trap 'exit 0' TERM
setsid sh -c 'echo $$; exec sleep 1000 >&-' &
while :; do sleep 0.01; done`)
	caller.Stdin, caller.SysProcAttr = terminal, &syscall.SysProcAttr{Setsid: true, Setctty: true}
	out, err := caller.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := caller.Start(); err != nil {
		t.Fatal(err)
	}

	var sleep, supervisor, work int
	if _, err := fmt.Fscan(out, &sleep, &supervisor, &work); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "the supervisor has left the group", func() bool {
		group, _ := syscall.Getpgid(supervisor)
		return group == supervisor
	})

	pid := caller.Process.Pid
	syscall.Kill(pid, syscall.SIGSTOP)
	waitFor(t, "the caller is suspended", func() bool { return testenv.ProcessState(pid) == "T" })
	syscall.Kill(-pid, syscall.SIGTERM)
	waitFor(t, "the work or the sleep has ended", func() bool { return !testenv.Alive(work) || !testenv.Alive(sleep) })
	if testenv.Alive(work) {
		syscall.Kill(work, syscall.SIGKILL)
		t.Error("the work has survived the interrupt")
	}

	syscall.Kill(-pid, syscall.SIGKILL)
	caller.Wait()
}

// A handler of Ctrl-C may start a daemon at once. The supervisor has noticed the key by then, which
// it shows by replacing its alarm.
func TestDaemonAfterCtrlC(t *testing.T) {
	testenv.Long(t)
	testenv.NeedPrograms(t, "setsid")
	t.Parallel()
	user, terminal := openTerminal(t)

	caller := exec.Command(os.Args[0])
	caller.Env = append(os.Environ(), `CHILD_OF_TEST=trap 'read x; echo $(setsid -f `+strings.ReplaceAll(sleeper, "'", `'\''`)+`); exit 1' INT
setsid `+sleeper+` & wait`)
	caller.Stdin, caller.Stdout = terminal, terminal
	caller.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := caller.Start(); err != nil {
		t.Fatal(err)
	}

	screen := bufio.NewScanner(user)
	nextPid := func() (pid int) {
		for pid == 0 && screen.Scan() { // the terminal echoes the input
			fmt.Sscan(screen.Text(), &pid)
		}
		return pid
	}
	alarm := func() string {
		files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
		for _, file := range files {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			args, _ := os.ReadFile(file)
			if session, _ := unix.Getsid(pid); session == caller.Process.Pid && strings.HasSuffix(string(args), "ctrl-c-alarm\x00") {
				return file
			}
		}
		return ""
	}

	work := nextPid()
	waitFor(t, "the alarm has started", func() bool { return alarm() != "" })
	first := alarm()

	io.WriteString(user, "\x03")
	waitFor(t, "the alarm was replaced", func() bool { return !slices.Contains([]string{"", first}, alarm()) })
	io.WriteString(user, "\n")
	daemon := nextPid()

	caller.Wait()
	checkAlive(t, "the work", work, false)
	checkAlive(t, "the daemon", daemon, true)
}
