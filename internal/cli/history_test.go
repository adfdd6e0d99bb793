package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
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
	run(1, "(?s)didn't exist then.*no terminal.*--yes", "undo", "/app", "--to", "4")
	run(3, "didn't exist at zxid 4", "undo", "/mistyped", "--to", "4", "-y")
	run(0, `^- /app/new.*\n- /app\n`, "undo", "/app", "--to", "4", "--dry-run")
	run(0, `at \S+ \(zxid 5\)`, "export", "/app", "--at", fmt.Sprint(time.Now().Unix()+1))
	run(7, `(?s)/app at \d{4}-.*reaches back to`, "undo", "/app", "--to", "1h ago")
	run(0, `(?s)- /app/new.*\+ /app/db/url`, "undo", "/app", "--to", "2", "-q", "-y")
	if after := run(0, "", "export", "/app"); after != before || !strings.Contains(after, "hard_count") {
		t.Errorf("after the undo:\n%s\nnot:\n%s", after, before)
	}
	run(0, "^erased the history of /app/db\n", "history", "clear", "/app/db", "-y")
	run(0, "is the path right", "history", "clear", "/app/bd", "-y")
	run(7, "was erased", "get", "/app/db/url", "--at", "2")

	run(0, "", "counters", "set", "n", "1")
	run(0, "", "counters", "set", "n", "2")
	run(2, "belongs to the counter n, whose later changes would be lost", "undo", "/counters", "--to", strings.Fields(run(0, "", "history", "/counters/n"))[14])
}

// TestUndoOfPart: ZooKeeper's shell deletes a subtree with several requests, so the zxid before its root's deletion has only a part.
func TestUndoOfPart(t *testing.T) {
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	for _, step := range []struct{ command, want string }{
		{"set /app/db/url x -p", ""},
		{"rm /app/db/url", ""},
		{"rm /app/db", ""},
		{"rm /app", ""},
		{"history /app", "had no session.*\nto bring back 3 nodes that ip:127.0.0.1 deleted at .*: coord undo /app --deleted 2-4\n$"},
		{"history / -R --deleted", "coord undo /app --deleted 2-4\n$"},
		{"undo /app --to 3 -n", "/app was already partly deleted; for all 3 nodes: coord undo /app --to 1\n"},
		{"undo /app/db --to 1 -n", "/app is missing too"},
		{"undo /app --to 1 -y", "zxid 1\n3 changes applied"},
	} {
		r := execute(t.Context(), "", strings.Fields(step.command)...)
		if r.code != 0 || !regexp.MustCompile(step.want).MatchString(withoutEndpoint(t, r.err, os.Getenv("COORD_ENDPOINTS"))) {
			t.Fatalf("%s: exit %d\n%s%s\nwant exit 0 and %q", step.command, r.code, r.out, r.err, step.want)
		}
	}
}

// withoutEndpoint checks that each advised command names the endpoint, and then leaves that out.
func withoutEndpoint(t *testing.T, text, endpoint string) string {
	t.Helper()
	flag := " --endpoints " + endpoint
	for _, advice := range regexp.MustCompile(`(: |&& )coord [^&\n]*`).FindAllString(text, -1) {
		if !strings.Contains(advice, endpoint) && !strings.HasSuffix(advice, "--help") {
			t.Errorf("this advice lacks%s%s", flag, advice)
		}
	}
	return strings.ReplaceAll(text, flag, "")
}

// playUndo runs commands on a new member. Each line has a command, and after " => " a pattern for its output. ADVICE is the first
// coord undo that the command before has printed, and DELETION has the zxids of the last ADVICE.
func playUndo(t *testing.T, script string) {
	t.Helper()
	endpoint, last := startMember(t), result{}
	deletion := ""
	for line := range strings.Lines(strings.TrimSpace(script)) {
		command, want, _ := strings.Cut(strings.TrimSpace(line), " => ")
		if advice := regexp.MustCompile(`coord (undo .* (\S+))`).FindStringSubmatch(last.err); advice != nil && strings.Contains(command, "ADVICE") {
			command, deletion = strings.Replace(command, "ADVICE", advice[1], 1), advice[2]
		}
		command = strings.Replace(command, "DELETION", deletion, 1)
		last = execute(t.Context(), last.out, append([]string{"-e", endpoint}, strings.Fields(command)...)...)
		last.err = withoutEndpoint(t, last.err, endpoint)
		got := fmt.Sprintf("%s%sexit %d", last.out, last.err, last.code)
		if !regexp.MustCompile("(?s)"+want).MatchString(got) || (last.code != 0 && !strings.Contains(want, "exit")) {
			t.Fatalf("coord %s:\n%s\nwant %q", command, got, want)
		}
	}
}

func TestUndoOffersLatestDeletion(t *testing.T) {
	playUndo(t, `
		set /app/a/x 1 -p
		undo /app => has no deletion.*exit 3
		set /app/b/x 2 -p
		set /other 3
		rm -R /app/a
		set /app/b/y 4
		rm -R /app/b
		rm /other
		undo /app --deleted= -y => either.*exit 2
		undo /app => \+ /app/b/y.*no terminal.*next: coord undo /app/b --deleted 6 --yes\nexit 1
		get /app/b => exit 3
		undo /app/b/x -y => /app/b is missing too
		undo /app -y => \+ /app/b/y.*applied to /app/b
		get /app/b/x => ^2
		set /app/b/x 5
		set /app/b/y 5
		undo /app/b -y => --to restores a value.*exit 4
		get /app/a => exit 3
		get /other => exit 3`)
}

func TestUndoKeepsLaterWrites(t *testing.T) {
	playUndo(t, `
		set /shop/orders/o1 paid -p
		set /shop/tmp/t1 x -p
		rm /shop/tmp/t1
		set /shop/last o1
		rm -R /shop
		set /shop/last o2 -p
		set /shop/orders/o2 paid -p
		history /shop -R => unsure where.*\n5 nodes since \S+: coord undo /shop --deleted 5\n6 nodes since \S+: coord undo /shop --deleted 3-5\n
		ADVICE => /shop/last exists again
		export /shop => ^\.: null\nlast: o2\norders: null\norders/o1: paid\norders/o2: paid\ntmp: null\nexit
		undo /shop --deleted 5 => 1 deleted node can't come back.*nothing was brought back
		undo /shop --deleted 4 => has deleted no node.*exit 3
		undo /shop --deleted 5-3 => a range such as.*exit 2
		undo /shop --deleted 5 --to 3 => either.*exit 2`)
}

func TestUndoContinuesNumbers(t *testing.T) {
	playUndo(t, `
		queues push jobs a
		queues push jobs b
		queues push jobs c --delay 1h
		queues pop jobs --try
		export /queues/jobs --for-restore => claims/99-0000000002:.*next_sequence: 3
		import /queues/copy -
		queues push copy d => 99-0000000003
		queues pop copy --try => ^b
		queues pop copy --try => ^d
		queues rm jobs -y
		queues push jobs x => 99-0000000000
		queues push jobs y => 99-0000000001
		history /queues/jobs -R
		ADVICE => /items/99-0000000001  "b"\n.*"c", due in .*the queue jobs gets 2 items back
		queues push jobs z => 99-0000000005
		queues pop jobs --try => ^x
		queues pop jobs --try => ^y
		queues pop jobs --try => ^b
		queues pop jobs --try => ^z
		undo /queues/jobs --deleted DELETION => already brought back 2 items.*nothing to change
		queues pop jobs --try => exit [1-9]`)
}

func TestUndoChecksLimitsFirst(t *testing.T) {
	playUndo(t, `
		set /a/x/1 v -p
		set /a/x/2 v
		rm -R /a/x
		quotas set /a --hard-count 3
		undo /a --deleted 3 -n => would be refused: the quota of /a has room for 2 nodes, and the undo adds 3; raise it
		undo /a --deleted 3 => nothing was changed.*coord quotas set.*exit [1-9]
		ls /a => ^exit
		undo /a --deleted 3 --force => 2 changes applied before this.*the quota of /a has no room for the rest.*run the same command again.*exit [1-9]
		quotas set /a --hard-count 4
		undo /a --deleted 3 => ^\+ /a/x/2  "v"\n1 change applied
		queues push jobs a
		queues push jobs b
		rm -R /queues/jobs
		queues limits jobs --items 1
		history /queues/jobs -R --deleted
		ADVICE => keeps its new limits.*the queue jobs has room for 1 item, and the undo adds 2.*coord queues limits.*exit [1-9]
		queues limits jobs --items 2
		undo /queues/jobs --deleted DELETION => gets 2 items back`)
}

// TestAdviceLeavesOutFinishedJobs: an acknowledgement deletes nodes too.
func TestAdviceLeavesOutFinishedJobs(t *testing.T) {
	playUndo(t, `
		queues push jobs lost
		queues rm jobs -y
		queues push jobs finished
		queues pop jobs --try
		history /queues/jobs -R --deleted
		ADVICE => "lost".*gets 1 item back`)
}

func TestUndoThroughRecipes(t *testing.T) {
	playUndo(t, `
		config set pay a=1 b=2
		config set pay a=2 c=3
		undo /config --to 1 -y => belongs to the configuration pay.*--force.*exit 2
		undo /config --to 1 --force -y => - /config/pay/c  "3"\n~ /config/pay/a  "2" -> "1"\n.*as a new version
		config history pay => 3 [^\n]*coord undo[^\n]*back to zxid 1
		rm /config/pay/b
		undo /config/pay --deleted 4 -o json => ^\{"changes":\[\{"path":"/config/pay/b","change":"create","details":\["\\"2\\""\]\},\{"path":"/config/pay","change":"change"
		config get pay b => ^2
		queues limits jobs --items 20000 --attempts 7
		queues push jobs same
		queues rm jobs -y
		queues push jobs same
		history /queues/jobs -R --deleted
		ADVICE => max_attempts.*gets 1 item back
		queues limits jobs => 20000`)
}

// TestNamesAreEscaped: lines for people can reach them through a file, so they don't rely on the terminal's filter.
func TestNamesAreEscaped(t *testing.T) {
	playUndo(t, strings.NewReplacer("NAME", "a\u202eb", "SHOWN", `a\\u202eb`).Replace(`
		set /NAME x => ^/SHOWN
		rm -R /NAME => ^/SHOWN deleted
		undo /NAME --deleted 2 => ^\+ /SHOWN
		export /NAME
		import /NAME/copy - => ^\+ /SHOWN/copy
		history clear /NAME -y => ^erased the history of /SHOWN
		config set NAME k=v => ^SHOWN version
		latches set NAME 2 => ^SHOWN`))
}

func TestUndoLeavesRecipes(t *testing.T) {
	playUndo(t, `
		set /fences/db 5 -p
		set /a/x 1 -p
		set /history/locks/cron/t-1 old -p
		set /fences/db 9
		set /history/locks/cron/t-2 new
		set /history/locks/later/t-1 new -p
		rm -R /a
		undo / --to 3 -y => \+ /a/x.*the fence register db has a higher token.*stay as they are: the lock cron, the lock later\n2 changes
		rm -R /fences
		undo /fences --to 3 -y => /fences/db  "9"
		config set pay old=1
		rm -R /config/pay
		config set pay new=2
		history /config -R --deleted
		ADVICE => the configuration pay was created again.*nothing was brought back`)
}

// TestClearConfiguration follows the advice for a password in a configuration.
func TestClearConfiguration(t *testing.T) {
	playUndo(t, `
		config set pay key=SECRET
		config set pay key=other
		config set shop limit=1
		set /config/topics/orders x -p
		history clear /config/topics/orders -y => ^erased the history
		history clear /config/pay/key -y => ^coord: erased the journal.*coord rm -R /config/pay/.history && coord history clear /config/pay\nexit 4
		history /config/pay/key => ^TIME[^\n]*\n[^\n]*history_cleared[^\n]*\nthe history reaches
		history clear /config/pay -y => coord rm -R /config/pay/.history && .*exit 4
		history clear /config/pay/.history -y => coord rm -R /config/pay/.history && .*exit 4
		history clear /config -y => the versions of /config/pay and /config/shop show them.*exit 4
		history clear / -y => the versions of /config/pay and /config/shop show them.*exit 4
		rm -R /config/pay/.history
		history /config/pay/.history -R => SECRET
		history clear /config/pay/key -y => ^erased the history
		history /config/pay/.history -R => ^TIME[^\n]*\n([^\n]*history_cleared[^\n]*\n)+the history reaches
		history clear /config/pay -y => ^erased the history of /config/pay\nthe write-ahead log
		history /config/pay -R => ^TIME[^\n]*\n([^\n]*history_cleared[^\n]*\n)+the history reaches
		history clear /config/pay/key -y => ^erased the history
		config set pay key=third
		config history pay key => ^[^\n]*\n3 [^\n]*third[^\n]*\nexit`)
}

// hideCluster returns the URL of a proxy, behind which a cluster can stand for a member of another.
func hideCluster(t *testing.T, member string) string {
	target, _ := url.Parse(member)
	forward := httputil.NewSingleHostReverseProxy(target)
	forward.ModifyResponse = func(r *http.Response) error {
		r.Header.Del("Coord-Cluster")
		return nil
	}
	proxy := httptest.NewServer(forward)
	t.Cleanup(proxy.Close)
	return proxy.URL
}

// TestHistoryOfBestMember: of several endpoints, the command uses the one whose journal reaches back furthest.
func TestHistoryOfBestMember(t *testing.T) {
	long, short := hideCluster(t, startMember(t)), startMember(t)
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

func TestHistoryNamesSubtree(t *testing.T) {
	playUndo(t, `
		set /a/b x -p
		history /a => changes of /a itself; -R includes`)
}

// TestHistoryNeedsNoWebSocket: in an outage, a member serves only its plain requests.
func TestHistoryNeedsNoWebSocket(t *testing.T) {
	member, _ := url.Parse(startMember(t))
	forward := httputil.NewSingleHostReverseProxy(member)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Upgrade") != "" {
			t.Errorf("the command has asked for %s", r.URL)
		}
		forward.ServeHTTP(w, r)
	}))
	defer proxy.Close()

	execute(t.Context(), "", "set", "/a", "x", "-e", member.String())
	if r := execute(t.Context(), "", "history", "/a", "-e", proxy.URL); r.code != 0 || strings.Contains(r.err, "-R") {
		t.Errorf("the history of a node without children: %s", r.show())
	}
}

// TestAdviceAfterManyJobs: the application goes on after the mistake, and finishes more jobs than a page or the advice covers.
func TestAdviceAfterManyJobs(t *testing.T) {
	testenv.Long(t)
	playUndo(t, "set /e/cfg/db c -p\nset /e/jobs x\nrm -R /e/cfg\n"+strings.Repeat("set /e/jobs/j x\nrm /e/jobs/j\n", 140)+`
		history /e -R --deleted => unsure which deletion.*2 nodes [^\n]*coord undo /e/cfg --deleted 3\nexit
		history /e -R --deleted --since 3 => unsure which deletion[^\n]*\n[^\n]*coord undo /e/jobs/j --deleted 283\nexit`)
}

// TestUndoAfterTwoDeletions: the numbers of a directory, and the tokens of a register, were higher before an earlier deletion.
func TestUndoAfterTwoDeletions(t *testing.T) {
	playUndo(t, `
		queues push jobs a
		queues push jobs b
		queues push jobs c
		rm -R /queues/jobs
		queues push jobs x => 99-0000000000
		rm -R /queues/jobs
		history /queues/jobs -R --deleted
		ADVICE => "x"
		queues push jobs y => 99-0000000004
		set /fences/db 41 -p
		rm /fences/db
		set /fences/db 5
		rm /fences/db
		history /fences/db
		ADVICE => /fences/db  "41"`)
}

// TestJobsWorkIsNoMistake: each run deletes nodes of its own, which nobody should bring back.
func TestJobsWorkIsNoMistake(t *testing.T) {
	testenv.NeedProcesses(t)
	testenv.NeedPrograms(t, "true")
	playUndo(t, `
		once report --every 24h -- true
		history /once -R => deleted +/once/report/deadline.*created +/once +-\nexit 0
		rm /once/report/period
		once report --every 24h -- true
		history /once -R => \nto bring back 1 node [^\n]*coord undo /once/report/period --deleted \d+\nexit 0`)
}

func TestUndoWarnsOfRepeatedIDs(t *testing.T) {
	playUndo(t, `
		set /queues x
		queues push jobs a
		undo /queues --to 1 --force -y -q => WARNING: [^\n]*/queues/jobs/items[^\n]*begin at 0`)
}

func TestUndoNamesLostNodes(t *testing.T) {
	playUndo(t, `
		set /a/j0 old -p
		set /a/j1 old
		rm -R /a
		set /a/j0 new -p
		set /a/j1 new
		undo /a --deleted 3 => WARNING: 2 deleted nodes can't come back[^\n]*: coord export /a --at 2\nnothing was brought back
		export /a --at 2 => j0: old\nj1: old`)
}

func TestUndoOfRecipesThatExistAgain(t *testing.T) {
	playUndo(t, `
		set /fences/db 41 -p
		rm -R /fences
		set /fences/db 5 -p
		undo /fences --to 1 -n => "5" -> "41".*\n1 change;
		undo /fences --deleted 2 => "5" -> "41".*\n1 change applied
		set /fences/db 50
		undo /fences --deleted 2 => the fence register db[^\n]*\nnothing to change
		counters add ids 100
		rm -R /counters
		counters add ids 1
		history /counters -R --deleted
		ADVICE --force => the counter ids was created again, and stays at 1; it was 100
		config set shop a=1 b=2
		config set shop a=3
		rm -R /config
		config set shop c=1
		history /config -R --deleted
		ADVICE --force => the configuration shop was created again.*WARNING.*nothing was brought back
		undo /config/shop/a --deleted 11 => the configuration shop was created again.*nothing was brought back
		get /config/shop/a => exit 3`)
}

func TestClearNamesCurrentValue(t *testing.T) {
	playUndo(t, `
		set /a/key SECRET -p
		history clear /a/key -y => /a/key still has a value
		history clear /a -y => /a and the nodes below it still have
		rm /a/key
		history clear /a/key -y => change a password anyway\nexit`)
}
