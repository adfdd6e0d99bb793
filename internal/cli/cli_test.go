package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/coord-kv/coord/api"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/cluster/member"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/frontend/metrics"
	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/scenariofile"
	"github.com/coord-kv/coord/test/testenv"
	"github.com/coord-kv/coord/watch"
)

var update = flag.Bool("update", false, "write docs/reference/cli.md or docs/reference/errors.md again")

// slowest is the time limit of each step, long enough for a busy machine.
const slowest = 2 * time.Minute

// TestMain hides the user's settings, and sets a timeout that suits a slow machine.
func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "coord-cli")
	if err != nil {
		panic(err)
	}
	testenv.HideSettings(dir)
	os.Setenv("COORD_TIMEOUT", slowest.String())
	code := m.Run()
	os.RemoveAll(dir)
	os.Exit(code)
}

// startMember runs a member of its own in this process and returns its URL.
func startMember(t *testing.T) string { return startMemberWith(t, watch.Limits{}) }

func startMemberWith(t *testing.T, history watch.Limits) string {
	url, _ := serveMember(t, history)
	return url
}

func serveMember(t *testing.T, history watch.Limits, changes ...func(*member.Config)) (string, *member.Member) {
	log := slog.New(slog.DiscardHandler)
	config := member.Config{
		Name: "n1", Memory: true, Members: []peer.Member{{Name: "n1", Addr: "127.0.0.1:0"}}, Logger: log, History: history, JournalBytes: 4 << 20,
	}
	for _, change := range changes {
		change(&config)
	}
	m, err := member.Open(config)
	if err != nil {
		t.Fatal(err)
	}
	frontEnd, err := api.New(api.Config{
		Backend: m, Name: "n1", Version: "v0-test", Development: true, Logger: log, Metrics: metrics.New(), Limits: api.Limits{HeaderTimeout: slowest},
	})
	if err != nil {
		t.Fatal(err)
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	var g errgroup.Group
	g.Go(func() error { return m.Run(ctx) })
	g.Go(func() error { return frontEnd.Serve(ctx, ln) })
	t.Cleanup(func() {
		stop()
		if err := g.Wait(); err != nil && !errors.Is(err, context.Canceled) {
			t.Errorf("the member: %v", err)
		}
	})
	url := "http://" + ln.Addr().String()
	if r := execute(t.Context(), "", "status", "-e", url, "--wait", "healthy"); r.code != 0 {
		t.Fatalf("the member is not healthy:\n%s%s", r.out, r.err)
	}
	return url, m
}

func allCommands() *cobra.Command {
	root, _ := newRoot(command.Stdio{In: strings.NewReader(""), Out: io.Discard, Err: io.Discard}, nil)
	return root
}

// result is the output and exit code of a command.
type result struct {
	out, err string
	code     int
}

func execute(ctx context.Context, stdin string, args ...string) result {
	var out, errs lockedBuffer
	code := Run(ctx, args, command.Stdio{In: strings.NewReader(stdin), Out: &out, Err: &errs})
	return result{out.String(), errs.String(), code}
}

// lockedBuffer is a bytes.Buffer that can be read while a command writes.
type lockedBuffer struct {
	mu     sync.Mutex
	buffer bytes.Buffer // not embedded: its ReadFrom would bypass the lock
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buffer.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buffer.String()
}

var masks = []struct {
	re *regexp.Regexp
	to string
}{
	{regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{3})?Z`), "TIME"},
	{regexp.MustCompile(`coord-[\w-]{43}`), "TOKEN"},
	{regexp.MustCompile(`c-[0-9a-f]{16}`), "c-ID"},
	{regexp.MustCompile(`http://127\.0\.0\.1:\d+`), "URL"},
	{regexp.MustCompile(`(secret +|SESSION_SECRET=)[A-Za-z0-9_-]{22}`), "${1}SECRET"},
	{regexp.MustCompile(`(SESSION_ORIGIN=).*`), "${1}ORIGIN"},
	{regexp.MustCompile(`(time_left" *: *"|time_left +)[0-9a-z.]+`), "${1}LEFT"},
	{regexp.MustCompile(`"stat":\{[^}]*\}`), `"stat":{…}`},
}

// show writes a result for a scenario: data, then what went to standard error behind "! ", then the exit code unless 0.
func (r result) show() string {
	var b strings.Builder
	b.WriteString(r.out)
	if r.out != "" && !strings.HasSuffix(r.out, "\n") {
		b.WriteString("⏎\n")
	}
	for line := range strings.Lines(r.err) {
		b.WriteString("! " + line)
	}
	if r.code != 0 {
		fmt.Fprintf(&b, "exit %d\n", r.code)
	}
	s := b.String()
	for _, m := range masks {
		s = m.re.ReplaceAllString(s, m.to)
	}
	if strings.Contains(s, "ENDPOINT") { // columns are as wide as ports are long
		s = regexp.MustCompile(` {2,}`).ReplaceAllString(s, "  ")
	}
	return s
}

// TestScenarios runs command lines against a member of their own:
//
//	$               one command line, the words as in a shell; what follows on further lines is its standard input
//	env NAME=VALUE  sets the environment of those that follow; NAME=$LAST takes the last secret that was printed
func TestScenarios(t *testing.T) {
	datadriven.Walk(t, "testdata/scenarios", func(t *testing.T, path string) {
		if text, _ := os.ReadFile(path); regexp.MustCompile(` --(exec)? `).Match(text) { // a command runs a program
			testenv.NeedProcesses(t)
		}
		t.Setenv("COORD_ENDPOINTS", startMember(t))
		t.Setenv("COORD_TIMEOUT", slowest.String())
		t.Setenv("XDG_CONFIG_HOME", t.TempDir())
		t.Setenv("COORD_TOKEN", "")
		secret := ""
		scenariofile.Run(t, path, func(t *testing.T, d *datadriven.TestData) string {
			switch d.Cmd {
			case "coord":
				line, stdin, _ := strings.Cut(d.Input, "\n")
				r := execute(t.Context(), stdin, words(line)...)
				if m := secrets.FindStringSubmatch(r.out); m != nil {
					secret = m[1]
				}
				return r.show()
			case "env":
				for _, a := range d.CmdArgs {
					v := ""
					if len(a.Vals) > 0 {
						v = strings.ReplaceAll(a.Vals[0], "$LAST", secret)
					}
					os.Setenv(a.Key, v)
					t.Cleanup(func() { os.Unsetenv(a.Key) })
				}
				return ""
			}
			t.Fatalf("%s: unknown command %s", d.Pos, d.Cmd)
			return ""
		})
	})
}

var secrets = regexp.MustCompile(`(?m)^(?:secret +|export COORD_SESSION_SECRET=)(\S+)$`)

// words splits a line as a shell does, as far as scenarios need it.
func words(line string) (all []string) {
	for _, m := range regexp.MustCompile(`'([^']*)'|(\S+)`).FindAllStringSubmatch(line, -1) {
		if strings.HasPrefix(m[0], "'") {
			all = append(all, m[1])
		} else {
			all = append(all, m[2])
		}
	}
	return all
}

// TestNotCoord: if a response isn't from coord, its HTTP status determines the exit code.
func TestNotCoord(t *testing.T) {
	for status, want := range map[int]int{401: 6, 403: 6, 404: 3, 405: 1, 500: 1} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		r := execute(t.Context(), "", "get", "/x", "-e", s.URL)
		s.Close()
		if r.code != want || strings.Count(r.err, "\n") != 3 {
			t.Errorf("%d: exit %d, want %d\n%s", status, r.code, want, r.err)
		}
	}
}

// process is a command that goes on until it is interrupted. interrupt sends no signal, so it
// doesn't end a program that the command has started: use waitingProgram for that.
type process struct {
	args      []string
	out, err  lockedBuffer
	interrupt context.CancelFunc
	code      chan int
}

func start(t *testing.T, args ...string) *process {
	r := &process{args: args, code: make(chan int, 1)}
	var ctx context.Context
	ctx, r.interrupt = context.WithCancel(context.Background())
	t.Cleanup(r.interrupt)
	go func() { r.code <- Run(ctx, args, command.Stdio{In: strings.NewReader(""), Out: &r.out, Err: &r.err}) }()
	return r
}

// wait returns the exit code. A command that doesn't end fails its own test, not the whole package.
func (p *process) wait(t *testing.T) int {
	t.Helper()
	select {
	case code := <-p.code:
		return code
	case <-time.After(slowest):
		t.Fatalf("coord %q hasn't ended after %s:\n%s", p.args, slowest, p.err.String())
		return 0
	}
}

// waitingProgram returns a shell command that runs until finish is called, or the test ends.
func waitingProgram(t *testing.T) (program string, finish func()) {
	dir := t.TempDir()
	return "while [ -d '" + dir + "' ]; do sleep 0.02; done", func() {
		if err := os.Remove(dir); err != nil {
			t.Fatal(err)
		}
	}
}

// until waits for a condition.
func until(t *testing.T, what string, cond func() bool) {
	t.Helper()
	for deadline := time.Now().Add(slowest); !cond(); {
		if time.Now().After(deadline) {
			t.Fatalf("it never happened that %s", what)
		}
		time.Sleep(5 * time.Millisecond) // between looks at a server
	}
}

// TestHold: a node that is held is there until the command is interrupted, and then gone at once.
func TestHold(t *testing.T) {
	url := startMember(t)
	r := start(t, "create", "/held", "me", "-e", "--hold", "--session-ttl", "1h", "--endpoints", url)
	until(t, "the path is printed", func() bool { return r.out.String() == "/held\n" })
	if got := execute(t.Context(), "", "get", "/held", "-e", url); got.out != "me\n" {
		t.Errorf("got %+v", got)
	}
	r.interrupt()
	if code := r.wait(t); code != 0 {
		t.Errorf("exit %d\n%s", code, r.err.String())
	}
	if got := execute(t.Context(), "", "get", "/held", "-e", url); got.code != command.ExitNotFound {
		t.Errorf("the node is still there: %+v", got)
	}
}

// TestHeldSessionEnds: if somebody ends the session, the command says so and ends.
func TestHeldSessionEnds(t *testing.T) {
	testenv.Long(t)
	url := startMember(t)
	r := start(t, "create", "/held", "-e", "--hold", "--session-ttl", "20s", "--endpoints", url)
	until(t, "the session is named", func() bool { return strings.Contains(r.err.String(), "held by session s-") })
	id := regexp.MustCompile(`s-[0-9a-f]+`).FindString(r.err.String())
	if got := execute(t.Context(), "", "session", "close", id, "--kill", "-e", url); got.code != 0 {
		t.Fatalf("%+v", got)
	}
	if code := r.wait(t); code != command.ExitNotFound || !strings.Contains(r.err.String(), "its ephemeral nodes are deleted") {
		t.Errorf("exit %d\n%s", code, r.err.String())
	}
}

// TestWatchFollows: events are printed as they happen, and an interrupt says where to go on.
func TestWatchFollows(t *testing.T) {
	url := startMember(t)
	r := start(t, "watch", "/app", "-R", "-e", url)
	until(t, "the watch has begun", func() bool { return strings.Contains(r.err.String(), "from zxid 0 on") })
	for _, v := range []string{"1", "2"} {
		execute(t.Context(), "", "set", "/app/x", v, "-p", "-e", url)
		until(t, "the change is printed", func() bool { return strings.Contains(r.out.String(), `/app/x  "`+v+`"`) })
	}
	r.interrupt()
	if code := r.wait(t); code != 0 || !strings.Contains(r.err.String(), " --since 2\n") {
		t.Errorf("exit %d\n%s", code, r.err.String())
	}
	want := "1  created  /app\n1  created  /app/x  \"1\"\n2  changed  /app/x  \"2\"\n"
	if got := r.out.String(); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

// TestHistoryGone: a watch that can't continue ends with an exit code of its own, with --exec too.
func TestHistoryGone(t *testing.T) {
	url := startMemberWith(t, watch.Limits{ChunkBytes: 1, MemoryBytes: 1, TotalBytes: 1})
	for range 3 {
		execute(t.Context(), "", "set", "/x", "", "-e", url)
	}
	for _, more := range [][]string{nil, {"--exec", "true"}} {
		r := execute(t.Context(), "", append([]string{"watch", "/x", "--since", "1", "-e", url}, more...)...)
		if r.code != command.ExitHistoryGone || !strings.Contains(r.err, "oldest zxid kept is ") {
			t.Errorf("%v: %+v", more, r)
		}
	}
	if r := execute(t.Context(), "", "watch", "/x", "--nope", "--exec", "true"); r.code != command.ExitUsage {
		t.Errorf("a wrong flag: %+v", r)
	}
}

// TestLargeLatch: a latch can have more counts than one request may delete.
func TestLargeLatch(t *testing.T) {
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	lines := []string{"limits changed_nodes=10 txn_ops=10 ephemerals=10", "latches set loaded 15"}
	for range 15 {
		lines = append(lines, "latches count loaded")
	}
	for _, line := range append(lines, "latches rm loaded", "latches set loaded 2") {
		if r := execute(t.Context(), "", strings.Fields(line)...); r.code != 0 {
			t.Fatalf("%s: %+v", line, r)
		}
	}
}

// TestLargeRemoval deletes a subtree that is too large for one request.
func TestLargeRemoval(t *testing.T) {
	testenv.Long(t)
	url := startMember(t)
	t.Setenv("COORD_ENDPOINTS", url)
	if r := execute(t.Context(), "", "set", "/big/sub", "", "-p"); r.code != 0 {
		t.Fatalf("%+v", r)
	}
	if r := execute(t.Context(), "", "limits", "changed_nodes=10000"); r.code != 0 {
		t.Fatalf("%+v", r)
	}
	const each, txns = 2500, 5
	for n := range txns {
		dir := []string{"/big", "/big/sub"}[n%2]
		var ops []string
		for i := range each {
			ops = append(ops, fmt.Sprintf(`{"op":"create","path":"%s/%d-%d"}`, dir, n, i))
		}
		if r := execute(t.Context(), `{"ops":[`+strings.Join(ops, ",")+`]}`, "txn", "-q"); r.code != 0 {
			t.Fatalf("%s", r.err)
		}
	}
	r := execute(t.Context(), "", "rm", "-R", "/big", "--if-version", "7")
	if r.code != command.ExitConflict {
		t.Errorf("under a condition that doesn't hold: %+v", r)
	}
	r = execute(t.Context(), "", "rm", "-R", "/big", "--if-version", "0")
	if want := fmt.Sprintf("/big deleted, %d nodes\n", each*txns+2); r.out != want || r.code != 0 {
		t.Errorf("got %q, exit %d, want %q\n%s", r.out, r.code, want, r.err)
	}
	if !strings.Contains(r.err, "deleted in steps") {
		t.Errorf("it didn't say that it is done in steps: %s", r.err)
	}
}

// TestFlagsAnywhere: global flags work before and after the command. The meaning of -e depends on its position.
func TestFlagsAnywhere(t *testing.T) {
	url := startMember(t)
	for _, args := range [][]string{
		{"-e", url, "set", "/x", "1"},
		{"set", "-e", url, "/x", "1"},
		{"set", "/x", "1", "-e", url},
		{"-e", url, "session", "ls"},
		{"session", "ls", "-e", url},
		{"-e", url, "create", "/seq-", "-s"},
	} {
		if r := execute(t.Context(), "", args...); r.code != 0 {
			t.Errorf("%v: %+v", args, r)
		}
	}
	r := execute(t.Context(), "", "-e", url, "create", "/y", "-e")
	if r.code != command.ExitUsage || !strings.Contains(r.err, "--hold") {
		t.Errorf("create -e: %+v", r)
	}
}

// TestSources: flags and their context override the environment, which overrides the current context.
func TestSources(t *testing.T) {
	testenv.Long(t)
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	asked := func(args ...string) string {
		r := execute(t.Context(), "", append(args, "get", "/x")...)
		return regexp.MustCompile(`127\.0\.0\.\d+:1\b|127\.0\.0\.1:7070`).FindString(r.err)
	}
	must := func(args ...string) {
		t.Helper()
		if r := execute(t.Context(), "", args...); r.code != 0 {
			t.Fatalf("%v: %+v", args, r)
		}
	}
	must("context", "add", "one", "-e", "127.0.0.2:1")
	must("context", "add", "two", "-e", "127.0.0.3:1")
	for _, test := range []struct {
		env  string
		args []string
		want string
	}{
		{"", nil, "127.0.0.2:1"},
		{"", []string{"-c", "two"}, "127.0.0.3:1"},
		{"127.0.0.4:1", []string{"-c", "two"}, "127.0.0.3:1"},
		{"127.0.0.4:1", nil, "127.0.0.4:1"},
		{"127.0.0.4:1", []string{"-e", "127.0.0.5:1"}, "127.0.0.5:1"},
	} {
		t.Setenv("COORD_ENDPOINTS", test.env)
		if got := asked(test.args...); got != test.want {
			t.Errorf("environment %q, arguments %v: asked %s, want %s", test.env, test.args, got, test.want)
		}
	}
	file := filepath.Join(os.Getenv("XDG_CONFIG_HOME"), "coord", "contexts.yaml")
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file: %v, %v", info, err)
	}
	os.Chmod(file, 0o644)
	if r := execute(t.Context(), "", "context", "ls"); r.code != command.ExitUsage || !strings.Contains(r.err, "chmod 600") {
		t.Errorf("a file that others can read: %+v", r)
	}
}

// TestContextsFile: commands that change the contexts keep those that are there, however the file was written and whoever
// else changes it.
func TestContextsFile(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("XDG_CONFIG_HOME", dir)
	file, linked := filepath.Join(dir, "coord", "contexts.yaml"), filepath.Join(dir, "dotfiles.yaml")
	if err := errors.Join(
		os.WriteFile(linked, []byte("---\n# made by a template\n---\ncontexts:\n  first: {endpoints: [http://n1:7070]}\n"), 0o600),
		os.Mkdir(filepath.Dir(file), 0o700), os.Symlink(linked, file),
	); err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	for i := range 20 {
		all.Go(func() {
			if r := execute(t.Context(), "", "context", "add", fmt.Sprint("c", i), "-e", "http://n1:7070"); r.code != 0 {
				t.Errorf("context add: %+v", r)
			}
		})
	}
	all.Wait()
	if r := execute(t.Context(), "", "context", "ls"); strings.Count(r.out, "\n") != 21 || !strings.Contains(r.out, "first") {
		t.Errorf("of 21 contexts there are:\n%s%s", r.out, r.err)
	}
	if to, err := os.Readlink(file); err != nil || to != linked {
		t.Errorf("the link leads to %q, %v", to, err)
	}
}

// TestHelp: every command says what it is for and gives an example.
func TestHelp(t *testing.T) {
	visit(allCommands(), func(c *cobra.Command) {
		if c.Short == "" || strings.HasSuffix(c.Short, ".") {
			t.Errorf("%s: the summary is %q", c.CommandPath(), c.Short)
		}
		if c.Runnable() && !c.HasSubCommands() && c.Name() != "version" && c.Example == "" {
			t.Errorf("%s has no example", c.CommandPath())
		}
	})
}

// TestMarkdown: docs/reference/cli.md is what the command says. -update writes it.
func TestMarkdown(t *testing.T) {
	const page = "../../docs/reference/cli.md"
	r := execute(t.Context(), "", "docs", "markdown")
	if *update {
		if err := os.WriteFile(page, []byte(r.out), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if have, err := os.ReadFile(page); err != nil || string(have) != r.out {
		t.Errorf("docs/reference/cli.md is not up to date (%v): go test ./internal/cli -run TestMarkdown -update", err)
	}
}

// TestMan: there is a manual page for each command.
func TestMan(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "man")
	if r := execute(t.Context(), "", "docs", "man", dir); r.code != 0 {
		t.Fatalf("%+v", r)
	}
	for _, name := range []string{"coord.1", "coord-get.1", "coord-sessions-open.1"} {
		if b, err := os.ReadFile(filepath.Join(dir, name)); err != nil || !bytes.Contains(b, []byte(".TH")) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestReports shows what status says about clusters in trouble. Each line is one endpoint: "dead" with a port on which nobody
// listens, or what the member there answers.
func TestReports(t *testing.T) {
	scenariofile.Run(t, "testdata/reports.txt", func(t *testing.T, d *datadriven.TestData) string {
		args := []string{d.Cmd}
		for _, a := range d.CmdArgs {
			args = append(args, a.String())
		}
		for line := range strings.Lines(d.Input) {
			args = append(args, "-e", standIn(t, strings.Fields(line)))
		}
		return execute(t.Context(), "", args...).show()
	})
}

// standIn starts an endpoint that answers as a member would. The first word is its name; then up=n1,n2 says which members
// it sees up, and leader=, ready=, cluster=, disk= and quorum= say the rest.
func standIn(t *testing.T, words []string) string {
	if words[0] == "dead" {
		return "http://127.0.0.1:" + strings.Join(append(words[1:], "1"), "")[:1]
	}
	v := map[string]string{
		"leader": "n1", "up": "n1,n2,n3", "ready": "true", "cluster": "1", "disk": "false", "quorum": "yes",
	}
	for _, w := range words[1:] {
		name, value, _ := strings.Cut(w, "=")
		v[name] = value
	}
	cluster := "c-000000000000000" + v["cluster"]
	if v["cluster"] == "new" {
		cluster = ""
	}
	role := "follower"
	if v["leader"] == words[0] {
		role = "leader"
	}
	mux := http.NewServeMux()
	own := &health.Report{Member: words[0], Cluster: cluster, Leader: v["leader"]}
	for _, n := range []string{"n1", "n2", "n3"} {
		m := health.Member{Name: n, Up: strings.Contains(v["up"], n)}
		if n == words[0] {
			m.Role = role
			m.Ready = v["ready"] == "true"
			m.Zxid = "7"
			m.Version = "v1"
			m.State = health.OwnState(m.Ready, "", v["disk"] == "true", v["leader"] != "")
			reason := strings.TrimPrefix(strings.TrimPrefix(m.State, "ok"), "not ready: ")
			m.Code = health.OwnCode(&op.Status{Ready: m.Ready, Reason: reason})
			if kind := condition.OfServing(m.Ready, reason); kind != nil {
				m.Conditions = append(m.Conditions, health.Export(condition.Condition{Kind: kind, Cause: reason}))
			}
		}
		own.Members = append(own.Members, m)
	}
	if v["quorum"] != "yes" {
		own.Unconfirmed = "no_leader: no leader is known"
	}
	mux.HandleFunc("/v1/cluster/health", func(w http.ResponseWriter, _ *http.Request) {
		r := health.Judge([]*health.Report{own}, nil)
		r.Member, r.Unconfirmed = own.Member, own.Unconfirmed
		json.NewEncoder(w).Encode(r)
	})
	s := httptest.NewServer(mux)
	t.Cleanup(s.Close)
	return s.URL
}

// TestMessagesArePlain: names chosen by other clients can't control the user's terminal.
func TestMessagesArePlain(t *testing.T) {
	service := startMember(t)
	name := url.QueryEscape("x\x1b]0;title\x07\nfake: line\x1b[31m")
	for _, path := range []string{"locks/l?ttl=5m&owner=", "elections/e?ttl=5m&candidate=", "once/o?ttl=5m&every=1h&owner="} {
		answer, err := http.Post(service+"/v1/"+path+name, "", nil)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		if answer.StatusCode >= 300 {
			t.Fatalf("%s is answered %s", path, answer.Status)
		}
	}
	for _, command := range []string{
		"lock l --try -- true", "elect e --wait 10ms -- true", "once o --every 1h -- true", "locks acquire l", "locks release l",
		"lock l -v --wait 10ms -- true",
	} {
		r := execute(t.Context(), "", append([]string{"-e", service}, strings.Fields(command)...)...)
		if strings.ContainsAny(r.err, "\x1b\x07") || strings.Contains(r.err, "\nfake: line") {
			t.Errorf("coord %s says %q", command, r.err)
		}
	}
}

// TestVersionFlag: as with most commands, --version does what version does.
func TestVersionFlag(t *testing.T) {
	version, flag := execute(t.Context(), "", "version"), execute(t.Context(), "", "--version")
	if flag != version || flag.code != command.ExitOK || !strings.HasPrefix(flag.out, "coord ") {
		t.Errorf("version: %+v, --version: %+v", version, flag)
	}
}
