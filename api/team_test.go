package api

import (
	"cmp"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/scenariofile"
	"github.com/coord-kv/coord/test/testenv"
)

// teamSetup is a way to admit a team, and to send its requests.
type teamSetup struct {
	paths  bool // locks and elections are below /shop, which has the rule and a quota
	prefix bool // all names begin with shop-, and the rules are those of this prefix
	quotas bool // a recipe's node gets a quota as soon as it exists
	keys   bool // each write that takes an idempotency key has one, and is sent twice
}

// TestScenariosAsTeam runs the scenarios of the recipes in two clusters. The account shop writes,
// and eve reads. In one cluster they are administrators. In the other they have rules only on the
// recipes' own nodes, and no directory exists at first. All responses must be the same.
func TestScenariosAsTeam(t *testing.T) {
	setups := map[string]teamSetup{"keys": {keys: true}}
	if !testenv.Sample(t) {
		setups["prefix"] = teamSetup{prefix: true, quotas: true}
		setups["paths"] = teamSetup{paths: true, keys: true}
	}

	for name, setup := range setups {
		files := "scenarios/delay scenarios/elections scenarios/locks ws/delay ws/locks"
		if !setup.paths {
			files += ` scenarios/barriers scenarios/config scenarios/counters scenarios/fencing
				scenarios/fencing-keys scenarios/groups scenarios/latches scenarios/leases scenarios/once
				scenarios/queue-delays scenarios/queue-failed scenarios/queues scenarios/services scenarios/shards`
		}
		for file := range strings.FieldsSeq(files) {
			t.Run(name+"/"+file, func(t *testing.T) {
				// On real time, a short wait may end before or after a write, which shifts all zxids.
				synctest.Test(t, func(t *testing.T) { setup.compare(t, "testdata/"+file+".txt") })
			})
		}
	}
}

func (s teamSetup) compare(t *testing.T, file string) {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	_, nodes := s.place(string(text))
	admin, team := s.start(t, file, nodes, true), s.start(t, file, nodes, false)

	scenariofile.Replay(t, file, func(t *testing.T, d *datadriven.TestData) {
		want, got := admin.step(t, *d), team.step(t, *d)
		got = strings.ReplaceAll(got, "ended or doesn't exist, or you may not see it", "ended, or doesn't exist")
		if got != want {
			t.Errorf("%s:\n%swant the administrator's response for the team too:\n%s", d.Pos, d, scenariofile.Diff(want, got))
		}

		// Otherwise both could fail alike, and the comparison would show nothing.
		if strings.HasPrefix(d.Expected, "20") && !strings.HasPrefix(want, "20") {
			t.Errorf("%s:\n%swant a success for the administrator:\n%s", d.Pos, d, scenariofile.Diff(d.Expected, want))
		}
	})
}

// recipeNames finds names in requests. A match has the text before the name, and the name.
var recipeNames = map[string]*regexp.Regexp{
	"locks":     namesAfter(`/locks/|lock","name":"|Fencing-Token: `),
	"elections": namesAfter(`/elections/|(?:campaign|resign)","name":"|term:|"dir":"`),
	"services":  namesAfter(`/services/|service=|"service":"`),
	"barriers":  namesAfter(`/barriers/`),
	"config":    namesAfter(`/config/`),
	"counters":  namesAfter(`/counters/`),
	"fences":    namesAfter(`/fence/`),
	"groups":    namesAfter(`/groups/`),
	"latches":   namesAfter(`/latches/`),
	"once":      namesAfter(`/once/`),
	"queues":    namesAfter(`/queues/`),
	"shards":    namesAfter(`/shards/|%2Fshards%2F`),
}

func namesAfter(before string) *regexp.Regexp {
	return regexp.MustCompile(`(` + before + `)([a-zA-Z][\w-]*)`)
}

// place gives the recipes in text the team's names, and returns the nodes that need a rule.
func (s teamSetup) place(text string) (placed string, nodes map[string]bool) {
	if s.paths {
		text = strings.NewReplacer(
			"/v1/locks/", "/v1/locks/%2Fshop%2F", "/v1/elections/", "/v1/elections/%2Fshop%2F",
			`"name":"/locks/`, `"name":"/shop/`,
		).Replace(text)
		text = regexp.MustCompile(`((?:lock|campaign|resign)","name":"|Token: (?:term:)?)(\w+["=])`).ReplaceAllString(text, "$1/shop/$2")
	}

	if s.prefix {
		for _, names := range recipeNames {
			text = names.ReplaceAllString(text, "${1}shop-$2")
		}
		text = strings.NewReplacer("shop-term:", "term:", "%6eightly", "shop-%6eightly").Replace(text)
	}

	nodes = map[string]bool{"/shop": true, "/report": true, "/licence": true, "/note": true, "/nope": true}
	for dir, names := range recipeNames {
		for _, m := range names.FindAllStringSubmatch(text, -1) {
			if strings.Contains(text, m[0]+"/enter") {
				nodes["/double-barriers/"+m[2]] = true
			} else {
				nodes["/"+dir+"/"+m[2]] = true
			}
		}
	}
	return text, nodes
}

// teamRun is one of the two runs of a scenario.
type teamRun struct {
	teamSetup
	*wsScenario
	nodes   map[string]bool   // with a rule
	renamed map[string]string // what the scenario's zxids, sessions and ETags are in this run
}

var (
	teamRights = []op.ACL{{Perms: op.AllPerm &^ op.Admin, Scheme: "user", ID: "shop"}, {Perms: op.Read, Scheme: "user", ID: "eve"}}
	teamQuota  = op.Quota{HardCount: 100, HardBytes: 1 << 20}
)

func (s teamSetup) start(t *testing.T, file string, nodes map[string]bool, administers bool) *teamRun {
	ln := newPipes()
	f := newFixtureOn(t, ln, func(c *Config) { c.Limits.Bookmark = time.Hour })
	f.connect, f.hasty = ln.dial, true
	f.m.tell(func() { f.m.hurried = !strings.Contains(file, "/ws/") })

	for _, account := range []string{"ops", "shop", "eve"} {
		f.administer(&op.SetAccount{Name: account}, addToken(account, 0))
	}

	root := only("ops")
	if administers {
		root = append(root, only("shop")[0], only("eve")[0])
	}
	f.administer(&op.SetRule{Path: "/", ACL: root})
	f.administer(&op.Create{Path: "/shop"}, &op.SetQuota{Path: "/shop", Quota: teamQuota})
	for node := range nodes {
		if dir, _, ok := strings.Cut(node, "/shop-"); ok {
			node = rulekey.OfPrefix(dir + "/shop-")
		}
		f.administer(&op.SetRule{Path: node, ACL: teamRights})
	}
	return &teamRun{s, &wsScenario{fixture: f, conns: map[string]*websocket.Conn{}}, nodes, map[string]string{}}
}

var (
	sentIDs  = regexp.MustCompile(`(token=|since=|"token":"|Token: \S+=|ightly=)(\d+)|()(\bs-[0-9a-f]+\b|"\d+\.\d+")`)
	shownIDs = []*regexp.Regexp{
		regexp.MustCompile(`"(?:token|term)":"(\d+)"`), regexp.MustCompile(`Coord-Zxid: (\d+)`),
		regexp.MustCompile(`"(s-[0-9a-f]+)"`), regexp.MustCompile(`Etag: (".*")`),
	}
	credentials = regexp.MustCompile(`\nAuthorization: .*`)
)

// step executes a command of the scenario, and returns what it shows.
func (r *teamRun) step(t *testing.T, d datadriven.TestData) string {
	d.Input, _ = r.place(credentials.ReplaceAllString(d.Input, ""))
	d.Input = sentIDs.ReplaceAllStringFunc(d.Input, func(s string) string {
		m := sentIDs.FindStringSubmatch(s)
		return m[1] + cmp.Or(r.renamed[m[2]+m[4]], m[2]+m[4])
	})

	var out string
	switch d.Cmd {
	case "connect":
		r.conns[d.CmdArgs[0].Key] = r.dial(wsJSON, "Authorization", "Bearer "+tokenOf("shop"))
	case "http":
		out = r.request(d.Input, d.Pos)
	default:
		out = r.command(t, &d)
	}
	synctest.Wait()

	for _, ids := range shownIDs {
		recorded, shown := ids.FindAllStringSubmatch(d.Expected, -1), ids.FindAllStringSubmatch(out, -1)
		for i := range min(len(recorded), len(shown)) {
			id := recorded[i][1]
			r.renamed[id] = cmp.Or(r.renamed[id], shown[i][1])
		}
	}
	return shownSecret.ReplaceAllString(out, "")
}

var removesNode = regexp.MustCompile(`^DELETE /v1/(nodes/|(barriers|counters|latches|shards|queues)/[^/]+$)`)

func (r *teamRun) request(text, key string) string {
	first, rest, _ := strings.Cut(text, "\n")

	// TestWhereTeamDiffers has the exceptions for sessions and quotas.
	ofSession := strings.Contains(first, "/v1/sessions") || strings.Contains(first, "/v1/leases")
	switch {
	case strings.Contains(rest, "Coord-Session"):
	case strings.HasPrefix(first, "DELETE") && ofSession:
		return r.exchange(first + "\n" + as("ops") + "\n" + rest).show(false)
	case strings.HasPrefix(first, "GET") && !ofSession:
		return r.exchange(first + "\n" + as("eve") + "\n" + rest).show(false)
	}

	if r.quotas {
		quota := teamQuota
		if removesNode.MatchString(first) {
			quota = op.Quota{}
		}
		for node := range r.nodes {
			r.m.try(&op.SetQuota{Path: node, Quota: quota}) // fails while there is no node
		}
	}

	head := first + "\n" + as("shop") + "\n"
	if r.keys && !strings.Contains(rest, "Idempotency-Key") {
		keyed := head + "Idempotency-Key: " + key + "\n" + rest
		if got := r.exchange(keyed); got.code() != "bad_request" {
			return got.show(false) + r.exchange(keyed).show(false)
		}
	}
	return r.exchange(head + rest).show(false)
}
