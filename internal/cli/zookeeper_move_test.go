package cli

import (
	"bytes"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/cli/command"
)

// TestMoveCommands imports, restores and exports ZooKeeper's files, after each ordinary mistake.
func TestMoveCommands(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir+"/zk", os.DirFS("../zk/zkmove/testdata")); err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	if err := os.WriteFile("zoo.cfg", []byte("dataDir=zk\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile("zk/coord.yaml", []byte("data-dir: data\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	for _, c := range []struct {
		line   string
		code   int
		output string
		files  int // in the directory afterwards
	}{
		{"zookeeper import zk", command.ExitUsage, "BACKUP is missing", 2},
		{"zookeeper import b zk", command.ExitOther, "b: there is no such file or directory\nnext: name ZooKeeper's dataDir", 2},
		{"zookeeper import zk zoo.cfg", command.ExitUsage, "isn't a backup", 2},
		{"zookeeper import zk zk/version-2/snapshot.99", command.ExitUsage, "among ZooKeeper's files", 2},
		{"zookeeper import zk missing/b", command.ExitUsage, "existing directory", 2},
		{"zookeeper import zk b --log-dir missing", command.ExitOther, "there is no log", 2},
		{"zookeeper import " + silent.Addr().String() + "/kafka b", command.ExitUsage, "leave out /kafka", 2},
		{"zookeeper import " + silent.Addr().String() + " b --timeout 10ms", command.ExitOther, "grants no session", 2},
		{"zookeeper import zk b --check", 0, "shortest session timeout: 20m0s", 2},
		{"zookeeper import zoo.cfg --check -o json", 0, `"shortest_timeout_seconds":1200`, 2},
		{"zookeeper import zoo.cfg --check --member-config missing.yaml", command.ExitUsage, "missing.yaml", 2},
		{"zookeeper import zoo.cfg b --member-config zk/coord.yaml", command.ExitOther, "can't serve: the member's options don't fit", 2},
		{"zookeeper open zoo.cfg", command.ExitUsage, "zoo.cfg", 2},
		{"zookeeper import zk/version-2 b --no-sessions", 0, "all sessions end", 3},
		{"zookeeper import zoo.cfg b", 0, "digest of the tree matches", 3},
		{"restore b --data-dir data", 0, "kept 1 session", 4},
		{"backup --data-dir data last", 0, "saved 13 nodes", 5},
		{"zookeeper export last zoo.cfg", command.ExitOther, "isn't empty", 5},
		{"zookeeper export zoo.cfg new", command.ExitOther, "not a backup", 5},
		{"zookeeper export last new", command.ExitOther, "can't hold: TTL nodes", 5},
		{"zookeeper export last new --zk-version 4", command.ExitUsage, "3.4 or a later", 5},
		{"zookeeper export data new --force --check", 0, "checked 13 nodes", 5},
		{"zookeeper export data last new", command.ExitUsage, "last is no directory", 5},
		{"zookeeper export data new --force", 0, "exported 13 nodes and 1 session", 6},
		{"zookeeper import zk zoo.cfg --check", 0, "newest files: zk", 6},
		{"zookeeper import zk zoo.cfg b --log-dir zk", command.ExitUsage, "only one SOURCE", 6},
		{"zookeeper extent zookeeper zoo.cfg --name zk1", 0, `{"name":"zk1","id":0,"voters":[0],"needed":1,"last":[48,48]}`, 6},
		{"zookeeper extent etcd data", command.ExitUsage, "coord or zookeeper", 6},
		{"zookeeper newest", command.ExitOther, "none of the stopped servers has data", 6},
	} {
		var out bytes.Buffer
		code := Run(t.Context(), strings.Fields(c.line), command.Stdio{In: strings.NewReader(""), Out: &out, Err: &out})
		if files, _ := os.ReadDir("."); code != c.code || !strings.Contains(out.String(), c.output) || len(files) != c.files {
			t.Errorf("%s: exit code %d, files %v, output:\n%s", c.line, code, files, &out)
		}
	}
}

// With --help or --check, the export succeeds and writes nothing, so ZooKeeper would start on its old files.
func TestMoveScriptRefusesOtherFlags(t *testing.T) {
	for line, refused := range map[string]bool{
		"back --help": true, "back -h": true, "back --check": true, "back --force --fence=false": true, "back --froce": true,
		"back now": true, "back --zk-version": true, "back --hard-quotas": true, "cut-over --check": true, "import --standby": true,
		"back": false, "back --force --zk-version 3.4 --jute-maxbuffer=4096": false, "check-back --force": false,
		"cut-over --ignore-digest": false, "import --hard-quotas --no-sessions --log-dir /logs": false,
	} {
		name, flags, _ := strings.Cut(line, " ")
		args := []string{"zookeeper", "step", "decide", "--servers", "a,b,c", "--command", name, "--"}
		r := execute(t.Context(), "", append(args, strings.Fields(flags)...)...)
		want := "end 1 move.sh has failed: it needs a majority"
		if refused {
			want = "end 2 move.sh has failed: "
		}
		if !strings.HasPrefix(r.out, want) {
			t.Errorf("move.sh %s: %+v, want %q", line, r, want)
		}
	}
}
