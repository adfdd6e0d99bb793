package move

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
	"github.com/coord-kv/coord/test/zookeeper/servers"
)

// localSite runs move.sh with real services on loopback, but without ssh and systemd: a machine is a directory. So it needs no root, and
// each test has an ensemble of its own.
type localSite struct {
	t       *testing.T
	dir     string
	servers []*servers.Member // ZooKeeper's, which testdata/fake-system starts
	written []string
}

// Every login prints something before and after the command.
const localSettings = `SERVERS=(%s) ZOO_CFG=zoo.cfg COORD_FILE=coord.yaml COORD_DIR=coord WORK=work
CLIENT_PORT='$(cat address)' START_TIME=3m STOP_TIME=1m
on() { (cd "$1" && echo "Welcome to coord's $1" && bash -c "$2" && echo Goodbye); }
`

func newLocalSite(t *testing.T, o servers.Options) *localSite {
	dir, err := os.MkdirTemp("", "site") // short, for coord's Unix socket
	must(t, err)
	o.Stopped = true
	s := &localSite{t: t, dir: dir, servers: servers.ZooKeeper(t, o).Members}
	t.Cleanup(s.remove)
	fake, err := filepath.Abs("testdata/fake-system")
	must(t, err)
	must(t, os.Mkdir(dir+"/bin", 0o700))
	must(t, os.Symlink(servers.Binary(t), dir+"/bin/coord"))
	for _, name := range []string{"chown", "runuser", "systemctl", "systemd-run"} {
		must(t, os.Symlink(fake, dir+"/bin/"+name))
	}
	must(t, os.CopyFS(dir, os.DirFS("../../../deploy/zookeeper")))
	var names, peers, list []string
	for _, m := range s.servers {
		peer := testenv.FreeAddr(t)
		names, peers = append(names, m.Name), append(peers, peer)
		list = append(list, m.Name+"="+peer)
	}
	s.add("site.sh", fmt.Sprintf(localSettings, strings.Join(names, " ")))
	for i, m := range s.servers {
		must(t, os.Mkdir(filepath.Join(dir, m.Name), 0o700))
		must(t, os.Symlink(m.Args[len(m.Args)-1], filepath.Join(dir, m.Name, "zoo.cfg")))
		s.add(m.Name+"/address", m.Addr)
		s.add(m.Name+"/zookeeper.args", strings.Join(m.Args, "\n"))
		s.add(m.Name+"/coord.args", "coord\nserve\n--config\ncoord.yaml")
		s.add(m.Name+"/coord.yaml", fmt.Sprintf("name: %s\ndata-dir: %s/%[1]s/coord\nlisten: %[3]s\npeer-listen: %s\nzk-listen: %s\ncluster: %s\n"+
			"election-timeout: 5s\nsegment-size: 4MiB\nspace-mark: 8MiB", m.Name, dir, testenv.FreeAddr(t), peers[i], m.Addr, strings.Join(list, ",")))
	}
	return s
}

func (s *localSite) remove() {
	for _, m := range s.servers {
		for _, unit := range []string{"coord-follow", "coord", "zookeeper"} {
			s.shell("cd " + m.Name + "; systemctl kill " + unit + "; systemctl stop " + unit)
		}
		if s.t.Failed() {
			out, _ := s.shell("tail -n 15 " + m.Name + "/*.log")
			s.t.Log(out)
		}
	}
	os.RemoveAll(s.dir)
}

// add appends a line to a file.
func (s *localSite) add(name, line string) {
	f, err := os.OpenFile(filepath.Join(s.dir, name), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	must(s.t, err)
	_, err = fmt.Fprintln(f, line)
	must(s.t, err)
	must(s.t, f.Close())
}

func (s *localSite) shell(command string) (string, error) {
	cmd := exec.Command("bash", "-c", `PATH=$PWD/bin:$PATH; `+command)
	cmd.Dir, cmd.Env = s.dir, append(os.Environ(), fmt.Sprint("TEST_PID=", os.Getpid()))
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (s *localSite) start() {
	for _, m := range s.servers {
		_, err := s.shell("cd " + m.Name + "; systemctl enable zookeeper && systemctl start zookeeper")
		must(s.t, err)
	}

	// A server that joins after the only write gets a snapshot and no log, which an import refuses.
	// Only followers count, because a leader that serves no clients doesn't say its mode.
	servers.Until(s.t, "all other servers follow the leader", func() bool {
		followers := 0
		for _, m := range s.servers {
			followers += strings.Count(m.Word("srvr"), "Mode: follower")
		}
		return followers == len(s.servers)-1
	})

	s.expect("zookeeper")
}

// run runs the script, and expects success, and that this service serves afterwards.
func (s *localSite) run(args, service string) {
	s.t.Helper()
	out, err := s.shell("bash move.sh " + args)
	s.t.Logf("$ ./move.sh %s\n%s", args, out)
	if err != nil {
		s.t.Fatalf("move.sh %s: %v, want success", args, err)
	}
	s.expect(service)
}

// expect expects that a service serves with all nodes that were written, and would start at a boot. It writes another node.
func (s *localSite) expect(service string) {
	s.t.Helper()
	var at *servers.Member
	servers.Until(s.t, service+" serves", func() bool {
		for _, at = range s.servers {
			if _, err := s.shell("coord zookeeper serves " + service + " " + at.Addr); err == nil {
				return true
			}
		}
		return false
	})
	c := connect(s.t, at.Addr, zkclient.Session{})
	s.written = append(s.written, call(s.t, c, jute.OpCreate, create("/written-", nil, op.OpenACL, jute.PersistentSequential)).Body.String())
	for _, path := range s.written {
		call(s.t, c, jute.OpExists, jute.AppendBool(text(path), false))
	}
	call(s.t, c, jute.OpCloseSession, nil)
	for _, m := range s.servers {
		if _, err := s.shell("cd " + m.Name + "; systemctl is-enabled zookeeper"); (err == nil) != (service == "zookeeper") {
			s.t.Errorf("%s serves, but ZooKeeper's unit on %s is enabled: %t", service, m.Name, err == nil)
		}
	}
}

func TestScriptWithOneServer(t *testing.T) {
	s := newLocalSite(t, servers.Options{})
	s.start()
	for _, c := range [][2]string{
		{"check", "zookeeper"}, {"standby", "zookeeper"}, {"back", "zookeeper"},
		{"standby", "zookeeper"}, {"cut-over", "coord"}, {"open", "coord"}, {"check-back", "coord"}, {"back", "zookeeper"},
		{"import", "coord"}, {"back", "zookeeper"}, {"back", "zookeeper"},
	} {
		s.run(c[0], c[1])
	}
}

func TestScriptImportsWhatNoStandbyCanFollow(t *testing.T) {
	s := newLocalSite(t, servers.Options{Config: []string{"server.200=127.0.0.1:1:2"}})
	s.start()
	s.run("import", "coord")
}

func TestScriptWithLeaderThatServesNoClients(t *testing.T) {
	s := newLocalSite(t, servers.Options{Members: 3, Config: []string{"leaderServes=no"}})
	s.start()
	s.run("import", "coord")
	s.run("back", "zookeeper")
}

func TestScriptGivesUpAServerThatHangs(t *testing.T) {
	t.Parallel() // it only waits
	s := newLocalSite(t, servers.Options{Members: 3})
	s.add("site.sh", `START_TIME=0m21.5s
eval "plain_$(declare -f on)"
on() { if [ "$1" = zookeeper3 ]; then while [ -e site.sh ]; do sleep 1; done; else plain_on "$@"; fi; }`)
	out, err := s.shell("bash move.sh back")
	if err == nil || strings.Count(out, "zookeeper3 hasn't finished its step within 21 s") != 1 || !strings.Contains(lastLine(out), "bring zookeeper3 back") {
		t.Errorf("move.sh back: %v, want a failure that names the server and the limit once:\n%s", err, out)
	}
}

func TestScriptRefusesATimeWithoutAUnit(t *testing.T) {
	t.Parallel()
	s := newLocalSite(t, servers.Options{Members: 3})
	s.add("site.sh", "START_TIME=120")
	out, err := s.shell("bash move.sh check")
	if err == nil || !strings.Contains(lastLine(out), "START_TIME in site.sh is 120, but needs a unit") {
		t.Errorf("move.sh check: %v, want a failure that names the setting:\n%s", err, out)
	}
}
