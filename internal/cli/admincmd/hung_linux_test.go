package admincmd

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

// TestEndHungProcess ends a process that is suspended, and ignores SIGTERM. That process is this test too.
func TestEndHungProcess(t *testing.T) {
	const variable = "TEST_HUNG_SOCKET"
	if socket := os.Getenv(variable); socket != "" {
		signal.Ignore(syscall.SIGTERM)
		ln, err := net.Listen("unix", socket)
		if err != nil {
			t.Fatal(err)
		}
		defer ln.Close()
		fmt.Println("listening")
		io.Copy(io.Discard, os.Stdin)
		return
	}
	testenv.NeedProcesses(t)
	socket := filepath.Join(testenv.SocketDir(t), "s")
	var log strings.Builder
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestEndHungProcess$")
	child.Env, child.Stderr = append(os.Environ(), variable+"="+socket), &log
	child.StdinPipe() // stays open
	out, _ := child.StdoutPipe()
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	bufio.NewReader(out).ReadString('\n')
	child.Process.Signal(syscall.SIGSTOP)
	if err := endProcessAt(t.Context(), socket, 0); err != nil {
		t.Fatal(err)
	}
	if err := child.Wait(); err == nil || !strings.Contains(log.String(), "SIGQUIT") {
		t.Errorf("the process has ended with %v and this log, want SIGQUIT and its stacks:\n%s", err, &log)
	}
}
