package clients

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/coord-kv/coord/test/zookeeper/servers"
)

const kazooTests = "/usr/lib/python3/dist-packages/kazoo/tests"

const noReconfig = "coord refuses reconfig with -123, as ZooKeeper does by default, and kazoo 2.8 hangs after that code"

// kazooFailures are the tests that always fail, with the cause. They are left out, because some take long to fail.
var kazooFailures = map[string]map[string]string{
	"coord": {
		"test_client.py::TestReconfig::test_no_super_auth":       noReconfig,
		"test_client.py::TestReconfig::test_add_remove_observer": noReconfig,
		"test_client.py::TestReconfig::test_bad_input":           noReconfig,
		"test_connection.py::TestReadOnlyMode::test_read_only":   "coord has no read-only mode",
	},
	"zookeeper": {"test_connection.py::TestReadOnlyMode::test_read_only": "with release 3.8, the client isn't read-only within 6 s"},
}

const (
	kazooWorkers = 3
	kazooTries   = 6 // many tests wait for a fixed time, or read from a member that lags
)

// kazooRun is shared by the workers.
type kazooRun struct {
	mu       sync.Mutex
	taken    int
	outcomes map[string]int
}

// testKazoo runs kazoo's own tests. Each worker has its own cluster, because some tests stop servers.
func testKazoo(t *testing.T) {
	r, workers := &kazooRun{outcomes: map[string]int{}}, map[string]func(*testing.T){}
	for i := range kazooWorkers {
		workers[fmt.Sprint(i+1)] = r.work
	}
	together(t, workers)
	t.Logf("outcomes on %s: %v", *on, r.outcomes)
	if r.outcomes["passed"] < 400 {
		t.Error("too few tests have passed")
	}
}

func (r *kazooRun) work(t *testing.T) {
	p := &pytest{t: t, cluster: kazooCluster(t)}
	p.start()
	defer p.stop()
	var again []string
	for name := r.take(p.tests); name != ""; name = r.take(p.tests) {
		if cause := kazooFailures[*on][name]; cause != "" {
			r.count("left out")
			t.Logf("%s is left out: %s", name, cause)
		} else if outcome, text := p.run(name); outcome != "failed" {
			r.count(outcome)
		} else {
			again = append(again, name)
			t.Logf("%s will run again:\n%s", name, text)
		}
	}
	for _, name := range again { // at the end, when the machine is less busy
		outcome, text := "failed", ""
		for try := 2; try <= kazooTries && outcome == "failed"; try++ {
			p.stop()
			p.start()
			outcome, text = p.run(name)
		}
		r.count(outcome)
		if outcome == "failed" {
			t.Errorf("%s:\n%s", name, text)
		}
	}
}

func (r *kazooRun) take(tests []string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.taken == len(tests) {
		return ""
	}
	r.taken++
	return tests[r.taken-1]
}

func (r *kazooRun) count(outcome string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.outcomes[outcome]++
}

// kazooCluster starts three servers with the users and features that kazoo's own harness configures.
func kazooCluster(t *testing.T) *servers.Cluster {
	const super = "super:D/InIHSb7yEEbrWz8b9l71RjZJU=" // the password is "test"
	coord, zooKeeper := withSASL(t, "jaasuser", "jaas_password")
	coord.Members, zooKeeper.Members = 3, 3
	coord.Flags = append(coord.Flags, "--super", super)
	zooKeeper.Config = append(zooKeeper.Config, "reconfigEnabled=true")
	zooKeeper.Flags = append(zooKeeper.Flags,
		"-Dfile.encoding=UTF-8", "-Dreadonlymode.enabled=true", "-Dzookeeper.DigestAuthenticationProvider.superDigest="+super)
	return start(t, coord, zooKeeper)
}

// pytest is a process of pytest with the plugin testdata/stand_in.py.
type pytest struct {
	t       *testing.T
	cluster *servers.Cluster
	tests   []string
	log     string // a file
	from    *json.Decoder
	to      *json.Encoder
	stop    func()
}

type question struct {
	Op, Outcome, Text string
	Server            int
	Tests             []string
}

func (p *pytest) start() {
	t := p.t
	questions, asking, err := os.Pipe()
	must(t, err)
	reading, answers, err := os.Pipe()
	must(t, err)
	p.log = filepath.Join(t.TempDir(), "log")
	log, err := os.Create(p.log)
	must(t, err)
	plugins, err := filepath.Abs("testdata")
	must(t, err)
	cmd := command(t.Context(), "/usr/bin/python3", "-B", "-m", "pytest", "-p", "stand_in", "-p", "no:cacheprovider",
		"-p", "no:faulthandler", "--assert=plain", "--tb=short", "--rootdir", kazooTests, kazooTests)
	cmd.Env = append(os.Environ(), "PYTHONPATH="+plugins, "PYTEST_DISABLE_PLUGIN_AUTOLOAD=1", "SERVERS="+p.cluster.Connect())
	cmd.Dir = t.TempDir()
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.ExtraFiles = []*os.File{asking, reading, log}
	must(t, cmd.Start())
	for _, f := range cmd.ExtraFiles {
		f.Close()
	}
	p.from, p.to = json.NewDecoder(questions), json.NewEncoder(answers)
	p.stop = func() {
		cmd.Process.Kill()
		cmd.Wait()
		questions.Close()
		answers.Close()
	}
	var q question
	if err := p.from.Decode(&q); err != nil {
		t.Fatalf("pytest hasn't found the tests:\n%s", p.output())
	}
	p.tests = q.Tests
}

func (p *pytest) output() string {
	text, _ := os.ReadFile(p.log)
	return string(text)
}

// run runs one test, and stops and starts servers for it.
func (p *pytest) run(name string) (outcome, text string) {
	p.to.Encode(name)
	stopped := map[int]bool{}
	defer func() {
		if len(stopped) > 0 {
			p.cluster.Start()
		}
	}()
	for {
		var q question
		if err := p.from.Decode(&q); err != nil {
			text = "pytest has ended:\n" + p.output()
			p.stop()
			p.start()
			return "failed", text
		}
		switch m := p.cluster.Members[q.Server]; q.Op {
		case "result":
			return q.Outcome, q.Text
		case "stop":
			stopped[q.Server] = true
			m.Stop()
		case "run":
			m.Start()
			if len(stopped) == 1 { // the test's own limit for the start is short
				m.WaitReady()
			}
		}
		p.to.Encode("")
	}
}
