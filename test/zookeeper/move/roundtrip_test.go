package move

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/protocol/zkclient"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
	"github.com/coord-kv/coord/test/zookeeper/servers"
)

var (
	rounds = flag.Int("rounds", 2, "number of moves there and back in TestRoundTrip; 10 have a fault at every step")
	calm   = flag.Bool("calm", false, "run TestRoundTrip without faults, to see the pauses")
)

// steps has a part of each command that the script runs on a machine, by the script's argument.
var steps = map[string][]string{
	"standby":  {"import --standby", "--now coord", "systemd-run", "open --check"},
	"cut-over": {"open --check", "disable --quiet", "stop --no-block", "open --wait", "serves coord"},
	"import":   {"--now zookeeper", "extent", "coord restore", "--now coord", "serves coord"},
	"back":     {"--replace --check", "--now coord", "extent", "backup --data-dir", "--replace 2>", "--now zookeeper"},
}

// faultTime is how long a server is suspended, or down until systemd restarts it.
const faultTime = 3 * time.Second

// trip is a site with clients, and an operator.
type trip struct {
	*site
	random   *rand.Rand
	runs     map[string]int // by the script's argument
	clients  []*client
	sessions []zkclient.Session // one from each stay on a service; their timeouts are long
}

// TestRoundTrip moves there and back while Curator and kazoo take locks and write. Even rounds use a standby, and odd ones the plain
// import. Each run of the script meets a fault at the next of its steps. If it fails, the test does what its last line says.
func TestRoundTrip(t *testing.T) {
	t.Parallel()
	x := &trip{site: newSite(t), random: rand.New(rand.NewPCG(*seed, 1)), runs: map[string]int{}}
	z := x.services["zookeeper"]
	own := connect(t, z.Members[0].Addr, zkclient.Session{})
	for _, path := range []string{"/load", "/Curator", "/kazoo"} {
		call(t, own, jute.OpCreate, create(path, []byte("0"), op.OpenACL, jute.Persistent))
	}
	if !*calm {
		x.fails("open", "has failed: nothing has changed, and ZooKeeper serves") // there is no standby
		x.oneMemberCannotJoin()
		x.stopHasNoEffect()
		x.membersCannotMeet()
	}
	curator, _ := filepath.Glob("/usr/share/java/curator-*[a-z].jar")
	x.clients = []*client{
		startClient(t, "Curator", append(servers.Java(append(curator, "/usr/share/java/guava.jar")...), "testdata/Contenders.java", z.Connect())...),
		startClient(t, "kazoo", "/usr/bin/python3", "testdata/contenders.py", z.Connect()),
	}
	x.check("zookeeper")
	x.run("check")
	for round := range *rounds {
		if round%2 == 0 {
			x.reach("coord", "standby", "cut-over")
		} else {
			x.reach("coord", "import")
		}
		if round == 0 {
			x.run("check-back")
		}
		if round%4 == 1 && !*calm {
			t.Log("two members fail for good")
			for _, u := range x.units["coord"][1:] {
				u.do(u.Kill)
			}
		}
		if round%4 == 3 && !*calm {
			x.backWithoutAMachine()
			continue
		}
		x.reach("zookeeper", "back")
	}
	x.fails("back", "none of the stopped servers has data")
	x.settle("zookeeper")
}

// fails runs the script, and expects a failure whose output has this text.
func (x *trip) fails(args, text string, env ...string) {
	x.t.Helper()
	if out, err := x.try(args, env...); err == nil || !strings.Contains(out, text) {
		x.t.Fatalf("%s: %v; expected a failure with %q", args, err, text)
	}
}

// stopHasNoEffect tries both moves from servers that zkServer.sh has started.
func (x *trip) stopHasNoEffect() {
	for _, u := range x.units["zookeeper"] {
		u.foreign.Store(true)
		defer u.foreign.Store(false)
	}
	x.fails("import", "its server is running")
	x.run("standby")
	x.fails("cut-over", "has failed: ZooKeeper serves", "STOP_TIME_OF_TEST=1s")
	x.settle("zookeeper")
}

// oneMemberCannotJoin is a standby with a member that the others don't reach.
func (x *trip) oneMemberCannotJoin() {
	defer x.isolate(x.units["coord"][2])()
	x.fails("standby", "has failed: ZooKeeper goes on serving", "START_TIME_OF_TEST=5s")
	x.settle("zookeeper")
}

// isolate lets a member listen at another port than its peers expect, from its next start until repair is called.
func (x *trip) isolate(u *unit) (repair func()) {
	args := u.Args
	u.do(func() {
		u.Args = append(slices.Clip(args), "--peer-listen", testenv.FreeAddr(x.t))
	})
	return func() { u.do(func() { u.Args = args }) }
}

// membersCannotMeet is an import behind a firewall that admits only ZooKeeper's ports.
func (x *trip) membersCannotMeet() {
	for _, u := range x.units["coord"] {
		defer x.isolate(u)()
	}
	x.fails("import", "has failed: coord has the data", "START_TIME_OF_TEST=2s")
	x.run("back")
	x.settle("zookeeper")
}

// backWithoutAMachine goes back while a machine is down, and then repairs it as the page says.
func (x *trip) backWithoutAMachine() {
	machine := x.random.IntN(3)
	member, server := x.units["coord"][machine], x.units["zookeeper"][machine]
	x.unreachable[machine].Store(true)
	member.do(member.Kill)
	x.fails("back", "has failed: ZooKeeper has the data")
	x.unreachable[machine].Store(false)
	x.serve(machine, "disable", []string{"--now", "coord"})
	must(x.t, os.RemoveAll(member.Dir))
	must(x.t, os.RemoveAll(filepath.Join(server.Dir, "version-2")))
	x.serve(machine, "enable", []string{"--now", "zookeeper"})
	x.settle("zookeeper")
}

// reach runs the script with these arguments until the service has the data. Only the first attempt has faults.
func (x *trip) reach(service string, all ...string) {
	for attempt := 0; ; attempt++ {
		var last string
		for _, args := range all {
			last = x.disturbed(args, attempt == 0 && !*calm)
			if strings.Contains(last, "has failed") {
				break
			}
		}
		if strings.Contains(last, "run: ./move.sh open") {
			last = x.disturbed("open", false)
		}
		switch {
		case strings.Contains(last, "coord serves"), strings.Contains(last, "start only coord"), strings.Contains(last, "coord must run again"):
			x.settle("coord")
		case strings.Contains(last, "nothing has changed") && service == "zookeeper":
			x.settle("coord")
		default:
			if left, _ := os.ReadDir(x.units["coord"][0].Dir); service == "coord" && len(left) > 0 {
				x.run("back") // which removes a standby
			}
			x.settle("zookeeper")
		}
		if x.units[service][0].active.Load() {
			return
		}
		if attempt == 2 {
			x.t.Fatalf("the move to %s fails without a fault", service)
		}
	}
}

// disturbed runs the script, and returns its last line.
func (x *trip) disturbed(args string, withFault bool) string {
	if withFault {
		x.plan(args)
	}
	out, err := x.try(args)
	x.before.Store(nil)
	if err == nil {
		x.compare(args, out)
	}
	for _, units := range x.units {
		for _, u := range units {
			u.do(func() {}) // until the fault is over
		}
	}
	return out[strings.LastIndex(strings.TrimSpace(out), "\n")+1:]
}

// plan chooses a fault for the next run of the script. It hits one server of either service, just before a step.
func (x *trip) plan(args string) {
	step := steps[args][(int(*seed)+x.runs[args])%len(steps[args])]
	x.runs[args]++
	victim := x.random.IntN(3)
	kind := []string{"killed", "suspended"}[x.random.IntN(2)]
	choice := x.random.IntN(60)
	var once sync.Once
	before := func(command string) {
		if strings.Contains(command, step) {
			once.Do(func() { x.strike(victim, kind, choice, step) })
		}
	}
	x.before.Store(&before)
}

// strike hits a service that runs on a machine. If none does, the one that starts next is slow.
func (x *trip) strike(machine int, kind string, choice int, step string) {
	names := slices.DeleteFunc([]string{"zookeeper", "coord", "coord-follow"}, func(name string) bool { return !x.units[name][machine].active.Load() })
	if len(names) == 0 {
		names, kind = []string{"zookeeper", "coord"}, "slow to start"
	}
	name := names[choice%len(names)]
	u, begun := x.units[name][machine], make(chan struct{})
	x.t.Logf("fault before %q: %s on machine %d is %s", step, name, machine, kind)
	u.jobs <- func() {
		runs := u.active.Load()
		switch {
		case runs && kind == "suspended" && u.Runs():
			u.Pause()
			defer u.Resume()
		case runs:
			u.Kill()
			defer u.Start()
		}
		close(begun)
		time.Sleep(faultTime)
	}
	<-begun
}

// settle expects that the script has left only this service running, and checks its data.
func (x *trip) settle(service string) {
	x.t.Helper()
	for name, units := range x.units {
		for i, u := range units {
			if name != "coord-follow" && (u.active.Load() != (name == service) || u.enabled.Load() != (name == service)) {
				x.t.Fatalf("%s has the data, but %s on machine %d is active: %t, enabled: %t", service, name, i, u.active.Load(), u.enabled.Load())
			}
		}
	}
	for _, u := range x.units[service] {
		u.do(u.Start) // a member that has failed for good is repaired
	}
	x.check(service)
}

// check waits until the clients have gone on, and then checks all that they were told.
func (x *trip) check(service string) {
	t := x.t
	t.Helper()
	for _, u := range x.units[service] {
		u.WaitReady()
	}
	created, counted := []string{}, map[string][]string{}
	for _, c := range x.clients {
		enough := len(c.said("counted ")) + 25 // the lock changes hands after 10
		servers.Until(t, c.name+" goes on", func() bool { return len(c.said("counted ")) >= enough })
		created, counted[c.name] = append(created, c.said("created ")...), c.said("counted ")
		t.Logf("on %s, %s has lost %d sessions so far, and was disconnected for: %s", service, c.name, len(c.said("lost")), strings.Join(c.said("disconnected "), ", "))
		if len(c.said("two holders")) > 0 {
			t.Fatalf("the lock of %s has had two holders", c.name)
		}
	}
	addr := x.units[service][x.random.IntN(3)].Addr
	for _, s := range x.sessions {
		connect(t, addr, s)
	}
	own := connect(t, addr, zkclient.Session{})
	call(t, own, jute.OpCreate, create(fmt.Sprint("/session", len(x.sessions)), nil, op.OpenACL, jute.Ephemeral))
	x.sessions = append(x.sessions, own.Session)
	nodes, _ := dump(t, own)
	for i := range x.sessions {
		created = append(created, fmt.Sprint("/session", i))
	}
	seen := map[string]bool{}
	for _, path := range created {
		if nodes[path] == "" || seen[path] {
			t.Fatalf("%s was acknowledged, but is missing or was created twice", path)
		}
		seen[path] = true
	}
	for name, values := range counted {
		now, _ := strconv.Atoi(string(call(t, own, jute.OpGetData, jute.AppendBool(text("/"+name), false)).Body.Buffer()))
		for _, value := range values {
			if n, _ := strconv.Atoi(value); n > now || seen[name+value] {
				t.Fatalf("%s has counted to %d twice, or the counter has gone back to %d", name, n, now)
			}
			seen[name+value] = true
		}
	}
}
