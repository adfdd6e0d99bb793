//go:build linux

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/op"
)

// Each machine has its own address, so all use the same ports.
const (
	httpPort      = ":28070"
	peerPort      = ":28071"
	zooKeeperPort = ":28081"
)

// machine is a network namespace and a disk. It runs one member at most. Only the goroutine of the faults changes it.
type machine struct {
	name, ip string
	volume
	program string
	process *process // nil if none was started since the last one was stopped
	admin   *http.Client
	stderr  *logPipe
}

type process struct {
	*exec.Cmd
	mayEnd atomic.Bool
	ended  chan struct{}
}

func newMachine(n int) *machine {
	m := &machine{name: fmt.Sprint("n", n), ip: fmt.Sprint("10.77.0.", n), program: currentProgram()}
	m.dir = filepath.Join(scratch, m.name)
	m.admin = &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", m.socket()) },
	}}
	return m
}

func (m *machine) namespace() string { return "--net=/run/netns/" + m.name }
func (m *machine) dataDir() string   { return m.dir + "/data" }
func (m *machine) socket() string    { return m.dataDir() + "/admin.sock" }

// list returns the value of --cluster.
func (r *round) list() string {
	var all []string
	for _, m := range r.members {
		all = append(all, m.name+"="+m.ip+peerPort)
	}
	return strings.Join(all, ",")
}

// segmentBytes is the least that a member accepts, so that it often starts a new file.
const segmentBytes = 1 << 20

func (r *round) logOf(m *machine) string { return filepath.Join(r.dir, m.name+".log") }

// logged returns how often a text is in the log of a machine.
func (r *round) logged(m *machine, text string) int {
	log, _ := os.ReadFile(r.logOf(m))
	return strings.Count(string(log), text)
}

func (r *round) start(m *machine) {
	args := []string{
		m.namespace(), m.program, "serve", "--name", m.name, "--data-dir", m.dataDir(), "--cluster", r.list(), "--insecure",
		"--listen", m.ip + httpPort, "--peer-listen", m.ip + peerPort,
		"--segment-size", fmt.Sprint(segmentBytes, "B"), "--space-mark", "4MiB", "--request-timeout", "2s",
	}
	if m.program == currentProgram() {
		args = append(args, "--zk-listen", m.ip+zooKeeperPort, "--journal-size", "256MiB")
	}
	if r.tls != nil {
		args = append(args, "--tls-dir", filepath.Join(certsDir, m.name))
	}
	p := &process{Cmd: exec.Command("nsenter", args...), ended: make(chan struct{})}
	p.Stdout, p.Stderr = m.stderr.in, m.stderr.in
	must(p.Start())
	m.process = p
	go func() {
		defer close(p.ended)
		defer r.ended.Add(1)
		p.Wait()
		if !p.mayEnd.Load() {
			r.violate("%s ended by itself (%v); see %s", m.name, p.ProcessState, r.logOf(m))
		}
	}()
}

func (m *machine) signal(s syscall.Signal) {
	if m.process != nil {
		m.process.Process.Signal(s)
	}
}

// kill kills all of the members at the same moment.
func kill(machines ...*machine) {
	for _, m := range machines {
		if m.process != nil {
			m.process.mayEnd.Store(true)
			m.signal(syscall.SIGKILL)
		}
	}
	for _, m := range machines {
		if m.process != nil {
			<-m.process.ended
			m.process = nil
		}
	}
}

// stop stops a member as an operator does.
func (r *round) stop(m *machine) {
	m.process.mayEnd.Store(true)
	m.signal(syscall.SIGTERM)
	r.awaitExit(m, 0)
}

func (r *round) awaitExit(m *machine, want int) {
	r.await(m.name+" ends", func() bool {
		select {
		case <-m.process.ended:
			return true
		default:
			return false
		}
	})
	if state := m.process.ProcessState; state.ExitCode() != want {
		r.violate("%s ended with %v instead of exit status %d; see %s", m.name, state, want, r.logOf(m))
	}
	m.process = nil
}

// wipe kills a member, and removes its data.
func (r *round) wipe(m *machine) {
	kill(m)
	r.logs.without(func() { must(os.RemoveAll(m.dataDir())) }, m)
}

// configure runs ip on the machine.
func (m *machine) configure(args ...string) {
	must(command(exec.Command("nsenter", append([]string{m.namespace(), "ip"}, args...)...)))
}

// divert sends the packets for an address to another station.
func (m *machine) divert(ip string, to net.HardwareAddr) {
	m.configure("neigh", "replace", ip, "lladdr", to.String(), "dev", "eth0", "nud", "permanent")
}

// mute loses the packets for an address. The sender gets no error.
func (m *machine) mute(ip string) { m.divert(ip, absentStation) }

// request sends a request to the administration socket, which no partition affects. It returns the body of a successful response.
func (m *machine) request(method, path, body string, header ...string) ([]byte, bool) {
	resp, err := send(context.Background(), m.admin, method, "http://localhost"+path, body, header...)
	if err != nil {
		return nil, false
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	return answer, err == nil && resp.StatusCode < 300
}

// get leaves answer as it is if the member doesn't answer.
func (m *machine) get(path string, answer any) {
	text, _ := m.request("GET", path, "")
	json.Unmarshal(text, answer)
}

// addToken returns a new token of the account, or "".
func (m *machine) addToken(name string) string {
	var issued spec.IssuedToken
	text, _ := m.request("PUT", account+"/tokens/"+name, "")
	json.Unmarshal(text, &issued)
	return issued.Token
}

type status struct {
	Ready           bool
	Leader, Digest  string
	Term, Applied   uint64
	Zxid            op.Zxid
	StateLevel      uint32 `json:"state_level"`
	CheckpointIndex uint64 `json:"checkpoint_index"`
	Conditions      []struct{ Name string }
}

// status returns the zero value if the member doesn't answer, and so does plan.
func (m *machine) status() (s status) {
	m.get("/v1/cluster", &s)
	return s
}

func (m *machine) plan() (p spec.Members) {
	m.get("/v1/cluster/members", &p)
	return p
}

// coordCommand runs a command of the current release.
func coordCommand(args ...string) error { return command(exec.Command(currentProgram(), args...)) }
