package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// shardProgram records its start and its signals. It and its children hold a lock of the kernel,
// which shows a second process of the same shard.
const shardProgram = `
record() { echo "$1 $COORD_SHARD $COORD_FENCING_TOKEN $$" >> events; }
exec 9>> "$COORD_SHARD.lock"
flock -n 9 || record overlap
trap 'record signal; [ "$STUBBORN" ] || { sleep 0.3; record clean; exit; }' TERM INT HUP
record start
while :; do sleep 1000 & wait $!; done`

const shardCount = 12

// shardFleet has the workers of one set, which run as the team shop.
type shardFleet struct {
	t       *testing.T
	c       *cluster
	dir     string
	token   string
	env     []string
	workers map[string]*shardWorker // that should have shards
}

type shardWorker struct {
	cmd *exec.Cmd
	log liveLog
}

type shardEvent struct {
	kind       string
	shard, pid int
	token      op.Zxid
}

// Workers that no fault hits have a long TTL, so that a pause of the machine moves no shard.
const (
	patientWorker = "--ttl=5m --grace=2m"
	hastyWorker   = "--ttl=4s --grace=1s"
)

func (f *shardFleet) start(id, flags string, env ...string) *shardWorker {
	args := append([]string{"shards", "run", "shop-orders", "--count", strconv.Itoa(shardCount), "--worker", id, "--shell"}, strings.Fields(flags)...)
	w := &shardWorker{cmd: exec.Command(binary, append(args, "--", shardProgram)...)}
	w.cmd.Dir, w.cmd.Env = f.dir, slices.Concat(os.Environ(), f.env, env)
	w.cmd.Stderr = &w.log
	w.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := w.cmd.Start(); err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() {
		w.cmd.Process.Kill()
		w.cmd.Wait() // also for its processes, which have its standard error
		if f.t.Failed() {
			f.t.Logf("output of %s:\n%s", id, tail(w.log.String(), 3000))
		}
	})
	f.workers[id] = w
	return w
}

func (f *shardFleet) await(w *shardWorker, text string) {
	f.t.Helper()
	pollUntil(f.t, "a worker to print "+text, func() bool { return strings.Contains(w.log.String(), text) })
}

func (f *shardFleet) events(kind string) (all []shardEvent) {
	text, _ := os.ReadFile(filepath.Join(f.dir, "events"))
	for line := range strings.Lines(string(text)) {
		var e shardEvent
		if _, err := fmt.Sscanln(line, &e.kind, &e.shard, &e.token, &e.pid); err == nil && e.kind == kind {
			all = append(all, e)
		}
	}
	return all
}

// count returns the number of events of a kind in one term.
func (f *shardFleet) count(kind string, token op.Zxid) int {
	return len(slices.DeleteFunc(f.events(kind), func(e shardEvent) bool { return e.token != token }))
}

func (f *shardFleet) runs(token op.Zxid) bool {
	return slices.ContainsFunc(f.events("start"), func(e shardEvent) bool { return e.token == token && testenv.Alive(e.pid) })
}

// rest waits until each shard has a process, and the workers have even shares.
func (f *shardFleet) rest(after string) []*spec.ShardOwner {
	f.t.Helper()
	var set spec.Shards
	atRest := func() bool {
		set = spec.Shards{}
		_, body, _ := f.c.members[0].do(f.t.Context(), "GET", "/v1/shards/shop-orders", "", bearer(f.token))
		if json.Unmarshal([]byte(body), &set) != nil || len(set.Workers) != len(f.workers) {
			return false
		}
		for _, w := range set.Workers {
			if extra := w.Shards - shardCount/len(f.workers); f.workers[w.ID] == nil || extra < 0 || extra > 1 {
				return false
			}
		}
		return !slices.ContainsFunc(set.Owners, func(o *spec.ShardOwner) bool { return o == nil || f.workers[o.Worker] == nil || !f.runs(o.Token) })
	}
	if !happensWithin(slowest, atRest) {
		f.t.Fatalf("no rest after %s; the workers are %+v", after, set.Workers)
	}
	return set.Owners
}

// moves checks how many processes a change starts.
func (f *shardFleet) moves(what string, want int, change func()) []*spec.ShardOwner {
	f.t.Helper()
	before := len(f.events("start"))
	change()
	owners := f.rest(what)
	if got := len(f.events("start")) - before; got != want {
		f.t.Errorf("%s has started %d processes, want %d", what, got, want)
	}
	return owners
}

// drain stops a worker. It must exit with 0, after one signal for each of its processes.
func (f *shardFleet) drain(id string, owners []*spec.ShardOwner, stop func(pid int)) {
	f.t.Helper()
	w := f.workers[id]
	delete(f.workers, id)
	stop(w.cmd.Process.Pid)
	if err := w.cmd.Wait(); err != nil {
		f.t.Errorf("the drain of %s: %v", id, err)
	}
	for i, o := range owners {
		if signals, clean := f.count("signal", o.Token), f.count("clean", o.Token); o.Worker == id && (signals != 1 || clean != 1) {
			f.t.Errorf("the process of shard %d at %s got %d signals, and cleaned up %d times; want 1 and 1", i, id, signals, clean)
		}
	}
}

// signalTree signals a process and then its descendants, as systemd does.
func signalTree(pid int, sig syscall.Signal) {
	all := []int{pid}
	for i := 0; i < len(all); i++ {
		for _, file := range orPanic(filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", all[i]))) {
			text, _ := os.ReadFile(file)
			for word := range strings.FieldsSeq(string(text)) {
				all = append(all, orPanic(strconv.Atoi(word)))
			}
		}
	}

	// The command waits only briefly for the signals of the others, and this test may be paused.
	syscall.Kill(pid, syscall.SIGSTOP)
	for _, each := range all {
		syscall.Kill(each, sig)
	}
	syscall.Kill(pid, syscall.SIGCONT)
}

// TestShardPromises: real workers of a team with its default limits keep the promises, over TLS.
func TestShardPromises(t *testing.T) {
	testenv.Long(t)
	testenv.NeedPrograms(t, "flock")
	t.Parallel()
	ca := newCA(t)
	c := (&cluster{t: t, env: []string{smallSegments}, prepare: func(p *process) {
		p.flags, p.https = []string{"--tls-dir", filepath.Join(ca, p.name)}, httpsClient(clientConfig(ca))
		p.https.Transport.(*http.Transport).TLSClientConfig.GetClientCertificate = nil // the token alone counts
	}}).startMembers(t, 3)
	desk := c.members[0]
	desk.admin(t, "accounts", "add", "ops")
	desk.admin(t, "rules", "set", "/", "ops=admin")

	f := &shardFleet{t: t, c: c, dir: t.TempDir(), token: desk.admin(t, "teams", "add", "shop"), workers: map[string]*shardWorker{}}
	f.env = []string{
		"COORD_TOKEN=" + f.token, "COORD_CACERT=" + ca + "/ca.crt", "COORD_TIMEOUT=" + slowest.String(),
		fmt.Sprintf("COORD_ENDPOINTS=https://%s,https://%s,https://%s", c.members[0].http, c.members[1].http, c.members[2].http),
	}

	began := time.Now()
	a, b := f.start("a", patientWorker), f.start("b", patientWorker)
	f.await(a, "is a worker")
	f.await(b, "is a worker")
	together := time.Since(began) < time.Second // otherwise the machine is too busy for a cold start
	f.rest("the cold start")
	if starts := len(f.events("start")); together && starts != shardCount {
		t.Errorf("the cold start has started %d processes, want %d", starts, shardCount)
	}
	f.await(a, "owns 6 of 12 shards")

	f.moves("a join", 4, func() { f.start("stubborn", "--ttl=5m --grace=1s", "STUBBORN=1") })
	owners := f.moves("a join beside processes that ignore SIGTERM", 3, func() { f.start("c", patientWorker) })
	f.moves("a drain", 3, func() { f.drain("c", owners, func(pid int) { syscall.Kill(pid, syscall.SIGTERM) }) })
	f.moves("the drain of processes that ignore SIGTERM", 4, func() {
		f.drain("stubborn", nil, func(pid int) { syscall.Kill(pid, syscall.SIGTERM) })
	})

	killed, frozen := f.start("killed", hastyWorker, "STUBBORN=1"), f.start("frozen", hastyWorker, "STUBBORN=1")
	f.rest("two joins")
	f.moves("SIGKILL and SIGSTOP", 6, func() {
		killed.cmd.Process.Kill()
		frozen.cmd.Process.Signal(syscall.SIGSTOP)
		maps.DeleteFunc(f.workers, func(_ string, w *shardWorker) bool { return w == killed || w == frozen })
	})
	frozen.cmd.Process.Signal(syscall.SIGCONT)
	f.workers["frozen"] = frozen
	f.await(frozen, "WARNING: lost")
	f.rest("SIGCONT")

	frozen.cmd.Process.Kill()
	frozen = f.start("frozen", hastyWorker, "STUBBORN=1")
	f.await(frozen, "is a worker")
	owners = f.rest("a crash and a quick restart")

	for _, p := range c.members[1:] {
		p.kill()
	}
	pollUntil(t, "the processes of a worker without a majority to end", func() bool {
		return !slices.ContainsFunc(owners, func(o *spec.ShardOwner) bool { return o.Worker == "frozen" && f.runs(o.Token) })
	})
	f.await(frozen, "can't take shards; still trying")
	for _, p := range c.members[1:] {
		c.start(p)
	}
	f.rest("a lost majority")
	f.drain("frozen", nil, func(pid int) { syscall.Kill(pid, syscall.SIGTERM) })

	owners = f.rest("a drain")
	owners = f.moves("the stop of a service", 6, func() { f.drain("a", owners, func(pid int) { signalTree(pid, syscall.SIGTERM) }) })
	f.drain("b", owners, func(pid int) { syscall.Kill(-pid, syscall.SIGINT) })

	if overlaps := f.events("overlap"); len(overlaps) > 0 {
		t.Errorf("these processes started beside an earlier one of their shard: %+v", overlaps)
	}
	last := map[int]op.Zxid{}
	for _, e := range f.events("start") {
		if e.token <= last[e.shard] {
			t.Errorf("shard %d got the token %d after %d", e.shard, e.token, last[e.shard])
		}
		last[e.shard] = e.token
	}
}

// TestShardProcess: a process has its shard, its token, and no terminal or session. It is started
// again when it exits, and Ctrl-C ends the command.
func TestShardProcess(t *testing.T) {
	t.Parallel()
	c := startSteadyCluster(t, 1)
	keys, tty := openPseudoTerminal(t)
	const script = `
[ -t 0 ] || (: < /dev/tty) 2> /dev/null && echo it has a terminal
echo "$COORD_SHARDS $COORD_SHARD of $COORD_SHARD_COUNT"
"$0" shards run orders --count 1 -- true 2>&1 | head -1
if [ -e first ]; then
	"$0" set -q /x 2 --fence "$(cat first)" 2> /dev/null || echo refused
	"$0" create -q /alive --ephemeral 2> /dev/null || "$0" lock -q own -- "$0" create -q /alive --ephemeral > /dev/null && echo accepted
	"$0" get /alive 2> /dev/null && echo its node outlives it
	exec sleep 1000
fi
echo "term:/shards/$COORD_SHARDS/owners/$COORD_SHARD=$COORD_FENCING_TOKEN" > first
"$0" set -q /x 1 --fence "$(cat first)" && echo accepted`
	cmd := exec.Command(binary, "shards", "run", "orders", "--count", "1", "--ttl", "2m", "--", "sh", "-c", script, binary)
	var out, errs liveLog
	cmd.Dir, cmd.Env = t.TempDir(), append(os.Environ(), "COORD_ENDPOINTS=http://"+c.members[0].http, "COORD_TIMEOUT="+slowest.String())
	cmd.Stdin = tty
	cmd.Stdout, cmd.Stderr = &out, &errs
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Process.Kill()

	happensWithin(slowest, func() bool { return strings.Count(out.String(), "\n") >= 7 })
	keys.WriteString("\x03")
	cmd.Wait()
	const each = "orders 0 of 1\ncoord: this command already runs under a shard of \"orders\"\n"
	if want := each + "accepted\n" + each + "refused\naccepted\n"; out.String() != want {
		t.Errorf("the processes printed\n%s\nwant\n%s\n%s", &out, want, &errs)
	}
	if want := "the process of shard 0 has exited with 0"; strings.Count(errs.String(), want) != 1 {
		t.Errorf("the command printed\n%s\nwant %q once", &errs, want)
	}
	if sig := cmd.ProcessState.Sys().(syscall.WaitStatus).Signal(); sig != syscall.SIGINT {
		t.Errorf("after Ctrl-C: %v, want death by SIGINT", cmd.ProcessState)
	}
}

// TestShardProgramCantRun: a worker doesn't keep shards for a program that has never started.
func TestShardProgramCantRun(t *testing.T) {
	t.Parallel()
	c := startSteadyCluster(t, 1)
	script := filepath.Join(testenv.SocketDir(t), "script")
	expectOutput(t, 0, "", nil, "sh", "-c", `echo '#!/missing' > "$0" && chmod +x "$0"`, script)
	c.command("shards", "run", "orders", "--count", "8", "--ttl", "2m", "--", script).says(127, "couldn't run", "#! line")
	c.command("shards", "rm", "orders").says(0)
}
