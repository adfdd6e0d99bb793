package e2e

import (
	"encoding/hex"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/test/testenv"
)

// A standby follows the files of a real server, whose process and port are simulated.
func TestStandby(t *testing.T) {
	testenv.Long(t)
	testenv.NeedLinux(t, "/proc, where a standby finds ZooKeeper's process")
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	data := t.TempDir()
	files := filepath.Join(data, "version-2")
	config := filepath.Join(data, "zoo.cfg")
	backup := filepath.Join(data, "backup")
	check(os.CopyFS(files, os.DirFS("../../internal/zk/zkmove/testdata/version-2")))
	check(os.Remove(filepath.Join(files, "snapshot.2a")))
	check(os.Rename(filepath.Join(files, "log.2c"), filepath.Join(data, "later")))
	check(os.WriteFile(config, []byte("dataDir="+data), 0o600))
	start := func(args ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // at a terminal, SIGINT gives no exit code
		_, err := cmd.StdinPipe()
		check(err)
		check(cmd.Start())
		return cmd
	}
	server := start("sh", "-c", "read line", "org.apache.zookeeper.server.ZooKeeperServerMain", config)

	c := &cluster{t: t, env: []string{smallSegments}, prepare: withZooKeeperPort(t)}
	p := c.add(t)
	address := p.flags[slices.Index(p.flags, "--zk-listen")+1]
	run := func(code int, want string, args ...string) {
		t.Helper()
		cmd := exec.Command(binary, append(args, "--endpoints", "unix:"+filepath.Join(p.dir, "admin.sock"))...)
		out, _ := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), want) {
			t.Fatalf("%q: exit code %d\n%s", args, cmd.ProcessState.ExitCode(), out)
		}
	}
	run(0, "last zxid: 0x2b", "zookeeper", "import", "--standby", config, backup)
	p.restoreFrom(t, backup)
	port, err := net.Listen("tcp", address)
	check(err)
	defer func() { port.Close() }()
	c.start(p)
	t.Cleanup(c.stop)
	c.waitReady(p)
	run(4, "server 0: not followed", "zookeeper", "open", "--check", "--wait", "1ms")
	run(1, "standby of ZooKeeper", "create", "/early")
	startFollow := func() *exec.Cmd {
		return start(binary, "zookeeper", "follow", config, "-e", "unix:"+filepath.Join(p.dir, "admin.sock"))
	}
	follow := startFollow()
	run(0, "ready to open", "zookeeper", "open", "--check", "--wait", slowest.String())
	check(follow.Process.Signal(os.Interrupt))
	follow.Wait()
	if code := follow.ProcessState.ExitCode(); code != 130 {
		t.Errorf("an interrupted follow has the exit code %d", code)
	}
	follow = startFollow()
	run(0, "ready to open", "zookeeper", "open", "--check", "--wait", slowest.String())
	run(0, "server 0: running", "status")
	run(0, "ready to open", "zookeeper", "open", "--check", config)
	check(os.WriteFile(config+".other", []byte("clientPort=1\ndataDir="+data), 0o600))
	run(4, "clients connect to :1, but zk-listen is", "zookeeper", "open", "--check", config+".other")
	run(4, "0 of ZooKeeper's servers stopped", "zookeeper", "open", "--wait", "100ms")
	run(4, "next: ZooKeeper still runs", "zookeeper", "open", "--wait", "100ms")

	// The member restarts while the port is free, and leaves it so, although its mark was deleted once.
	mark := filepath.Join(p.dir, "standby")
	pollUntil(t, "the mark", func() bool { return os.Remove(mark) == nil })
	pollUntil(t, "another mark", func() bool { _, err := os.Stat(mark); return err == nil })
	p.kill()
	port.Close()
	c.start(p)
	c.waitReady(p)
	port, err = net.Listen("tcp", address)
	check(err)

	check(os.Rename(filepath.Join(data, "later"), filepath.Join(files, "log.2c")))
	server.Process.Kill()
	server.Wait()
	run(0, "last zxid 0x30", "zookeeper", "open", "--wait", slowest.String())
	check(follow.Wait())
	if fences, _ := filepath.Glob(filepath.Join(files, "log.+*")); len(fences) != 1 {
		t.Errorf("fences: %q", fences)
	}
	port.Close()
	session := zkclient.Session{ID: 0x10000cf6d470000, Timeout: slowest, LastZxid: 0x30}
	session.Password, _ = hex.DecodeString("eba904dd9cacde864172b48b455409e2")
	callZK(t, p.connectZK(t, session), jute.OpSetData, zkSet("/app", 31))

	// Only the owner of an imported session proves that the import lacks writes.
	stray, guess := session, session
	stray.ID, guess.Password = session.ID+1, make([]byte, jute.PasswordBytes)
	for _, c := range []struct {
		zkclient.Session
		warns, proves bool
	}{{guess, false, false}, {stray, true, false}, {session, true, true}} {
		c.LastZxid = 0x35
		_, err = p.dialZK(t, c.Session)
		status, _ := p.must(t, "GET", "/v1/cluster", "", nil)
		if err != zkclient.ErrExpired || strings.Contains(status, `"standby"`) ||
			strings.Contains(status, "has seen zxid 0x35, and the import ends at 0x30") != c.warns ||
			strings.Contains(status, condition.ImportMissedWrites.Problem) != c.proves {
			t.Errorf("%+v: %v: %s", c, err, status)
		}
	}
}

// Only a standby waits for its port.
func TestZooKeeperPortInUse(t *testing.T) {
	t.Parallel()
	c := &cluster{t: t, prepare: withZooKeeperPort(t)}
	p := c.add(t)
	port, err := net.Listen("tcp", p.flags[slices.Index(p.flags, "--zk-listen")+1])
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()
	c.start(p)
	t.Cleanup(c.stop)
	p.cmd.Wait()
	if p.cmd.ProcessState.ExitCode() != 1 || !strings.Contains(p.log.String(), "another process listens there") {
		t.Errorf("exit code %d", p.cmd.ProcessState.ExitCode())
	}
}
