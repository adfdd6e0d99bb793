package e2e

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/coord-kv/coord/internal/schema/recipenode"
	"github.com/coord-kv/coord/test/testenv"
)

// The table of terminals: the commands in a script at a terminal, beside flock(1).

// terminalRow is a command. NAME stands for a name of the cell's own.
type terminalRow struct {
	name     string
	before   string // arguments of a command that prepares the cell
	command  string
	session  bool   // it has a session while it waits
	ownInput bool   // its program doesn't get the script's input
	endless  bool   // only a signal ends it
	stopped  string // its exit code after a signal, if that isn't 128 plus the signal's number
}

const patientFlags = " --ttl 2m --grace 2m"

var programRows = []terminalRow{
	{name: "flock", command: "flock NAME ./job"},
	{name: "lock", command: "coord lock NAME" + patientFlags + " -- ./job"},
	{name: "nested", command: "coord lock NAME" + patientFlags + " -- coord elect NAME" + patientFlags + " -- ./job"},
	{name: "elect", command: "coord elect NAME" + patientFlags + " -- ./job"},
	{name: "once", command: "coord once NAME --every 1h" + patientFlags + " -- ./job"},
	{name: "barrier", command: "coord barrier NAME --count 1" + patientFlags + " -- ./job"},
	{name: "join", command: "coord groups join NAME" + patientFlags + " -- ./job"},
	{name: "register", command: "coord services register NAME --port 80" + patientFlags + " -- ./job"},
	{name: "config", before: "config set NAME a=1", command: "coord config run NAME --grace 2m -- ./job"},
	{name: "pop", before: "queues push NAME x", command: "coord queues pop NAME" + patientFlags + " -- ./job", ownInput: true},
	{
		name: "worker", before: "queues push NAME x", command: "coord queues pop NAME --keep" + patientFlags + " -- ./job",
		ownInput: true, endless: true, stopped: "0",
	},
	{name: "watch", before: "create /NAME", command: "coord watch /NAME --since 1 --once --exec ./job", ownInput: true},
}

var waitingRows = []terminalRow{
	{name: "flock", command: "flock NAME true"},
	{name: "lock", before: "locks acquire NAME --ttl 2m", command: "coord lock NAME --ttl 2m -- true", session: true},
	{name: "elect", command: "coord elect held --ttl 2m -- true", session: true},
	{name: "barrier", command: "coord barrier NAME --count 2 --ttl 2m -- true", session: true},
	{name: "pop", command: "coord queues pop NAME --ttl 2m", session: true},
	{name: "worker", command: "coord queues pop NAME --ttl 2m --keep -- true", session: true, stopped: "0"},
	{name: "acquire", before: "locks acquire NAME --ttl 2m", command: "coord locks acquire NAME --wait 5m", stopped: "nonzero"},
	{name: "barriers wait", before: "barriers close NAME", command: "coord barriers wait NAME", stopped: "nonzero"},
	{name: "latches wait", before: "latches set NAME 1", command: "coord latches wait NAME", stopped: "nonzero"},
	{name: "watch", command: "coord watch /NAME --once", stopped: "nonzero"},
}

// terminalEvent is what happens to a running command.
type terminalEvent struct {
	name   string
	signal syscall.Signal // for the command alone
	keys   string
	hangUp bool
	catch  string // the job's exit code after a signal; "" if it dies of it
	orphan bool   // the script is killed first, and the shell takes its terminal back
	normal bool   // the job ends by itself
	next   string // the exit code with which the script goes on; "" if it must end
}

var terminalEvents = []terminalEvent{
	{name: "Ctrl-C", keys: "\x03"},
	{name: "SIGTERM", signal: syscall.SIGTERM, next: "143"},
	{name: "hang-up", hangUp: true},
	{name: "SIGINT", signal: syscall.SIGINT, next: "130"},
	{name: "handled Ctrl-C", keys: "\x03", catch: "0"},
	{name: "caught Ctrl-C", keys: "\x03", catch: "1"},
	{name: "caught hang-up", hangUp: true, catch: "0"},
	{name: "normal end", normal: true, next: "0"},
	{name: "script is killed", normal: true, orphan: true},
}

// terminalStreams has the forms of a line with the command. The last pipeline has cat's exit code.
var terminalStreams = []struct{ name, line string }{
	{"terminal", "%s"}, {"file", "%s <job"}, {"pipe", "echo input | %s"}, {"into a pipe", "%s | cat"},
}

var terminalShells = []string{"bash", "dash"}

var terminalCells atomic.Int32

// prepare returns the command line of a new cell, and the name in it.
func (r terminalRow) prepare(t *testing.T, c *cluster) (command, name string) {
	name = fmt.Sprint("cell-", terminalCells.Add(1))
	if r.name == "flock" {
		testenv.NeedPrograms(t, "flock")
		name = filepath.Join(t.TempDir(), name)
	}
	if r.before != "" {
		before := c.command(strings.Fields(strings.ReplaceAll(r.before, "NAME", name))...)
		before.t = t
		before.says(0)
	}
	return strings.ReplaceAll(r.command, "NAME", name), name
}

func (e terminalEvent) play(s *terminalScene) {
	if e.orphan {
		s.signal("script", syscall.SIGKILL)
		s.await("prompt")
	}
	switch {
	case e.hangUp:
		s.keys.Close()
	case e.signal != 0:
		s.signal("command", e.signal)
	case e.normal:
		io.WriteString(s.end, "\n")
	default:
		s.press(e.keys)
	}
}

// TestTerminalPrograms plays all cells for flock and coord lock. The other commands share most of
// its code, so they get each event with two of the streams.
func TestTerminalPrograms(t *testing.T) {
	testenv.NeedPrograms(t, "bash", "dash", "setsid", "stty")
	sample := testenv.Sample(t)
	t.Parallel()
	c := startSteadyCluster(t, 1)
	c.command("create", "/first").says(0) // a watch begins after this

	for r, row := range programRows {
		for e, event := range terminalEvents {
			for i, streams := range terminalStreams {
				for j, shell := range terminalShells {
					prompt := (r+e+i/2+j)%2 == 0
					chosen := (r+e+i)%2 == 0 && j == (e/2+i/2)%2
					if (row.endless && event.normal) || (sample && row.name != "lock") || (!chosen && (sample || r > 1)) {
						continue
					}

					cell := terminalCell{row, event, streams.name, shell, prompt, chosen && (r+e)%4 == i}
					if !cell.hasOneOutcome() {
						continue
					}

					t.Run(fmt.Sprintf("%s/%s/%s/%s/prompt=%t", row.name, event.name, streams.name, shell, prompt), func(t *testing.T) {
						t.Parallel()
						command, name := row.prepare(t, c)
						env := []string{"CATCH=" + event.catch, "PROMPT="}
						if prompt {
							env[1] += "yes"
						}
						s := startTerminalScene(t, c, shell, streams.line, command, env...)
						if prompt {
							s.await("asking")
							s.press("sesame\n")
							if got := s.await("password"); got != "sesame" {
								t.Errorf("the job read the password %q", got)
							}
						}
						playProgram(s, c, cell, name)
					})
				}
			}
		}
	}
}

// terminalCell is one combination of TestTerminalPrograms.
type terminalCell struct {
	row            terminalRow
	event          terminalEvent
	streams, shell string
	prompt         bool
	oldDaemon      bool // the event comes a second after the daemon's start, so that it must stay
}

func (e terminalEvent) isHandledCtrlC() bool { return e.keys != "" && e.catch == "0" }

// ownsTerminal reports whether Ctrl-C reaches only the program.
func (c terminalCell) ownsTerminal() bool {
	switch {
	case c.row.name == "flock":
		return false
	case c.row.ownInput, c.streams == "file", c.streams == "pipe":
		return c.prompt
	}
	return c.streams == "terminal"
}

// hasOneOutcome is false for two kinds of a handled Ctrl-C. A worker that doesn't get it never
// ends. And if cat dies of it, bash's choice depends on the order in which the pipeline ends.
func (c terminalCell) hasOneOutcome() bool {
	if c.ownsTerminal() {
		return !c.event.isHandledCtrlC() || !c.row.endless
	}
	return !c.event.isHandledCtrlC() || c.streams != "into a pipe" || c.shell != "bash"
}

// next returns the exit code with which the script goes on, or "" if it must end.
func (c terminalCell) next() string {
	next, piped := c.event.next, c.streams == "into a pipe"
	switch {
	case c.event.signal == syscall.SIGTERM:
		next = cmp.Or(c.row.stopped, next)
	case c.event.isHandledCtrlC():
		// If the script gets Ctrl-C too, dash ends, and bash does if a command dies of it.
		dies := slices.Contains([]string{"flock", "barrier", "worker", "watch"}, c.row.name)
		if c.ownsTerminal() || (c.shell == "bash" && !dies) {
			next = "0"
		}
	}

	if next != "" && piped {
		return "0"
	}
	return next
}

func playProgram(s *terminalScene, c *cluster, cell terminalCell, name string) {
	t, work := s.t, s.pid("work")
	row, event := cell.row, cell.event
	_, session, _ := strings.Cut(s.await("job"), " ")
	held := func() bool {
		switch {
		case row.name == "flock":
			return exec.Command("flock", "-n", name, "true").Run() != nil
		case session != "":
			code, _, _ := c.members[0].do(t.Context(), "GET", "/v1/sessions/"+session, "", nil)
			return code == 200
		}
		return testenv.Alive(s.pid("command")) // it has no grant, or gives that up first
	}

	s.awaitReading()
	if cell.oldDaemon {
		s.awaitSurveys()
	}
	event.play(s)

	if event.normal {
		s.checkSequel(cell.next(), false)
	} else {
		// flock stops nothing, but its lock stays with the work.
		if row.name != "flock" {
			s.await("stopping")
		} else if event.signal != 0 {
			s.signal("job", syscall.SIGKILL)
		}
		ended(t, s.pid("job")) // or the end of its work would be a normal end
		if !held() {
			t.Error("the grant has ended while the work runs")
		}
	}

	if !event.normal {
		syscall.Kill(work, syscall.SIGKILL)
	}
	if row.name == "flock" { // its lock stays with the daemon too
		s.signal("daemon", syscall.SIGKILL)
	}
	s.until("the grant has ended", func() bool { return !held() })
	if !event.normal {
		s.checkSequel(cell.next(), event.hangUp)
	}

	stays := row.name != "flock" && (event.normal || cell.oldDaemon)
	if stays && !testenv.Alive(s.pid("daemon")) {
		t.Error("the daemon was stopped")
	}
}

// TestTerminalWaiters: an interrupted command that waits ends its script as flock does, and leaves
// no session in the way of the next waiter.
func TestTerminalWaiters(t *testing.T) {
	testenv.Long(t)
	testenv.NeedPrograms(t, "bash", "dash")
	t.Parallel()
	c := startSteadyCluster(t, 1)
	c.command("elect", "held", "--", "sh", "-c", "echo held; exec sleep 1000").line()
	quit := terminalEvent{name: "SIGQUIT", signal: syscall.SIGQUIT, next: "131"}

	for r, row := range waitingRows {
		for e, event := range append(slices.Clone(terminalEvents[:3]), quit) {
			for j, shell := range terminalShells {
				if event == quit && !row.session {
					continue
				}

				streams := terminalStreams[(r+e+j)%3]
				t.Run(fmt.Sprintf("%s/%s/%s/%s", row.name, event.name, streams.name, shell), func(t *testing.T) {
					t.Parallel()
					playWaiter(t, c, row, event, shell, streams.line)
				})
			}
		}
	}
}

func playWaiter(t *testing.T, c *cluster, row terminalRow, event terminalEvent, shell, line string) {
	command, name := row.prepare(t, c)
	if row.name == "flock" {
		held, err := os.Create(name)
		if err != nil || syscall.Flock(int(held.Fd()), syscall.LOCK_EX) != nil {
			t.Fatalf("couldn't lock %s: %v", name, err)
		}
		defer held.Close()
	}

	s := startTerminalScene(t, c, shell, line, command)
	pid := s.pid("command")
	s.until("the command waits", func() bool {
		if row.name == "barrier" {
			code, _, _ := c.members[0].do(t.Context(), "GET", "/v1/nodes"+recipenode.DoublesDir+"/"+name, "", nil)
			return code == 200
		}
		if row.session {
			return strings.Contains(s.screen.String(), "waiting for") || strings.Contains(s.screen.String(), "receiving")
		}
		files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
		return slices.ContainsFunc(files, func(file string) bool {
			target, _ := os.Readlink(file)
			return target == name || strings.HasPrefix(target, "socket:")
		})
	})

	event.play(s)
	next := event.next
	if next != "" {
		next = cmp.Or(row.stopped, next)
	}
	if next == "nonzero" && s.await("next") != "0" {
		next = s.await("next")
	}
	s.checkSequel(next, event.hangUp)
	if sessions, _ := c.members[0].must(t, "GET", "/v1/sessions", "", nil); strings.Contains(sessions, fmt.Sprintf(":%d-", pid)) {
		t.Error("the command has left its session")
	}
}

// TestTerminalBackgroundPrompt: a prompt in a background job waits for fg.
func TestTerminalBackgroundPrompt(t *testing.T) {
	testenv.Long(t)
	testenv.NeedPrograms(t, "bash", "setsid", "stty")
	t.Parallel()
	c := startSteadyCluster(t, 1)

	s := startTerminalScene(t, c, "bash script & :", "%s <job", "coord lock a --ttl 2m -- ./job", "PROMPT=yes")
	s.until("the command says why it waits", func() bool { return strings.Contains(s.screen.String(), "waits for the terminal") })
	s.press("fg\n")
	s.await("asking")
	s.press("sesame\n")
	s.await("job")

	io.WriteString(s.end, "\n")
	if code := s.await("next"); code != "0" || s.seen["password"] != "sesame" {
		t.Errorf("the exit code is %s, and the password %q", code, s.seen["password"])
	}
}

// TestTerminalUnderTimeout: timeout(1) makes a process group, signals all of it, and ignores the
// signals of a prompt.
func TestTerminalUnderTimeout(t *testing.T) {
	testenv.Long(t)
	testenv.NeedPrograms(t, "bash", "setsid", "stty", "timeout")
	t.Parallel()
	c := startSteadyCluster(t, 1)

	for _, test := range []struct {
		name, streams, options, password string
		play                             func(*terminalScene)
		next                             string
	}{
		{"Ctrl-C", "%s >/dev/null", "", "", func(s *terminalScene) { s.press("\x03") }, ""},
		{"SIGTERM", "%s >/dev/null", "", "", func(s *terminalScene) { syscall.Kill(-s.pid("script"), syscall.SIGTERM) }, ""},
		{"time is over", "%s", "", "", ringAlarm, "124"},
		{"time is over, with SIGINT", "%s", "-s INT", "", ringAlarm, "124"},
		{"time is over, with the job's status", "%s", "-s INT --preserve-status", "", ringAlarm, "130"},
		{"time is over, in a pipeline", "%s >/dev/null", "", "", ringAlarm, "124"},
		{"prompt", "%s <job", "", "sesame", ringAlarm, "124"},
	} {
		t.Run(test.name, func(t *testing.T) {
			command := fmt.Sprintf("coord lock a%s -- timeout %s 1h ./job", patientFlags, test.options)
			s := startTerminalScene(t, c, "bash", test.streams, command, "PROMPT="+test.password)
			if test.password != "" {
				s.await("asking")
				s.press(test.password + "\n")
			}
			s.awaitReading()
			test.play(s)

			s.await("stopping")
			s.signal("work", syscall.SIGKILL)
			s.checkSequel(test.next, false)
		})
	}
}

// ringAlarm ends the time of timeout(1), which leads the job's group.
func ringAlarm(s *terminalScene) {
	group, err := syscall.Getpgid(s.pid("job"))
	if err != nil {
		s.t.Fatal(err)
	}
	syscall.Kill(group, syscall.SIGALRM)
}

// TestTerminalEarlyPrompts: a program may ask before its supervisor is ready, and while a parallel
// program has the terminal.
func TestTerminalEarlyPrompts(t *testing.T) {
	testenv.Long(t)
	testenv.NeedPrograms(t, "bash", "xargs")
	t.Parallel()
	c := startSteadyCluster(t, 1)

	const programs = 60
	s := startTerminalScene(t, c, "bash", fmt.Sprintf("seq %d | %%s", programs), "xargs -P 2 -I % coord lock % --ttl 2m -- sh -c 'read x </dev/tty'")
	s.await("command")
	s.press(strings.Repeat("answer\n", programs))
	s.checkSequel("0", false)
}

// TestTerminalInteractiveShell: for a shell under a lock, Ctrl-C only clears a line. Its exit code
// counts, and so do its daemons.
func TestTerminalInteractiveShell(t *testing.T) {
	testenv.Long(t)
	testenv.NeedPrograms(t, "bash", "setsid")
	t.Parallel()
	c := startSteadyCluster(t, 1)

	s := startTerminalScene(t, c, "bash", "%s", "coord lock a --ttl 2m -- env PROMPT_COMMAND='echo inner $$ >&3' bash --norc --noediting -i")
	shell := s.pid("inner")

	// A forwarded signal makes the supervisor look at the shell, as it does once a second. The trap
	// ends the first wait. The second reaps sleep, whose SIGCHLD would wake the shell later.
	s.press(fmt.Sprintf("trap 'kill -KILL $!' USR2; sleep 1000 & kill -USR2 %d; wait; wait; echo looked >&3\n", s.pid("command")))
	s.await("looked")
	delete(s.seen, "inner")
	s.await("inner")
	delete(s.seen, "inner")

	// The prompt on the screen isn't enough. If the signal comes just before bash begins to read,
	// bash handles it only after the next line.
	s.until("the shell reads", func() bool { return testenv.ProcessState(shell) == "S" })
	s.press("\x03")
	s.await("inner")

	s.press(`setsid -f sh -c 'echo work $$ >&3; exec sleep 1000' <&- >&- 2>&-` + "\n")
	work := s.pid("work")
	defer syscall.Kill(work, syscall.SIGKILL)
	s.press("exit 7\n")
	s.checkSequel("7", false)
	if !testenv.Alive(work) {
		t.Error("the daemon was stopped")
	}
}
