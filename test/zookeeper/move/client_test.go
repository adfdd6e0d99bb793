package move

import (
	"bufio"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// client is one of the programs in testdata, which describe their output.
type client struct {
	t    *testing.T
	name string

	mu    sync.Mutex
	lines []string
}

func startClient(t *testing.T, name string, command ...string) *client {
	c, cmd := &client{t: t, name: name}, exec.Command(command[0], command[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := cmd.StdoutPipe()
	must(t, err)
	cmd.Stderr = cmd.Stdout
	must(t, cmd.Start())
	var reading sync.WaitGroup
	reading.Go(func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			c.mu.Lock()
			c.lines = append(c.lines, lines.Text())
			c.mu.Unlock()
		}
	})
	t.Cleanup(func() {
		cmd.Process.Kill()
		reading.Wait()
		cmd.Wait()
		if t.Failed() {
			lines := slices.DeleteFunc(c.lines, func(l string) bool { return strings.HasPrefix(l, "created ") || strings.HasPrefix(l, "counted ") })
			t.Logf("output of %s:\n%s", name, strings.Join(lines[max(0, len(lines)-40):], "\n"))
		}
	})
	return c
}

// said returns the rest of each line that begins with prefix.
func (c *client) said(prefix string) (all []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, line := range c.lines {
		if rest, ok := strings.CutPrefix(line, prefix); ok {
			all = append(all, rest)
		}
	}
	return all
}
