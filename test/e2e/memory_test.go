package e2e

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

var memoryLimit = flag.Int64("memory", 0, "`MiB` of memory for each process of TestMemoryLimit and TestBudget, such as 512")

// TestMemoryLimit: a member that is full by its default max-data survives everything that loads or copies its state. The kernel kills
// a process that exceeds the limit.
//
// The member is filled with small nodes, and then with large values. The test restarts and kills it, adds a member, and takes and
// restores a backup. Each process runs in a control group of its own.
func TestMemoryLimit(t *testing.T) {
	if *memoryLimit == 0 {
		t.Skip("needs -memory")
	}
	testenv.NeedLinux(t, "the limit is that of a control group")
	t.Run("small nodes", func(t *testing.T) { (&limited{t: t, value: 100, together: 500}).run() })
	t.Run("large values", func(t *testing.T) { (&limited{t: t, value: 100_000, together: 5}).run() })
}

// limited is a cluster whose processes each have a limit of memory.
type limited struct {
	t        *testing.T
	value    int // bytes of a node
	together int // nodes in one request
	nodes    int
	cluster  *cluster
	running  int64 // peak of the member that was filled
}

func (l *limited) run() {
	t := l.t
	c := &cluster{t: t, env: slices.Concat(steady, []string{"GOGC=", "GOMEMLIMIT="})}
	l.cluster = c
	t.Cleanup(func() {
		c.members = slices.DeleteFunc(c.members, func(p *process) bool { return p.cmd == nil })
		c.stop()
	})
	n1 := c.add(t)
	l.start(n1)
	alone := n1.list
	away, fresh := c.add(t), c.add(t)
	n1.list = strings.Join([]string{n1.list, away.list, fresh.list}, ",")
	away.list, fresh.list = n1.list, n1.list
	n1.terminate()
	peak := l.start(n1) // with a port for other members

	n1.admin(t, "members", "add", away.name, away.peers, "--learner", "--no-wait")
	l.fill(n1)
	l.start(away)
	away.terminate()
	l.overwrite(n1)
	l.topUp(n1)
	l.running = peak.Load()
	scrape, _ := n1.must(t, "GET", "/metrics", "", nil)
	t.Logf("%d nodes, %.0f MiB of data, %d MiB of log, a limit of %d MiB", l.nodes, sample(t, scrape, "coord_state_bytes")/(1<<20), logBytes(n1)>>20, *memoryLimit)
	l.report("the running member", l.running)
	history := sample(t, scrape, "coord_watch_history_events")

	n1.terminate()
	l.report("a restart", l.start(n1).Load())
	dying := n1.cmd
	dying.Process.Kill()
	n1.log = new(liveLog) // the old process still has its own
	peak = l.start(n1)    // at once, so it may meet the lock and the ports of the old process
	dying.Wait()
	l.report("a start after kill -9", peak.Load())
	scrape, _ = n1.must(t, "GET", "/metrics", "", nil)
	if got := sample(t, scrape, "coord_watch_history_events"); got < history*0.99 || sample(t, scrape, "coord_watch_history_lost_total") > 0 {
		t.Errorf("the history has %.0f events after the start, want %.0f and no loss", got, history)
	}

	l.catchUp("a member that was away", away)
	n1.admin(t, "members", "add", fresh.name, fresh.peers, "--learner", "--no-wait")
	l.catchUp("a new member", fresh)

	file := filepath.Join(t.TempDir(), "backup")
	n1.admin(t, "backup", file)
	l.report("the member that served these and a backup", peak.Load())
	n1.kill()
	l.command("a backup of its directory", "backup", "--data-dir", n1.dir, file+"2")
	n1.list = alone
	n1.useEmptyDir()
	l.command("coord restore", "restore", file, "--data-dir", n1.dir, "--name", n1.name, "--cluster", n1.list)
	l.report("the restored member", l.start(n1).Load())
	n1.must(t, "GET", "/v1/nodes"+pathOfNode(l.nodes-1), "", nil)
}

// catchUp runs a member until it has the leader's state, which it must get by a snapshot.
func (l *limited) catchUp(what string, p *process) {
	l.report(what, l.start(p).Load())
	if scrape, _ := p.must(l.t, "GET", "/metrics", "", nil); sample(l.t, scrape, `coord_raft_snapshots_total{op="receive",result="ok"}`) == 0 {
		l.t.Errorf("%s has received no snapshot", what)
	}
	p.kill()
}

func (l *limited) report(what string, peak int64) {
	l.t.Logf("%-42s %4d MiB  %.2f", what, peak>>20, float64(peak)/float64(l.running))
}

func pathOfNode(i int) string { return fmt.Sprintf("/node-%09d", i) }

// write creates or sets the nodes from a number on, and returns the status.
func (l *limited) write(p *process, verb, dir string, from int) int {
	ops, data := make([]string, l.together), strings.Repeat("v", l.value)
	for i := range ops {
		ops[i] = fmt.Sprintf(`{"op":"%s","path":"%s%s","data":"%s"}`, verb, dir, pathOfNode(from+i), data)
	}
	code, text, _ := p.do(l.t.Context(), "POST", "/v1/txn", `{"ops":[`+strings.Join(ops, ",")+`]}`, nil)
	if code != 200 && (dir == "" || !strings.Contains(text, "max-data")) {
		l.t.Fatalf("%s of node %d at %s: %d %.300s", verb, from, p.name, code, text)
	}
	return code
}

// fill stops just below max-data, where sets would be refused.
func (l *limited) fill(p *process) {
	scrape, _ := p.must(l.t, "GET", "/metrics", "", nil)
	limit := sample(l.t, scrape, "coord_state_limit_bytes")
	if limit > float64(*memoryLimit<<20) {
		l.t.Fatalf("max-data is %.0f, want a part of the limit", limit)
	}
	for sample(l.t, scrape, "coord_state_bytes") < limit*0.95 {
		for range 5 {
			l.write(p, "create", "", l.nodes)
			l.nodes += l.together
		}
		scrape, _ = p.must(l.t, "GET", "/metrics", "", nil)
	}
}

// overwrite sets the nodes until three checkpoints are done, and most of a fourth. The log is then nearly at its longest, and no
// longer has what it had before.
func (l *limited) overwrite(p *process) {
	checkpoints := func() float64 {
		scrape, _ := p.must(l.t, "GET", "/metrics", "", nil)
		return sample(l.t, scrape, `coord_raft_snapshots_total{op="create",result="ok"}`)
	}
	first, i := checkpoints(), 0
	until := func(done func() bool) {
		for ; i%16 != 0 || !done(); i++ {
			// The step is a prime, so that the order isn't that in which a checkpoint frees the replaced nodes.
			l.write(p, "set", "", i*7919%(l.nodes/l.together)*l.together)
		}
	}
	until(func() bool { return checkpoints() >= first+2 })
	began := i
	until(func() bool { return checkpoints() >= first+3 })
	end := i + (i-began)*3/4
	until(func() bool { return i >= end })
}

// topUp creates nodes until the member refuses them.
func (l *limited) topUp(p *process) {
	p.must(l.t, "PUT", "/v1/nodes/top", "", nil)
	for i := 0; l.write(p, "create", "/top", i) == 200; i += l.together {
	}
}

func logBytes(p *process) (sum int64) {
	names, _ := filepath.Glob(filepath.Join(p.dir, "wal-*.log"))
	for _, name := range names {
		if info, err := os.Stat(name); err == nil {
			sum += info.Size()
		}
	}
	return sum
}

// start starts a member under the limit, waits until it is ready, and returns its peak, which goes on rising.
func (l *limited) start(p *process) *atomic.Int64 {
	l.cluster.under = limitMemory(l.t)
	l.cluster.start(p)
	peak := followPeak(p.cmd.Process.Pid, nil)
	l.cluster.waitReady(p)
	return peak
}

// command runs coord under the limit.
func (l *limited) command(what string, args ...string) {
	args = slices.Concat(limitMemory(l.t), []string{binary}, args)
	cmd := exec.CommandContext(l.t.Context(), args[0], args[1:]...)
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	err := cmd.Start()
	if err == nil {
		peak := followPeak(cmd.Process.Pid, nil)
		err = cmd.Wait()
		l.report(what, peak.Load())
	}
	if err != nil {
		l.t.Fatalf("%s: %v\n%s", what, err, &out)
	}
}

var anonymousMemory = regexp.MustCompile(`RssAnon:\s*(\d+) kB`)

// followPeak measures the memory of a process until that ends. The kernel's own peaks include cached files, which it can give up.
// more returns bytes to add, and may be nil.
func followPeak(pid int, more func() int64) *atomic.Int64 {
	peak := new(atomic.Int64)
	go func() {
		for range time.Tick(25 * time.Millisecond) {
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
			found := anonymousMemory.FindSubmatch(status)
			if found == nil {
				return
			}
			kib, _ := strconv.ParseInt(string(found[1]), 10, 64)
			bytes := kib << 10
			if more != nil {
				bytes += more()
			}
			peak.Store(max(peak.Load(), bytes))
		}
	}()
	return peak
}

// socketBytes returns a function that measures the socket buffers of the group that limitMemory has made. Version 2 counts them in
// its limit. Version 1 doesn't, so the test has to add them. The result is nil if there is no such group.
func socketBytes(under []string) func() int64 {
	if len(under) == 0 {
		return nil
	}
	dir := under[len(under)-1]
	if os.WriteFile(filepath.Join(dir, "memory.kmem.tcp.limit_in_bytes"), []byte("1T"), 0o644) != nil { // this turns the count on
		return nil
	}
	return func() int64 {
		text, _ := os.ReadFile(filepath.Join(dir, "memory.kmem.tcp.usage_in_bytes"))
		n, _ := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
		return n
	}
}

// limitMemory returns a command that runs a program with the limit of -memory.
func limitMemory(t *testing.T) []string {
	under, err := newControlGroup(t, *memoryLimit<<20)
	if err != nil {
		t.Fatal(err)
	}
	return under
}

// newControlGroup returns a command that runs a program in a new control group with that much memory. With version 1, that is below the
// group of the test, whose own limits still apply. Version 2 allows no such group beside processes, so there systemd creates it.
func newControlGroup(t *testing.T, bytes int64) ([]string, error) {
	limit := fmt.Sprint(bytes)
	groups, _ := os.ReadFile("/proc/self/cgroup")
	own := regexp.MustCompile(`(?m):memory:(.*)$`).FindSubmatch(groups)
	if own == nil {
		under := []string{"systemd-run", "--scope", "--quiet", "-p", "MemoryMax=" + limit, "-p", "MemorySwapMax=0"}
		if out, err := exec.Command(under[0], append(under[1:], "true")...).CombinedOutput(); err != nil {
			return nil, fmt.Errorf("couldn't create a control group, which needs root and systemd: %w: %s", err, out)
		}
		return under, nil
	}
	dir, err := os.MkdirTemp(filepath.Join("/sys/fs/cgroup/memory", string(own[1])), "coord-test-")
	if err != nil {
		return nil, fmt.Errorf("couldn't create a control group, which needs root: %w", err)
	}
	t.Cleanup(func() {
		// Cleanups run in reverse order, so after a failure the process may still be there.
		procs, _ := os.ReadFile(filepath.Join(dir, "cgroup.procs"))
		for text := range strings.FieldsSeq(string(procs)) {
			orPanic(os.FindProcess(orPanic(strconv.Atoi(text)))).Kill()
		}
		for end := time.Now().Add(slowest); os.Remove(dir) != nil && time.Now().Before(end); {
			time.Sleep(20 * time.Millisecond) // polls another process
		}
	})
	for name, value := range map[string]string{"memory.limit_in_bytes": limit, "memory.swappiness": "0"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(value), 0o644); err != nil {
			return nil, err
		}
	}
	return []string{"sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, dir}, nil
}
