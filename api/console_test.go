package api

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/api/console/view"
	"github.com/coord-kv/coord/op"
)

// consoleConn sends requests as the console's page does.
type consoleConn struct {
	*websocket.Conn
	t testing.TB
}

type consoleAnswer struct {
	Status          int
	Tag, Zxid, Body string
}

func (f *fixture) dialConsole() consoleConn {
	conn, _, err := websocket.DefaultDialer.Dial("ws://"+f.addr+"/ui/ws", http.Header{"Origin": {"http://" + f.addr}})
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { conn.Close() })
	return consoleConn{conn, f.t}
}

// ask sends "METHOD URL [BODY]", with further fields as names and values.
func (c consoleConn) ask(account, request string, fields ...string) (a consoleAnswer) {
	c.t.Helper()
	parts := append(strings.SplitN(request, " ", 3), "")
	head := map[string]string{"method": parts[0], "url": parts[1]}
	if account != "" {
		head["authorization"] = "Bearer " + tokenOf(account)
	}
	for i := 0; i < len(fields); i += 2 {
		head[fields[i]] = fields[i+1]
	}
	line, _ := json.Marshal(head)
	c.WriteMessage(websocket.TextMessage, fmt.Appendf(line, "\n%s", parts[2]))
	_, message, err := c.ReadMessage()
	first, body, _ := strings.Cut(string(message), "\n")
	a.Body = body
	if err != nil || json.Unmarshal([]byte(first), &a) != nil {
		c.t.Fatalf("%.100s: %q, %v", request, message, err)
	}
	return a
}

func (c consoleConn) want(status int, account, request string, fields ...string) consoleAnswer {
	c.t.Helper()
	a := c.ask(account, request, fields...)
	if a.Status != status {
		c.t.Errorf("%.100s as %q: %+v, want status %d", request, account, a, status)
	}
	return a
}

func TestConsolePage(t *testing.T) {
	plain, lab := newClosed(t), newFixture(t, func(c *Config) {
		c.Lab = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			io.Copy(w, io.MultiReader(strings.NewReader(r.URL.Path+" "), r.Body))
		})
	})
	for _, c := range []struct {
		f                         *fixture
		method, url, header, body string
		status                    int
		has                       string
	}{
		{plain, "GET", "localhost/", "Accept: text/html,*/*", "", 302, "Location:[ui/]"},
		{plain, "GET", "localhost/", "Accept: */*", "", 404, "problem+json"},
		{plain, "GET", "localhost/ui", "", "", 302, "Location:[ui/]"},
		{plain, "GET", "localhost/ui/", "", "", 200, "frame-ancestors 'none'"},
		{plain, "GET", "localhost/ui/shared/preact.js", "", "", 200, "text/javascript"},
		{plain, "GET", "localhost/ui/../console.go", "", "", 404, ""},
		{plain, "GET", "other.example/ui/", "", "", 421, ""},
		{plain, "GET", "localhost/ui/lab/", "", "", 404, ""},
		{lab, "GET", "localhost/ui/views/pulse", "", "", 200, `"lab":true`},
		{lab, "PUT", "localhost/ui/lab/n1", "", "cut", 200, "/n1 cut"},
		{lab, "PUT", "localhost/ui/lab/n1", "Origin: http://other.example", "cut", 403, ""},
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(c.method, "http://"+c.url, strings.NewReader(c.body))
		if name, value, ok := strings.Cut(c.header, ": "); ok {
			r.Header.Set(name, value)
		}
		c.f.s.Handler().ServeHTTP(w, r)
		if all := fmt.Sprint(w.Header(), w.Body); w.Code != c.status || !strings.Contains(all, c.has) {
			t.Errorf("%s %s %s: %d %s", c.method, c.url, c.header, w.Code, all)
		}
	}
	_, res, err := websocket.DefaultDialer.Dial("ws://"+plain.addr+"/ui/ws", http.Header{"Origin": {"http://other.example"}})
	if res == nil || res.StatusCode != http.StatusForbidden {
		t.Errorf("a page of another site connects: %v, %v", res, err)
	}
}

func TestConsoleSocket(t *testing.T) {
	var log lockedBuffer
	f := newClosed(t, func(c *Config) { c.Audit, c.AuditWrites = &log, true })
	c := f.dialConsole()
	c.want(201, "ops", "PUT /v1/nodes/a one")
	c.want(401, "", "PUT /v1/nodes/a two")
	c.want(403, "eve", "PUT /v1/nodes/a two")
	c.want(412, "ops", "PUT /v1/nodes/a two", "if_match", `"1.7"`)
	c.want(413, "ops", "PUT /v1/nodes/a "+strings.Repeat("x", 9<<20))
	tag := c.want(200, "ops", "GET /v1/nodes/a").Tag
	if a := c.want(304, "ops", "GET /v1/nodes/a", "unless", tag); a.Body != "" {
		t.Errorf("the same body was sent again: %s", a.Body)
	}
	c.want(200, "ops", "PUT /v1/nodes/a two")
	c.want(200, "ops", "GET /v1/nodes/a", "unless", tag)
	f.s.audit.Flush()
	for _, want := range []string{"ops", "eve", "127.0.0.1"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the audit log lacks %s: %s", want, &log)
		}
	}
	for _, invalid := range []string{"", "{\n", `{"url":"/metrics"}` + "\n", strings.Repeat(" ", 40<<10) + `{"url":"/v1/whoami"}` + "\n"} {
		other := f.dialConsole()
		other.WriteMessage(websocket.TextMessage, []byte(invalid))
		if _, answer, err := other.ReadMessage(); err == nil {
			t.Errorf("%.30q is answered: %s", invalid, answer)
		}
	}
	f.s.StartDraining()
	if _, _, err := c.ReadMessage(); err == nil {
		t.Error("the connection outlasts the server")
	}
}

// TestConsoleViewsObeyRules: each view shows "private" to an administrator, and not to another account.
func TestConsoleViewsObeyRules(t *testing.T) {
	f := newClosed(t)
	c := f.dialConsole()
	var session struct{ ID, Zxid string }
	json.Unmarshal([]byte(c.want(201, "ops", `POST /v1/sessions {"name":"private","ttl":"1h"}`).Body), &session)
	for _, name := range []string{"x", "private"} {
		c.want(201, "ops", "POST /v1/locks/"+name+"?owner=private&ttl=1h")
		c.want(201, "ops", "POST /v1/elections/"+name+"?candidate=private&ttl=1h")
		c.want(201, "ops", "POST /v1/queues/"+name+"/items private")
		c.want(201, "ops", "POST /v1/once/"+name+"?owner=private&every=1h&ttl=1h")
		c.want(201, "ops", "PUT /v1/services/"+name+`/instances/private {"address":"a","port":1,"ttl":"1h"}`)
		c.want(200, "ops", "PUT /v1/config/"+name+` {"values":{"k":"private"}}`)
	}
	c.want(201, "ops", "PUT /v1/nodes/queues/x/failed/99-0000000009?parents private")
	c.want(200, "ops", "PUT /v1/queues/private?max_items=1")
	f.administer(&op.SetRule{Path: "/config", ACL: only("eve")})
	f.administer(&op.SetRule{Path: "/config/x", ACL: only("shop")}, &op.SetRule{Path: "/config/private", ACL: only("shop")})
	f.administer(&op.SetAccount{Name: "private"})
	c.want(200, "ops", "PATCH /v1/accounts/ops?sessions=1")
	c.want(200, "ops", `PUT /v1/prefix-quotas/queues/private- {"hard_count":1}`)
	if a := c.ask("eve", "GET /ui/views/attention"); strings.Contains(a.Body, `"ops"`) {
		t.Errorf("eve sees the limit of another account: %s", a.Body)
	}
	queries := map[string]string{
		"children": "name=/locks&from=private", "events": "name=/config/x&since=" + session.Zxid, "rights": "name=/x",
		"search": "filter=priv", "session": "name=" + session.ID, "find": "filter=priv", "attention": "", "ephemerals": "name=/locks/private",
		"quotas": "name=/queues/private-x", "time_left": "name=" + session.ID,
	}
	for name := range view.All(nil) {
		query, secret := cmp.Or(queries[name], "name=x"), "private"
		if name == "places" {
			secret = `"path":"/",`
		}
		if name == "ephemerals" {
			secret = `"sessions":1`
		}
		if name == "time_left" {
			secret = "1h0m0s"
		}
		if name == "rights" {
			secret = "cdrwa"
		}
		request := "GET /ui/views/" + name + "?" + query
		c.want(401, "", request)
		for account, sees := range map[string]bool{"ops": true, "eve": false} {
			if a := c.ask(account, request); strings.Contains(a.Body, secret) != sees || a.Status >= 500 {
				t.Errorf("%s as %s: %+v", request, account, a)
			}
		}
	}
	for _, name := range []string{"cluster", "load"} {
		c.want(401, "", "GET /ui/views/"+name)
		c.want(200, "eve", "GET /ui/views/"+name)
	}
	for _, filter := range []string{"priv", "other"} {
		if a := c.ask("eve", "GET /ui/views/locks?filter="+filter); !strings.Contains(a.Body, `"hidden":2`) {
			t.Errorf("the number of hidden locks depends on the filter: %s", a.Body)
		}
	}
}

func TestConsoleViewsCut(t *testing.T) {
	c := newFixture(t).dialConsole()
	var start struct{ Next string }
	json.Unmarshal([]byte(c.ask("", "GET /ui/views/events?name=/").Body), &start)
	for _, name := range []string{"a", "b", "c", "b"} {
		c.want(201, "", "POST /v1/nodes/locks/"+name+"?parents&sequence=lock- "+strings.Repeat(name, 200))
	}
	for query, want := range map[string]string{
		"locks?limit=1":                       `{"rows":[{"name":"b"`,
		"locks?limit=2&offset=100":            `{"rows":[{"name":"c"`,
		"locks?filter=+C":                     `{"rows":[{"name":"c"`,
		"children?name=/locks&from=b&limit=1": `"next":"c"`,
		"search?filter=locks/b":               `[{"screen":"tree","name":"/locks/b","label":"Node"}]`,
		"events?name=/&since=99999999999":     "cluster_changed",

		"events?name=/&limit=1&filter=lock-&since=" + start.Next: `bb…"}],"total":4`,
	} {
		if a := c.ask("", "GET /ui/views/"+query); !strings.Contains(a.Body, want) {
			t.Errorf("%s lacks %s: %s", query, want, a.Body)
		}
	}
}

func (c consoleConn) has(account, view, want string) {
	c.t.Helper()
	if a := c.want(200, account, "GET /ui/views/"+view); !strings.Contains(a.Body, want) {
		c.t.Errorf("%s as %q lacks %s: %s", view, account, want, a.Body)
	}
}

// TestConsoleFind: a search continues over several requests and subtrees, and finds only what the caller may read.
func TestConsoleFind(t *testing.T) {
	f := newClosed(t)
	for _, path := range []string{"/a/team/early/Needle", "/a/team/zoo/needles", "/a/team/closed/needle", "/a/needle", "/b/team/x/needle"} {
		f.administer(&op.Create{Path: path, Parents: true})
	}
	for i := range 25 {
		hay := &op.Txn{}
		for j := range 1000 {
			hay.Then = append(hay.Then, &op.Create{Path: fmt.Sprintf("/a/team/hay-%d-%d", i, j)})
		}
		f.administer(hay)
	}
	f.administer(&op.Create{Path: "/b/team/needle-with-acl", ACL: only("shop")}, &op.SetRule{Path: "/a/team", ACL: only("eve")},
		&op.SetRule{Path: "/a/team/zoo", ACL: only("eve")}, &op.SetRule{Path: "/a/team/closed", ACL: only("shop")},
		&op.SetRule{Path: "/b/team", ACL: only("eve")})
	c := f.dialConsole()
	c.has("eve", "places", `"rows":[{"path":"/a/team","perms":"cdrwa"},{"path":"/b/team","perms":"cdrwa"}]`)
	c.has("eve", "find?filter=x/NEE", `"rows":[],"searched":20000,"next"`)
	c.has("eve", "find?filter=x/NEE&name=/b/team", `"rows":[{"screen":"tree","name":"/b/team/x/needle"`)
	var found []string
	for from := ""; ; {
		var page struct {
			Rows []struct{ Name string }
			Next *struct{ Name, From string }
		}
		json.Unmarshal([]byte(c.want(200, "eve", "GET /ui/views/find?filter=needle"+from).Body), &page)
		found = append(found, fmt.Sprint(page.Rows))
		if page.Next == nil {
			break
		}
		from = "&name=" + page.Next.Name + "&from=" + page.Next.From
	}
	if got, want := strings.Join(found, " "), "[{/a/team/early/Needle}] [{/a/team/zoo/needles} {/b/team/x/needle}]"; got != want {
		t.Errorf("the requests have found %s, want %s", got, want)
	}
}

func TestConsoleAttention(t *testing.T) {
	f := newClosed(t)
	f.m.tell(func() { f.m.wall = op.Time(time.Now().UnixMilli()) }) // or each item would be a backlog
	c := f.dialConsole()
	for _, i := range []string{"up/instances/a critical", "up/instances/b warning", "down/instances/a critical", "gone/instances/a passing"} {
		path, status, _ := strings.Cut(i, " ")
		c.want(201, "ops", "PUT /v1/services/"+path+` {"address":"a","port":1,"ttl":"1h","status":"`+status+`"}`)
	}
	c.want(201, "ops", "PUT /v1/nodes/services/expected")
	c.want(201, "ops", "PUT /v1/nodes/services/foreign/a?parents {}")
	f.administer(&op.Create{Path: "/services/curator", Kind: op.Container})
	c.want(201, "ops", "POST /v1/queues/fine/items a")
	const down = `{"name":"down","kind":"critical","count":1},{"name":"expected","kind":"empty"}],`
	c.has("ops", "attention", `"queues":{"more":0,"partial":false,"rows":[],`)
	c.has("ops", "attention", `"rows":[`+down)

	c.want(200, "ops", "DELETE /v1/nodes/services/gone?recursive")
	c.has("ops", "attention", `"rows":[{"name":"gone","kind":"empty","since":`)
	c.has("ops", "attention?dismissed=99999999999999", `"rows":[`+down)
	c.has("ops", "attention?dismissed=99999999999999/gone", `"rows":[`+down)
	c.has("ops", "attention?dismissed=99999999999999/other+1/gone", `"rows":[{"name":"gone"`)
	c.has("ops", "services?filter=gone", `"name":"gone"`)
	c.has("eve", "attention", `"services":{"more":0,"partial":false,"rows":[],`)
	f.administer(&op.SetRule{Path: "/services/gone", ACL: only("eve")})
	c.has("eve", "attention", `"name":"gone"`)

	for _, path := range []string{"/queues/fine/items", "/queues/fine"} {
		f.administer(&op.SetQuota{Path: path, Quota: op.Quota{HardBytes: 1}})
		c.has("ops", "attention", `{"name":"fine","kind":"full"`)
		f.administer(&op.SetQuota{Path: path})
	}
}

// TestConsoleEventTimes: an event has a time also if its node is gone.
func TestConsoleEventTimes(t *testing.T) {
	c := newFixture(t).dialConsole()
	var events struct {
		Next string
		Rows []struct{ Time op.Time }
	}
	json.Unmarshal([]byte(c.ask("", "GET /ui/views/events?name=/").Body), &events)
	c.want(201, "", "PUT /v1/nodes/a")
	c.want(200, "", "DELETE /v1/nodes/a")
	a := c.ask("", "GET /ui/views/events?name=/&since="+events.Next)
	json.Unmarshal([]byte(a.Body), &events)
	if len(events.Rows) != 2 || events.Rows[0].Time == 0 || events.Rows[1].Time == 0 {
		t.Error(a.Body)
	}
}

// TestConsoleUpload: an upload changes only what the user has seen and may change.
func TestConsoleUpload(t *testing.T) {
	f := newClosed(t)
	f.administer(&op.Create{Path: "/shop/old", Parents: true}, &op.SetRule{Path: "/shop", ACL: []op.ACL{{Perms: op.Read, Scheme: "user", ID: "eve"}}})
	c := f.dialConsole()
	const url, file = "POST /ui/views/import?path=/shop&file=a.yaml&prune", " new: {data: b}"
	compare := func() string {
		var d view.Difference
		json.Unmarshal([]byte(c.want(200, "eve", url+file).Body), &d)
		if fmt.Sprint(d.Counts) != "map[create:1 delete:1]" {
			t.Errorf("the difference is %+v", d)
		}
		return url + "&apply=" + d.Tag + file
	}
	seen := compare()
	c.want(401, "", seen)
	c.want(403, "shop", url+file)
	c.want(403, "eve", seen)
	c.want(404, "ops", "GET"+seen[len("POST"):])
	c.want(413, "ops", url+" "+strings.Repeat("#", 1<<20+1))
	if a := c.want(400, "ops", url+" a: {}\nb: {colour: red}"); !strings.Contains(a.Body, "a.yaml: line 2") {
		t.Errorf("the error lacks the line: %s", a.Body)
	}
	c.want(200, "ops", "PUT /v1/nodes/shop/old changed")
	if a := c.ask("ops", seen); !strings.Contains(a.Body, "precondition_failed") {
		t.Errorf("an old comparison is applied: %s", a.Body)
	}
	c.want(404, "ops", "GET /v1/nodes/shop/new")
	c.want(200, "ops", compare())
	c.want(200, "ops", "GET /v1/nodes/shop/new")
	c.want(404, "ops", "GET /v1/nodes/shop/old")

	// Small files can stand for many nodes, or for long paths.
	var deep, wide strings.Builder
	for i := range 500 {
		fmt.Fprintf(&deep, "n%d%s:\n", i, strings.Repeat("/a", 250))
	}
	for i := range 5000 {
		fmt.Fprintf(&wide, "n%d:\n", i)
	}
	c.want(413, "eve", url+" "+deep.String())
	c.want(413, "eve", "POST /ui/views/import?path=/shop/"+strings.Repeat("a", 8000)+" "+wide.String())
}

// TestConsoleUploadKeepsHistory: an upload changes neither the values nor the history of a configuration.
func TestConsoleUploadKeepsHistory(t *testing.T) {
	c := newFixture(t).dialConsole()
	c.want(200, "", `PUT /v1/config/app {"values":{"k":"1"}}`)
	const url = "POST /ui/views/import?path="
	for _, upload := range []string{
		"/config/app k: b", "/config/app new: b", "/config/app/k .: b", "/config/app/k below: b", "/config/app .: b",
		"/config/app .history/9: b", "/config&prune other: b", "/ config/app/k: b",
	} {
		if a := c.want(400, "", url+upload); !strings.Contains(a.Body, "coord config set APP -f FILE") {
			t.Errorf("%s: the error doesn't say what to do: %s", upload, a.Body)
		}
	}
	for _, upload := range []string{"/config/app k: 1", "/config/app k: {acl: 'world:anyone:r'}", "/config topics/orders: b", "/config/copy .history/1: b"} {
		c.want(200, "", url+upload)
	}
}

// TestKafkaIsNoApplication: without a chroot, Kafka has its own nodes below /config.
func TestKafkaIsNoApplication(t *testing.T) {
	c := newFixture(t).dialConsole()
	for _, path := range []string{"changes", "topics/orders", "by-hand/key"} {
		c.want(201, "", "PUT /v1/nodes/config/"+path+"?parents {}")
	}
	c.want(200, "", `PUT /v1/config/users {"values":{"k":"v"}}`)
	if a := c.want(200, "", "GET /v1/config"); !strings.Contains(a.Body, `["by-hand","users"]`) {
		t.Error(a.Body)
	}
	c.has("", "configs", `"total":2`)
}

// TestConsoleHungWork: each kind of trouble is named once it is old enough, and none hides another.
func TestConsoleHungWork(t *testing.T) {
	var now atomic.Int64
	f := newFixture(t, func(c *Config) { c.Now = func() time.Time { return time.UnixMilli(now.Load()) } })
	now.Store(int64(f.m.wall))
	c := f.dialConsole()
	want := func(screen, kinds string) {
		t.Helper()
		var all map[string]struct{ Rows []struct{ Name, Kind string } }
		json.Unmarshal([]byte(c.want(200, "", "GET /ui/views/attention?limit=4").Body), &all)
		if got := fmt.Sprint(all[screen].Rows); got != kinds {
			t.Errorf("%s that need attention: %s, want %s", screen, got, kinds)
		}
	}

	c.want(200, "", "PUT /v1/queues/mail?max_items=2")
	c.want(201, "", "POST /v1/queues/mail/items a")
	c.want(201, "", "POST /v1/queues/mail/items b")
	c.want(201, "", "POST /v1/queues/mail/receive?ttl=1h")
	c.want(201, "", "PUT /v1/nodes/queues/mail/failed/99-0000000009?parents")
	c.want(201, "", "POST /v1/queues/later/items?delay=24h a")
	now.Add((59 * time.Minute).Milliseconds())
	want("queues", "[{mail failed} {mail full}]")
	now.Add((2 * time.Minute).Milliseconds())
	want("queues", "[{mail taken} {mail failed} {mail backlog} {mail full}]")

	for name, record := range map[string]string{
		"a": `{"status":"exit code 0"}`, "b": `{"status":"no panic, exit code 1"}`, "c": "damaged", "d": `{"status":"exit code 10"}`,
		"e": `{"status":"panic"}`, "f": `{"failed":true}`, "g": `{"failed":true}`, "h": `{"failed":true}`,
	} {
		c.want(201, "", "PUT /v1/nodes/once/"+name+"/last?parents "+record)
	}
	for job, node := range map[string]string{"i": "period deadline", "j": "run", "k": ""} {
		c.want(201, "", "POST /v1/once/"+job+"?every=24h&ttl=1h")
		for node := range strings.FieldsSeq(node) {
			c.want(200, "", "DELETE /v1/nodes/once/"+job+"/"+node)
		}
	}
	want("jobs", "[{c damaged} {d failed_run} {e failed_run} {f failed_run} {g failed_run} {i overdue} {j unfinished}]")
	c.has("", "jobs?limit=1", `{"rows":[{"once":"c"`)
	c.has("", "jobs?limit=1&offset=8", `{"rows":[{"once":"a"`)
}

// TestConsoleBounds: a cut check says so, and other teams' names don't count.
func TestConsoleBounds(t *testing.T) {
	f := newClosed(t)
	for i := range 3 {
		many := &op.Txn{}
		for j := range 1000 {
			many.Then = append(many.Then, &op.Create{Path: fmt.Sprintf("/once/a-%d-%d", i, j), Parents: true})
		}
		f.administer(many)
	}
	f.administer(&op.Create{Path: "/once/z/last", Data: []byte(`{"failed":true}`), Parents: true}, &op.SetRule{Path: "/once/z", ACL: only("eve")})

	c := f.dialConsole()
	c.has("ops", "attention", `"jobs":{"more":0,"partial":true,"rows":[]`)
	c.has("eve", "attention", `"jobs":{"more":0,"partial":false,"rows":[{"name":"z"`)
	f.administer(&op.Create{Path: "/once/y-1/last", Data: []byte("damaged"), Parents: true})
	c.want(200, "ops", `PUT /v1/rules/once/y-?prefix {"acl":[{"scheme":"user","id":"eve","perms":"r"}]}`)
	c.has("eve", "attention", `"partial":false,"rows":[{"name":"y-1","kind":"damaged"},{"name":"z"`)
	c.has("ops", "jobs?filter=z", `"once":"z"`)
}

// TestConsoleShowsTakenItems: they come first, the longest first, wherever they are in the queue.
func TestConsoleShowsTakenItems(t *testing.T) {
	c := newFixture(t).dialConsole()
	for range 3 {
		c.want(201, "", "POST /v1/queues/mail/items?delay=1h&priority=9 delayed")
	}
	for _, item := range []string{"priority=0 first", "priority=1 second", "priority=2 third"} {
		c.want(201, "", "POST /v1/queues/mail/items?"+item)
		c.want(201, "", "POST /v1/queues/mail/receive?ttl=1h")
	}

	var got struct {
		Info  struct{ Received, Delayed int }
		Items []struct {
			Data string
			Due  int64
		}
	}
	json.Unmarshal([]byte(c.want(200, "", "GET /ui/views/queue?name=mail&limit=2").Body), &got)
	shown := fmt.Sprint(got.Info)
	for _, i := range got.Items {
		shown += fmt.Sprint(" ", i.Data, ":", i.Due != 0)
	}
	if want := "{3 3} first:false second:false delayed:true delayed:true"; shown != want {
		t.Errorf("the queue shows %s, want %s", shown, want)
	}
}

// TestConsoleChecksWhatIsReadable: a node that the caller may not read doesn't make the check
// incomplete, and doesn't hide its queue.
func TestConsoleChecksWhatIsReadable(t *testing.T) {
	f := newClosed(t)
	c := f.dialConsole()
	for _, dir := range []string{"services", "locks", "once"} {
		c.want(200, "ops", "PUT /v1/rules/"+dir+` {"acl":[{"scheme":"user","id":"eve","perms":"r"}]}`)
		c.want(201, "ops", "PUT /v1/nodes/"+dir+"?acl=user:ops:cdrwa")
	}
	c.want(201, "ops", "POST /v1/queues/mail/items a")
	c.want(201, "ops", "PUT /v1/nodes/queues/mail/failed/99-0000000009?parents")
	f.administer(&op.SetRule{Path: "/queues", ACL: only("eve")}, &op.SetRule{Path: "/queues/mail/claims", ACL: only("ops")})

	if got := c.want(200, "eve", "GET /ui/views/attention").Body; strings.Contains(got, `"partial":true`) {
		t.Errorf("the check is %s, want a complete one", got)
	}
	c.has("eve", "attention", `{"name":"mail","kind":"failed"`)
	c.has("eve", "queues", `"queue":"mail"`)
}

// TestConsoleCountsLikeAPI: an item that no consumer can receive isn't a delayed one.
func TestConsoleCountsLikeAPI(t *testing.T) {
	c := newFixture(t).dialConsole()
	c.want(201, "", "POST /v1/queues/mail/items?delay=1h a")
	c.want(201, "", "PUT /v1/nodes/queues/mail/items/by-hand")

	for _, url := range []string{"/v1/queues/mail", "/ui/views/queues"} {
		if got := c.want(200, "", "GET "+url).Body; !strings.Contains(got, `"delayed":1,`) {
			t.Errorf("%s shows %s, want 1 delayed item", url, got)
		}
	}
}

// TestConsoleHungHolder: the warning stays when a waiter repeats its request.
func TestConsoleHungHolder(t *testing.T) {
	var now atomic.Int64
	f := newFixture(t, func(c *Config) { c.Now = func() time.Time { return time.UnixMilli(now.Load()) } })
	c := f.dialConsole()
	after := func(d time.Duration) {
		f.m.tell(func() { f.m.wall += op.Time(d.Milliseconds()); now.Store(int64(f.m.wall)) })
	}
	enter := func(n int) { c.want(201, "", fmt.Sprintf("PUT /v1/nodes/locks/a/lock-%010d?parents", n)) }
	const none = `"locks":{"more":0,"partial":false,"rows":[],`

	enter(1)
	after(15 * time.Minute)
	enter(2)
	c.has("", "attention", none)

	c.want(200, "", "DELETE /v1/nodes/locks/a/lock-0000000002")
	after(time.Hour)
	c.has("", "attention", none)
	enter(3)
	c.has("", "attention", `{"name":"a","kind":"wait","count":1,`)
}

// TestHealthNamesSocket: repairs need the path, but with rules, options are for administrators.
func TestHealthNamesSocket(t *testing.T) {
	f := newFixture(t, func(c *Config) { c.AdminSocket = "/data/admin.sock" })
	check := func(account string, restricted, socket bool) {
		t.Helper()
		got := f.dialConsole().want(200, account, "GET /v1/cluster/health").Body
		if strings.Contains(got, `"restricted":true`) != restricted || strings.Contains(got, "/data/admin.sock") != socket {
			t.Errorf("%q gets %s, want restricted: %t, and the socket: %t", account, got, restricted, socket)
		}
	}
	check("", true, true)
	f.closeCluster()
	check("eve", true, false)
	check("ops", false, false)
}
