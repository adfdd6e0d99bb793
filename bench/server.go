package main

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/coord-kv/coord/test/distance"
)

// server is one system: its members are processes on loopback, each with a new directory on the same disk.
type server struct {
	system  // the leader
	members []system
	cmds    []*exec.Cmd
	logs    []string
	tmpfs   string // directory of the data if it is in memory

	distance *distance.Proxy // between the members; nil if they connect directly
}

// ports are the ports of one member. The second port is for elections in ZooKeeper, HTTP in etcd, and ZooKeeper's protocol in coord.
type ports struct {
	client, peer, second int
	host                 string // at which the other members reach this one
}

func freePorts(members int) ([]ports, error) {
	all := make([]ports, members)
	for i := range all {
		all[i].host = "127.0.0.1"
		for _, port := range []*int{&all[i].client, &all[i].peer, &all[i].second} {
			ln, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				return nil, err
			}
			defer ln.Close() // only after all ports were chosen, so that none is chosen twice
			*port = ln.Addr().(*net.TCPAddr).Port
		}
	}
	return all, nil
}

func loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

const startTime = time.Minute

// start starts the members of a system, and waits until they answer.
func (b *bench) start(name string, members int) (*server, error) {
	return b.launch(&server{}, name, members)
}

func (b *bench) launch(s *server, name string, members int) (*server, error) {
	if err := s.start(name, cmp.Or(b.binaries[name], b.binaries["coord"]), b.dir, members); err != nil {
		s.stop()
		return nil, fmt.Errorf("couldn't start %s: %w", name, err)
	}
	return s, nil
}

func (s *server) start(name, binary, dir string, members int) error {
	all, err := freePorts(members)
	if err == nil && s.distance != nil {
		err = s.insertProxy(all)
	}
	if err != nil {
		return err
	}
	if name == "coord-tmpfs" { // shows what the disk costs
		if s.tmpfs, err = os.MkdirTemp("/dev/shm", "coord-bench"); err != nil {
			return err
		}
		dir = s.tmpfs
	}
	systems := make([]system, members)
	s.members = systems
	for i := range systems {
		own, err := os.MkdirTemp(dir, strings.ReplaceAll(name, "/", "-"))
		if err != nil {
			return err
		}
		var cmd *exec.Cmd
		if systems[i], cmd, err = member(name, binary, own, all, i); err == nil {
			err = s.run(cmd, filepath.Join(own, "log"))
		}
		if err != nil {
			return err
		}
	}
	for start := time.Now(); time.Since(start) < startTime; time.Sleep(50 * time.Millisecond) {
		if s.system, err = leading(systems); err == nil {
			err = s.prepare(keys)
		}
		if err == nil {
			s.shareToken()
			return nil
		}
	}
	text, _ := os.ReadFile(s.logs[0])
	return fmt.Errorf("no response: %w\n%s", err, text)
}

// leading returns the leader, or the only member.
func leading(all []system) (system, error) {
	if len(all) == 1 {
		return all[0], nil
	}
	for _, s := range all {
		if c, ok := s.(clustered); ok && c.leads() {
			return s, nil
		}
	}
	return nil, fmt.Errorf("there is no leader")
}

func (s *server) run(cmd *exec.Cmd, log string) error {
	out, err := os.Create(log)
	if err != nil {
		return err
	}
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		return err
	}
	s.cmds, s.logs = append(s.cmds, cmd), append(s.logs, log)
	return nil
}

// runAs starts member i, in place of its former process if it had one. Its log in dir begins again.
func (s *server) runAs(i int, dir string, cmd *exec.Cmd) error {
	s.cmds, s.logs = s.cmds[:i], s.logs[:i]
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return s.run(cmd, filepath.Join(dir, "log"))
}

// awaitAnswer repeats a request until it succeeds, member i has ended, or three minutes are over. A member that joins gets ten,
// because it has to copy the data too.
func (s *server) awaitAnswer(i int, request func() error) error {
	limit := 3 * time.Minute
	if i > 0 {
		limit = 10 * time.Minute
	}
	for start := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		err := request()
		switch {
		case err == nil || time.Since(start) > limit:
			return err
		case peakResident(s.cmds[i]) == 0:
			return errors.New("the server has ended")
		}
	}
}

// lastWords returns the ends of the logs as an error.
func (s *server) lastWords() (err error) {
	for _, file := range s.logs {
		if log, _ := os.ReadFile(file); len(log) > 0 {
			err = errors.Join(err, fmt.Errorf("its log ends with: %s", log[max(0, len(log)-500):]))
		}
	}
	return err
}

// member returns member i of a system, and the command that starts it.
func member(name, binary, dir string, all []ports, i int) (system, *exec.Cmd, error) {
	data := filepath.Join(dir, "data")
	addr, peer := loopback(all[i].client), loopback(all[i].peer)
	switch name {
	case "coord", "coord-old", "coord-tmpfs", "coord-tls", "coord-rules", withJournal, portSystem:
		s := &service{variant: name, addr: addr, dir: data}
		cmd := exec.Command(binary, "serve", "--name", memberName(i), "--data-dir", data, "--listen", addr, "--peer-listen", peer,
			"--cluster", memberList(all, ""), "--log-level", "warn")
		journal := "0" // its cost has a part of its own
		if name == withJournal {
			journal = "256MiB"
		}
		cmd.Args = append(cmd.Args, "--journal-size", journal)
		if name == "coord-tls" {
			options, err := s.useTLS(binary, dir, memberName(i))
			cmd.Args = append(cmd.Args, options...)
			return s, cmd, err
		}
		if name == portSystem {
			cmd.Args = append(cmd.Args, "--zk-listen", loopback(all[i].second), "--zk-session-max", stormTimeout.String())
			return &zkPort{zookeeper{loopback(all[i].second)}, s}, cmd, nil
		}
		return s, cmd, nil
	case "zookeeper":
		cmd, err := zookeeperCommand(dir, all, i)
		return &zookeeper{addr}, cmd, err
	case "etcd":
		return &etcd{addr, loopback(all[i].second)}, etcdCommand(binary, data, all, i), nil
	case "echo", "net/http":
		self, _ := os.Executable()
		cmd := exec.Command(self, "-child", name, "-listen", addr)
		cmd.Dir = dir
		if name == "echo" {
			for n := 1; i == 0 && n < len(all); n++ {
				cmd.Args = append(cmd.Args, loopback(all[n].client))
			}
			return &echo{addr, i == 0}, cmd, nil
		}
		return &null{addr}, cmd, nil
	}
	return nil, nil, fmt.Errorf("unknown system %q; use coord, coord-old, coord-tls, coord-rules, coord-zk, zookeeper or etcd", name)
}

func memberName(i int) string { return fmt.Sprintf("n%d", i+1) }

// memberList lists the addresses at which members reach each other.
func memberList(all []ports, scheme string) string {
	var list []string
	for i, p := range all {
		list = append(list, fmt.Sprintf("%s=%s%s:%d", memberName(i), scheme, p.host, p.peer))
	}
	return strings.Join(list, ",")
}

// stop ends a system that start has returned. The run fails if the system has complained about its setup.
func (b *bench) stop(s *server) {
	b.report.fail(s.checkLogs(false))
	s.stop()
}

func (s *server) stop() {
	for i := range s.cmds {
		s.kill(i)
	}
	os.RemoveAll(s.tmpfs)
	if s.distance != nil {
		s.distance.Close()
	}
}

func (s *server) kill(i int) { s.end(i, os.Kill) }

// end returns an error if a member that is asked to stop doesn't exit with code 0 within a minute.
func (s *server) end(i int, by os.Signal) error {
	cmd := s.cmds[i]
	cmd.Process.Signal(by)
	defer time.AfterFunc(time.Minute, func() { cmd.Process.Kill() }).Stop()
	if err := cmd.Wait(); by != os.Kill {
		return err
	}
	return nil
}

// freeze stops a member's process, and returns when it stands still. Its connections stay open.
func (s *server) freeze(i int) error {
	p := s.cmds[i].Process
	if err := p.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	_, err := syscall.Wait4(p.Pid, nil, syscall.WUNTRACED, nil)
	return err
}

// restart starts a killed member again.
func (s *server) restart(i int) error {
	old := s.cmds[i]
	cmd := exec.Command(old.Path, old.Args[1:]...)
	cmd.Stdout, cmd.Stderr = old.Stdout, old.Stderr
	err := cmd.Start()
	if err == nil {
		s.cmds[i] = cmd
	}
	return err
}

// cpu returns the CPU time that the members have used.
func (s *server) cpu() (total time.Duration) {
	for _, cmd := range s.cmds {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", cmd.Process.Pid))
		if err != nil {
			return 0
		}
		total += cpuTime(text)
	}
	return total
}

// cpuTime returns the CPU time in the file stat of a process or thread.
func cpuTime(stat []byte) time.Duration {
	_, rest, _ := strings.Cut(string(stat), ") ")
	fields := strings.Fields(rest)
	user, _ := strconv.Atoi(fields[11])
	system, _ := strconv.Atoi(fields[12])
	return time.Duration(user+system) * 10 * time.Millisecond // a tick is always 10 ms
}

// resident returns the resident memory of the members in bytes.
func (s *server) resident() (total int) {
	for _, cmd := range s.cmds {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", cmd.Process.Pid))
		if err != nil {
			return 0
		}
		pages, _ := strconv.Atoi(strings.Fields(string(text))[1])
		total += pages * os.Getpagesize()
	}
	return total
}

// peakResident returns the most resident memory that a process has had, in bytes, or 0 if it has ended.
func peakResident(cmd *exec.Cmd) int {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", cmd.Process.Pid))
	kib, _ := strconv.Atoi(find(status, `VmHWM:\s*(\d+)`))
	return kib << 10
}
