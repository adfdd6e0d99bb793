package zkmove

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

const quorumPeerMain = "org.apache.zookeeper.server.quorum.QuorumPeerMain"

// fakeJava starts a process that looks like a JVM with these arguments, and returns a function that ends it.
func fakeJava(t *testing.T, dir string, open *os.File, args ...string) (stop func()) {
	cmd := &exec.Cmd{Path: "/bin/sh", Args: append([]string{"java", "-c", "echo; read line"}, args...), Dir: dir, ExtraFiles: []*os.File{open}}
	in, out := must(cmd.StdinPipe()), must(cmd.StdoutPipe())
	must(0, cmd.Start())
	must(out.Read(make([]byte, 1)))
	stop = func() {
		in.Close()
		cmd.Wait()
	}
	t.Cleanup(stop)
	return stop
}

func TestRuns(t *testing.T) {
	testenv.NeedProcesses(t)
	s, other := newSample(t), newSample(t)
	data := filepath.Dir(s.Snapshots)
	must(0, os.WriteFile(filepath.Join(data, "zoo.cfg"), []byte("dataDir="+data+"\r\n"), 0o600))
	must(0, os.WriteFile(filepath.Join(data, "relative.cfg"), []byte("dataDir=.\n"), 0o600))
	written, read := must(os.OpenFile(s.path(newestLog), os.O_WRONLY, 0)), must(os.Open(s.path(newestLog)))
	defer written.Close()
	defer read.Close()
	for name, c := range map[string]struct {
		open *os.File
		args []string
		runs bool
	}{
		"without an open log":    {nil, []string{quorumPeerMain, filepath.Join(data, "zoo.cfg")}, true},
		"with relative paths":    {nil, []string{quorumPeerMain, "relative.cfg"}, true},
		"without a zoo.cfg":      {nil, []string{"org.apache.zookeeper.server.ZooKeeperServerMain", "2181", data}, true},
		"within another program": {written, []string{"Solr"}, true},
		"a reader of the log":    {read, []string{"TxnLogToolkit", "zoo.cfg"}, false},
		"without arguments":      {nil, []string{quorumPeerMain}, false},
	} {
		stop := fakeJava(t, data, c.open, c.args...)
		if must(s.Runs()) != c.runs || must(other.Runs()) {
			t.Errorf("%s: %q, and on other directories %q", name, s.process(), other.process())
		}
		stop()
		if must(s.Runs()) {
			t.Errorf("%s: after the end, %s", name, s.process())
		}
	}
}

// listenAlone listens at a port that no other test gets. The kernel would give one port to listeners at different addresses, and to the
// next listener after Close. Runs sees them all.
func listenAlone(t *testing.T, host string) net.Listener {
	return must(net.Listen("tcp", fmt.Sprint(host, ":", testenv.FreePort(t))))
}

// A server within another program has neither ZooKeeper's command line nor, before its first write, an open log.
func TestEmbeddedVoterRuns(t *testing.T) {
	for _, line := range []string{"h:1:%d", "[::1]:1:%d:participant;2181", "h:1:%d|h2:1:2"} {
		ln := listenAlone(t, "127.0.0.1")
		v := &Voter{ID: 2, ports: map[uint64]serverPorts{}}
		err := v.addServers(map[string]string{"server.1": "h:1:2", "server.2": fmt.Sprintf(line, ln.Addr().(*net.TCPAddr).Port)})
		before := must(v.Runs())
		ln.Close()
		if after := must(v.Runs()); err != nil || !before || after {
			t.Errorf("%s: %v; it runs: %t, and after its stop: %t", line, err, before, after)
		}
	}
}

func voterOf(t *testing.T, config string) *Voter {
	dir := t.TempDir()
	must(0, os.WriteFile(filepath.Join(dir, "myid"), []byte("1"), 0o600))
	must(0, os.WriteFile(filepath.Join(dir, "zoo.cfg"), []byte(config+"\ndataDir="+dir), 0o600))
	return must(ReadVoter(filepath.Join(dir, "zoo.cfg")))
}

func TestStandaloneVoterIsNotCoord(t *testing.T) {
	for response, runs := range map[string]bool{
		"Environment:\nzookeeper.version=3.9.5-coord-v1.2\n":                           false,
		"Environment:\nzookeeper.version=3.8.0\njava.class.path=/opt/to-coord/a.jar\n": true,
		"envi is not executed because it is not in the whitelist.\n":                   true,
		"": true,
	} {
		for _, c := range [][2]string{{"127.0.0.1", "clientPort=%d"}, {"127.0.0.2", "server.1=h:1:2;%d"}} {
			ln := listenAlone(t, c[0])
			go func() {
				for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
					io.ReadFull(conn, make([]byte, 4))
					io.WriteString(conn, response)
					conn.Close()
				}
			}()
			v := voterOf(t, fmt.Sprintf(c[1], ln.Addr().(*net.TCPAddr).Port))
			got := must(v.Runs())
			for tries := 1; got && !runs && tries < 20; tries++ { // a response that the machine delays counts as ZooKeeper's
				got = must(v.Runs())
			}
			ln.Close()
			if after := must(v.Runs()); got != runs || after {
				t.Errorf("%s responds with %q: Runs is %t, and after its end %t; want %t and false", c[0], response, got, after, runs)
			}
		}
	}
}

func TestLeads(t *testing.T) {
	ln := must(net.Listen("tcp", "127.0.0.1:0"))
	defer ln.Close()
	for line, want := range map[string]bool{"h:%d:2": true, "h:2:%d": false} {
		v := voterOf(t, fmt.Sprintf("server.2=h:3:4\nserver.1="+line, ln.Addr().(*net.TCPAddr).Port))
		if got := v.Leads(); got != want {
			t.Errorf("with a listener at %s: Leads is %t, want %t", line, got, want)
		}
	}
}
