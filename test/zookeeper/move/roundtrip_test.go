package move

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/zookeeper/servers"
)

var rounds = flag.Int("rounds", 0, "number of further moves there and back in TestRoundTrip, with faults; 10 have one at every step")

// steps has the actions of the script's steps, by its argument.
var steps = map[string][]string{
	"standby":  {"import-standby", "start-standby", "await-ready"},
	"cut-over": {"start-standby", "check-standby", "halt", "open", "start-coord"},
	"import":   {"start-standby", "stop-zookeeper", "import", "start-coord", "await-coord"},
	"back":     {"check-back", "stop-coord", "give-files", "export", "start-zookeeper", "retire"},
}

// trip is a site with clients.
type trip struct {
	*site
	random   *rand.Rand
	runs     map[string]int // by the script's argument
	clients  []*client
	sessions []zkclient.Session // one from each stay on a service; their timeouts are long
}

// TestRoundTrip moves there and back as the page says, while Curator and kazoo take locks and write. Of the further rounds, even ones
// use the plain import, and odd ones a standby. Each run of the script then meets a fault at the next of its steps.
func TestRoundTrip(t *testing.T) {
	x := &trip{site: newSite(t), random: rand.New(rand.NewPCG(*seed, 1)), runs: map[string]int{}}
	own := connect(t, "zk1:2181", zkclient.Session{})
	for _, path := range []string{"/load", "/Curator", "/kazoo"} {
		call(t, own, jute.OpCreate, create(path, []byte("0"), op.OpenACL, jute.Persistent))
	}
	curator, _ := filepath.Glob("/usr/share/java/curator-*[a-z].jar")
	testdata := os.Getenv("CHECKOUT") + "/test/zookeeper/move/testdata/"
	x.clients = []*client{
		startClient(t, "Curator", append(servers.Java(append(curator, "/usr/share/java/guava.jar")...), testdata+"Contenders.java", connectString())...),
		startClient(t, "kazoo", "/usr/bin/python3", testdata+"contenders.py", connectString()),
	}
	x.check("zookeeper")
	for _, step := range []string{"check", "standby", "cut-over"} {
		x.asShown(step)
	}
	x.check("coord")
	x.asShown("check-back")
	x.asShown("back")
	x.check("zookeeper")
	for round := range *rounds {
		if round%2 == 0 {
			x.reach("import")
		} else {
			x.reach("standby", "cut-over")
		}
		x.check("coord")
		x.reach("back")
		x.check("zookeeper")
	}
}

// reach runs the script with these arguments. After a failure, it goes back and begins again, without faults.
func (x *trip) reach(all ...string) {
	for _, args := range all {
		out, err := x.try(args, x.plan(args)...)
		x.local("flock -w 60 repair true")
		if err == nil {
			continue
		}
		if next := advised.FindStringSubmatch(lastLine(out)); next != nil && next[1] == "open" {
			x.run("open")
			return
		}
		x.run("back")
		x.check("zookeeper")
		for _, args := range all {
			x.run(args)
		}
		return
	}
}

// plan chooses a fault for the next run of the script. For three seconds from a step on, a service on one machine is dead or
// suspended. systemd restarts coord and its follower, and the fault does that for ZooKeeper, unless the script has stopped it.
func (x *trip) plan(args string) []string {
	step := steps[args][(int(*seed)+x.runs[args])%len(steps[args])]
	x.runs[args]++
	machine := machines[x.random.IntN(3)]
	unit := []string{"zookeeper", "coord", "coord-follow"}[x.random.IntN(3)]
	strike, repair := "systemctl kill -s STOP "+unit, "systemctl kill -s CONT "+unit
	if x.random.IntN(2) == 0 {
		strike, repair = "systemctl kill -s KILL "+unit, "systemctl is-enabled -q zookeeper && systemctl show zookeeper | grep -qx SubState=exited && systemctl restart zookeeper"
	}
	x.t.Logf("fault before %q on %s: %s", step, machine, strike)
	return fault(" "+step+":", fmt.Sprintf(`ssh %s %s; setsid -f flock repair ssh %[1]s 'sleep 3; %[3]s' >/dev/null 2>&1 3>&-`, machine, strike, repair))
}

// check expects that only this service runs. It waits until the clients have gone on, and then checks all that they were told.
func (x *trip) check(service string) {
	t := x.t
	t.Helper()
	x.expectOnly(service)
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
	addr := machines[x.random.IntN(3)] + ":2181"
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
