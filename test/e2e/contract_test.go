package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

// What TestContract in test/whole checks for programs, these tests check for the commands. They look only at what the commands
// print, and at which programs run.

// diary is a file in which programs note their beginning and their end.
type diary string

func newDiary(t *testing.T) diary { return diary(filepath.Join(t.TempDir(), "diary")) }

// worker returns the arguments for a program that prints its token, works until it gets SIGTERM, and takes a while to stop.
// It opens the diary only once, because it may stop while the test's directory is being deleted.
func (d diary) worker(name string) []string {
	const script = `exec 3>>"$0"; trap 'sleep 1; echo "$1 ends" >&3; exit' TERM
		echo "$1 begins" >&3; echo "$COORD_FENCING_TOKEN"; while :; do sleep 0.05; done`
	return []string{"--grace", "1m", "--", "sh", "-c", script, string(d), name}
}

func (d diary) expect(t *testing.T, want ...string) {
	t.Helper()
	text, _ := os.ReadFile(string(d))
	if got := strings.Split(strings.TrimSpace(string(text)), "\n"); strings.Join(got, ", ") != strings.Join(want, ", ") {
		t.Errorf("the programs have noted %q, want %q", got, want)
	}
}

// awaitShown repeats a command until its output has a word.
func (c *cluster) awaitShown(word string, args ...string) {
	c.t.Helper()
	for end := time.Now().Add(slowest); ; {
		out, _ := c.command(args...).ends()
		if strings.Contains(out, word) {
			return
		}
		if time.Now().After(end) {
			c.t.Fatalf("%v never shows %q:\n%s", args, word, out)
		}
	}
}

// TestContractOfShell: the steps of a script share the lease that its first lock has opened.
func TestContractOfShell(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	script := run(t, []string{"COORD_ENDPOINTS=http://" + c.members[0].http, "COORD_TIMEOUT=" + slowest.String()}, "sh", "-c", `
		coord() { "$0" "$@"; }
		other() { (unset COORD_SESSION COORD_SESSION_SECRET; coord lock "$1" --ttl 2m --try -- true 2>/dev/null; echo "$2: $?"); }
		eval "$(coord locks acquire build --ttl 10m -o raw)"; build=$COORD_FENCING_TOKEN
		eval "$(coord locks acquire deploy -o raw)"; deploy=$COORD_FENCING_TOKEN
		coord locks release build --token "$build"
		other deploy "deploy after the release of build"
		eval "$(coord locks acquire build -o raw)"
		coord locks release build --token "$build"
		other build "build after a repeated release"
		coord locks release deploy --token "$deploy"
		other deploy "deploy after its release"`, binary)
	script.says("deploy after the release of build: 124")
	script.says("build after a repeated release: 124")
	script.says("deploy after its release: 0")
}

// TestContractOfSeveralLocks: a command that loses one lock while it waits for another doesn't start its program beside the new holder.
func TestContractOfSeveralLocks(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c, d := startCluster(t, 1), newDiary(t)
	c.command("locks", "acquire", "b", "--ttl", "10m").says(0)
	c.command(append([]string{"lock", "a", "b", "--owner", "both"}, d.worker("both")...)...)
	c.awaitShown("both", "locks", "show", "b")
	c.command("locks", "break", "a", "--yes").says(0)
	c.command(append([]string{"lock", "a"}, d.worker("other")...)...).line()
	c.command("locks", "break", "b", "--yes").says(0)
	c.command("lock", "b", "--wait", slowest.String(), "--", "true").says(0) // it comes after the command's turn
	d.expect(t, "other begins")
}

// TestContractOfOperator: a transfer lets the leader finish before the named candidate begins, and an undo leaves it alone. An import
// that overwrites the election needs force. It then stops the leader, and lets the next one in.
func TestContractOfOperator(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	const election = "/shop/leader"
	c, d := (&cluster{t: t, env: []string{"COORD_JOURNAL_SIZE=16MiB"}}).startMembers(t, 1), newDiary(t)
	campaign := func(name, priority string) *command {
		r := c.command(append([]string{"elect", election, "--candidate", name, "--priority", priority}, d.worker(name)...)...)
		c.awaitShown(name, "elections", "show", election)
		return r
	}
	first := campaign("first", "10")
	first.line()
	backup, preferred := campaign("backup", "0"), campaign("preferred", "10")
	_, header := c.members[0].must(t, "PUT", "/v1/nodes/shop/setting", "right", nil)
	file := filepath.Join(t.TempDir(), "shop.yaml")
	c.command("export", "/shop", file).says(0)

	c.command("elections", "transfer", election, "--to", "backup").says(0)
	term := backup.line()
	first.says(123)

	c.command("set", "/shop/setting", "wrong").says(0)
	c.command("undo", "/shop", "--to", header.Get("Coord-Zxid"), "--yes").says(0)
	c.command("set", "/result", "x", "--fence", "term:"+election+"="+term).says(0)
	d.expect(t, "first begins", "first ends", "backup begins")

	c.command("import", "/shop", file, "--yes").says(2, "would bypass")
	c.command("import", "/shop", file, "--yes", "--force").says(0)
	backup.says(123)
	c.command("set", "/result", "x", "--fence", "term:"+election+"="+preferred.line()).says(0)
}

// TestContractOfNestedCommands: under two commands, a transaction with a key takes effect once, in
// the session of either.
func TestContractOfNestedCommands(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	script := run(t, []string{"COORD_ENDPOINTS=http://" + c.members[0].http, "COORD_TIMEOUT=" + slowest.String()}, "sh", "-ec", `
		txn() { echo '{"ops":[{"op":"create","path":"/'$1'"}]}'; }
		trap 'echo "exit code $?"' EXIT
		for run in 1 2; do
			txn inner | "$0" lock a --ttl 2m -- "$0" groups join g --ttl 2m -- "$0" txn --idempotency-key inner
			txn outer | "$0" lock a --ttl 2m -- sh -c '"$0" lock b --ttl 2m -- env COORD_SESSION=$COORD_SESSION "$0" txn --idempotency-key outer' "$0"
		done`, binary)
	script.says("exit code 0")
}

// TestContractOfManyLocks: the tokens of a command fit neither one variable nor one header.
func TestContractOfManyLocks(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	script := run(t, []string{"COORD_ENDPOINTS=http://" + c.members[0].http, "COORD_TIMEOUT=" + slowest.String()}, "sh", "-c", `
		echo '{"ops":[{"op":"create","path":"/n"}]}' | "$0" lock $(seq -f %0200g 500) --ttl 2m -- "$0" txn --idempotency-key k 2>&1
		echo "exit code $?"`, binary)
	script.says("only some of them fence")
	script.says("exit code 0")
}
