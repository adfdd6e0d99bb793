package cli

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/test/testenv"
)

// A suggested command keeps all arguments, and uses the same service.
func TestProposals(t *testing.T) {
	url := startMember(t)
	for _, test := range []struct{ typed, proposed string }{
		{"lock n cat -v -e f", "coord lock n -- cat -v -e f"},
		{"lock n --ttl 30s tar -xzf f", "coord lock n --ttl 30s -- tar -xzf f"},
		{"-e h:1 group join g ls -l", "coord -e h:1 group join g -- ls -l"},
		{"service register web --port 1 ./server --port 2", "coord service register web --port 1 -- ./server --port 2"},
		{"set x 1 -p", "coord set /x 1 -p"},
		{"-e h:1 create -e x y", "coord -e h:1 create -e /x y"},
		{"get /none -e " + url, "coord ls / --endpoints " + url},
		{"--endpoints=" + url + " get /none", "coord ls / --endpoints " + url},
		{"locks show none -e " + url, "coord locks ls --endpoints " + url},
		{"locks break none -e " + url, "coord locks ls --endpoints " + url},
		{"get /none -e " + url + " --verbos", "coord get --help"},
	} {
		r := execute(t.Context(), "", strings.Fields(test.typed)...)
		if r.code == 0 || !strings.HasSuffix(r.err, "see: "+test.proposed+"\n") {
			t.Errorf("coord %s: %d\n%swant %s", test.typed, r.code, r.err, test.proposed)
		}
	}
}

var proposed = regexp.MustCompile(`(?m)^(?:see: |next: (?:.*: )?|there is more: )(coord .*)$`)

// TestProposalsWork: what a command proposes works when it is pasted into a shell, whatever the names are.
func TestProposalsWork(t *testing.T) {
	testenv.NeedProcesses(t)
	bash, err := exec.LookPath("bash")
	if err != nil {
		t.Skip("there is no bash to paste into")
	}
	url := startMember(t)
	names := []string{"it's $(false) `false` \"x\"", "-x", "plain", "two words", "--", "a\u202eb\\", "*", "~", "#x", "größer"}
	if testenv.Sample(t) {
		names = names[:2]
	}

	for _, name := range names {
		for _, line := range [][]string{
			{"create", "/new" + name + "/x", "va lue"}, // "new", so that the parent is missing
			{"create", "/new" + name},
			{"rm", "/new" + name, "--if-version", "7"},
			{"rm", "/new" + name},
			{"get", "/new" + name + "/y"},
			{"ls", "/new" + name, "--limit", "1"},
			{"locks", "acquire", "--ttl", "1h", "--", name},
			{"locks", "acquire", "--", name},
			{"locks", "release", "--", name},
			{"lock", "--try", name, "--", "true"},
			{"elections", "show", "--", name},
			{"elections", "resign", "--", name},
			{"config", "get", "--", name},
			{"config", "history", "--", name},
			{"latch", "count", "--", name},
			{"latch", "set", "--", name, "2"},
			{"services", "show", "--", name},
			{"queue", "ls", "--", name},
			{"counter", "add", "--max", "1", "--", name, "5"},
		} {
			r := execute(t.Context(), "", append([]string{"--endpoints", url}, line...)...)
			m := proposed.FindStringSubmatch(r.err)
			if m == nil {
				continue
			}
			out, err := exec.Command(bash, "-c", `coord() { printf '%s\0' "$@"; }; `+m[1]).Output()
			if err != nil {
				t.Errorf("coord %q: %v: %s", line, err, m[1])
				continue
			}
			words := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")
			if again := execute(t.Context(), "", words...); again.code == command.ExitUsage || again.code == command.ExitUnavailable {
				t.Errorf("coord %q proposes %s:\n%s", line, m[1], again.err)
			}
		}
	}
}
