package e2e

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

// broken returns the write end of a pipe whose read end is closed.
func broken(t *testing.T) *os.File {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	r.Close()
	t.Cleanup(func() { w.Close() })
	return w
}

// TestServeHangup: a member continues to serve when its terminal and the reader of its log are gone, and still stops in
// order.
func TestServeHangup(t *testing.T) {
	t.Parallel()
	for _, command := range [][]string{
		{"serve", "--name", "n1", "--data-dir", filepath.Join(t.TempDir(), "n1"), "--log-level", "debug"},
		{"dev", "--memory", "--log-level", "debug"},
	} {
		p := &process{http: testenv.FreeAddr(t)}
		command = append(command, "--listen", p.http)
		p.cmd = exec.Command(binary, command...)
		p.cmd.Stderr = broken(t)
		if err := p.cmd.Start(); err != nil {
			t.Fatal(err)
		}
		c := &cluster{t: t, members: []*process{p}}
		c.waitReady(p)
		p.cmd.Process.Signal(syscall.SIGHUP)
		c.waitReady(p)
		if code := p.terminate(); code != 0 {
			t.Errorf("%s ended with %d", command[0], code)
		}
	}
}

// TestReaderGone: when the reader of its output is gone, a command keeps what it holds, and its program continues. If
// the program itself writes there, it ends by SIGPIPE, as in a shell.
func TestReaderGone(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	for _, args := range [][]string{
		{"lock", "a", "-v"}, {"elect", "a", "-v"}, {"once", "a", "--every", "1h", "-v"}, {"group", "join", "a", "-v"},
		{"config", "run", "a", "--require=false", "-v"}, {"service", "register", "web", "--port", "80", "-v"},
	} {
		cmd := exec.Command(binary, append(args, "--", "sh", "-c", `sh -c 'kill -PIPE $$; exit 1'; [ $? = 141 ] && exit 7`)...)
		cmd.Env = append(os.Environ(), "COORD_ENDPOINTS=http://"+c.members[0].http)
		cmd.Stderr, cmd.Stdout = broken(t), io.Discard
		cmd.Run()
		if code := cmd.ProcessState.ExitCode(); code != 7 {
			t.Errorf("%v ended with %d", args, code)
		}
	}
}
