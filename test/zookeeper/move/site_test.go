package move

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/test/zookeeper/servers"
)

// site has three machines, on which ZooKeeper runs and coord is installed. It runs the script and the commands of the page. A
// machine is a directory, and the test stands in for systemd.
type site struct {
	t        *testing.T
	dir      string
	page     string
	services map[string]*servers.Cluster
	running  map[*servers.Member]bool
	systemd  net.Listener
}

// The settings replace those of the page.
const settings = `
SERVERS=(0 1 2)
ZOO_DATA=zookeeper ZOO_LOGS=zookeeper COORD_FILE=coord.yaml COORD_DIR=coord WORK=work
PORTS=(%d %d %d)
on() { (cd "$1" && SERVER=$1 bash -c "$2"); }
srvr() { (exec 3<>"/dev/tcp/127.0.0.1/${PORTS[$1]}" && printf srvr >&3 && cat <&3); }
`

const systemctl = `#!/usr/bin/env bash
exec 3<>/dev/tcp/127.0.0.1/%d
echo "$SERVER $1 ${!#}" >&3
read -r code <&3
exit "$code"
`

// newSite starts ZooKeeper. flags are further options of coord.
func newSite(t *testing.T, flags ...string) *site {
	dir, err := os.MkdirTemp("", "site") // short, for coord's Unix socket
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	page, err := os.ReadFile("../../../docs/zookeeper-move.md")
	must(t, err)
	s := &site{t: t, dir: dir, page: string(page), running: map[*servers.Member]bool{}}
	s.systemd, err = net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { s.systemd.Close() })

	ports := []int{servers.FreePort(t), servers.FreePort(t), servers.FreePort(t)}
	dirs := func(name string) []string {
		return []string{filepath.Join(dir, "0", name), filepath.Join(dir, "1", name), filepath.Join(dir, "2", name)}
	}
	s.services = map[string]*servers.Cluster{
		"zookeeper": servers.ZooKeeper(t, servers.Options{Members: 3, Ports: ports, Dirs: dirs("zookeeper"), Config: []string{longSessions, "snapCount=200"}}),
		"coord":     servers.Coord(t, servers.Options{Members: 3, Ports: ports, Dirs: dirs("coord"), Flags: append(flags, longSessionFlags...), Stopped: true}),
	}
	for i, m := range s.services["coord"].Members {
		s.running[s.services["zookeeper"].Members[i]] = true
		list := m.Args[slices.Index(m.Args, "--cluster")+1]
		writeFile(t, dirs("coord.yaml")[i], fmt.Sprintf("name: %s\ndata-dir: %s\npeer-listen: %s\ncluster: %s\n", m.Name, m.Dir, m.Peer, list))
	}
	writeFile(t, filepath.Join(dir, "site.sh"), s.block("# site.sh")+fmt.Sprintf(settings, ports[0], ports[1], ports[2]))
	writeFile(t, filepath.Join(dir, "move.sh"), s.block("#!/usr/bin/env bash"))
	writeFile(t, filepath.Join(dir, "bin", "systemctl"), fmt.Sprintf(systemctl, s.systemd.Addr().(*net.TCPAddr).Port))
	writeFile(t, filepath.Join(dir, "bin", "runuser"), "#!/bin/sh\nshift 3\nexec \"$@\"\n")
	writeFile(t, filepath.Join(dir, "bin", "chown"), "#!/bin/sh\n")
	must(t, os.Symlink(servers.Binary(t), filepath.Join(dir, "bin", "coord")))
	return s
}

// block returns the fenced block of the page that begins with this text.
func (s *site) block(start string) string {
	m := regexp.MustCompile("(?s)```[^\n]*\n(" + regexp.QuoteMeta(start) + ".*?)```").FindStringSubmatch(s.page)
	if m == nil {
		s.t.Fatalf("the page has no block that begins with %q", start)
	}
	return m[1]
}

// run runs a command that the page shows, and compares the output with the lines below it, in which "…" matches any text.
func (s *site) run(command string) {
	s.t.Helper()
	_, shown, _ := strings.Cut(s.block("$ "+command+"\n"), "\n")
	out, err := s.try(command)
	if err != nil || !regexp.MustCompile("(?s)"+strings.ReplaceAll(regexp.QuoteMeta(shown), "…", ".*")).MatchString(out) {
		s.t.Fatalf("%s: %v; the page shows\n%s\nbut the output is\n%s", command, err, shown, out)
	}
	s.t.Logf("$ %s\n%s", command, out)
}

// try runs a command, and serves its calls of systemctl.
func (s *site) try(command string) (string, error) {
	var out bytes.Buffer
	cmd := exec.Command("bash", "-c", command)
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.dir, &out, &out
	cmd.Env = append(os.Environ(), "PATH="+filepath.Join(s.dir, "bin")+":"+os.Getenv("PATH"))
	ended := make(chan error, 1)
	go func() {
		ended <- cmd.Run()
		if conn, err := net.Dial("tcp", s.systemd.Addr().String()); err == nil {
			conn.Close()
		}
	}()
	for s.serve() {
	}
	err := <-ended
	return out.String(), err
}

// serve answers one call of systemctl. It returns false for the empty connection that follows the command.
func (s *site) serve() bool {
	conn, err := s.systemd.Accept()
	must(s.t, err)
	defer conn.Close()
	var machine, code int
	var verb, service string
	if _, err := fmt.Fscanln(bufio.NewReader(conn), &machine, &verb, &service); err != nil {
		return false
	}
	switch m := s.services[service].Members[machine]; verb {
	case "enable":
		m.Start()
		s.running[m] = true
	case "disable":
		m.Stop()
		s.running[m] = false
	case "is-active":
		if !s.running[m] {
			code = 3
		}
	default:
		s.t.Fatalf("the script calls systemctl %s", verb)
	}
	fmt.Fprintln(conn, code)
	return true
}

// move runs a command of the page, and waits until the service to which it moves is ready.
func (s *site) move(command, to string) {
	s.t.Helper()
	s.run(command)
	for _, m := range s.services[to].Members {
		m.WaitReady()
	}
}

// With two leaders, the script would move the data of one, and leave the other running.
func TestScriptNeedsOneLeader(t *testing.T) {
	page, err := os.ReadFile("../../../docs/zookeeper-move.md")
	must(t, err)
	s, dir := &site{t: t, page: string(page)}, t.TempDir()
	writeFile(t, filepath.Join(dir, "site.sh"), s.block("# site.sh")+"on() { :; }\nsrvr() { echo Mode: leader; }\n")
	script := writeFile(t, filepath.Join(dir, "move.sh"), s.block("#!/usr/bin/env bash"))
	if out, err := exec.Command("bash", script, "cut-over").CombinedOutput(); err == nil || !strings.Contains(string(out), "both") {
		t.Errorf("%v: %s", err, out)
	}
}
