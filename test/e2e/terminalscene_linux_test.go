package e2e

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/coord-kv/coord/test/testenv"
)

// terminalJob is the program under the grant. It starts a daemon. Like su, it then starts its work
// in another session, and waits for it. That work takes as long to stop as the test wants. All use
// descriptors that they have inherited.
const terminalJob = `#!/bin/sh
[ -z "$CATCH" ] || trap "exit $CATCH" INT TERM HUP
setsid -f sh -c 'echo "daemon $$" >&3; read x <&5' <&- >&- 2>&-
setsid sh -c 'trap "echo stopping >&3" TERM; trap "" INT HUP; echo "work $$" >&3; until read end <&4; do :; done' <&- >&- 2>&- &
if [ "$PROMPT" ]; then
	stty -echo </dev/tty
	echo asking >&3
	read password </dev/tty
	stty echo </dev/tty
	echo "password $password" >&3
fi
echo "job $$ $COORD_SESSION" >&3
wait
`

// terminalScene is a user's interactive shell on a pseudo-terminal, and a script that runs in it.
// Their processes report on descriptor 3, a line for each event.
type terminalScene struct {
	t       *testing.T
	command string
	keys    *os.File
	end     *os.File // a line ends the job normally
	report  *os.File
	events  *os.File
	lines   *bufio.Scanner
	seen    map[string]string // the rest of each line, by its first word
	screen  liveLog
}

// startTerminalScene lets shell run a script. It has the command, in place of the %s of streams,
// and then reports "next" with the exit code.
func startTerminalScene(t *testing.T, c *cluster, shell, streams, command string, env ...string) *terminalScene {
	dir := t.TempDir()
	reporting := `sh -c 'echo "command $$" >&3; exec "$@"' sh ` + command
	script := `echo "script $$" >&3; ` + fmt.Sprintf(streams, reporting) + `; echo "next $?" >&3`
	syscall.ForkLock.RLock() // a child with the open file would keep the job from being run
	for name, text := range map[string]string{"script": script, "job": terminalJob} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Error(err)
		}
	}
	syscall.ForkLock.RUnlock()

	keys, tty := openPseudoTerminal(t)
	events, report := pipe(t)
	ending, end := pipe(t)
	never, _ := pipe(t)
	s := &terminalScene{t: t, command: command, keys: keys, end: end, report: report, events: events, lines: bufio.NewScanner(events), seen: map[string]string{}}

	user := exec.Command("bash", "--norc", "--noprofile", "--noediting", "+o", "history", "-i")
	user.Dir, user.Stdin = dir, tty
	user.Stdout, user.Stderr = tty, tty
	user.ExtraFiles = []*os.File{report, ending, never}
	user.Env = append(os.Environ(), "COORD_ENDPOINTS=http://"+c.members[0].http, "COORD_TIMEOUT="+slowest.String(),
		"PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"))
	user.Env = append(user.Env, env...)
	user.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := user.Start(); err != nil {
		t.Fatal(err)
	}
	tty.Close()
	go io.Copy(&s.screen, keys)

	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("events: %v\nscreen:\n%s", s.seen, s.screen.String())
			for _, name := range []string{"daemon", "work", "job", "command"} {
				if _, ok := s.seen[name]; ok && testenv.Alive(s.pid(name)) {
					s.signal(name, syscall.SIGKILL)
				}
			}
		}
		user.Process.Kill()
		user.Wait()
	})
	s.press("PROMPT_COMMAND='echo prompt >&3'; " + shell + " script\n")
	return s
}

func pipe(t *testing.T) (r, w *os.File) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close(); w.Close() })
	return r, w
}

// openPseudoTerminal returns both ends. Closing keys is a hang-up, also while it is being read.
func openPseudoTerminal(t *testing.T) (keys, tty *os.File) {
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		t.Skipf("/dev/ptmx: %v", err)
	}
	keys = os.NewFile(uintptr(fd), "keys")
	t.Cleanup(func() { keys.Close() })

	n, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0)
	}
	if err == nil {
		tty, err = os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|unix.O_NOCTTY, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	return keys, tty
}

func (s *terminalScene) press(keys string) { io.WriteString(s.keys, keys) }

// await returns the rest of the line of an event, which may have happened already.
func (s *terminalScene) await(event string) string {
	s.t.Helper()
	s.events.SetReadDeadline(time.Now().Add(slowest))
	for {
		if rest, ok := s.seen[event]; ok {
			return rest
		}
		if !s.lines.Scan() {
			s.t.Fatalf("the event %q didn't come: %v", event, s.lines.Err())
		}
		word, rest, _ := strings.Cut(s.lines.Text(), " ")
		s.seen[word] = rest
	}
}

// pid returns the process id that an event reports, such as "script", "command", "job" or "work".
func (s *terminalScene) pid(name string) int {
	s.t.Helper()
	word, _, _ := strings.Cut(s.await(name), " ")
	pid, err := strconv.Atoi(word)
	if err != nil {
		s.t.Fatal(err)
	}
	return pid
}

func (s *terminalScene) signal(name string, sig syscall.Signal) { syscall.Kill(s.pid(name), sig) }

// until polls a state of other processes.
func (s *terminalScene) until(what string, holds func() bool) {
	s.t.Helper()
	for end := time.Now().Add(slowest); !holds(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			s.t.Fatalf("never: %s", what)
		}
	}
}

// awaitReading waits until the job and its work read. A shell would delay a trap that is due
// before. It also waits for the witness of each command, which starts just after the program.
func (s *terminalScene) awaitReading() {
	s.t.Helper()
	s.until("both shells read", func() bool {
		return testenv.ProcessState(s.pid("work")) == "S" && testenv.ProcessState(s.pid("job")) == "S"
	})

	session, _ := unix.Getsid(s.pid("job"))
	s.until("each command has its witness", func() bool {
		missing := strings.Count(s.command, "coord ")
		files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
		for _, file := range files {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			if sid, _ := unix.Getsid(pid); sid == session {
				args, _ := os.ReadFile(file)
				missing -= strings.Count(string(args), "signal-witness")
			}
		}
		return missing == 0
	})
}

// awaitSurveys waits until each supervisor above the job has seen that the daemon has detached.
func (s *terminalScene) awaitSurveys() {
	s.await("daemon")
	testenv.AwaitSurveys(s.t, s.pid("job"))
}

// checkSequel waits for the end of the command and the script. It checks the exit code with which
// the script went on, or "" if it must not, and that the user's shell still reads the terminal.
func (s *terminalScene) checkSequel(next string, hungUp bool) {
	s.t.Helper()
	ended(s.t, s.pid("command"))
	ended(s.t, s.pid("script"))
	if hungUp {
		io.WriteString(s.report, "alive\n") // follows all that the script has reported
	} else {
		s.await("prompt")
		s.press("echo alive >&3\n")
	}
	s.await("alive")

	if got := s.seen["next"]; got != next {
		s.t.Errorf("the script went on with the exit code %q, want %q", got, next)
	}
}
