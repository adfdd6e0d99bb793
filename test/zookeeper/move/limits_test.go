package move

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// timedSettings runs move.sh without servers, in virtual time. The decisions come from the files
// round.N. A step has its duration in seconds after the colon. Time passes only while all jobs
// wait or have ended.
const timedSettings = `SERVERS=(a b c) START_TIME=20s
unset SECONDS
SECONDS=0
sleep() {
  local job
  command sleep 0.005
  for job in $jobs; do
    [ -e "$tmp/waits.$round.${job#*:}.$((SECONDS + 10))" ] || ! kill -0 "${job%%:*}" 2>/dev/null || return 0
  done
  for job in $jobs; do
    if [ -e "$tmp/waits.$round.${job#*:}.$((SECONDS + 10))" ]; then
      SECONDS=$((SECONDS + 10))
      : >"$tmp/time.$SECONDS"
      return 0
    fi
  done
}
on() {
  local words=($2) t
  case ${words[3]} in
  decide) for t in round.*; do cat "$t" && rm "$t" && return; done ;;
  *)
    [[ ${words[4]} = *:* ]] || return 0
    [ "${words[4]#*:}" != down ] || return 255
    for ((t = SECONDS + 10; t <= SECONDS + ${words[4]#*:}; t += 10)); do
      : >"$tmp/waits.$round.$1.$t"
      while [ ! -e "$tmp/time.$t" ]; do [ -d "$tmp" ] || return 1; command sleep 0.005; done
    done ;;
  esac
}
`

// siteWithoutServers has a file round.N with the orders of each round. These have commas between them.
func siteWithoutServers(t *testing.T, settings string, rounds ...string) *localSite {
	s := &localSite{t: t, dir: t.TempDir()}
	must(t, os.CopyFS(s.dir, os.DirFS("../../../deploy/zookeeper")))
	s.add("site.sh", settings)
	for i, orders := range rounds {
		s.add("round."+string(rune('0'+i)), strings.ReplaceAll(orders, ",", "\n")+"\nnext")
	}
	s.add("round.9", "end 0 done")
	return s
}

func TestScriptTimeLimits(t *testing.T) {
	for _, test := range []struct {
		name   string
		rounds []string // the orders, with commas between them
		late   string   // the servers that the script gives up
	}{
		{"one hangs", []string{"report a halt:0,report b halt:0,report c halt:900"}, "c"},
		{"the only one with the step hangs", []string{"report c halt:900"}, "c"},
		{"all are slow", []string{"report a halt:60,report b halt:70,report c halt:80"}, ""},
		{"two are slow, one hangs", []string{"report a halt:60,report b halt:60,report c halt:900"}, "c"},
		{"two are slow, the last only reports", []string{"report a halt:60,report b halt:60,report c"}, ""},
		{"the majority needs the slow one", []string{"report a halt:down,report b halt:0,report c halt:60"}, ""},
		{"no majority is left", []string{"report a halt:down,report b halt:down,report c halt:900"}, "c"},
		{"a wait takes its time", []string{"report a await-coord:40,report b,report c"}, ""},
		{"the first backup is slow", []string{"take a give-live:60,report a check-back:0"}, ""},
		{"the import is as slow as its trial", []string{
			"report a check-move:60,report b check-move:60,report c check-move:60", "report a import:80,report b,report c",
		}, ""},
		{"the import hangs", []string{
			"report a check-move:10,report b check-move:10,report c check-move:10", "report a import:900,report b,report c",
		}, "a"},
		{"the last backup hangs", []string{"report a check-back:10", "take a give-files:900,report b export:0"}, "a"},
	} {
		t.Run(test.name, func(t *testing.T) {
			out, _ := siteWithoutServers(t, timedSettings, test.rounds...).shell("bash move.sh back")
			late := ""
			for _, m := range regexp.MustCompile(`(\w+) hasn't finished its step`).FindAllStringSubmatch(out, -1) {
				late += m[1]
			}
			if late != test.late {
				t.Errorf("move.sh gives up %q, want %q:\n%s", late, test.late, out)
			}
		})
	}
}

func TestScriptShowsProgress(t *testing.T) {
	s := siteWithoutServers(t, timedSettings,
		"take a give-live:30,report a check-back:10,report b check-back:30", "report a export:30,report b export:30", "report a await-zookeeper:10")

	const want = `move.sh: after 20 s, still copying the backup from a; 0 MiB so far
move.sh: after 20 s, still checking on b
move.sh: after 20 s, still exporting on a b; the check took 30 s
`
	out, _ := s.shell("bash move.sh back")
	if got := strings.Join(regexp.MustCompile(`.*after 20 s.*\n`).FindAllString(out, -1), ""); got != want || strings.Contains(out, "ZooKeeper") {
		t.Errorf("move.sh prints:\n%s\nwant these lines, and none about the short wait:\n%s", out, want)
	}
}
