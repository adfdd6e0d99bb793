// Package e2e tests the real binary from outside, through processes, files, sockets and signals.
package e2e

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

var binary string

func TestMain(m *testing.M) {
	flag.Parse()
	if testing.Short() { // all these tests start processes
		return
	}
	dir, err := os.MkdirTemp("", "coord-e2e")
	if err != nil {
		panic(err)
	}
	testenv.HideSettings(filepath.Join(dir, "config"))
	binary = *fleetProgram
	if binary == "" {
		binary = filepath.Join(dir, "coord")
		if err := testenv.Build("cmd/coord", binary); err != nil {
			panic(err)
		}
	}
	for _, s := range []os.Signal{syscall.SIGINT, syscall.SIGHUP} {
		if signal.Ignored(s) { // for example under nohup; the tested programs must receive this signal
			signal.Notify(make(chan os.Signal, 1), s)
		}
	}
	flag.Set("test.parallel", "8") // the tests mostly wait
	code := m.Run()
	os.RemoveAll(dir)
	os.Exit(code)
}

// slowest is the maximum time for each step on a busy machine. Only a failing test waits that long.
const slowest = 2 * time.Minute

// cluster is a cluster whose members are processes on free ports.
type cluster struct {
	t       *testing.T
	env     []string       // of the members, in addition to the environment of this process
	under   []string       // a command that runs each member, such as strace; empty for none. It must end with the member
	program string         // program for new members; "" for the tested one
	prepare func(*process) // changes a new member before its start; may be nil
	members []*process
}

// process is one member.
type process struct {
	name, dir   string
	program     string // "" for the tested one
	http, peers string
	list        string
	flags       []string     // further flags of coord serve
	under       []string     // like that of the cluster, for this member alone
	https       *http.Client // nil without TLS
	files       int          // limit of open files; 0 for that of this process
	log         *liveLog
	cmd         *exec.Cmd
}

func startCluster(t *testing.T, n int) *cluster { return (&cluster{t: t}).startMembers(t, n) }

// startSteadyCluster starts members with a long election timeout, so that a pause of the machine causes no election.
func startSteadyCluster(t *testing.T, n int) *cluster {
	return (&cluster{t: t, env: steady}).startMembers(t, n)
}

var steady = []string{"COORD_TICK=100ms", "COORD_ELECTION_TIMEOUT=10s"}

// smallSegments makes a restart cheap: it reads the whole log file, even if that is nearly empty.
const smallSegments = "COORD_SEGMENT_SIZE=1MiB"

func (c *cluster) startMembers(t *testing.T, n int) *cluster {
	var list []string
	for range n {
		p := c.add(t)
		list = append(list, p.name+"="+p.peers)
	}
	for _, p := range c.members {
		p.list = strings.Join(list, ",")
		c.start(p)
	}
	t.Cleanup(c.stop)
	for _, p := range c.members {
		c.waitReady(p)
	}
	return c
}

// add adds a member, but doesn't start it. Unless it gets a list of members, it is a cluster of its own.
func (c *cluster) add(t *testing.T) *process {
	p := &process{name: fmt.Sprintf("n%d", len(c.members)+1), program: c.program, http: testenv.FreeAddr(t), peers: testenv.FreeAddr(t), log: new(liveLog)}
	if c.prepare != nil {
		c.prepare(p)
	}
	p.dir, p.list = filepath.Join(testenv.SocketDir(t), p.name), p.name+"="+p.peers
	c.members = append(c.members, p)
	return p
}

func (c *cluster) start(p *process) {
	args := []string{cmp.Or(p.program, binary), "serve", "--name", p.name, "--data-dir", p.dir, "--listen", p.http,
		"--peer-listen", p.peers, "--cluster", p.list, "--log-level", "info"}
	args = append(args, p.flags...)
	if p.files > 0 {
		args = append([]string{"sh", "-c", fmt.Sprintf(`ulimit -n %d && exec "$@"`, p.files), "sh"}, args...)
	}
	args = slices.Concat(c.under, p.under, args)
	p.cmd = exec.Command(args[0], args[1:]...)
	p.cmd.Env = slices.Concat([]string{"COORD_HEADER_TIMEOUT=" + slowest.String()}, os.Environ(), c.env)
	p.cmd.Stderr = p.log
	if err := p.cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
}

// useEmptyDir gives the next start a directory beside the old one. A new temporary directory would be deleted while the member still
// runs and writes, because cleanups run in reverse order.
func (p *process) useEmptyDir() { p.dir += "x" }

// kill ends the process with SIGKILL.
func (p *process) kill() {
	p.cmd.Process.Kill()
	p.cmd.Wait()
}

// terminate sends SIGTERM to the process, and returns its exit code.
func (p *process) terminate() int {
	p.cmd.Process.Signal(syscall.SIGTERM)
	p.cmd.Wait()
	return p.cmd.ProcessState.ExitCode()
}

func (c *cluster) stop() {
	for _, p := range c.members {
		p.kill()
		if c.t.Failed() {
			c.t.Logf("log of %s:\n%s", p.name, tail(p.log.String(), 4000))
		}
	}
}

func tail(s string, n int) string { return s[max(0, len(s)-n):] }

func (c *cluster) waitReady(p *process) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), slowest)
	defer cancel()
	for {
		if code, _, _ := p.do(ctx, "GET", "/readyz", "", nil); code == 200 {
			return
		}
		select {
		case <-ctx.Done():
			c.t.Fatalf("%s is not ready", p.name)
		case <-time.After(20 * time.Millisecond): // polls another process
		}
	}
}

// must sends a request, which must succeed.
func (p *process) must(t *testing.T, method, path, body string, header map[string]string) (string, http.Header) {
	t.Helper()
	text, h, err := p.insist(t.Context(), method, path, body, header)
	if err != nil {
		t.Fatal(err)
	}
	return text, h
}

// insist repeats a request while the cluster can't serve it, because a pause of the machine can cause an election.
func (p *process) insist(ctx context.Context, method, path, body string, header map[string]string) (string, http.Header, error) {
	ctx, cancel := context.WithTimeout(ctx, slowest)
	defer cancel()
	for {
		code, text, h := p.do(ctx, method, path, body, header)
		switch {
		case code >= 200 && code < 300:
			return text, h, nil
		case code != 0 && code < 500, ctx.Err() != nil:
			return "", nil, fmt.Errorf("%s %s at %s: %d %s", method, path, p.name, code, text)
		}
		time.Sleep(20 * time.Millisecond) // polls another process
	}
}

// do sends one request. It returns the code 0 if there was no response.
func (p *process) do(ctx context.Context, method, path, body string, header map[string]string) (int, string, http.Header) {
	scheme, client := "http://", http.DefaultClient
	if p.https != nil {
		scheme, client = "https://", p.https
	}
	return sendWith(ctx, client, method, scheme+p.http+path, body, header)
}

func sendWith(ctx context.Context, client *http.Client, method, url, body string, header map[string]string) (int, string, http.Header) {
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		panic(err)
	}
	for k, v := range header {
		req.Header.Set(k, v)
	}
	resp, err := client.Do(req)
	if err != nil {
		return 0, err.Error(), nil
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, err.Error(), nil
	}
	return resp.StatusCode, string(text), resp.Header
}

// leader returns the leader, as reported by any running member.
func (c *cluster) leader() *process {
	ctx, cancel := context.WithTimeout(c.t.Context(), slowest)
	defer cancel()
	for ctx.Err() == nil {
		for _, p := range c.members {
			_, text, _ := p.do(ctx, "GET", "/v1/cluster", "", nil)
			for _, q := range c.members {
				if strings.Contains(text, `"leader":"`+q.name+`"`) {
					return q
				}
			}
		}
	}
	c.t.Fatal("no member reports a leader")
	return nil
}

// happensWithin polls other processes.
func happensWithin(limit time.Duration, done func() bool) bool {
	for end := time.Now().Add(limit); !done(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}
