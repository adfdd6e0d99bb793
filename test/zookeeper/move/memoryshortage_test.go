package move

import (
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/zookeeper/servers"
)

// The simulated systemctl shows no flags, so only the running member reveals this limit.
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
		const cause = "the data takes 1.5 MiB, and has reached the memory limit of member zookeeper1"
		if err == nil || !strings.Contains(out, cause) || strings.Contains(out, "stopping ZooKeeper") {
			t.Errorf("move.sh %s: %v, want a failure with %q before ZooKeeper stops:\n%s", command, err, cause, out)
		}
		s.expect("zookeeper")
	}
}

// copySettings runs move.sh without servers. The decisions come from the files round.N. A step
// that takes a backup notes its size, and how many copies the script has.
const copySettings = `SERVERS=(a)
cat() {
  [ ! -e "$tmp/$round.spare" ] || echo the probe takes the room of the reports >>seen
  command cat "$@"
}
on() {
  local words=($2) name
  case ${words[3]}:${words[4]} in
  decide:*) for name in round.*; do cat "$name" && rm "$name" && return; done ;;
  take:*) printf %0100000d 0 ;;
  report:*:*) echo $(wc -c) $(find "$tmp" -type f -size +50k -size -200k | wc -l) >>seen ;;
  esac
}
`

func TestScriptKeepsOneCopyOfTheBackup(t *testing.T) {
	s := siteWithoutServers(t, copySettings, "take a give-live:0,report a check-back:0", "take a give-files:0,report a export:0")

	out, _ := s.shell("bash move.sh back")
	const want = "100000 1\n100000 1\n"
	if seen, _ := s.shell("cat seen"); seen != want {
		t.Errorf("the check and the export see the sizes and copies %q, want %q:\n%s", seen, want, out)
	}
}

// fullSettings loses the output of the step $FULL_AT, and fails the script's next write.
const fullSettings = `eval "plain_$(declare -f on)"
on() {
  [[ $2 = *" ${FULL_AT:-none}:"* ]] || { plain_on "$@"; return; }
  plain_on "$@" >/dev/null
  ln -s /dev/full "$tmp/$round.spare"
  return 255
}`

func TestScriptLetsCoordServeIfItsDirectoryIsFull(t *testing.T) {
	s := newLocalSite(t, servers.Options{})
	s.add("site.sh", fullSettings)
	s.start()
	s.run("import", "coord")

	for _, setting := range []string{"TMPDIR=missing", "FULL_AT=give-live", "FULL_AT=stop-coord", "FULL_AT=give-files", "FULL_AT=export"} {
		out, err := s.shell(setting + " bash move.sh back")
		if err == nil || !strings.Contains(lastLine(out), "make room there, or set TMPDIR") || strings.Contains(out, "can't be reached") {
			t.Errorf("%s move.sh back: %v, want a failure that names only the directory:\n%s", setting, err, out)
		}
		s.expect("coord")
	}
	s.run("back", "zookeeper")
}
