package cli

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
	"github.com/coord-kv/coord/watch"
)

// alertDrills cause the fault of each alert. A drill names its alerts, lets minutes pass until they fire, and follows
// their runbooks.
var alertDrills = []struct {
	alerts    string
	members   int
	configure func(*drill, *drillNode)
	run       func(*scrapedDrill)
}{
	{"PeerLinkDown FollowerLagging QuorumAtRisk MemberDown", 3, nil, func(d *scrapedDrill) {
		d.nodes[2].halt()
		d.write(1001)
		d.pass(7, nil)
		d.fires()
		d.resolves(1)
	}},
	{"RequestErrors NoLeader", 3, nil, func(d *scrapedDrill) {
		d.nodes[1].halt()
		d.nodes[2].halt()
		d.pass(14, func() { d.fill(1) })
		d.fires()
		d.resolves(6)
	}},
	{"ClusterDown", 1, nil, func(d *scrapedDrill) {
		d.nodes[0].halt()
		d.pass(4, nil)
		d.fires()
		d.resolves(1)
	}},
	{"MemberRestarts", 1, nil, func(d *scrapedDrill) {
		d.pass(5, func() {
			d.nodes[0].halt()
			d.startAll()
		})
		d.fires()
		d.resolves(21)
	}},
	{"FaultRecurs", 1, nil, func(d *scrapedDrill) {
		for range 6 {
			d.findsNothing()
			d.must("coord members add n44 --no-wait")
			d.pass(2, nil)
			d.must("coord members rm n44")
			d.pass(1, nil)
		}
		d.fires()
		d.must("coord doctor --ignore backup,member-change")
		d.resolves(21)
		d.findsNothing()
	}},
	{"Condition", 1, nil, func(d *scrapedDrill) {
		d.must("coord members add n44 --no-wait")
		d.pass(17, nil)
		d.fires()
		d.resolves(1)
	}},
	{"MemberNoLeader NotReady", 3, nil, func(d *scrapedDrill) {
		n := d.nodes[0]
		n.halt()
		n.cutOff.Store(true)
		d.start(n)
		d.pass(7, nil)
		d.fires()
		n.cutOff.Store(false)
		d.resolves(1)
	}},
	{"TwoLeadersSameTerm", 1, nil, func(d *scrapedDrill) {
		stray := d.newNode("n2", []peer.Member{{Name: "n2", Addr: "n2:7071"}}) // was started without the cluster list
		defer stray.halt()
		d.nodes = append(d.nodes, stray)
		d.startAll()
		d.pass(1, nil)
		d.fires()
		stray.halt()
		d.resolves(1)
	}},
	{"FrequentLeaderChanges", 3, nil, func(d *scrapedDrill) {
		d.pass(10, func() {
			n := d.leader()
			n.cutOff.Store(true)
			time.Sleep(30 * time.Second)
			n.cutOff.Store(false)
		})
		d.fires()
		d.resolves(15)
	}},
	{"SlowFsync RequestsSlow", 1, nil, func(d *scrapedDrill) {
		d.nodes[0].syncTime.Store(int64(400 * time.Millisecond))
		d.pass(13, func() { d.fill(1) })
		d.fires()
		d.nodes[0].syncTime.Store(0)
		d.resolves(6)
	}},
	{"DiskWillFill", 1, func(_ *drill, n *drillNode) { n.disk.SetFree(10 << 30) }, func(d *scrapedDrill) {
		free := int64(10 << 30)
		d.pass(15, func() { free -= 100 << 20; d.nodes[0].disk.SetFree(free) })
		d.fires()
		d.nodes[0].disk.SetFree(100 << 30)
		d.resolves(1)
	}},
	{"MemoryNearlyFull", 1, littleMemory, func(d *scrapedDrill) {
		d.fill(900 << 10)
		d.pass(11, nil)
		d.fires()
		d.resolves(1)
	}},
	{"ReadOnly", 1, littleMemory, func(d *scrapedDrill) {
		d.pass(4, func() { d.fill(600 << 10) })
		d.fires()
		d.resolves(1)
	}},
	{"RetryLimitNear", 1, nil, func(d *scrapedDrill) {
		d.must("coord limits principal_keys=100")
		d.writeWithKeys(80)
		d.pass(1, nil)
		d.fires()
		d.resolves(1)
	}},
	{"AccountLimitNear", 1, nil, func(d *scrapedDrill) {
		d.addBusyShop()
		d.must("coord accounts set shop --sessions 10")
		d.pass(3, nil)
		d.fires()
		d.resolves(1)
	}},
	{"QuotaNearlyFull", 1, nil, func(d *scrapedDrill) {
		d.send("PUT", "/v1/nodes/?quota", `{"hard_bytes":1000000}`)
		d.fill(950_000)
		d.pass(11, nil)
		d.fires()
		d.resolves(1)
	}},
	{"SessionExpiryBurst", 1, nil, func(d *scrapedDrill) {
		d.send("POST", "/v1/sessions", `{"name":"web-1","ttl":"1h"}`)
		for range 20 {
			d.send("POST", "/v1/sessions", `{"ttl":"90s"}`)
		}
		d.pass(2, nil)
		d.fires()
		d.resolves(6)
	}},
	{"LeaseExpiryBurst", 1, nil, func(d *scrapedDrill) {
		d.send("POST", "/v1/leases", `{"name":"worker-1","ttl":"1h"}`)
		for range 20 {
			d.send("POST", "/v1/leases", `{"ttl":"37m"}`)
		}
		d.pass(39, nil)
		d.fires()
		d.resolves(6)
	}},
	{"InstanceExpiryBurst ServiceExpired", 3, nil, func(d *scrapedDrill) {
		register := func(service string, id int, ttl string) {
			path := fmt.Sprintf("/v1/services/%s/instances/%d", service, id)
			d.send("PUT", path, `{"address":"127.0.0.1","port":80,"ttl":"`+ttl+`"}`)
		}

		// Leases expire on purpose beside healthy sessions, and a service loses one of two instances.
		register("search", 1, "1h")
		register("search", 2, "90s")
		for i := range 20 {
			d.send("POST", "/v1/sessions", `{"ttl":"1h"}`)
			d.send("POST", "/v1/leases", `{"ttl":"90s"}`)
			d.send("POST", fmt.Sprintf("/v1/locks/job-%d?ttl=90s", i), "")
		}
		d.pass(2, nil)
		d.expectEmpty(`ALERTS{alertname!="CoordLocksLost"}`)

		for i := range 20 {
			register("web", i, "90s")
		}
		d.pass(2, nil)
		d.expectEmpty(`sum(coord_session_expired_instances_total) != 21`)
		d.expectEmpty(`sum(coord_session_expired_services_total) != 1`)
		d.fires()
		d.resolves(16)
	}},
	{"HeartbeatSlackLow", 1, nil, func(d *scrapedDrill) {
		var s struct{ ID, Secret string }
		d.pass(7, func() {
			d.check(json.Unmarshal(d.nodes[0].request("POST", "/v1/sessions", `{"name":"web-1","ttl":"40s"}`).Body.Bytes(), &s))
			time.Sleep(39800 * time.Millisecond)
			d.nodes[0].request("PUT", "/v1/sessions/"+s.ID+"/keepalive", "", "Coord-Session-Secret", s.Secret)
		})
		d.fires()
		d.resolves(6)
	}},
	{"LockWaitLong", 1, nil, func(d *scrapedDrill) {
		var lock struct{ Token string }
		d.check(json.Unmarshal(d.nodes[0].request("POST", "/v1/locks/nightly?ttl=1h&owner=cron-1", "").Body.Bytes(), &lock))
		d.runbooks = strings.ReplaceAll(d.runbooks, "--token TOKEN", "--token "+lock.Token)
		d.queue("nightly", 1)
		d.pass(20, nil)
		d.fires()
		d.resolves(3)
	}},
	{"QueueBacklog QueueItemsFailed", 1, nil, func(d *scrapedDrill) {
		var item struct{ ID, Token string }
		d.send("PUT", "/v1/queues/jobs?max_attempts=1", "")
		d.send("POST", "/v1/queues/jobs/items?delay=24h", "later")
		d.send("POST", "/v1/queues/jobs/items", "damaged")
		d.check(json.Unmarshal(d.nodes[0].request("POST", "/v1/queues/jobs/receive", "").Body.Bytes(), &item))
		d.send("POST", "/v1/queues/jobs/items/"+item.ID+"/fail?reason=unreadable&token="+item.Token, "")
		d.send("POST", "/v1/queues/jobs/items", "waiting")
		d.pass(77, nil)
		d.fires()
		d.resolves(1)
	}},
	{"QueueItemTakenLong JobOverdue", 3, nil, func(d *scrapedDrill) {
		var item, run struct{ Token string }
		d.send("POST", "/v1/queues/imports/items", "endless.csv")
		d.check(json.Unmarshal(d.nodes[0].request("POST", "/v1/queues/imports/receive?ttl=24h", "").Body.Bytes(), &item))
		d.check(json.Unmarshal(d.nodes[0].request("POST", "/v1/once/report?every=1h&ttl=24h&owner=web-2", "").Body.Bytes(), &run))
		d.runbooks = strings.NewReplacer("--token TOKEN", "--token "+item.Token, "TOKEN.0", run.Token+".0").Replace(d.runbooks)
		d.pass(54, nil)
		d.expectEmpty("ALERTS")
		d.pass(23, nil)

		// The member that is cut off misses the repair.
		d.nodes[2].cutOff.Store(true)
		d.pass(1, nil)
		d.fires()
		d.resolves(1)
		d.expectEmpty(`{instance="n3",__name__=~"coord_once_.*|coord_queue_oldest_taken_seconds"}`)
	}},
	{"JobFailed", 1, nil, func(d *scrapedDrill) {
		var s struct{ Session, Secret string }
		d.check(json.Unmarshal(d.nodes[0].request("POST", "/v1/once/invoices?every=23h&owner=web-1", "").Body.Bytes(), &s))
		d.nodes[0].request("POST", "/v1/once/invoices/end?status=exit+code+1", "", "Coord-Session", s.Session, "Coord-Session-Secret", s.Secret)
		d.pass(17, nil)
		d.fires()
		d.resolves(1)
	}},
	{"LocksLost StaleHolderFenced", 1, nil, func(d *scrapedDrill) {
		var lock struct{ Token string }
		d.pass(7, func() {
			d.check(json.Unmarshal(d.nodes[0].request("POST", "/v1/locks/nightly?ttl=10s&owner=cron-1", "").Body.Bytes(), &lock))
		})
		d.send("POST", "/v1/locks/nightly?ttl=1h&owner=cron-2", "")
		d.pass(1, func() {
			d.nodes[0].request("PUT", "/v1/nodes/report", "", "Coord-Fencing-Token", "nightly="+lock.Token)
		})
		d.fires()
		d.resolves(11)
	}},
	{"WatchersTooSlow", 1, nil, func(d *scrapedDrill) {
		d.pass(10, func() {
			for range 15 { // clients that never read
				conn, err := d.dial(nil, "n1:7070")
				d.check(err)
				fmt.Fprint(conn, "GET /v1/watch/ HTTP/1.1\r\nHost: n1\r\nAccept: text/event-stream\r\n\r\n")
			}
		})
		d.fires()
		d.resolves(6)
	}},
	{"WatchHistoryTooShort", 1, func(_ *drill, n *drillNode) {
		n.cfg.History = watch.Limits{MemoryBytes: 4 << 10, ChunkBytes: 1 << 10, TotalBytes: 8 << 10}
	}, func(d *scrapedDrill) {
		d.pass(19, func() {
			position := d.nodes[0].Status().Zxid
			for range 80 {
				d.send("PUT", "/v1/nodes/"+strings.Repeat(rand.Text(), 8), "")
			}
			time.Sleep(10 * time.Second)
			d.nodes[0].request("GET", fmt.Sprintf("/v1/watch/?recursive&wait=0s&since=%d", position), "")
		})
		d.fires()
		d.resolves(16)
	}},
	{"StateDiffers InvariantViolated", 3, nil, func(d *scrapedDrill) {
		n := d.nodes[2]
		d.send("PUT", "/v1/nodes/a", "value")
		view, _, err := n.View(d.Context(), op.ReadOptions{Level: op.Linearizable})
		d.check(err)
		view.Read(&op.Get{Path: "/a"}, nil).Data[0] ^= 1 // a bit flips in its memory
		n.createTime.Store(int64(90 * time.Second))      // so that a scrape comes before the member has repaired itself
		d.send("PUT", "/v1/nodes/a", "next")
		d.pass(1, nil)
		d.fires()
		n.createTime.Store(0)
		d.alerts = d.alerts[:1] // the other stays for an hour
		d.resolves(3)
	}},
	{"CertificateExpiring", 1, certificateFor(30*24*time.Hour + 5*time.Minute), func(d *scrapedDrill) {
		d.pass(5, nil)
		d.fires()
		d.resolves(2)
	}},
	{"BackupMissing", 1, nil, func(d *scrapedDrill) {
		last := d.backedUp(0)
		d.pass(17, nil)
		d.fires()
		last.Store(time.Now().Unix())
		d.resolves(1)
	}},
}

func readDocs(t *testing.T, name string) string {
	text, err := os.ReadFile("../../docs/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestAlerts: no alert is pending on a healthy cluster, and each fires after its fault and ends after the repair. promtool
// evaluates the unchanged rules on the scrapes of the members. The commands of the runbook print what the page shows.
func TestAlerts(t *testing.T) {
	testenv.Long(t)
	testenv.NeedProcesses(t)
	rules, runbooks := readDocs(t, "prometheus/alerts.yml"), readDocs(t, "operate/runbooks.md")
	var tested []string
	for _, c := range alertDrills {
		alerts := strings.Fields(c.alerts)
		tested = append(tested, alerts...)
		t.Run(c.alerts, func(t *testing.T) {
			d := &scrapedDrill{alerts: alerts, rules: rules, runbooks: runbooks, series: map[string]map[int]float64{}}
			runDrill(t, c.members, c.configure, func(cluster *drill) {
				d.drill, d.began = cluster, time.Now()
				d.pass(2, func() { d.send("PUT", "/v1/nodes/healthy", "") })
				d.expectEmpty("ALERTS")
				c.run(d)
			})
			d.evaluate(t)
		})
	}
	for _, m := range regexp.MustCompile(`alert: Coord(\w+)`).FindAllStringSubmatch(rules, -1) {
		if !slices.Contains(tested, m[1]) {
			t.Errorf("no drill causes Coord%s", m[1])
		}
	}
}

// scrapedDrill is a drill whose members are scraped every minute.
type scrapedDrill struct {
	*drill
	alerts       []string
	rules        string
	runbooks     string
	began        time.Time
	minute       int                        // of the last scrape
	series       map[string]map[int]float64 // values by minute
	expectations []map[string]any
}

// pass lets minutes pass. It calls each, which may be nil, at the start of each minute.
func (d *scrapedDrill) pass(minutes int, each func()) {
	for range minutes {
		if each != nil {
			each()
		}
		d.minute = int(time.Since(d.began)/time.Minute) + 1
		time.Sleep(time.Until(d.began.Add(time.Duration(d.minute) * time.Minute)))
		for _, n := range d.nodes {
			d.scrape(n)
		}
	}
}

func (d *scrapedDrill) scrape(n *drillNode) {
	text := "up 0\n"
	if n.stop != nil {
		started := time.Since(d.began) - n.Status().Uptime // the members of a drill have no process of their own
		text = fmt.Sprintf("up 1\nprocess_start_time_seconds %.0f\n", started.Seconds()) + n.request("GET", "/metrics", "").Body.String()
	}
	for line := range strings.Lines(text) {
		split := strings.LastIndex(line, " ")
		name, labels, _ := strings.Cut(line[:split], "{")
		if line[0] == '#' || !strings.Contains(d.rules, name) {
			continue
		}
		value, err := strconv.ParseFloat(strings.TrimSpace(line[split:]), 64)
		d.check(err)
		if strings.HasSuffix(name, "_timestamp_seconds") && value != 0 {
			value -= float64(d.began.Unix()) // promtool's clock starts at 0
		}
		key := fmt.Sprintf(`%s{job="coord",instance=%q,%s`, name, n.cfg.Name, cmp.Or(labels, "}"))
		if d.series[key] == nil {
			d.series[key] = map[int]float64{}
		}
		d.series[key][d.minute] = value
	}
}

func (d *scrapedDrill) expectEmpty(query string) {
	d.expectations = append(d.expectations, map[string]any{"expr": query, "eval_time": fmt.Sprint(d.minute, "m")})
}

// fires expects that the alerts of the drill fire now, and runs the commands of their runbooks.
func (d *scrapedDrill) fires() {
	for _, alert := range d.alerts {
		d.expectEmpty(`absent(ALERTS{alertstate="firing",alertname="Coord` + alert + `"})`)
		_, section, _ := strings.Cut(d.runbooks, "\n## Coord"+alert+"\n")
		section, _, _ = strings.Cut(section, "\n## ")
		commands := strings.Split(section, "\n$ ")[1:]
		if len(commands) == 0 {
			d.Errorf("the runbook of Coord%s has no command", alert)
		}
		for _, text := range commands {
			text, _, _ = strings.Cut(text, "```")
			command, output, _ := strings.Cut(text, "\n")
			r := d.shell(command)
			d.shows(r, output)
			if output == "" && r.code != 0 {
				d.Errorf("%s: %s", command, r.err)
			}
			d.Logf("$ %s\n%.700s%s", command, r.out, r.err)
		}
	}
}

// resolves expects that the alerts of the drill have ended after these minutes.
func (d *scrapedDrill) resolves(minutes int) {
	d.pass(minutes, nil)
	d.expectEmpty(`ALERTS{alertname=~"Coord(` + strings.Join(d.alerts, "|") + `)"}`)
}

func (d *scrapedDrill) evaluate(t *testing.T) {
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("promtool is not installed; it is part of Debian's package prometheus")
	}
	var input []map[string]string
	for name, byMinute := range d.series {
		values := slices.Repeat([]string{"stale"}, d.minute+1)
		for minute, v := range byMinute {
			values[minute] = strconv.FormatFloat(v, 'e', -1, 64)
		}
		input = append(input, map[string]string{"series": name, "values": strings.Join(values, " ")})
	}
	test, _ := json.Marshal(map[string]any{ // JSON is YAML
		"rule_files": []string{"alerts.yml"},
		"tests":      []any{map[string]any{"interval": "1m", "input_series": input, "promql_expr_test": d.expectations}},
	})
	if err := cmp.Or(os.WriteFile("alerts.yml", []byte(d.rules), 0o600), os.WriteFile("test.yml", test, 0o600)); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", "test.yml").CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}
