package move

import (
	"bufio"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/protocol/zkclient"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/zookeeper/servers"
)

// client is one of the programs in testdata, which describe their output.
type client struct {
	t     *testing.T
	name  string
	input io.Closer

	mu    sync.Mutex
	lines []string
}

func startClient(t *testing.T, name string, command ...string) *client {
	c, cmd := &client{t: t, name: name}, exec.Command(command[0], command[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := cmd.StdoutPipe()
	must(t, err)
	c.input, err = cmd.StdinPipe()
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
			lines := slices.DeleteFunc(c.lines, func(l string) bool { return strings.HasPrefix(l, "created ") || l == "holds" })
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

func (c *client) await(prefix string, n int) {
	c.t.Helper()
	servers.Until(c.t, fmt.Sprintf("%s has said %q %d times", c.name, prefix, n), func() bool {
		if lost := c.said("lost "); len(lost) > 0 {
			c.t.Fatalf("%s has lost the session of its %s", c.name, lost[0])
		}
		return len(c.said(prefix)) >= n
	})
}

// TestRoundTrip holds a Curator lock and a kazoo lock under load through ZooKeeper, coord and ZooKeeper again, with the script of
// docs/zookeeper-move.md. With -v, it shows for how long the clients were disconnected. The cut-over includes
// the long election timeout of package servers.
func TestRoundTrip(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	z := s.services["zookeeper"]
	own := connect(t, z.Members[0].Addr, zkclient.Session{})
	for _, path := range []string{"/load", "/on-coord", "/back"} {
		call(t, own, jute.OpCreate, create(path, nil, op.OpenACL, jute.Persistent))
	}
	timeout := fmt.Sprint(sessionTimeout.Milliseconds())
	curator, _ := filepath.Glob("/usr/share/java/curator-*[a-z].jar")
	clients := []*client{
		startClient(t, "Curator", append(servers.Java(append(curator, "/usr/share/java/guava.jar")...), "testdata/Holder.java", z.Connect(), timeout)...),
		startClient(t, "kazoo", "/usr/bin/python3", "testdata/holder.py", z.Connect(), timeout),
	}
	// check changes a node that the clients have watched from the start, and waits for that event and for more writes.
	check := func(watched string) {
		t.Helper()
		own = connect(t, z.Members[0].Addr, own.Session)
		call(t, own, jute.OpSetData, set(watched, []byte("changed")))
		for _, c := range clients {
			c.await("changed "+watched, 1)
			c.await("created ", len(c.said("created "))+50)
			c.await("holds", len(c.said("holds"))+2)
			if len(c.said("acquired")) > 0 {
				t.Fatalf("the waiter of %s has got the lock", c.name)
			}
		}
	}
	refused := func(command string) {
		t.Helper()
		if out, err := s.try(command); err == nil {
			t.Fatalf("%s has succeeded:\n%s", command, out)
		}
	}
	for _, c := range clients {
		c.await("ready", 1)
		c.await("created ", 150)
	}

	s.run("./move.sh check")
	refused("./move.sh back")
	s.move("./move.sh cut-over", "coord")
	check("/on-coord")
	refused("./move.sh cut-over")
	s.move("./move.sh back", "zookeeper")
	check("/back")

	for _, c := range clients {
		c.input.Close()
		c.await("acquired", 1)
		t.Logf("%s was disconnected for: %s", c.name, strings.Join(c.said("disconnected "), ", "))
	}
	created := slices.Concat(clients[0].said("created "), clients[1].said("created "))
	nodes, _ := dump(t, own)
	numbers := map[string]bool{}
	for _, path := range created {
		number := path[len(path)-10:]
		if nodes[path] == "" || numbers[number] {
			t.Errorf("%s was acknowledged, but is missing or repeats a number", path)
		}
		numbers[number] = true
	}
}
