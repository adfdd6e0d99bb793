// Package servers runs ZooKeeper and coord for tests, as processes on loopback. They end with their test, which shows the ends
// of their logs if it has failed. It needs Linux.
package servers

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/distance"
	"github.com/coord-kv/coord/test/testenv"
)

// Slowest is the maximum time for one step on a busy machine. Only a failing test waits that long.
const Slowest = 3 * time.Minute

// Options describe a cluster. The zero value is one member with a free port and an empty directory.
type Options struct {
	Members int      // 1 by default
	Ports   []int    // for ZooKeeper's clients, by member; see testenv.FreePort
	Dirs    []string // for the data, by member
	Config  []string // ZooKeeper only: further lines of zoo.cfg, which override the defaults
	Flags   []string // further options of java, or of coord serve
	Distant bool     // the members reach each other through Cluster.Distance
	Stopped bool     // prepare the members, but leave their start to the test
}

// Cluster is a ZooKeeper ensemble or a coord cluster.
type Cluster struct {
	Members  []*Member
	Distance distance.Proxy // between the members, with Options.Distant
	t        testing.TB
}

// Member is one server. Its methods are for one goroutine at a time.
type Member struct {
	Name string
	Addr string   // for ZooKeeper's clients
	HTTP string   // coord only
	Peer string   // for the other members
	Dir  string   // of the data
	Args []string // the command that Start runs; a test may change it

	t            testing.TB
	reachedAt    string // Peer, or the proxy before it
	log          string // a file
	ready, leads func() bool
	process      *os.Process   // nil after Kill or Stop
	ended        chan struct{} // closed when the process has ended
}

func newCluster(t testing.TB, o Options, prefix string) *Cluster {
	// t.TempDir has the test's name, which can be too long for the path of coord's Unix socket.
	dir, err := os.MkdirTemp("", prefix)
	must(t, err)
	c := &Cluster{t: t}
	for i := range max(o.Members, 1) {
		m := &Member{Name: fmt.Sprint(prefix, i+1), Peer: testenv.FreeAddr(t), t: t}
		m.Addr = testenv.FreeAddr(t)
		m.Dir = filepath.Join(dir, m.Name)
		m.log = filepath.Join(dir, m.Name+".log")
		if o.Ports != nil {
			m.Addr = loopback(o.Ports[i])
		}
		if o.Dirs != nil {
			m.Dir = o.Dirs[i]
		}
		m.reachedAt = m.Peer
		if o.Distant {
			m.reachedAt = testenv.FreeAddr(t)
			must(t, c.Distance.Forward(m.reachedAt, m.Peer))
		}
		c.Members = append(c.Members, m)
	}
	t.Cleanup(c.Distance.Close)
	t.Cleanup(func() {
		for _, m := range c.Members {
			m.Kill()
			if t.Failed() {
				t.Logf("log of %s:\n%s", m.Name, m.lastLines())
			}
		}
		os.RemoveAll(dir)
	})
	return c
}

// Connect returns the connect string of ZooKeeper's clients.
func (c *Cluster) Connect() string {
	var list []string
	for _, m := range c.Members {
		list = append(list, m.Addr)
	}
	return strings.Join(list, ",")
}

// Start starts all members that don't run, and waits until all serve.
func (c *Cluster) Start() {
	c.t.Helper()
	for _, m := range c.Members {
		m.Start()
	}
	for _, m := range c.Members {
		m.WaitReady()
	}
}

// Stop stops all members.
func (c *Cluster) Stop() {
	for _, m := range c.Members {
		m.Stop()
	}
}

// Leader waits until a member leads, and returns it.
func (c *Cluster) Leader() (leader *Member) {
	c.t.Helper()
	Until(c.t, "a member leads", func() bool {
		for _, leader = range c.Members {
			if leader.process != nil && leader.leads() {
				return true
			}
		}
		return false
	})
	return leader
}

// Follower waits until a member leads, and returns the next one. A single member returns itself.
func (c *Cluster) Follower() *Member {
	c.t.Helper()
	return c.Members[(slices.Index(c.Members, c.Leader())+1)%len(c.Members)]
}

// Start starts the member unless it runs. It doesn't wait.
func (m *Member) Start() {
	m.t.Helper()
	if m.process != nil {
		return
	}
	log, err := os.OpenFile(m.log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	must(m.t, err)
	defer log.Close()
	cmd := exec.Command(m.Args[0], m.Args[1:]...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // a test that times out runs no clean-up
	must(m.t, cmd.Start())
	ended := make(chan struct{})
	m.process, m.ended = cmd.Process, ended
	go func() {
		cmd.Wait()
		close(ended)
	}()
}

// WaitReady waits until the member serves clients.
func (m *Member) WaitReady() {
	m.t.Helper()
	Until(m.t, m.Name+" serves", func() bool {
		select {
		case <-m.ended:
			m.t.Fatalf("%s has ended", m.Name)
		default:
		}
		return m.ready()
	})
}

// Runs reports whether the member was started, and hasn't ended.
func (m *Member) Runs() bool {
	select {
	case <-m.ended:
		return false
	default:
		return m.process != nil
	}
}

// Kill ends the member with SIGKILL, if it runs.
func (m *Member) Kill() { m.end(syscall.SIGKILL) }

// Stop ends the member with SIGTERM, if it runs.
func (m *Member) Stop() { m.end(syscall.SIGTERM) }

func (m *Member) end(by os.Signal) {
	if m.process != nil {
		m.process.Signal(by)
		<-m.ended
		m.process = nil
	}
}

// Pause suspends the member until Resume.
func (m *Member) Pause() { m.Signal(syscall.SIGSTOP) }

// Resume continues the member after Pause.
func (m *Member) Resume() { m.Signal(syscall.SIGCONT) }

// Signal sends a signal to the running member.
func (m *Member) Signal(s os.Signal) { must(m.t, m.process.Signal(s)) }

// Log returns what the member has logged in all its runs.
func (m *Member) Log() string {
	text, _ := os.ReadFile(m.log)
	return string(text)
}

func (m *Member) lastLines() string {
	text := m.Log()
	return text[max(0, len(text)-4000):]
}

// Word returns the response to a four-letter word, or "" if there is none within a few seconds.
func (m *Member) Word(word string) string {
	conn, err := net.DialTimeout("tcp", m.Addr, askTime)
	if err != nil {
		return ""
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(askTime))
	io.WriteString(conn, word)
	text, _ := io.ReadAll(conn)
	return string(text)
}

// askTime limits a question to a member, which may be paused.
const askTime = 5 * time.Second

// Until polls another process until done returns true. After Slowest, the test fails.
func Until(t testing.TB, what string, done func() bool) {
	t.Helper()
	for end := time.Now().Add(Slowest); !done(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("waited in vain until %s", what)
		}
	}
}

func loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
