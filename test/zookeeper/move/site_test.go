package move

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
	"github.com/coord-kv/coord/test/zookeeper/servers"
)

// site has three machines, on which ZooKeeper runs and coord is installed. It runs deploy/zookeeper/move.sh. A machine is a
// directory, and the test stands in for ssh and systemd.
type site struct {
	t        *testing.T
	dir      string
	services map[string]*servers.Cluster
	units    map[string][]*unit

	before      atomic.Pointer[func(command string)] // is called ahead of each command on a machine
	unreachable [3]atomic.Bool
}

// unit is a service on one machine. Like systemd, it runs its jobs one after the other.
type unit struct {
	*servers.Member
	jobs            chan func()
	active, enabled atomic.Bool
	foreign         atomic.Bool // the process wasn't started by systemd, so a stop has no effect
}

// do returns when a job and all earlier ones are done.
func (u *unit) do(job func()) {
	done := make(chan struct{})
	u.jobs <- func() { job(); close(done) }
	<-done
}

func (u *unit) start() {
	if !u.active.Swap(true) {
		u.Start()
	}
}

func (u *unit) stop() {
	u.active.Store(false)
	if !u.foreign.Load() {
		u.Stop()
	}
}

// These settings replace those of site.sh. ask sends its arguments to the test, which returns an exit code.
const (
	settings = `
SERVERS=(0 1 2) ZOO_CFG=zoo.cfg COORD_FILE=coord.yaml COORD_DIR=coord WORK=work CLIENT_PORT='$(cat port)'
START_TIME=${START_TIME_OF_TEST:-3m} STOP_TIME=${STOP_TIME_OF_TEST:-30s}
on() { (cd "$1" && export SERVER=$1 && ask ssh "${2//$'\n'/ }" && bash -c "$2"); }
`
	ask = `#!/usr/bin/env bash
exec 3<>/dev/tcp/127.0.0.1/%d
echo "$SERVER $*" >&3
read -r code <&3
exit "$code"
`
)

func newSite(t *testing.T) *site {
	dir, err := os.MkdirTemp("", "site") // short, for coord's Unix socket
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	s := &site{t: t, dir: dir, units: map[string][]*unit{}}
	ports := []int{testenv.FreePort(t), testenv.FreePort(t), testenv.FreePort(t)}
	paths := func(name string) []string {
		return []string{filepath.Join(dir, "0", name), filepath.Join(dir, "1", name), filepath.Join(dir, "2", name)}
	}
	flags := append([]string{"--zk-portable-sessions", "--election-timeout", "1s"}, longSessionFlags...)
	s.services = map[string]*servers.Cluster{
		"zookeeper":    servers.ZooKeeper(t, servers.Options{Members: 3, Ports: ports, Dirs: paths("zookeeper"), Config: []string{longSessions, "snapCount=500"}}),
		"coord":        servers.Coord(t, servers.Options{Members: 3, Ports: ports, Dirs: paths("coord"), Flags: flags, Stopped: true}),
		"coord-follow": servers.Coord(t, servers.Options{Members: 3, Stopped: true}), // systemd-run replaces their commands
	}
	for name, cluster := range s.services {
		for _, m := range cluster.Members {
			u := &unit{Member: m, jobs: make(chan func(), 100)}
			u.active.Store(name == "zookeeper")
			u.enabled.Store(name == "zookeeper")
			s.units[name] = append(s.units[name], u)
			var worker sync.WaitGroup
			worker.Go(func() {
				for job := range u.jobs {
					job()
				}
			})
			t.Cleanup(func() { close(u.jobs); worker.Wait() })
		}
	}
	for i, m := range s.services["coord"].Members {
		list, zoo := m.Args[slices.Index(m.Args, "--cluster")+1], s.services["zookeeper"].Members[i].Args
		writeFile(t, paths("coord.yaml")[i], fmt.Sprintf("name: %s\ndata-dir: %s\npeer-listen: %s\ncluster: %s\n", m.Name, m.Dir, m.Peer, list))
		writeFile(t, paths("port")[i], m.Addr)
		must(t, os.Symlink(zoo[len(zoo)-1], paths("zoo.cfg")[i]))
	}
	writeFile(t, filepath.Join(dir, "site.sh"), s.source("deploy/zookeeper/site.sh")+settings)
	writeFile(t, filepath.Join(dir, "move.sh"), s.source("deploy/zookeeper/move.sh"))
	for name, text := range map[string]string{
		"ask":         fmt.Sprintf(ask, s.listen()),
		"systemctl":   "#!/bin/sh\nexec ask \"$@\"\n",
		"systemd-run": "#!/bin/sh\nexec ask run \"$@\"\n",
		"runuser":     "#!/bin/sh\nshift 3\nexec \"$@\"\n",
		"chown":       "#!/bin/sh\n",
	} {
		writeFile(t, filepath.Join(dir, "bin", name), text)
	}
	must(t, os.Symlink(servers.Binary(t), filepath.Join(dir, "bin", "coord")))
	return s
}

func (s *site) source(name string) string {
	text, err := os.ReadFile("../../../" + name)
	must(s.t, err)
	return string(text)
}

// listen serves the calls of ask, and returns the port.
func (s *site) listen() int {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	must(s.t, err)
	s.t.Cleanup(func() { ln.Close() })
	go func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			go func() {
				defer conn.Close()
				line, _ := bufio.NewReader(conn).ReadString('\n')
				words := strings.Fields(line)
				machine, _ := strconv.Atoi(words[0])
				code := "255\n"
				if s.serve(machine, words[1], words[2:]) {
					code = "0\n"
				}
				io.WriteString(conn, code)
			}()
		}
	}()
	return ln.Addr().(*net.TCPAddr).Port
}

// serve does what ssh, systemd-run or systemctl is asked for, and reports success.
func (s *site) serve(machine int, verb string, args []string) bool {
	switch verb {
	case "ssh":
		if before := s.before.Load(); before != nil {
			(*before)(strings.Join(args, " "))
		}
		return !s.unreachable[machine].Load()
	case "run":
		u, command := s.units["coord-follow"][machine], args[slices.Index(args, "coord")+1:]
		u.do(func() {
			u.Args = append([]string{"env", "-C", filepath.Join(s.dir, fmt.Sprint(machine)), servers.Binary(s.t)}, command...)
			u.start()
		})
		return true
	}
	u, now := s.units[args[len(args)-1]][machine], slices.Contains(args, "--now")
	switch {
	case verb == "is-active":
		return u.active.Load()
	case verb == "is-enabled":
		return u.enabled.Load()
	case verb == "enable" && now:
		u.enabled.Store(true)
		u.do(u.start)
	case verb == "disable":
		u.enabled.Store(false)
		if now {
			u.do(u.stop)
		}
	case verb == "stop" && slices.Contains(args, "--no-block"):
		u.jobs <- u.stop
	case verb == "stop":
		u.do(u.stop)
	default:
		s.t.Errorf("the script calls systemctl %s %s", verb, args)
	}
	return true
}

// try runs the script, with further environment variables.
func (s *site) try(args string, env ...string) (string, error) {
	cmd := exec.Command("bash", "-c", "./move.sh "+args)
	cmd.Dir, cmd.Env = s.dir, append(append(os.Environ(), env...), "PATH="+filepath.Join(s.dir, "bin")+":"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	s.t.Logf("$ ./move.sh %s\n%s", args, out)
	return string(out), err
}

// run runs the script, and compares its output with the page.
func (s *site) run(args string) {
	s.t.Helper()
	out, err := s.try(args)
	must(s.t, err)
	s.compare(args, out)
}

// compare checks the lines that the page shows below a command, in which "…" matches any text.
func (s *site) compare(args, out string) {
	s.t.Helper()
	shown := regexp.MustCompile(`(?s)\$ \./move\.sh ` + args + "\n(.*?)(```|\\$ )").FindStringSubmatch(s.source("docs/zookeeper-move.md"))
	if shown != nil && !regexp.MustCompile("(?s)"+strings.ReplaceAll(regexp.QuoteMeta(shown[1]), "…", ".*")).MatchString(out) {
		s.t.Errorf("for %s, the page shows\n%s", args, shown[1])
	}
}
