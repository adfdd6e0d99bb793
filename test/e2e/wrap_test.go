package e2e

import (
	"bufio"
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

// command is a run of the binary, whose standard output is read line by line.
type command struct {
	t     *testing.T
	cmd   *exec.Cmd
	lines *bufio.Scanner
	errs  bytes.Buffer
}

// command runs the binary against the first member.
func (c *cluster) command(args ...string) *command { return c.begin(false, args...) }

// talking is like command, but the lines also include standard error.
func (c *cluster) talking(args ...string) *command { return c.begin(true, args...) }

func (c *cluster) begin(talking bool, args ...string) *command {
	c.t.Helper()
	return c.beginWith(exec.Command(binary, longLived(args)...), talking)
}

func (c *cluster) beginWith(cmd *exec.Cmd, talking bool) *command {
	c.t.Helper()
	r := &command{t: c.t, cmd: cmd}
	r.cmd.Env = append(os.Environ(), "COORD_ENDPOINTS=http://"+c.members[0].http, "COORD_TIMEOUT="+slowest.String(), "XDG_CONFIG_HOME="+c.t.TempDir())
	r.cmd.Stderr = &r.errs
	r.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // without the terminal of whoever runs the tests
	out, err := r.cmd.StdoutPipe()
	if talking {
		r.cmd.Stderr = r.cmd.Stdout
	}
	if err == nil {
		err = r.cmd.Start()
	}
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { r.cmd.Process.Kill() })
	r.lines = bufio.NewScanner(out)
	return r
}

// longLived adds a long --ttl to a command that holds something, so that its session survives a pause of the machine. A
// --ttl in args has priority.
func longLived(args []string) []string {
	name := 1
	if len(args) > 1 && slices.Contains([]string{"queue pop", "group join"}, args[0]+" "+args[1]) {
		name = 2
	} else if !slices.Contains([]string{"lock", "elect", "once", "barrier"}, args[0]) {
		return args
	}
	if slices.Contains(args, "--ttl") {
		return args
	}
	return slices.Insert(slices.Clone(args), name, "--ttl", "2m")
}

// line waits for the next line.
func (r *command) line() string {
	r.t.Helper()
	if !r.lines.Scan() {
		r.cmd.Wait()
		r.t.Fatalf("%v printed no more lines: %v\n%s", r.cmd.Args[1:], r.lines.Err(), &r.errs)
	}
	return r.lines.Text()
}

func (r *command) pid() int {
	r.t.Helper()
	id, err := strconv.Atoi(r.line())
	if err != nil {
		r.t.Fatal(err)
	}
	return id
}

// ends waits for the end of the command, and returns the rest of the output and the exit code.
func (r *command) ends() (string, int) {
	var rest strings.Builder
	for r.lines.Scan() {
		rest.WriteString(r.lines.Text() + "\n")
	}
	r.cmd.Wait()
	return rest.String(), r.cmd.ProcessState.ExitCode()
}

// says checks that the command ends with this exit code and prints these words on standard error.
func (r *command) says(code int, words ...string) {
	r.t.Helper()
	out, got := r.ends()
	if got != code {
		r.t.Errorf("%v ended with %d, want %d:\n%s%s", r.cmd.Args[1:], got, code, out, &r.errs)
	}
	for _, w := range words {
		if !strings.Contains(r.errs.String(), w) {
			r.t.Errorf("%v didn't print %q:\n%s", r.cmd.Args[1:], w, &r.errs)
		}
	}
}

// ended waits until a killed process has ended, which happens shortly after its files are closed.
func ended(t *testing.T, pid int) {
	t.Helper()
	for end := time.Now().Add(slowest); testenv.Alive(pid); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("process %d is still running", pid)
		}
	}
}

const holding = `echo held; while :; do sleep 0.05; done`

func TestLockExitCodes(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	plain := filepath.Join(t.TempDir(), "plain")
	os.WriteFile(plain, []byte("#!/bin/sh\n"), 0o600)
	holder := c.command("lock", "held", "--owner", "cron-2", "--", "sh", "-c", holding)
	holder.line()
	for _, test := range []struct {
		code int
		args string
		says string
	}{
		{0, "a -- true", ""},
		{1, "a -- false", ""},
		{137, "a -- sh -c kill$IFS-9$IFS$$", ""},
		{127, "a -- no-such-program", "couldn't run no-such-program"},
		{126, "a -- " + plain, "#!"},
		{124, "held --try -- true", `lock "held" is held by cron-2 for `},
		{124, "held --wait 50ms -- true", "gave up after 50ms (--wait)\nsee: coord locks show held"},
		{0, "held --try -E 0 -- true", "is held by cron-2"},
		{0, "held --try -E 0 -q -- sh -c echo$IFS\"ran\"", ""},
		{125, "held -- ", "a program is missing"},
		{125, "held", "-- and a program are missing"},
		{125, "", "the name is missing"},
		{125, "held true x", "see: coord lock --ttl 2m held -- true x"},
		{124, "y held --try -- true", "coord locks show held"},
		{125, "a --bogus -- true", "unknown flag: --bogus"},
		{125, "a --try --wait 1s -- true", "can't be given together"},
		{125, "a --limit 0 -- true", "--limit 0"},
		{125, "a --grace -1s -- true", "--grace"},
		{125, "a/b -- true", "slash"},
		{125, "-e 127.0.0.1:1 --timeout 1s a -- true", "is it running?"},
		{0, "a -- sh -c exec$IFS\"$0\" true -- --try", ""},
	} {
		t.Run(test.args, func(t *testing.T) {
			r := c.command(append([]string{"lock"}, strings.Fields(test.args)...)...)
			r.t = t
			r.says(test.code, test.says)
		})
	}
}

// TestLockLostStopsChild: if the lock is broken, the program gets SIGTERM, and it and its children get SIGKILL if they
// ignore that. The exit code shows the reason. Writes with the old token are refused.
func TestLockLostStopsChild(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	r := c.command("lock", "nightly", "--grace", "15s", "--", "sh", "-c", `
trap '' TERM
sleep 1000 &
trap 'echo told' TERM
echo $!
echo $COORD_FENCING_TOKEN
while :; do sleep 0.05; done`)
	grandchild, token := r.pid(), r.line()
	if code, text, _ := c.members[0].do(t.Context(), "DELETE", "/v1/locks/nightly?force&by=ops", "", nil); code != 200 {
		t.Fatalf("not broken: %d %s", code, text)
	}
	out, code := r.ends()
	if code != 123 || out != "told\n" || testenv.Alive(grandchild) {
		t.Errorf("exit code %d, output %q, grandchild is alive: %t\n%s", code, out, testenv.Alive(grandchild), &r.errs)
	}
	for _, w := range []string{`lock "nightly" was lost while sh ran`, "no longer holds the lock: broken by ops", "see: coord locks show nightly"} {
		if !strings.Contains(r.errs.String(), w) {
			t.Errorf("the command didn't print %q:\n%s", w, &r.errs)
		}
	}
	c.command("set", "/report", "x", "-p", "--fence", "nightly="+token).says(4, "stale")
}

// TestLockSuspendedStopsChild: if no member answers, the command can't know whether it still holds the lock. It stops
// the program before another client can get the lock.
func TestLockSuspendedStopsChild(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	r := c.command("lock", "nightly", "--ttl", "30s", "--grace", "15s", "--", "sh", "-c", "trap 'echo told; exit 0' TERM; "+holding)
	r.line()
	c.members[0].cmd.Process.Signal(syscall.SIGSTOP)
	defer c.members[0].cmd.Process.Signal(syscall.SIGCONT)
	if told := r.line(); told != "told" {
		t.Errorf("the program printed %q", told)
	}
	r.says(123, "could not be reached")
}

// TestLockEnvironment: the arguments aren't interpreted by a shell. The program can use the session and the token, and
// no process or file of it is left afterwards.
func TestLockEnvironment(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	r := c.command("lock", "nightly", "--owner", "cron-1", "--", "sh", "-c", `
printf '%s\n' "$1" "$COORD_LOCK" "$COORD_SESSION_SECRET_FILE" "$(ls -lL "$COORD_SESSION_SECRET_FILE")"
"$2" set /report x -q -p --fence "$COORD_LOCK=$COORD_FENCING_TOKEN" && "$2" create /mine -q -e
read end`, "sh", "a  b; $HOME *", binary)
	if word := r.line(); word != "a  b; $HOME *" {
		t.Errorf("the argument became %q", word)
	}
	if name := r.line(); name != "nightly" {
		t.Errorf("COORD_LOCK is %q", name)
	}
	file := r.line()
	if mode := r.line(); !strings.HasPrefix(mode, "-rw-------") {
		t.Errorf("the secret's file has mode %s", mode)
	}
	r.says(1) // the exit code of read, which has no standard input
	if _, err := os.Stat(file); !os.IsNotExist(err) {
		t.Errorf("the secret's file is still there: %v", err)
	}
	if code, text, _ := c.members[0].do(t.Context(), "GET", "/v1/nodes/report?raw", "", nil); text != "x" {
		t.Errorf("the fenced write: %d %q", code, text)
	}
	if code, _, _ := c.members[0].do(t.Context(), "GET", "/v1/nodes/mine", "", nil); code != 404 {
		t.Errorf("the ephemeral node: %d", code)
	}
	if _, text, _ := c.members[0].do(t.Context(), "GET", "/v1/locks/nightly", "", nil); !strings.Contains(text, `"released":"released"`) {
		t.Errorf("the lock: %s", text)
	}
	c.command("lock", "n", "--shell", "--", "echo a | tr a b >&2").says(0, "b\n")
}

// TestLockSeveral: a command acquires all of its locks or none, always in the same order, and loses them together.
func TestLockSeveral(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	locks := func() string {
		_, text, _ := c.members[0].do(t.Context(), "GET", "/v1/locks", "", nil)
		return text
	}
	both := c.command("lock", "b", "a", "--owner", "one", "--", "sh", "-c", `
		set -- $COORD_FENCING_TOKEN
		`+binary+` set /report x -q -p --fence "b=$1" && `+binary+` set /report y -q --fence "a=$2" && echo "$COORD_LOCK"; `+holding)
	if names := both.line(); names != "b a" {
		t.Errorf("COORD_LOCK is %q", names)
	}
	c.command("lock", "c", "b", "--try", "--", "true").says(124, `lock "b" is held by one for`, "coord locks show b")
	if text := locks(); strings.Contains(text, `"lock":"c","mode":"exclusive"`) {
		t.Errorf("a command that didn't get all locks holds one of them: %s", text)
	}
	c.command("lock", "c", "c", "--", "true").says(125, "/locks/c is listed twice")
	c.command("lock", "c", "d", "--at-least", "1s", "--", "true").says(125, "--at-least works only with one lock")
	c.command("lock", "c", "d", "--").says(125, "a program is missing")
	both.line() // the command holds both locks
	if code, text, _ := c.members[0].do(t.Context(), "DELETE", "/v1/locks/a?force", "", nil); code != 200 {
		t.Fatal(code, text)
	}
	both.says(123, `one of the locks "b", "a" was lost while sh ran`)
	if text := locks(); strings.Contains(text, `"owner":"one"`) {
		t.Errorf("the other lock is still held: %s", text)
	}
}

// TestWithinItself: a command that would wait for a command under which it runs fails at once.
func TestWithinItself(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	nested := func(commands ...string) *command {
		words := strings.Split(strings.Join(commands, ",--,"+binary+","), ",")
		return c.command(append(words, "--", "true")...)
	}
	const under = "this command already runs under "
	nested("lock,a b", "lock,a b").says(125, under+`lock "a b"`)
	nested("lock,c", "elect,c", "lock,/locks/c,--shared").says(125, under+`lock "/locks/c"`)
	nested("elect,d", "elect,d").says(125, under+`the leadership of "d"`)
	nested("barrier,e,--count=1", "barrier,e,--count=1").says(125, under+`barrier "e"`)
	nested("lock,f,--limit=2", "lock,f,--limit=2").says(0)
}

// TestLockSignals: signals are forwarded to the program, and the lock is released after the program has ended. A
// waiting command leaves the wait queue.
func TestLockSignals(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	r := c.command("lock", "nightly", "--", "sh", "-c", "trap 'echo told; exit 5' INT; "+holding)
	r.line()
	waiter := c.command("lock", "nightly", "-v", "--", "true")
	waiting := waitFor(t, c, `"position":1`)
	waiter.cmd.Process.Signal(syscall.SIGTERM)
	waiter.says(128+15, "gave up waiting", "interrupted by SIGTERM")
	if !strings.Contains(waiting, ":"+strconv.Itoa(waiter.cmd.Process.Pid)) {
		t.Errorf("the waiter has no name: %s", waiting)
	}
	if _, text, _ := c.members[0].do(t.Context(), "GET", "/v1/locks/nightly", "", nil); strings.Contains(text, `"position"`) {
		t.Errorf("the waiter is still there: %s", text)
	}
	r.cmd.Process.Signal(syscall.SIGINT)
	if out, code := r.ends(); code != 5 || out != "told\n" {
		t.Errorf("exit code %d, output %q", code, out)
	}
	c.command("lock", "nightly", "--try", "--", "true").says(0)
}

// waitFor waits until the state of the lock nightly contains part, and returns it.
func waitFor(t *testing.T, c *cluster, part string) string {
	t.Helper()
	for t.Context().Err() == nil {
		if _, text, _ := c.members[0].do(t.Context(), "GET", "/v1/locks/nightly", "", nil); strings.Contains(text, part) {
			return text
		}
	}
	t.Fatalf("never: %s", part)
	return ""
}

// TestLockKilled: when the command is killed, all processes that its program has started end, in whatever process group
// or session they are. The file with the secret is deleted.
func TestLockKilled(t *testing.T) {
	testenv.NeedLinux(t, "a way to adopt orphans")
	testenv.NeedPrograms(t, "setsid", "timeout")
	t.Parallel()
	c := startCluster(t, 1)
	r := c.command("lock", "nightly", "--ttl", "2m", "--grace", "100ms", "--", "sh", "-c", `
echo $COORD_SESSION_SECRET_FILE
echo $$
trap '' TERM
sleep 1000 & echo $!
(setsid sh -c 'echo $$; exec sleep 1000' &)
timeout 1000 sh -c 'echo $$; sleep 1000'`)
	secret := r.line()
	pids := []int{r.pid(), r.pid(), r.pid(), r.pid()}
	r.cmd.Process.Kill()
	r.ends() // waits until no process has the output open
	for _, pid := range pids {
		ended(t, pid)
	}
	for _, err := os.Stat(secret); err == nil; _, err = os.Stat(secret) {
		time.Sleep(time.Millisecond) // the last process to end deletes the file
	}
}

// TestLockPaused: if the command is suspended, it loses its lock, and its program is stopped before another client gets
// the lock.
func TestLockPaused(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	r := c.command("lock", "nightly", "--ttl", "15s", "--", "sh", "-c", "echo $$; trap 'exit 0' TERM; while :; do sleep 0.05; done")
	pid := r.pid()
	r.cmd.Process.Signal(syscall.SIGSTOP)
	c.command("lock", "nightly", "--", "sh", "-c", "! kill -0 "+strconv.Itoa(pid)).says(0)
	r.cmd.Process.Signal(syscall.SIGCONT)
	r.says(123, "somebody else may")
}

// TestOrphans: orphans of the program are reaped while the program runs, but a daemon continues to run.
func TestOrphans(t *testing.T) {
	testenv.NeedLinux(t, "a way to adopt orphans")
	testenv.NeedPrograms(t, "setsid", "ps")
	t.Parallel()
	c := startCluster(t, 1)
	r := c.command("lock", "nightly", "--", "sh", "-c", `
for i in 1 2 3 4 5; do (true &); done
until [ "$(ps -o stat= --ppid $PPID | grep -c Z)" = 0 ]; do sleep 0.01; done
echo $(setsid sh -c 'echo $$; exec sleep 1000 >/dev/null 2>&1' &)`)
	daemon := r.pid()
	r.says(0)
	if !testenv.Alive(daemon) {
		t.Error("the daemon was stopped")
	}
	syscall.Kill(daemon, syscall.SIGKILL)
}

// TestLockWithoutOutput: if the reader of the program's output is gone, only the program notices.
func TestLockWithoutOutput(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	r.Close()
	for _, out := range []io.Writer{w, nil} {
		cmd := exec.Command(binary, "lock", "nightly", "--", "sh", "-c", "echo hello; exit 6")
		cmd.Env = append(os.Environ(), "COORD_ENDPOINTS=http://"+c.members[0].http)
		cmd.Stdout = out
		cmd.Run()
		if code := cmd.ProcessState.ExitCode(); code != 6 && code != 128+int(syscall.SIGPIPE) {
			t.Errorf("exit code %d", code)
		}
	}
	c.command("lock", "nightly", "--try", "--", "true").says(0)
}

// TestElect: the program runs while its candidate is the leader, and is stopped when the leadership is transferred.
func TestElect(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	first := c.command("elect", "boss", "--candidate", "a", "--value", "10.0.0.1", "--", "sh", "-c",
		`echo $COORD_ELECTION $COORD_LEADER_TERM; trap 'exit 9' TERM; `+holding)
	name, term, _ := strings.Cut(first.line(), " ")
	first.line()
	if name != "boss" || term == "" {
		t.Errorf("COORD_ELECTION is %q, the term %q", name, term)
	}
	c.command("elect", "boss", "--wait", "50ms", "--", "true").says(124, `the leader of "boss" is a, term `+term)
	second := c.command("elect", "boss", "--candidate", "b", "--", "sh", "-c", `echo $COORD_LEADER_TERM; exit 3`)
	for t.Context().Err() == nil {
		if code, _, _ := c.members[0].do(t.Context(), "POST", "/v1/elections/boss/transfer?to=b", "", nil); code == 200 {
			break
		}
	}
	first.says(123, `the leadership of "boss" was lost`, "coord elections show boss")
	if old, _ := strconv.Atoi(term); second.pid() <= old {
		t.Error("the new term isn't higher")
	}
	second.says(3)
	if _, text, _ := c.members[0].do(t.Context(), "GET", "/v1/elections/boss", "", nil); !strings.Contains(text, `"leader":null`) {
		t.Errorf("after the end: %s", text)
	}
}

// TestLockDelay: when a command with --delay is killed, a command with the same owner gets the lock ahead of a waiter.
func TestLockDelay(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	log := filepath.Join(t.TempDir(), "log")
	first := c.command("lock", "nightly", "--owner", "one", "--ttl", "15s", "--delay", "24h", "--", "sh", "-c", holding)
	first.line()
	other := c.command("lock", "nightly", "--owner", "two", "--", "sh", "-c", "echo two >>"+log)
	waitFor(t, c, `"position":1`)
	first.cmd.Process.Kill()
	c.command("lock", "nightly", "--owner", "one", "--", "sh", "-c", "echo one >>"+log).says(0)
	other.says(0)
	if got, err := os.ReadFile(log); string(got) != "one\ntwo\n" {
		t.Errorf("the order was %q, %v", got, err)
	}
}

// TestLockDelayAfterOutage: a command that has stopped its program for lack of contact doesn't skip
// the delay when the cluster is back, whether the lock is its own or one that its program has
// taken.
func TestLockDelayAfterOutage(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	const stopping = "trap 'echo told; exit' TERM; "
	var holders []*command
	for _, args := range [][]string{
		{"lock", "own", "--delay", "1h", "--", "sh", "-c", stopping + holding},
		{"lock", "plain", "--", "sh", "-c", stopping + binary + " locks acquire taken --delay 1h >/dev/null; " + holding},
	} {
		holders = append(holders, c.command(slices.Insert(args, 2, "--ttl", "15s")...))
		holders[len(holders)-1].line()
	}

	c.members[0].cmd.Process.Signal(syscall.SIGSTOP)
	for _, r := range holders {
		r.line()
	}
	c.members[0].cmd.Process.Signal(syscall.SIGCONT)
	for _, r := range holders {
		r.says(123, "was lost while sh ran")
	}

	c.command("lock", "plain", "--", "true").says(0)
	for _, name := range []string{"own", "taken"} {
		for text := ""; !strings.Contains(text, `"delayed":{`); {
			text, _ = c.members[0].must(t, "GET", "/v1/locks/"+name, "", nil)
			if strings.Contains(text, `"released":"released"`) {
				t.Fatalf("the lock %s was released without its delay: %s", name, text)
			}
		}
	}

	metrics, _ := c.members[0].must(t, "GET", "/metrics", "", nil)
	if want := `coord_lock_lost_total{reason="session_expired"} 3`; !strings.Contains(metrics, want) {
		t.Errorf("the metrics lack %s", want)
	}
}

// TestInterruptedInOutage: an interrupted waiter, and a holder after SIGINT, don't wait for the end
// of an outage. Otherwise this test would take an hour.
func TestInterruptedInOutage(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	holder := c.command("lock", "nightly", "--ttl", "1h", "--timeout", "1h", "--", "sh", "-c", holding)
	holder.line()
	waiter := c.command("lock", "nightly", "--ttl", "1h", "--timeout", "1h", "--", "true")
	waitFor(t, c, `"position":1`)

	c.members[0].kill()
	waiter.cmd.Process.Signal(syscall.SIGTERM)
	holder.cmd.Process.Signal(syscall.SIGINT)
	waiter.says(143, "gave up waiting")
	holder.says(130, "couldn't confirm the release")
}

// TestWorkerReportsLoss: a worker warns of a lost item also with -q.
func TestWorkerReportsLoss(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	c.command("queues", "push", "jobs", "x").says(0)
	worker := c.talking("queue", "pop", "jobs", "--keep", "-q", "--", "sh", "-c", "echo $COORD_SESSION; exec sleep 1000")
	c.command("sessions", "kill", worker.line()).says(0)
	if said := worker.line(); !strings.Contains(said, `of queue "jobs" was lost while sh ran`) {
		t.Errorf("the worker printed %q", said)
	}
}

// TestNobodyAnswers: a command that waits for a member reports it.
func TestNobodyAnswers(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	r := c.talking("lock", "x", "--endpoints", "http://"+testenv.FreeAddr(t), "--", "true")
	if said := r.line(); !strings.HasPrefix(said, "no member has opened a session yet") {
		t.Errorf("the command printed %q", said)
	}
}

// TestWatchStopsItsProgramOnce: the watch stops its program after an interrupt, so it mustn't
// forward the signal too. The program would die of this one.
func TestWatchStopsItsProgramOnce(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startSteadyCluster(t, 1)
	c.command("create", "/first").says(0)
	c.command("create", "/watched").says(0)

	script := `trap 'echo term' TERM; trap 'echo end; exit' USR1; echo ready; while :; do sleep 0.01; done`
	r := c.command("watch", "/watched", "--since", "1", "--exec", "sh", "--", "-c", script)
	for r.line() != "ready" {
	}

	r.cmd.Process.Signal(syscall.SIGINT)
	first := r.line()
	r.cmd.Process.Signal(syscall.SIGUSR1)
	if rest, _ := r.ends(); first != "term" || rest != "end\n" {
		t.Errorf("the program says %q and %q", first, rest)
	}
}
