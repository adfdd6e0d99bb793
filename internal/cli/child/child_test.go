//go:build unix

package child_test

import (
	"bufio"
	"errors"
	"flag"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/cli/child"
	"github.com/coord-kv/coord/test/testenv"
)

// patient is a grace period that no test reaches.
const patient = time.Minute

var errLost = errors.New("lost")

// TestMain can also run a program as a process that a test kills.
func TestMain(m *testing.M) {
	if script := os.Getenv("CHILD_OF_TEST"); script != "" {
		p, err := child.Start(child.Command{Args: []string{"sh", "-c", script}, Stdin: os.Stdin, Stdout: os.Stdout})
		if err != nil {
			panic(err)
		}
		os.Exit(p.Wait().Code)
	}
	flag.Parse()
	if testing.Short() { // all these tests start processes
		return
	}
	unignoreSignals()
	os.Exit(m.Run())
}

// unignoreSignals makes this process and its children receive signals that were ignored when the tests started, as with nohup.
func unignoreSignals() {
	for _, s := range []os.Signal{syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT} {
		if signal.Ignored(s) {
			signal.Notify(make(chan os.Signal, 1), s)
		}
	}
}

// runningScript is a shell script, whose standard output is read by line.
type runningScript struct {
	*child.Process
	t     *testing.T
	lines *bufio.Scanner
}

func run(t *testing.T, c child.Command, script string) *runningScript {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	c.Args, c.Stdout = []string{"sh", "-c", script}, w
	p, err := child.Start(c)
	w.Close()
	if err != nil {
		t.Fatal(err)
	}
	return &runningScript{p, t, bufio.NewScanner(r)}
}

func (c *runningScript) line() string {
	c.t.Helper()
	if !c.lines.Scan() {
		c.t.Fatalf("the program says nothing more: %v", c.lines.Err())
	}
	return c.lines.Text()
}

// pid reads a process id that the script prints.
func (c *runningScript) pid() int {
	c.t.Helper()
	id, err := strconv.Atoi(c.line())
	if err != nil {
		c.t.Fatal(err)
	}
	return id
}

// waitFor waits for a condition, for as long as a slow machine may take.
func waitFor(t *testing.T, what string, is func() bool) {
	t.Helper()
	for end := time.Now().Add(patient); !is(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("it never came that %s", what)
		}
	}
}

func TestCodes(t *testing.T) {
	for script, want := range map[string]child.Result{
		"exit 0":        {},
		"exit 7":        {Code: 7},
		"exit 255":      {Code: 255},
		"kill -TERM $$": {Code: 143, Signal: syscall.SIGTERM},
		"kill -KILL $$": {Code: 137, Signal: syscall.SIGKILL},
	} {
		if got := run(t, child.Command{}, script).Wait(); got != want {
			t.Errorf("%s: %+v, want %+v", script, got, want)
		}
	}
}

func TestCannotStart(t *testing.T) {
	dir := t.TempDir()
	plain := filepath.Join(dir, "plain")
	os.WriteFile(plain, []byte("#!/bin/sh\n"), 0o600)
	garbage := filepath.Join(dir, "garbage")
	os.WriteFile(garbage, []byte{0, 1, 2}, 0o700)
	for program, want := range map[string]int{
		"no-such-program": 127, filepath.Join(dir, "nothing"): 127, plain: 126, garbage: 126, dir: 126,
	} {
		_, err := child.Start(child.Command{Args: []string{program}})
		if err == nil {
			t.Fatalf("%s was started", program)
		}
		if got := child.StartCode(err); got != want {
			t.Errorf("%s: %d, want %d: %v", program, got, want, err)
		}
	}
}

// Streams that aren't files are copied through pipes, completely before Wait returns. Env is added to the environment.
func TestStreams(t *testing.T) {
	var out, errs strings.Builder
	t.Setenv("KEPT", "kept")
	p, err := child.Start(child.Command{
		Args: []string{"sh", "-c", `cat; echo "$KEPT $1" >&2; echo $NEW >&2`, "sh", "a  b; $x"}, Env: []string{"NEW=new"},
		Stdin: strings.NewReader("from here"), Stdout: &out, Stderr: &errs, Grace: patient,
	})
	if err != nil {
		t.Fatal(err)
	}
	if r := p.Wait(); r.Code != 0 || out.String() != "from here" || errs.String() != "kept a  b; $x\nnew\n" {
		t.Errorf("%+v %q %q", r, out.String(), errs.String())
	}
}

// The program can react to SIGTERM, and Wait returns its exit code.
func TestStop(t *testing.T) {
	p := run(t, child.Command{}, `trap 'echo ending; exit 3' TERM; echo $$; while :; do sleep 0.01; done`)
	p.line()
	p.Stop(errLost, patient)
	p.Stop(errors.New("another reason"), patient)
	if r := p.Wait(); r != (child.Result{Code: 3, Reason: errLost}) || p.line() != "ending" {
		t.Errorf("%+v", r)
	}
	p.Stop(errLost, 0) // it has already ended
}

// The first deadline needs no call after Start, which a suspended caller couldn't make.
func TestDeadline(t *testing.T) {
	for left := 50 * time.Millisecond; ; left *= 2 {
		p, err := child.Start(child.Command{Args: []string{"sleep", "1000"}, Deadline: time.Now().Add(patient + left), Reserve: patient})
		if errors.Is(err, child.ErrTimeOver) {
			continue // starting took longer than that
		}
		if err != nil {
			t.Fatal(err)
		}
		if r := p.Wait(); r != (child.Result{Code: 143, Signal: syscall.SIGTERM, Reason: child.ErrTimeOver}) {
			t.Errorf("%+v", r)
		}
		return
	}
}

func TestSetDeadline(t *testing.T) {
	p := run(t, child.Command{Deadline: time.Now().Add(time.Hour)}, `trap '' TERM; echo ready; sleep 1000`)
	p.line()
	p.SetDeadline(time.Now())
	if r := p.Wait(); r != (child.Result{Code: 137, Signal: syscall.SIGKILL, Reason: child.ErrTimeOver}) {
		t.Errorf("%+v", r)
	}
}

// A program that would have to be stopped at once isn't started.
func TestStartAfterDeadline(t *testing.T) {
	var out strings.Builder
	_, err := child.Start(child.Command{Args: []string{"echo", "ran"}, Stdout: &out, Deadline: time.Now().Add(time.Hour), Reserve: time.Hour})
	if !errors.Is(err, child.ErrTimeOver) || out.Len() > 0 {
		t.Errorf("error %v, output %q", err, &out)
	}
}

// A program that ignores SIGTERM is killed with the processes that it has started, even suspended ones.
func TestStopKills(t *testing.T) {
	p := run(t, child.Command{}, `trap '' TERM; sleep 1000 & echo $!; kill -STOP $!; echo $$; while :; do sleep 1; done`)
	grandchild, leader := p.pid(), p.pid()
	p.Stop(errLost, time.Millisecond)
	if r := p.Wait(); r != (child.Result{Code: 137, Signal: syscall.SIGKILL, Reason: errLost}) {
		t.Errorf("%+v", r)
	}
	if testenv.Alive(grandchild) || testenv.Alive(leader) {
		t.Error("it still runs")
	}
}

// Stop continues a suspended program, so that it receives SIGTERM.
func TestStoppedHears(t *testing.T) {
	p := run(t, child.Command{}, `trap 'exit 3' TERM; echo $$; kill -STOP $$; while :; do sleep 0.01; done`)
	pid := p.pid()
	waitFor(t, "the program has stopped itself", func() bool { return testenv.ProcessState(pid) == "T" })
	p.Stop(errLost, patient)
	if r := p.Wait(); r.Code != 3 {
		t.Errorf("%+v", r)
	}
}

// Processes that the program leaves are sent SIGTERM, and then killed.
func TestNothingStays(t *testing.T) {
	p := run(t, child.Command{Grace: patient}, `sleep 1000 & echo $!; exit 5`)
	polite := p.pid()
	if r := p.Wait(); r != (child.Result{Code: 5}) || testenv.Alive(polite) {
		t.Errorf("%+v, it runs: %t", r, testenv.Alive(polite))
	}
	p = run(t, child.Command{Grace: 10 * time.Millisecond}, `trap '' TERM; sleep 1000 & echo $!; exit 5`)
	deaf := p.pid()
	if r := p.Wait(); r != (child.Result{Code: 5}) || testenv.Alive(deaf) {
		t.Errorf("%+v, it runs: %t", r, testenv.Alive(deaf))
	}
}

// Signals that this process receives are forwarded to the program.
func TestForwards(t *testing.T) {
	p := run(t, child.Command{}, `
for s in INT HUP QUIT USR1 USR2; do trap "echo $s" $s; done
trap "echo TERM; exit 9" TERM
echo ready
while :; do sleep 0.01; done`)
	p.line()
	for s, name := range map[syscall.Signal]string{
		syscall.SIGINT: "INT", syscall.SIGHUP: "HUP", syscall.SIGQUIT: "QUIT", syscall.SIGUSR1: "USR1", syscall.SIGUSR2: "USR2",
	} {
		syscall.Kill(os.Getpid(), s)
		if got := p.line(); got != name {
			t.Errorf("%v: the program says %q", s, got)
		}
	}
	p.Signal(syscall.SIGTERM)
	if got := p.line(); got != "TERM" {
		t.Errorf("the program says %q", got)
	}
	if r := p.Wait(); r != (child.Result{Code: 9}) {
		t.Errorf("%+v", r)
	}
	p.Signal(syscall.SIGTERM) // the program has ended
}

// The program is killed if the process that runs it is killed.
func TestParentKilled(t *testing.T) {
	parent := exec.Command(os.Args[0])
	parent.Env = append(os.Environ(), "CHILD_OF_TEST=echo $$; exec sleep 1000")
	out, err := parent.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := parent.Start(); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(out)
	lines.Scan()
	pid, err := strconv.Atoi(lines.Text())
	if err != nil {
		t.Fatal(err)
	}
	parent.Process.Kill()
	if lines.Scan() { // until the pipe is closed by all processes
		t.Errorf("it says %q", lines.Text())
	}
	parent.Wait()
	waitFor(t, "the program has ended", func() bool { return !testenv.Alive(pid) }) // its files are closed before it ends
}

// The signal of a reload reaches only the program, also if it is forwarded.
func TestReload(t *testing.T) {
	p := run(t, child.Command{Reload: syscall.SIGUSR1}, `
sleep 1000 &
trap "echo reloaded" USR1
trap 'kill $!; wait $!; exit $?' USR2
echo $$
while :; do sleep 0.01; done`)
	program := p.pid()
	if p.Unprepared(syscall.SIGUSR1) {
		t.Error("the program's handler isn't found")
	}
	for _, send := range []func(){func() { p.Signal(syscall.SIGUSR1) }, func() { syscall.Kill(os.Getpid(), syscall.SIGUSR1) }} {
		send()
		if got := p.line(); got != "reloaded" {
			t.Errorf("the program says %q", got)
		}
	}
	syscall.Kill(program, syscall.SIGUSR2)
	if r := p.Wait(); r.Code != child.Signalled+int(syscall.SIGTERM) {
		t.Errorf("the subprocess has ended with %d; want it to run until SIGTERM", r.Code)
	}
}
