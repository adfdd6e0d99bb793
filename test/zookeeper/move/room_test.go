package move

import (
	"os"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/protocol/zkclient"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/zookeeper/servers"
)

// Only the running member shows a limit that is among the unit's flags.
func TestScriptKeepsZooKeeperIfTheMembersHaveNoRoom(t *testing.T) {
	s := newLocalSite(t, servers.Options{})
	s.add(s.servers[0].Name+"/coord.args", "--max-data\n1MiB")
	s.start()
	c := connect(t, s.servers[0].Addr, zkclient.Session{})
	for _, path := range []string{"/a", "/b", "/c"} {
		call(t, c, jute.OpCreate, create(path, make([]byte, 1<<19), op.OpenACL, jute.Persistent))
	}

	for _, command := range []string{"standby", "import"} {
		out, err := s.shell("bash move.sh " + command)
		const cause = "the standby has no room: the data takes 1.5 MiB, and max-data of its smallest member is 1.0 MiB"
		if err == nil || !strings.Contains(out, cause) || strings.Contains(out, "stopping ZooKeeper") {
			t.Errorf("move.sh %s: %v, want a failure with %q before ZooKeeper stops:\n%s", command, err, cause, out)
		}
		s.expect("zookeeper")
	}
}

// copySettings runs move.sh without servers. The decisions come from the files round.N. A step
// that takes a backup notes its size, and how many copies the script has.
const copySettings = `SERVERS=(a)
on() {
  local words=($2) name
  case ${words[3]}:${words[4]} in
  decide:*) for name in round.*; do cat "$name" && rm "$name" && return; done ;;
  take:*) printf %0100000d 0 ;;
  report:*:*) echo $(wc -c) $(find "$tmp" -type f -size +50k | wc -l) >>seen ;;
  esac
}
`

func TestScriptKeepsOneCopyOfTheBackup(t *testing.T) {
	for _, test := range []struct{ name, settings, seen, said string }{
		{"with room", "", "100000 1\n100000 1\n", "done"},
		{"without room for the reports", "head() { false; }", "0 0\n0 0\n", "make room there, or set TMPDIR"},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := &localSite{t: t, dir: t.TempDir()}
			must(t, os.CopyFS(s.dir, os.DirFS("../../../deploy/zookeeper")))
			s.add("site.sh", copySettings+test.settings)
			s.add("round.0", "take a give-live:0\nreport a check-back:0\nnext")
			s.add("round.1", "take a give-files:0\nreport a export:0\nnext")
			s.add("round.2", "end 0 done")

			out, _ := s.shell("bash move.sh back")
			if seen, _ := s.shell("cat seen"); seen != test.seen || !strings.Contains(out, test.said) {
				t.Errorf("the check and the export see the sizes and copies %q, want %q and the text %q:\n%s", seen, test.seen, test.said, out)
			}
		})
	}
}
