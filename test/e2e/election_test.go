package e2e

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

// program is a process whose output is read line by line.
type program struct {
	t     *testing.T
	cmd   *exec.Cmd
	lines chan string
	said  []string
}

// run starts a program, which is killed at the end of the test.
func run(t *testing.T, env []string, name string, args ...string) *program {
	t.Helper()
	p := &program{t: t, cmd: exec.Command(name, args...), lines: make(chan string, 1000)}
	p.cmd.Env = append(os.Environ(), env...)
	out, err := p.cmd.StdoutPipe()
	if err == nil {
		p.cmd.Stderr = p.cmd.Stdout
		err = p.cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	var reading sync.WaitGroup
	reading.Go(func() {
		defer close(p.lines)
		for s := bufio.NewScanner(out); s.Scan(); {
			p.lines <- s.Text()
		}
	})
	t.Cleanup(func() {
		p.cmd.Process.Kill()
		reading.Wait()
		p.cmd.Wait()
	})
	return p
}

// says waits for a line that contains all words, and returns it.
func (p *program) says(words ...string) string {
	p.t.Helper()
	late := time.After(slowest)
	for {
		select {
		case line, ok := <-p.lines:
			p.said = append(p.said, line)
			found := ok
			for _, w := range words {
				found = found && strings.Contains(line, w)
			}
			if found {
				return line
			}
			if !ok {
				p.t.Fatalf("the program has ended without printing %q:\n%s", words, strings.Join(p.said, "\n"))
			}
		case <-late:
			p.t.Fatalf("the program hasn't printed %q:\n%s", words, strings.Join(p.said, "\n"))
		}
	}
}

func (p *program) signal(s os.Signal) {
	p.t.Helper()
	if err := p.cmd.Process.Signal(s); err != nil {
		p.t.Fatal(err)
	}
}

// startDev starts coord dev and returns its URL.
func startDev(t *testing.T) string {
	t.Helper()
	_, port, err := net.SplitHostPort(testenv.FreeAddr(t))
	if err != nil {
		t.Fatal(err)
	}
	dev := &process{name: "dev", http: "127.0.0.1:" + port}
	run(t, nil, binary, "dev", "--memory", "--listen", "127.0.0.1:"+port)
	(&cluster{t: t}).waitReady(dev)
	return "http://" + dev.http
}

// TestElectionExample runs the example of the docs twice. When the leader is suspended, the other program becomes
// leader, and the first write of the old leader after it continues is refused. Then the old leader campaigns again, and
// leads when the other one ends.
func TestElectionExample(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	env := []string{"COORD_ENDPOINTS=" + startDev(t)}
	example := filepath.Join(t.TempDir(), "election")
	if err := testenv.Build("docs/examples/election", example); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command(example, "a").CombinedOutput()
	if e, ok := errors.AsType[*exec.ExitError](err); !ok || e.ExitCode() != 2 || !strings.Contains(string(out), `unexpected argument "a"`) {
		t.Errorf("with an argument: %v\n%s", err, out)
	}
	a := run(t, env, example, "-name", "a", "-ttl", "15s", "-every", "3s")
	a.says("a: leads")
	a.says(`a: wrote "entry 1 of a"`)
	b := run(t, env, example, "-name", "b", "-ttl", "2m", "-every", "1s")
	stopAtWork(t, env, a)
	b.says("b: leads")
	b.says(`b: wrote "entry 1 of b"`)
	a.signal(syscall.SIGCONT)
	a.says("a: refused", "stale_token")
	a.says("a: out of the election", "session_expired")
	for _, line := range b.said {
		if strings.Contains(line, "no more") {
			t.Errorf("the other program lost its term: %s", line)
		}
	}

	b.signal(syscall.SIGTERM)
	b.says("b: leads no more")
	a.says("a: leads")
	a.says("a: wrote")
	checkLedger(t, env)
}

// stopAtWork suspends the leader while it works on an entry, so that it doesn't check its leadership again before the
// write.
func stopAtWork(t *testing.T, env []string, p *program) {
	t.Helper()
	for {
		line := p.says("works on")
		p.signal(syscall.SIGSTOP)
		_, entry, _ := strings.Cut(line, "entry ")
		n, _, _ := strings.Cut(entry, " ")
		number, err := strconv.Atoi(n)
		if err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		if _, err := ledger(t, env, number-1); err != nil {
			return
		}
		p.signal(syscall.SIGCONT) // too late: the entry is already written
	}
}

// ledger returns an entry of the ledger. Entries are numbered from 0.
func ledger(t *testing.T, env []string, n int) (string, error) {
	t.Helper()
	get := exec.CommandContext(t.Context(), binary, "get", fmt.Sprintf("/ledger/%010d", n))
	get.Env = append(append(os.Environ(), "COORD_TIMEOUT="+slowest.String()), env...)
	out, err := get.CombinedOutput()
	if err != nil && !strings.Contains(string(out), "no_node") && !strings.Contains(string(out), "no such node") {
		t.Errorf("%v\n%s", err, out)
	}
	return string(out), err
}

// checkLedger checks that all entries of a term are from its leader: first one program, then the other, then the first
// again.
func checkLedger(t *testing.T, env []string) {
	t.Helper()
	who := ""
	for n := 0; ; n++ {
		out, err := ledger(t, env, n)
		if err != nil {
			break
		}
		words := strings.Fields(out)
		if w := words[len(words)-1]; !strings.HasSuffix(who, w) {
			who += w
		}
	}
	if who != "aba" {
		t.Errorf("writers in the ledger: %s, want aba", who)
	}
}
