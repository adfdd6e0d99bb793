package cli

import (
	"regexp"
	"strings"
	"testing"
)

// TestUndo finds a change in the history, reads the state before it by its time, and restores that.
func TestUndo(t *testing.T) {
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	run := func(code int, want string, args ...string) string {
		t.Helper()
		r := execute(t.Context(), "db/url: old\nlimit: '5'\n", args...)
		if r.code != code || !regexp.MustCompile(want).MatchString(r.out+r.err) {
			t.Fatalf("%v: exit %d\n%s%s", args, r.code, r.out, r.err)
		}
		return r.out
	}
	run(0, "applied", "import", "/app", "-")
	run(0, "", "quotas", "set", "/app", "--hard-count", "50")
	before := run(0, "", "export", "/app")
	run(0, "", "set", "/app/db/url", "wrong")
	run(0, "", "rm", "-R", "/app")
	run(0, "", "set", "/app/new", "x", "-p")
	run(0, `(?s)3 +ip:127.0.0.1 +changed +/app/db/url +"old"`, "history", "/app", "-R", "--since", "1h")
	run(0, "old\n", "get", "/app/db/url", "--at", "2")
	run(0, `at \S+ \(zxid 5\)`, "export", "/app", "--at", "0s ago")
	run(3, "didn't exist at zxid 4", "undo", "/app", "--to", "4")
	run(7, `(?s)/app at \d{4}-.*reaches back to`, "undo", "/app", "--to", "1h ago")
	run(0, `(?s)- /app/new.*\+ /app/db/url`, "undo", "/app", "--to", "2")
	if after := run(0, "", "export", "/app"); after != before || !strings.Contains(after, "hard_count") {
		t.Errorf("after the undo:\n%s\nnot:\n%s", after, before)
	}
	run(0, "^erased the history of /app/db\n$", "history", "clear", "/app/db")
	run(0, "is the path right", "history", "clear", "/app/bd")
	run(7, "was erased", "get", "/app/db/url", "--at", "2")

	run(0, "", "counters", "set", "n", "1")
	run(0, "", "counters", "set", "n", "2")
	run(2, "which an undo would bypass", "undo", "/counters", "--to", strings.Fields(run(0, "", "history", "/counters/n"))[14])
}

// TestUndoOfPart: ZooKeeper's shell deletes a subtree with several requests, so the zxid before its root's deletion has only a part.
func TestUndoOfPart(t *testing.T) {
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	for _, step := range []struct{ command, want string }{
		{"set /app/db/url x -p", ""},
		{"rm /app/db/url", ""},
		{"rm /app/db", ""},
		{"rm /app", ""},
		{"history /app", "to bring back 3 nodes: coord undo /app --to 1\n$"},
		{"history / -R --deleted", "to bring back 3 nodes: coord undo /app --to 1\n$"},
		{"undo /app --to 3 -n", "/app was already partly deleted; for all 3 nodes: coord undo /app --to 1\n"},
		{"undo /app/db --to 1 -n", "/app is missing too"},
		{"undo /app --to 1", "zxid 1\n3 changes applied"},
	} {
		r := execute(t.Context(), "", strings.Fields(step.command)...)
		if r.code != 0 || !regexp.MustCompile(step.want).MatchString(r.err) {
			t.Fatalf("%s: exit %d\n%s%s", step.command, r.code, r.out, r.err)
		}
	}
}

// TestHistoryOfBestMember: of several endpoints, the command uses the one whose journal reaches back furthest.
func TestHistoryOfBestMember(t *testing.T) {
	long, short := startMember(t), startMember(t)
	for _, e := range []string{long, short} {
		execute(t.Context(), "", "set", "/a", "old", "-e", e)
		execute(t.Context(), "", "set", "/a", "new", "-e", e)
	}
	for range 5 { // more than its journal holds
		execute(t.Context(), strings.Repeat("x", 1000_000), "set", "/a", "-", "-e", short)
	}
	execute(t.Context(), "", "set", "/a", "new", "-e", short)
	for _, endpoints := range []string{short + "," + long, long + "," + short} {
		if r := execute(t.Context(), "", "get", "/a", "--at", "1", "-e", endpoints); r.out != "old\n" {
			t.Errorf("exit %d\n%s%s", r.code, r.out, r.err)
		}
	}
}
