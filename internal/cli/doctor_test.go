package cli

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/api"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/cli/doctor"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/health/platform"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// finds checks the exit code and the output of coord doctor.
func (d *drill) finds(code int, lines string) result {
	d.Helper()
	line := "coord doctor"
	if !strings.HasSuffix(d.Name(), "/backup") {
		line += " --ignore backup"
	}
	r := d.shell(line)
	d.shows(r, lines)
	if r.code != code {
		d.Errorf("exit code %d, want %d\n%s%s", r.code, code, r.out, r.err)
	}
	d.Log("\n" + r.out)
	return r
}

func (d *drill) findsNothing() {
	d.Helper()
	d.finds(0, "problems: 0")
}

// poll lists a directory often enough for a finding, by a wide margin over the error of the sample.
func (d *drill) poll(path string) {
	for range 12_000 {
		d.nodes[0].request("GET", "/v1/nodes"+path+"?children", "")
	}
}

func (d *drill) writeWithKeys(n int) {
	for range n {
		d.must("coord counters add keyed 1") // the command sends a key
	}
}

func (d *drill) zooKeeperSession(metadata []byte) op.SessionID {
	return d.do(&op.OpenSession{Secret: op.Hash{1}, Timeout: time.Hour, ZooKeeper: true, Metadata: metadata}).Session.ID
}

// doctorDrills cause the fault of each check, and then repair it.
var doctorDrills = map[string]struct {
	members   int
	configure func(*drill, *drillNode)
	run       func(*drill)
}{
	"quorum": {3, nil, func(d *drill) {
		d.nodes[1].halt()
		d.nodes[2].halt()
		time.Sleep(time.Minute)
		d.finds(3, "critical [quorum] 1 of 3 members answer…eventual still work\ncritical [unreachable] n2\ncritical [unreachable] n3\nproblems: 3")
		d.must("coord ls / --consistency eventual")
		d.nodes[0].halt()
		d.finds(1, "no endpoint answers\nn1:7070…connection refused")
		d.must("systemctl start coord")
	}},
	"unreachable": {3, nil, func(d *drill) {
		d.nodes[2].halt()
		time.Sleep(time.Minute)
		d.finds(3, "critical [unreachable] n3 is unreachable; 2 of 3\nsystemctl start coord\ncoord members replace n3")
		d.must("systemctl start coord")
		d.shows(d.shell("coord doctor -e http://n1:7070,http://n2:7070,http://n3:7070,http://n4:7070"), "warning [unreachable] nothing answers at http://n4:7070")
	}},
	"clusters": {3, nil, func(d *drill) {
		list := d.nodes[2].cfg.Members
		d.wipe(2, list[2:])
		d.finds(1, "critical [clusters] …has n1 (http://n1:7070), n2 (http://n2:7070); c-… has n3\ncoord backup n3.backup --endpoints http://n3:7070\n"+
			"coord members replace n3 --endpoints http://n1:7070,http://n2:7070")
		d.wipe(2, list)
		d.must("coord members replace n3 --endpoints http://n1:7070,http://n2:7070 --timeout 5m")
		time.Sleep(time.Minute)
	}},
	"empty-member": {3, nil, func(d *drill) {
		d.wipe(2, d.nodes[2].cfg.Members)
		const found = "critical [empty-member] n3 runs on an empty data directory…2 of 3 voters are up\ncoord members replace n3\nproblems: 1"
		d.finds(3, found)
		d.shows(d.shell("coord doctor --ignore backup -e http://n2:7070"), found)
		d.nodes[0].halt()
		d.nodes[0].front.Settings = []api.Setting{{Name: "data-dir", Value: "/srv/n1"}}
		d.start(d.nodes[0])
		time.Sleep(time.Minute)
		d.shows(d.shell("coord doctor --user eve"), "on the machine of n1\ncoord members replace n3 --endpoints unix:/srv/n1/admin.sock")
		d.shows(d.shell("coord status -e http://n3:7070"), "could not tell\nn3: this member has an empty data directory…coord members replace n3…admin.sock\nn1 …up, as others see it")
		d.must("coord members replace n3 --timeout 5m")
		time.Sleep(time.Minute)
	}},
	"history": {3, func(_ *drill, n *drillNode) {
		n.cfg.JournalBytes = 4 << 20
		if n.cfg.Name == "n3" {
			n.cfg.JournalBytes = 16 << 10
		}
	}, func(d *drill) {
		time.Sleep(3 * time.Minute)
		d.write(600)
		time.Sleep(5 * time.Second)
		d.finds(0, "note [history] the history of n3 reaches back …, and that of n1 …: the journal has reached journal-size\nname all members in --endpoints")
		time.Sleep(5 * time.Minute)
	}},
	"lag": {3, nil, func(d *drill) {
		d.nodes[2].syncTime.Store(int64(4 * time.Second))
		d.write(1100)
		d.finds(2, "warning [lag] n3 is 1… log entries behind")
		d.nodes[2].syncTime.Store(0)
		time.Sleep(time.Minute)
	}},
	"clock": {3, nil, func(d *drill) {
		time.Sleep(time.Minute)
		d.nodes[1].clockError.Store(int64(-5 * time.Minute))
		d.finds(2, "[clock] the clock of n2 jumped back by 5 minutes\n[clock] the clock of n1 is 5 minutes ahead of that of n2")
		time.Sleep(time.Minute)
		d.nodes[1].clockError.Store(0)
		d.finds(2, "[clock] the clock of n2 jumped\nproblems: 1")
		d.nodes[1].halt()
		d.startAll()
	}},
	"disk-space": {1, nil, func(d *drill) {
		disk := d.nodes[0].disk
		disk.SetFree(100 << 30)
		time.Sleep(6 * time.Minute)
		disk.SetFree(10 << 30) // one step is no trend
		time.Sleep(6 * time.Minute)
		d.findsNothing()
		for i := range int64(62) {
			disk.SetFree(10<<30 - i*20<<20)
			time.Sleep(time.Minute)
		}
		d.finds(2, "warning [disk-space] the disk of n1 has 8.8 GiB free…in 8 hours")
		disk.SetFree(100 << 20)
		time.Sleep(time.Minute) // the member measures its disk
		d.finds(3, "critical [disk-space] the disk of n1 has … MiB free, and counts as full below 256 MiB")
		disk.SetFree(100 << 30)
		time.Sleep(time.Minute)
	}},
	"memory": {1, littleMemory, func(d *drill) {
		for range 12 {
			d.fill(3000)
			time.Sleep(time.Minute)
		}
		d.finds(2, "warning [memory] the data takes 4% of max-data…hours")
		d.fill(600 << 10)
		d.fill(600 << 10)
		time.Sleep(time.Second)
		d.finds(3, "critical [memory]\nmost of the data is in /junk;\ncoord ls /junk")
		d.shows(d.shell("coord queues push jobs new-work"), "max-data…/junk")
		d.must("coord ls /junk")
		d.must("coord rm -R /junk -y")
		time.Sleep(time.Minute)
		for range 2 {
			d.send("POST", "/v1/queues/jobs/items", strings.Repeat("x", 600<<10))
		}
		time.Sleep(time.Second)
		d.finds(3, "critical [memory]\nmost of the data is in /queues/jobs/items; if it is a backlog, start its workers")
		d.shows(d.shell("coord status"), "start its workers")
		d.must("coord queues rm jobs -y")
		time.Sleep(time.Minute)

		for key := range 3000 { // the last ones may be refused
			d.nodes[0].request("PUT", "/v1/nodes/keyed", "", "Idempotency-Key", fmt.Sprint(key))
		}
		time.Sleep(time.Second)
		d.shows(d.shell("coord doctor"), "[memory]\nthe responses that are stored for retries…key_window")
		d.must("coord limits key_window=1s")
		time.Sleep(time.Minute)
	}},
	"retries": {1, nil, func(d *drill) {
		d.must("coord limits principal_keys=100")
		d.writeWithKeys(20)
		d.finds(0, "note [retries] ip:192.0.2.… keys within a minute…allows 1 a minute")

		d.writeWithKeys(60)
		d.finds(2, "warning [retries] ip:192.0.2.… has 8… keys, and principal_keys is 100\ncoord manual retries")
		d.shows(d.shell("coord doctor --user eve"), "warning [retries] a client has\nas an administrator")

		d.must("coord limits principal_keys=100000 all_results=25000")
		d.finds(2, "warning [retries] ip:192.0.2.… of its share of all_results")
		d.must("coord limits all_results=1000000")
	}},
	"polling": {1, nil, func(d *drill) {
		d.send("PUT", "/v1/nodes/workers", "")
		d.send("PUT", "/v1/nodes/flag", "")
		d.poll("/workers")
		client, err := coord.Dial(d.Context(), d.dialer(), coord.WithEndpoints("http://n1:7070"))
		d.check(err)
		defer client.Close()
		for range 12_000 {
			_, err := client.Get(d.Context(), "/flag")
			d.check(err)
		}
		r := d.finds(2, "warning [polling] /workers is read about … times a second, for example by 192.0.2.1\ncoord watch /workers -R")
		d.shows(r, "warning [polling] /flag is read…192.0.2.7")
		time.Sleep(2 * time.Minute)
	}},
	"account-limit": {3, nil, (*drill).findsAccountLimits},
	"busy-writer":   {3, nil, (*drill).findsBusyWriters},
	"lock-waiters": {1, nil, func(d *drill) {
		d.queue("a; b", 1000)
		d.findsNothing()
		d.queue("a; b", 1)
		d.finds(2, "warning [lock-waiters] 1000 clients wait for the lock a; b\ncoord locks show 'a; b'\ncoord locks break --token TOKEN 'a; b'")
		d.must("coord locks break 'a; b' -y")
	}},
	"config-key": {1, func(_ *drill, n *drillNode) { n.cfg.Replica.MaxLevel = stateversion.WholeConfigs - 1 }, func(d *drill) {
		d.must("coord rules set / x509:CN=ops=admin")
		d.must("coord config set shop key=1 pin=2")
		d.must("coord set /config/users/ann x -p")
		for _, path := range []string{"/config/shop", "/config/users/ann"} {
			d.must("coord rules set " + path + " x509:CN=ann=read")
		}
		d.must("coord acls set /config/users/ann x509:CN=ann:r -y")
		d.findsNothing()

		d.must("coord rules set /config/shop/key x509:CN=ops=admin")
		d.must("coord acls set /config/shop/pin x509:CN=ops:r -y")
		d.finds(2, "warning [config-key] the rule of /config/shop/key doesn't hide its value\ncoord rules rm /config/shop/key\n"+
			"warning [config-key] the ACL of /config/shop/pin doesn't hide its value\ncoord acls show /config/shop\nproblems: 2")
		d.must("coord rules rm /config/shop/key")
		d.must("coord acls set /config/shop/pin world:anyone:cdrwa")
	}},
	"lock-schemes": {1, nil, func(d *drill) {
		d.must("coord locks acquire /app/db --owner ann --ttl 1h")
		d.must("coord locks acquire /app/cache --scheme kazoo --ttl 1h")
		s := d.zooKeeperSession(nil)
		for _, dir := range []string{"/app/cache", "/app/db", "/app/db"} {
			create := &op.Create{Path: dir + "/x__lock__", Data: []byte("bob"), Kind: op.Ephemeral, Sequence: true}
			if err := d.nodes[0].Do(d.Context(), &op.Request{Session: s, Op: create}).Err; err != nil {
				d.Fatal(err)
			}
		}
		d.finds(2, "warning [lock-schemes] the clients of the lock /app/db …curator-rw and kazoo\ncoord locks show /app/db\nproblems: 1")
		d.shows(d.shell("coord locks show /app/db"), "HOLDER\nann\nbob\nWAITER\nbob")
		d.do(&op.CloseSession{Session: s, Killed: true})
	}},
	"imported-sessions": {1, nil, func(d *drill) {
		d.zooKeeperSession(nil)
		s := d.zooKeeperSession(jute.ImportMark(7))
		d.finds(0, "note [imported-sessions] sessions that were imported from ZooKeeper: 1;")
		d.do(&op.CloseSession{Session: s, Killed: true})
	}},
	"restarts": {3, nil, func(d *drill) {
		restart := func(times int) {
			for range times {
				d.nodes[1].halt()
				time.Sleep(15 * time.Second) // so the others miss their streams to it
				d.startAll()
			}
		}
		restart(4)
		d.findsNothing()
		restart(1)
		d.finds(2, "warning [restarts] n2 keeps restarting: it has started 6 times in the last 2 hours")
		restart(1)
		const finding = "warning [restarts] n2 keeps restarting: it has started 7 times"
		d.finds(2, finding+"\nproblems: 1")
		for _, endpoint := range []string{"http://n1:7070", "http://n2:7070"} { // each has its own record
			d.shows(d.shell("coord doctor -e "+endpoint), finding)
		}
		time.Sleep(21 * time.Minute)
	}},
	"token": {1, nil, func(d *drill) {
		d.must("coord accounts add batch --ttl 240h")
		d.must("coord accounts add shop --ttl 50m")
		d.findsNothing()
		time.Sleep(42 * time.Minute)
		d.finds(2, "warning [token] the token first of the account shop expires in 8 minutes\nproblems: 1")
		time.Sleep(6 * time.Minute)
		d.finds(3, "critical [token] the token first of the account shop expires in 2 minutes\nproblems: 1")
		d.nodes[0].halt() // the lifetimes outlast the member
		d.startAll()
		d.finds(3, "critical [token] the token first of the account shop expires\ncoord accounts token add shop --ttl 2160h\nproblems: 1")
		d.must("coord accounts token add shop --ttl 2160h")
		d.must("coord accounts token remove batch first")
		d.finds(0, "note [token] …shop")

		// Expired tokens neither block a new one, nor are they a finding beside a valid one.
		for range op.MaxTokens {
			d.must("coord accounts token add shop --ttl 1s")
			time.Sleep(2 * time.Second)
		}
		d.findsNothing()
	}},
	"versions": {3, nil, func(d *drill) {
		for i, n := range d.nodes {
			n.halt()
			n.front.Version = "v1.2.0"
			d.startAll()
			if i == 0 {
				d.finds(2, "warning [versions] …v1.1.0 on n2, n3; v1.2.0 on n1")
			}
		}
	}},
	"backup": {1, nil, func(d *drill) {
		d.finds(2, "warning [backup] no member writes backups\ncoord backup coord.backup")
		last := d.backedUp(0)
		d.finds(0, "note [backup] n1 hasn't written its first backup yet")
		time.Sleep(20 * time.Minute)
		d.finds(2, "warning [backup] n1 has written no backup for 20 minutes")
		last.Store(time.Now().Unix())
		last.Add(-25 * 3600)
		d.findsNothing()
		last.Add(-2 * 3600)
		d.finds(2, "warning [backup] n1 has written no backup for 27 hours")
		last.Store(time.Now().Unix())
	}},
	"incomplete": {3, nil, func(d *drill) {
		d.shows(d.shell("coord doctor -e http://n2:7070"),
			"coord backup coord.backup --endpoints http://n2:7070\nnote [incomplete] the conditions of n1, n3 were checked, but not\nchecked: 3 of 3")
		d.must("coord accounts add ops")
		d.shows(d.shell("coord doctor --user eve -o json"), `"check":"incomplete","severity":"note","problem":"the expiry of tokens`)
		d.must("coord rules set / ops=admin")
		token := strings.TrimSpace(d.must("coord accounts add shop -q"))
		d.check(os.WriteFile("shop.token", []byte(token), 0o600))
		d.Setenv("COORD_USER", "")
		r := d.shell("coord doctor --token-file shop.token")
		d.shows(r, "only the conditions of n1, n2, n3 were checked: denied\ncoord quotas ls\ncoord queues ls\nchecked: 0 of 3; problems: unknown")
		if r.code != 1 {
			d.Errorf("doctor has checked no member, and exits with %d", r.code)
		}
		d.Setenv("COORD_USER", "root")
		d.shows(d.shell("coord doctor --ignore 'Clock, disk'"), `--ignore " disk": the checks are quorum, `)
	}},
}

func TestDoctor(t *testing.T) {
	testenv.Long(t)
	_, page, _ := strings.Cut(readDocs(t, "reference/conditions.md"), "\n## Checks\n")
	for _, check := range doctor.Checks() {
		t.Run(check, func(t *testing.T) {
			c, ok := doctorDrills[check]
			if !ok {
				t.Fatal("no drill causes this finding")
			}
			if !strings.Contains(page, "\n| `"+check+"` |") {
				t.Error("docs/reference/conditions.md doesn't list this check")
			}
			runDrill(t, c.members, c.configure, func(d *drill) {
				c.run(d)
				d.findsNothing()
			})
		})
	}
}

// TestConditions causes faults that only the members can see. After the repair, no condition is left.
func TestConditions(t *testing.T) {
	testenv.Long(t)
	for name, c := range map[string]struct {
		configure func(*drill, *drillNode)
		run       func(*drill)
	}{
		"forgotten change": {nil, func(d *drill) {
			d.must("coord members add n44 --no-wait")
			time.Sleep(time.Minute)
			const text = "n1, n2, n3: the addition of a member is in progress…(n44): waiting for n44 to start…; since 2000-01-01 00:00:"
			d.finds(2, "warning [member-change] "+text+"\ncoord members rm n44\nproblems: 1")
			d.shows(d.shell("coord status"), "degraded\n"+text+"\nnext: …coord members rm n44")
			d.shows(d.shell("coord check"), "degraded: "+text)
			d.shows(d.shell("curl localhost:7070/readyz?verbose"), "[!] member-change: the addition\nreadyz ok")
			d.shows(d.shell("curl localhost:7070/metrics"), `coord_conditions{condition="member-change",severity="warning"} 1`)
			d.must("coord doctor --ignore backup,member-change")
			d.must("coord members rm n44")
		}},
		"preferred-leaders": {nil, func(d *drill) {
			prefer := func(n *drillNode, names ...string) {
				n.halt()
				n.cfg.Replica.PreferredLeaders = names
				n.front.Settings = []api.Setting{{Name: "preferred-leaders", Value: strings.Join(names, ",")}}
				d.startAll()
				time.Sleep(time.Minute)
			}
			prefer(d.nodes[0], "n1", "m2")
			d.finds(2, "warning [preferred-leaders] n1: …unknown…: m2")
			for _, n := range d.nodes {
				prefer(n, "n1", "n2")
			}
			d.shows(d.shell("coord members lead n3"), "n3 leads, but only for about 10 s")
			time.Sleep(time.Minute)
			if d.nodes[2].Status().Role == "leader" {
				d.Error("n3 still leads")
			}
		}},
		"cut off": {nil, func(d *drill) {
			d.nodes[2].cutOff.Store(true)
			time.Sleep(time.Minute)
			d.finds(2, "warning [serving] n3: …leader\njournalctl")
			d.shows(d.shell("coord members ls -e http://n3:7070,http://n1:7070"), "3 voters, 2 up")
			d.shows(result{out: d.nodes[2].request("GET", "/readyz", "").Body.String()}, "[+] started: ok\n[-] serving: …leader")
			d.nodes[2].cutOff.Store(false)
		}},
		"soft quota": {nil, func(d *drill) {
			d.fill(100)
			d.send("PUT", "/v1/nodes/junk?quota", `{"soft_bytes":10}`)
			time.Sleep(time.Minute)
			d.finds(2, "warning [quota] n1, n2, n3: \ncoord quotas ls\nproblems: 1")
			d.shows(result{out: d.must("coord status")}, "healthy\na soft quota is exceeded")
			d.must("coord rm -R /junk -y")
		}},
		"hard quota": {nil, func(d *drill) {
			d.send("PUT", "/v1/nodes/?quota", `{"hard_bytes":1000}`)
			d.fill(890)
			time.Sleep(time.Minute)
			d.findsNothing()
			d.fill(10)
			time.Sleep(time.Minute)
			d.finds(2, "warning [quota] n1, n2, n3: …is full…quota_exceeded, in the whole tree\ncoord quotas ls\nproblems: 1")
			d.must("coord rm -R /junk -y")
		}},
		"quota of a prefix": {nil, func(d *drill) {
			d.must("coord queues push shop-jobs x")
			d.must("coord quotas set /queues/shop- --prefix --hard-count 4")
			time.Sleep(time.Minute)
			d.finds(2, "warning [quota] n1, n2, n3: …is full…in the recipes of 1 prefix\ncoord quotas ls\nproblems: 1")
			d.must("coord queues rm shop-jobs -y")
		}},
		"two voters": {nil, func(d *drill) {
			d.nodes[2].halt()
			d.must("coord members rm n3 --timeout 5m")
			time.Sleep(time.Minute)
			r := d.shell("coord doctor --ignore backup -e http://n1:7070,http://n2:7070")
			d.shows(r, "note [options] n1, n2: …2 voters tolerate no failure\nproblems: 0")
			d.shows(r, "note [options] n1, n2: …the cluster list names n3, which")
			d.wipe(2, d.nodes[2].cfg.Members)
			d.must("coord members add n3 --timeout 5m")
		}},
		"certificate": {certificateFor(20 * 24 * time.Hour), func(d *drill) {
			d.finds(2, "warning [certificate] n1, n2, n3: the TLS certificate or its CA expires soon: valid until 2000-01-21\ncoord tls init certs")
			d.must("coord tls init certs")
		}},
		"slow disk": {nil, func(d *drill) {
			d.nodes[0].syncTime.Store(int64(200 * time.Millisecond))
			for range 4 {
				d.write(1)
				time.Sleep(time.Second)
			}
			time.Sleep(time.Minute)
			d.finds(2, "warning [slow-disk] n1: the data directory's disk is slow: a sync of the log takes 200ms\nproblems: 1")
			if d.nodes[0].Status().Role == "leader" {
				d.Error("the slow member still leads")
			}
			d.must("coord doctor --ignore backup,slow-disk")
			d.nodes[0].syncTime.Store(0)
		}},
		"seen through another member": {nil, func(d *drill) {
			d.nodes[2].syncTime.Store(int64(200 * time.Millisecond))
			for range 4 {
				d.write(1)
				time.Sleep(time.Second)
			}
			time.Sleep(time.Minute)
			d.shows(d.shell("coord status -e http://n2:7070"), "degraded\nn3: the data directory's disk is slow")
			d.shows(d.shell("curl localhost:7070/v1/cluster/health"), `"status":"degraded"…"kind":"slow-disk","members":["n3"]`)
			d.nodes[2].syncTime.Store(0)
		}},
		"blocked peer ports": {nil, func(d *drill) {
			for _, n := range d.nodes {
				n.cutOff.Store(true)
			}
			time.Sleep(time.Minute)
			d.finds(3, "critical [quorum] …can't connect to each other\nwarning [peer-link] …no stream to peer (n2): the link from …to n2 fails: couldn't dial n2:7071")
			for _, n := range d.nodes {
				n.cutOff.Store(false)
			}
		}},
		"another CA": {certificateFor(400 * 24 * time.Hour), func(d *drill) {
			plan, err := certs.Prepare("other", []certs.Subject{{Name: "n3", Member: true}}, time.Now())
			d.check(err)
			d.check(os.MkdirAll("other/n3", 0o700))
			d.check(command.ReplaceFiles(plan.Files))
			d.check(cmp.Or(os.Rename("certs/n3", "before"), os.Rename("other/n3", "certs/n3")))
			d.nodes[2].cfg.TLS.Certs.Reload()
			time.Sleep(3 * time.Second)
			d.finds(2, "warning [peer-link] n3: new connections to a peer fail…unknown authority\nrestart no member")
			d.check(cmp.Or(os.RemoveAll("certs/n3"), os.Rename("before", "certs/n3")))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			runDrill(t, 3, c.configure, func(d *drill) {
				c.run(d)
				time.Sleep(2 * time.Minute)
				for _, n := range d.nodes {
					if left := n.Status().Conditions; len(left) > 0 {
						d.Errorf("%s still has %+v", n.cfg.Name, left)
					}
				}
			})
		})
	}
}

// wipe starts a member again on an empty directory, with this cluster list.
func (d *drill) wipe(i int, list []peer.Member) {
	old := d.nodes[i]
	old.halt()
	d.nodes[i] = d.newNode(old.cfg.Name, list)
	d.start(d.nodes[i])
	time.Sleep(time.Minute)
}

// TestAutoReplace: a member with an empty directory takes its old seat without a command, and gets the data.
func TestAutoReplace(t *testing.T) {
	runDrill(t, 3, func(_ *drill, n *drillNode) { n.cfg.ReplaceAfter = time.Second }, func(d *drill) {
		d.must("coord set /kept value")
		d.wipe(2, d.nodes[2].cfg.Members)
		d.startAll()
		d.shows(d.shell("coord get /kept -e http://n3:7070"), "value")
	})
}

// TestStatusAfterReplace: all members have refused the new process, but it may ask only one again.
func TestStatusAfterReplace(t *testing.T) {
	runDrill(t, 3, nil, func(d *drill) {
		d.wipe(2, d.nodes[2].cfg.Members)
		d.nodes[2].halt() // so that no member gets another request
		d.do(&op.SetMember{Name: "n3", Action: op.ReplaceMember})
		time.Sleep(time.Second)
		if r := d.shell("coord status"); strings.Contains(r.out, "empty data directory") {
			d.Errorf("during the replacement, coord status shows\n%s\nwant no warning about the new process", r.out)
		}
	})
}

// TestMajorityWiped: every endpoint leads to the restore, also with auto-replace, which can't work without a majority.
func TestMajorityWiped(t *testing.T) {
	runDrill(t, 3, func(_ *drill, n *drillNode) { n.cfg.ReplaceAfter = time.Second }, func(d *drill) {
		d.nodes[1].halt()
		d.wipe(0, d.nodes[0].cfg.Members)
		d.wipe(1, d.nodes[1].cfg.Members)
		const found = "critical [quorum] 2 voters of 3 run on empty directories (n1, n2)…: n3\nrestore from a survivor\nproblems: 1"
		d.finds(3, found)
		d.shows(d.shell("coord doctor --ignore backup -e http://n3:7070"), found)
		d.shows(d.shell("coord doctor -e http://n1:7070"), "restore the cluster from n3")
	})
}

// TestFrozenMember: status doesn't wait for an endpoint that the other members see as down.
func TestFrozenMember(t *testing.T) {
	runDrill(t, 3, nil, func(d *drill) {
		d.nodes[2].halt()
		port := d.listen(d.nodes[2], ":7070")
		defer port.Close()
		go func() {
			for conn, err := port.Accept(); err == nil; conn, err = port.Accept() {
				go io.Copy(io.Discard, conn)
			}
		}()
		time.Sleep(time.Minute)
		began := time.Now()
		d.shows(d.shell("coord status"), "n3 is unreachable\nnext: n3 is frozen or cut off…systemctl restart coord")
		if took := time.Since(began); took > 2*time.Second { // virtual time
			d.Errorf("status takes %v", took)
		}
	})
}

func TestRepairFitsPlatform(t *testing.T) {
	for name, want := range map[string]string{
		platform.Pod:       "kubectl …describe pod n3\nkubectl …logs --tail 100 n3",
		platform.Container: "docker compose start n3\ndocker compose logs",
		platform.Process:   "start n3 on its machine",
	} {
		t.Run(name, func(t *testing.T) {
			runDrill(t, 3, func(_ *drill, n *drillNode) { n.front.Platform.Name = name }, func(d *drill) {
				d.nodes[2].halt()
				time.Sleep(time.Minute)
				if r := d.finds(3, want); strings.Contains(r.out, "systemctl") || strings.Contains(r.out, "journalctl") {
					d.Error("doctor advises a tool of systemd")
				}
			})
		})
	}
}

// TestHostNameAdvice: every way to a member passes on why it refuses a host name.
func TestHostNameAdvice(t *testing.T) {
	runDrill(t, 1, func(_ *drill, n *drillNode) { n.front.AllowedHosts = nil }, func(d *drill) {
		for _, line := range []string{"get /", "status", "check", "doctor", "members ls"} {
			r := d.shell("coord " + line)
			if said := r.out + r.err; r.code == 0 || !strings.Contains(said, "host name") || strings.Contains(said, "whoami") || strings.Contains(said, "is it running") {
				d.Errorf("coord %s: exit code %d\n%s", line, r.code, said)
			}
		}
		d.shows(d.shell("coord get /"), "--allow-host")
	})
}

// TestDoctorHidesNames: without rules, anyone can read the vitals, but not the names that ACLs protect.
func TestDoctorHidesNames(t *testing.T) {
	testenv.Long(t)
	runDrill(t, 1, nil, func(d *drill) {
		private := []op.ACL{{Perms: op.Read, Scheme: "ip", ID: "192.0.2.1"}}
		d.send("PUT", "/v1/nodes/team/hidden-node?parents", "")
		d.queue("hidden-lock", 1001)
		d.do(&op.SetACL{Path: "/team", ACL: private, Version: op.AnyVersion})
		d.do(&op.SetACL{Path: "/locks/hidden-lock", ACL: private, Version: op.AnyVersion})
		d.must("coord accounts add hidden-account --ttl 10m")
		time.Sleep(9 * time.Minute)
		d.poll("/team/hidden-node")
		d.finds(2, "hidden-account\nhidden-lock\nhidden-node…192.0.2.1")

		d.shows(d.shell("coord doctor --user eve"), "a lock that you may not read\na node that you may not see")
		files := unpackReport(d.T, d.must("coord debug - --cpu 0s --user eve"))
		for name, text := range files {
			if slices.ContainsFunc([]string{"hidden-", "192.0.2.1"}, func(s string) bool { return strings.Contains(text, s) }) {
				d.Errorf("%s reveals a name:\n%s", name, text)
			}
		}
		d.shows(result{out: files["n1_7070/vitals.json"] + files["missing.txt"]}, "hot_paths\nn1_7070/log.txt: denied")
	})
}
