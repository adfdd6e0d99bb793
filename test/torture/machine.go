//go:build linux

package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/coord-kv/coord/test/workload"
)

// machine is a network namespace and a disk. It runs one member at most. Only the goroutine of the faults changes it.
type machine struct {
	*workload.Machine
	volume
	program string
	process *process // nil if none was started since the last one was stopped
	stderr  *logPipe
}

type process struct {
	*exec.Cmd
	mayEnd atomic.Bool
	ended  chan struct{}
}

func newMachine(n int) *machine {
	m := &machine{Machine: &workload.Machine{Name: fmt.Sprint("n", n), IP: fmt.Sprint("10.77.0.", n)}, program: currentProgram()}
	m.dir = filepath.Join(scratch, m.Name)
	m.Admin = &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", m.socket()) },
	}}
	return m
}

func (m *machine) namespace() string { return "--net=/run/netns/" + m.Name }
func (m *machine) dataDir() string   { return m.dir + "/data" }
func (m *machine) socket() string    { return m.dataDir() + "/admin.sock" }

// list returns the value of --cluster.
func (r *round) list() string {
	var all []string
	for _, m := range r.members {
		all = append(all, m.Name+"="+m.IP+workload.PeerPort)
	}
	return strings.Join(all, ",")
}

// segmentBytes is the least that a member accepts, so that it often starts a new file.
const segmentBytes = 1 << 20

func (r *round) logOf(m *machine) string { return filepath.Join(r.dir, m.Name+".log") }

// logged returns how often a text is in the log of a machine.
func (r *round) logged(m *machine, text string) int {
	log, _ := os.ReadFile(r.logOf(m))
	return strings.Count(string(log), text)
}

func (r *round) start(m *machine) {
	args := []string{
		m.namespace(), m.program, "serve", "--name", m.Name, "--data-dir", m.dataDir(), "--cluster", r.list(), "--insecure",
		"--listen", m.IP + workload.HTTPPort, "--peer-listen", m.IP + workload.PeerPort,
		"--segment-size", fmt.Sprint(segmentBytes, "B"), "--space-mark", "4MiB", "--request-timeout", "2s",
	}
	if m.program == currentProgram() {
		args = append(args, "--zk-listen", m.IP+workload.ZooKeeperPort, "--journal-size", "256MiB")
	}
	if r.TLS != nil {
		args = append(args, "--tls-dir", filepath.Join(certsDir, m.Name))
	}
	p := &process{Cmd: exec.Command("nsenter", args...), ended: make(chan struct{})}
	p.Stdout, p.Stderr = m.stderr.in, m.stderr.in
	must(p.Start())
	m.process = p
	go func() {
		defer close(p.ended)
		defer r.Ended.Add(1)
		p.Wait()
		if !p.mayEnd.Load() {
			r.Violate("%s ended by itself (%v); see %s", m.Name, p.ProcessState, r.logOf(m))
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
	r.Await(m.Name+" ends", func() bool {
		select {
		case <-m.process.ended:
			return true
		default:
			return false
		}
	})
	if state := m.process.ProcessState; state.ExitCode() != want {
		r.Violate("%s ended with %v instead of exit status %d; see %s", m.Name, state, want, r.logOf(m))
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

// coordCommand runs a command of the current release.
func coordCommand(args ...string) error { return command(exec.Command(currentProgram(), args...)) }
