package cli

import (
	"strings"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

func TestEndpointsOfTwoClusters(t *testing.T) {
	testenv.NeedProcesses(t)
	a, b := startMember(t), startMember(t)
	t.Setenv("COORD_TIMEOUT", slowest.String())
	run := func(list, line string) result {
		return execute(t.Context(), "", append([]string{"-e", list}, words(line)...)...)
	}
	for url, line := range map[string]string{a: "set /x a", b: "set /x b"} {
		if r := run(url, line); r.code != 0 {
			t.Fatal(r.show())
		}
	}

	commands := []string{"get /x", "set /y 1", "history /x", "members ls", "accounts ls", "locks acquire l", "lock m -- true"}
	for _, line := range append(commands, "watch /x", "export /", "queues pop q", "barrier b --count 2 -- true", "elect e -- true") {
		r := run(a+","+b+","+a, line)
		if r.code == 0 || !strings.Contains(r.err, "mixed_clusters") || !strings.Contains(r.err, a) || !strings.Contains(r.err, b) {
			t.Errorf("%s: got\n%s\nwant mixed_clusters with both endpoints", line, r.show())
		}
	}

	// Another name of the same member stands for a second one.
	majority := a + "," + strings.Replace(a, "127.0.0.1", "localhost", 1)
	for _, line := range commands {
		if r := run(b+","+majority, line); r.code != 0 || strings.Count(r.err, "WARNING: ignoring "+b) != 1 {
			t.Errorf("%s: got\n%s\nwant success and one warning", line, r.show())
		}
	}
	for line, want := range map[string]string{"get /x": "a", "lock m -- printenv COORD_ENDPOINTS": majority} {
		if r := run(b+","+majority, line); strings.TrimSpace(r.out) != want {
			t.Errorf("%s: got\n%s\nwant %s", line, r.show(), want)
		}
	}

	for _, line := range []string{"status", "check", "doctor"} {
		if r := run(b+","+majority, line); r.code != 1 || !strings.Contains(r.out+r.err, "different clusters") {
			t.Errorf("%s: got\n%s\nwant a diagnosis of the whole list", line, r.show())
		}
	}
}
