package treefile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// cluster is a state machine with a caller.
type cluster struct {
	*testing.T
	m    *fsm.Machine
	auth []op.Identity
}

var super = []op.Identity{op.Super}

func newCluster(t *testing.T, ops ...op.Op) *cluster {
	c := &cluster{t, fsm.New(), super}
	c.must(&op.SetLevel{Level: fsm.MaxLevel})
	c.must(ops...)
	return c
}

func (c *cluster) request(r *op.Request) op.Result {
	return c.m.Apply(&op.Batch{Wall: 1, Requests: []*op.Request{r}}).Results[0]
}

func (c *cluster) do(o op.Op) error {
	if err := c.request(&op.Request{Auth: c.auth, Op: o}).Err; err != nil {
		return err
	}
	return nil
}

func (c *cluster) must(ops ...op.Op) {
	c.Helper()
	for _, o := range ops {
		if err := c.do(o); err != nil {
			c.Fatal(err)
		}
	}
}

func (c *cluster) ephemeral(path string) {
	id := c.request(&op.Request{Op: &op.OpenSession{Timeout: time.Minute}}).Session.ID
	if err := c.request(&op.Request{Session: id, Op: &op.Create{Path: path, Kind: op.Ephemeral, Parents: true}}).Err; err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) source(root string) Source {
	v := c.m.View()
	return FromState(root, func(o op.Op) op.Result { return v.Read(o, c.auth) }, func(n *Node) {
		u, _ := v.Usage(n.Path)
		n.Quota, n.NextSequence = u.Quota, v.NextSequence(n.Path)
		n.ZooKeeperKind, n.ZooKeeperACL = v.AsZooKeeper(n.Path)
	})
}

func (c *cluster) export(root string, f Format) string {
	c.Helper()
	var b strings.Builder
	if err := Write(&b, root, c.source(root), f); err != nil {
		c.Fatal(err)
	}
	return b.String()
}

func (c *cluster) plan(root, text string, prune bool) (*Plan, error) {
	f, err := Parse("", []byte(text))
	if err != nil {
		return nil, err
	}
	mode := Merge
	if prune {
		mode = Prune
	}
	return f.Plan(root, c.source(root), c.m.View().Limits(), mode)
}

func (c *cluster) apply(p *Plan) error {
	for _, s := range p.Steps() {
		if err := s.Apply(c.do); err != nil {
			return err
		}
	}
	return nil
}

// load imports a file, and checks that a second import would change nothing.
func (c *cluster) load(root, text string, prune bool) *Plan {
	c.Helper()
	p, err := c.plan(root, text, prune)
	if err == nil {
		err = c.apply(p)
	}
	if err != nil {
		c.Fatalf("%v\n%s", err, text)
	}
	if again, err := c.plan(root, text, prune); err != nil || len(again.Changes) > 0 {
		c.Fatalf("the second import: %+v, %v", again, err)
	}
	return p
}

func (c *cluster) expect(root, want string) {
	c.Helper()
	if got := c.export(root, YAML); got != want {
		c.Errorf("%s is\n%s\nwant\n%s", root, got, want)
	}
}

const sample = `.:
  data: null
  quota:
    hard_count: 3
cache:
  data: ""
  kind: ttl
  ttl: "1h0m0s"
db: null
db/port: "5432"
db/url: postgres://db/app
limits: '{"a": "it''s"}'
logo:
  data_base64: /wA=
motd: |
  one

  	two
private:
  data: x
  kind: container
  acl:
    - world:anyone:r
    - "sasl:bob:"
private/key: "no"
`

// TestSample: the importer is no administrator, the subtree exceeds its quota, and an ACL forbids creating children.
func TestSample(t *testing.T) {
	c := newCluster(t)
	c.auth = nil
	c.load("/a/b", sample, false)
	c.expect("/a/b", sample)
	text := c.export("/a/b", JSON)
	if !json.Valid([]byte(text)) {
		t.Errorf("this is no JSON:\n%s", text)
	}
	c.load("/", text, false)
	if p, err := c.plan("/", sample, false); err != nil || len(p.Changes) > 0 {
		t.Errorf("the JSON differs from the YAML: %+v, %v", p, err)
	}
}

// TestRoundTrip: any name and any data survive in both formats.
func TestRoundTrip(t *testing.T) {
	parts := strings.Split("a|b| | |\n|\n|\t|\r|:|#|-|'|\"|\\|null|~|0|1e3|.|<<|?|{|[|,|*|&|!|%|@|>|é|名|---|\u00a0|\u0085|\u2028|\ufeff|\ufffd|\x7f|\x1b|😀|\U000e0001", "|")
	r := rand.New(rand.NewPCG(1, 2))
	text := func() (s string) {
		for range r.IntN(7) {
			s += parts[r.IntN(len(parts))]
		}
		return s
	}
	from := newCluster(t, &op.Create{Path: "/x/" + strings.Repeat("名", 2000), Data: []byte("a\nb"), Parents: true})
	for i := range 2500 {
		o := &op.Create{Path: "/x/" + text(), Data: []byte(text())}
		if op.CheckPath(o.Path) != nil {
			o.Path = fmt.Sprint("/x/", i)
		}
		switch r.IntN(12) {
		case 0:
			o.Data = nil
		case 1:
			o.Data = append(o.Data, []byte{0, 0xff}[i%2])
		case 2:
			o.Kind = op.Container
		}
		from.do(o) // a name may exist already
	}
	for _, f := range []Format{YAML, JSON} {
		to := newCluster(t)
		to.load("/x", from.export("/x", f), false)
		want, got := from.m.View().Read(&op.Subtree{Path: "/x"}, super).Nodes, to.m.View().Read(&op.Subtree{Path: "/x"}, super).Nodes
		if len(got) != len(want) || len(got) <= PageNodes {
			t.Fatalf("%s: %d nodes became %d", f, len(want), len(got))
		}
		for i, w := range want {
			if g := got[i]; g.Path != w.Path || !bytes.Equal(g.Data, w.Data) || (g.Data == nil) != (w.Data == nil) || g.Stat.Kind != w.Stat.Kind {
				t.Fatalf("%s: %q: %q became %q: %q", f, w.Path, w.Data, g.Path, g.Data)
			}
		}
	}
}

func TestAsEditorsSave(t *testing.T) {
	const want = ".: null\na: \"010\"\nb: |\n  é\n"
	wide := []byte{0xff, 0xfe}
	for _, u := range utf16.Encode([]rune(want)) {
		wide = append(wide, byte(u), byte(u>>8))
	}
	for _, text := range []string{
		"\ufeff" + strings.ReplaceAll(want, "\n", "\r\n"), string(wide), strings.TrimSpace(want), "---\n# c\nb: {data: \"é\\n\"}\na: 010 # c\n",
		"// c\n{\n\t\"a\"\n: \"010\", \"b\": {\"data_base64\": \"w6k K\",},\n}",
	} {
		c := newCluster(t)
		c.load("/x", text, false)
		c.expect("/x", want)
	}
}

func TestWrongFiles(t *testing.T) {
	c := newCluster(t, &op.SetLimits{Limits: op.Limits{DataBytes: 10}}, &op.Create{Path: "/x/full", Parents: true},
		&op.SetQuota{Path: "/x/full", Quota: op.Quota{HardCount: 1}})
	c.ephemeral("/x/live")
	before := c.export("/", YAML)
	for line, want := range map[string]string{
		"ok: 2":                        "duplicate key",
		"/x/a: 1":                      "must be relative",
		"a//b: 1":                      "empty segment",
		"../a: 1":                      "relative segment",
		"a: [1]":                       "must be text or null",
		"db: {url: x}":                 `such as "db/url"`,
		"a: {data: x, data_base64: }":  "either data or",
		"a: {data_base64: '*'}":        "not base64",
		"a: !!binary aGk=":             "tag",
		"a: {kind: ephemeral}":         "kind must be",
		"a: {kind: ttl}":               "needs the field ttl",
		"a: {ttl: 5}":                  "needs a unit",
		"a: {acl: []}":                 "at least one",
		"a: {acl: 'world:anyone:x'}":   "letters of cdrwa",
		"a: {acl: ['ip:nowhere:r']}":   "no valid identity",
		"a: {acl: ['digest:a:x:r']}":   "instead of the hash",
		"a: {acl: ['auth::r']}":        "name the identity",
		"a: {quota: {count: 1}}":       "unknown field",
		"a: {quota: {hard_bytes: 1M}}": "write 1MiB",
		"<<: {a: 1}":                   "merging",
		"a: 12345678901":               "data_bytes is 10",
		"live/a: 1":                    "is ephemeral",
		"full/a: 1":                    "quota_exceeded",
	} {
		p, err := c.plan("/x", "ok: 1\n"+line+"\n", false)
		if err == nil {
			err = c.apply(p)
		}
		if err == nil || !strings.HasPrefix(err.Error(), "line 2: ") || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", line, err, want)
		}
	}
	c.expect("/", before)
}

func TestPrune(t *testing.T) {
	c := newCluster(t)
	const locked = "a:\n  data: \"%d\"\n  acl:\n    - user:shop:r\n  quota:\n    hard_count: 9\n"
	c.load("/x", fmt.Sprintf(locked, 1)+"a/b/c: 1\n", false)
	c.ephemeral("/x/workers/w1")
	if p := c.load("/x", "a: 2", false); p.Extra != 2 {
		t.Errorf("%d extra nodes", p.Extra)
	}
	c.expect("/x", ".: null\n"+fmt.Sprintf(locked, 2)+"a/b: null\na/b/c: \"1\"\nworkers: null\n")
	if p := c.load("/", "x/a: 2", true); len(p.Notes) != 1 {
		t.Errorf("the notes are %q", p.Notes)
	}
	c.expect("/", ".: \"\"\nx: null\nx/a: \"2\"\nx/workers: null\n")
}

// TestConflicts: a plan doesn't overwrite or delete what it hasn't seen.
func TestConflicts(t *testing.T) {
	for _, meanwhile := range [][]op.Op{
		{&op.Set{Path: "/x/set", If: op.Always}},
		{&op.Delete{Path: "/x/set", If: op.Always}, &op.Create{Path: "/x/set"}},
		{&op.Set{Path: "/x/gone", If: op.Always}},
		{&op.Create{Path: "/x/gone/child"}},
		{&op.Create{Path: "/x/new"}},
		{&op.Set{Path: "/x/acl", If: op.Always}},
		{&op.SetACL{Path: "/x/acl", ACL: op.OpenACL, Version: op.AnyVersion}},
	} {
		c := newCluster(t)
		c.load("/x", "{set: 1, gone: 1, acl: 1}", false)
		p, err := c.plan("/x", "{set: 2, new: 2, acl: {data: 1, acl: 'user:a:r'}}", true)
		if err != nil {
			t.Fatal(err)
		}
		c.must(meanwhile...)
		before := c.export("/x", YAML)
		if err := c.apply(p); !errors.Is(err, ErrConflict) {
			t.Errorf("after %+v: %v", meanwhile[0], err)
		}
		c.expect("/x", before)
	}
}

func TestEqualNodesThatAreNotChecked(t *testing.T) {
	for _, test := range []struct {
		name, busy string
		prune      bool
		txnOps     int64
	}{
		{"without pruning", "1", false, 10},
		{"heartbeat", "{data: 1, kind: ttl, ttl: 1h}", true, 10},
		{"no room for checks", "1", true, 2},
	} {
		c := newCluster(t)
		c.load("/x", "{a: 1, b: 1, busy: "+test.busy+"}", false)
		c.must(&op.SetLimits{Limits: op.Limits{TxnOps: test.txnOps}})
		p, err := c.plan("/x", "{a: 2, b: 2, busy: "+test.busy+"}", test.prune)
		if err != nil {
			t.Fatal(err)
		}

		c.must(&op.Set{Path: "/x/busy", Data: []byte("1"), If: op.Always})
		if err := c.apply(p); err != nil || len(p.Steps()) != 1 {
			t.Errorf("%s: the import has %d steps and the error %v; want one that succeeds", test.name, len(p.Steps()), err)
		}
	}
}

func TestSteps(t *testing.T) {
	for _, limits := range []op.Limits{{TxnOps: 10}, {ChangedNodes: 10}, {RequestBytes: 2048}, {EventBytes: 1024}} {
		c := newCluster(t, &op.SetLimits{Limits: limits})
		for _, quota := range []int{20, 200} {
			text := fmt.Sprintf(".: {quota: {hard_count: %d}}\n", quota)
			for i := range 50 {
				text += fmt.Sprintf("%d/%d: {data: %s, acl: 'user:a:r'}\n", quota, i, strings.Repeat("x", 100))
			}
			if p := c.load("/a/b/c", text, quota == 20); len(p.Steps()) < 2 {
				t.Errorf("%+v: one step", limits)
			}
		}
	}
}

// TestRecipeACL: the nodes below a recipe's node keep following its ACL.
func TestRecipeACL(t *testing.T) {
	const text = ".: null\njobs:\n  data: null\n  acl:\n    - user:shop:cdrw\njobs/items: null\n"
	c := newCluster(t)
	c.load("/queues", text, true)
	c.expect("/queues", text)
}

func TestIncompleteExport(t *testing.T) {
	for _, acl := range []string{"['user:a:r']", "['world:anyone:r', 'digest:a:hash:r']"} {
		c := newCluster(t)
		c.load("/x", "a: {acl: "+acl+"}", false)
		c.auth = nil
		if err := Check(c.source("/x")); !errors.Is(err, &op.Error{Code: op.Denied}) {
			t.Errorf("%s: %v", acl, err)
		}
	}
}

func TestDetails(t *testing.T) {
	long := strings.Repeat("é", 50)
	for _, test := range []struct{ from, to, want string }{
		{"a", "", `"a" -> ""`},
		{long + "\nb\nc", long + "\nx\ny\nc", `from line 2:|- "b"|+ "x"|+ "y"`},
		{long + "\n", long + "\nb\n", `from line 2:|+ "b"`},
		{long + "ä", long + "ö", `from byte 83:|- "éééééééééä"|+ "éééééééééö"`},
	} {
		c := Change{Old: &Node{Data: []byte(test.from)}, New: &Node{Data: []byte(test.to)}}
		if got := strings.Join(c.Details(), "|"); got != test.want {
			t.Errorf("got %s, want %s", got, test.want)
		}
	}
}

// TestRecipes: a file changes only ACLs and quotas of a recipe that exists.
func TestRecipes(t *testing.T) {
	c := newCluster(t)
	c.load("/", `{config/app: '{"version":1}', queues/q/claims: a, config/own: '{"version":1}', counters/own: a}`, false)
	c.load("/", "{config/app/.history/1: a, config/app/k: a, config/topics/t: a, queues/q/items/50-1: a, queues/plain: a, "+
		"history/locks/l/t-1: a, locks/plain/x: a, counters/c: 5, fences/f: 5, historyx/locks/l: a}", false)
	for text, want := range map[string]string{
		"config/app/k: b": "the configuration app", "config/app: b": "the configuration app", "queues/q/items/50-0: a": "the queue q",
		"locks/l/min-hold: a": "the lock l", "history/locks/l/t-1: b": "the lock l", "counters/c: 4": "the counter c",
		"fences/f: 4": "the fence register f", "PRUNE": "the queue q", "queues/copy/claims/due-1: {ttl: 1h}": "the queue copy",
		"config/app/k: {acl: 'user:a:r', quota: {hard_count: 5}}": "", "config/topics/t: b": "", "queues/plain: b": "", "locks/plain/x: b": "",
		"config/own: b": "", "counters/own: b": "",
		"queues/copy/items/50-1: a": "", "counters/new: 1": "", "historyx/locks/l: b": "", "history/counters/c: a": "",
	} {
		p, err := c.plan("/", strings.Replace(text, "PRUNE", "queues/plain: a", 1), text == "PRUNE")
		if err != nil {
			t.Fatal(err)
		}
		err = p.CheckRecipes(c.read)
		if e, _ := errors.AsType[*RecipeError](err); (err == nil) != (want == "") || (e != nil && e.Recipe != want) {
			t.Errorf("%s: %v", text, err)
		} else if e != nil && strings.Contains(e.Instead, "--for-restore") != strings.Contains(text, "due-") {
			t.Errorf("%s: the advice is %q", text, e.Instead)
		}
	}
}

func TestImportedPeriod(t *testing.T) {
	p := newCluster(t).load("/once", "{job/period: {ttl: 1h}, own/period: daily}", false)
	if len(p.Warnings) != 1 || !strings.HasSuffix(p.Warnings[0], "can run again: job") {
		t.Errorf("the warnings are %q; want one about the job", p.Warnings)
	}
}

func TestValueAsComment(t *testing.T) {
	for text, refused := range map[string]bool{
		"color: #ff0000": true, "color: #ff0000\nb: 1": true, "a: 1\ncolor:\n  data: #ff0000\n  kind: container": true, "a: {}\r\nb: #x\r\n": true,
		"a: # none": false, "a: null #x": false, "a: 1 #x": false, "a: #x\n  data: 1": false, "a:\n#x\nb:": false, "a: '#ff0000'": false,
	} {
		if _, err := Parse("", []byte(text)); (err != nil) != refused || (refused && !strings.Contains(err.Error(), "is a comment")) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// TestImpliedParents: a small file can't stand for a million nodes.
func TestImpliedParents(t *testing.T) {
	var text strings.Builder
	for i := range 500 {
		fmt.Fprintf(&text, "n%d%s:\n", i, strings.Repeat("/a", 250))
	}
	if _, err := newCluster(t).plan("/x", text.String(), false); err == nil || !strings.Contains(err.Error(), "split the file") {
		t.Error(err)
	}
}

// TestSequences: a directory has its sequence from the step that creates it, and a container from the step of its last child.
func TestSequences(t *testing.T) {
	c := newCluster(t)
	limits := op.DefaultLimits()
	limits.TxnOps = 3
	c.must(&op.SetLimits{Limits: limits})
	const text = "{a: {next_sequence: 50}, a/1: , a/2: , b: {kind: container, next_sequence: 7}, b/1: , b/2: , b/3: , c: {next_sequence: unknown}}"
	p, err := c.plan("/x", text, false)
	if err != nil {
		t.Fatal(err)
	}
	for i, s := range p.Steps() {
		if err := s.Apply(c.do); err != nil {
			t.Fatal(err)
		}
		if next, due := c.m.NextSequence("/x/a"), c.m.Due(0, 1); next < 50 || len(due) > 0 {
			t.Errorf("after step %d, /x/a continues at %d, and %q can be reaped; want at least 50, and none", i, next, due)
		}
	}
	if next := c.m.NextSequence("/x/b"); next != 7 {
		t.Errorf("/x/b continues at %d; want 7", next)
	}

	p, _ = c.plan("/y", text, false)
	if warnings := strings.Join(p.Warnings, "\n"); !strings.Contains(warnings, "has deleted /y/c,") {
		t.Errorf("the plan warns:\n%s\nwant a warning about /y/c", warnings)
	}
}

// TestZooKeeperACL: only a file that says so changes the reach of an ACL, and only with the right
// to set that ACL.
func TestZooKeeperACL(t *testing.T) {
	const (
		root     = "/services/pay"
		covering = "{.: {acl: ['world:anyone:r']}, open: a, closed: {data: b}}"
		marked   = "{.: {acl: ['world:anyone:r'], zookeeper: [acl]}, open: a, closed: {acl: ['world:anyone:r']}}"
	)
	c := newCluster(t)
	expect := func(when string) {
		t.Helper()
		for name, want := range map[string]bool{"": false, "/open": true, "/closed": false} {
			if got := c.m.View().May(root+name, nil, op.Write); got != want {
				t.Errorf("%s, May(%s, Write) = %t, want %t", when, root+name, got, want)
			}
		}
	}

	c.load(root, covering, false)
	c.auth = nil
	p, _ := c.plan(root, marked, false)
	if err := c.apply(p); !errors.Is(err, &op.Error{Code: op.Denied}) {
		t.Errorf("an import without the admin permission returns %v, want denied", err)
	}

	c.auth = super
	c.load(root, marked, false)
	expect("after the marked file")
	c.load(root, covering, false)
	expect("after a file without marks")

	c = newCluster(t)
	c.auth = nil
	c.load(root, marked, false)
	expect("after an import by a caller whom the ACL shuts out")
}

// A caller who can't read the claims of a queue must not prune its received items as plain data.
func TestQueueWithUnreadableClaims(t *testing.T) {
	c := newCluster(t)
	c.load("/queues/q", "{items/50-1: a, claims: {acl: 'user:worker:cdrw'}}", false)
	c.auth = nil

	for _, root := range []string{"/queues/q", "/queues/q/items"} {
		p, err := c.plan(root, ".: null", true)
		if err != nil {
			t.Fatal(err)
		}
		err = p.CheckRecipes(c.read)
		if _, refused := errors.AsType[*RecipeError](err); !refused {
			t.Errorf("pruning %s returns %v; want a refusal", root, err)
		}
	}
}

func (c *cluster) read(o op.Op) (*op.Result, error) {
	res := c.m.View().Read(o, c.auth)
	if res.Err != nil {
		return nil, res.Err
	}
	return &res, nil
}
