package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/test/testenv"
)

// These routes ignore a header, because that does no harm. A new route belongs here only for the same reason.
var (
	// A repetition changes nothing more.
	ignoreKey = []string{
		"releaseLock", "renewLock", "resign", "renewTerm", "passFence", "leaveBarrier", "endOnce", "failOnce", "putLeader", "mayStop", "raiseLevel",
	}
	// They describe the member, not a state of the cluster.
	ignoreLevel = regexp.MustCompile(`^/(debug/.*|[^/]+|v1/(whoami|ws|cluster(/(health|members|leader|config|backup|vitals))?))$`)
)

// TestEachHeaderOfEachRoute sends the requests of testdata/rights.txt, which has a row for each route, with each of coord's
// headers. The header must have its effect, or be refused. A read may ignore the guards of a write, and a write is linearizable
// whatever it asks for.
func TestEachHeaderOfEachRoute(t *testing.T) {
	testenv.Long(t)
	routes := map[string]*spec.Info{}
	for _, i := range spec.All() {
		routes[nameOfRoute(i)] = i
	}
	delete(routes, nameOfRoute(spec.WebSocket.Info))
	eachRightsRow(t, func(row rightsRow) {
		name := nameOfRequest(t, row.request)
		r := routes[name]
		if r == nil || strings.HasPrefix(row.request, "WS ") {
			return
		}
		delete(routes, name)
		t.Run(row.request, func(t *testing.T) {
			x := headerTrial{row.world(t, "ops", false), r, row.request}
			if r.Method == http.MethodGet {
				x.read()
			} else {
				x.write()
			}
		})
	})
	for name := range routes {
		t.Errorf("%s has no row", name)
	}
}

type headerTrial struct {
	*world
	route   *spec.Info
	request string
}

// with sends the request with further headers, as names and values. refused reports an error about the last header.
func (x *headerTrial) with(headers ...string) (h http.Header, code string, refused bool) {
	words := strings.Fields(os.Expand(x.request, func(name string) string { return fmt.Sprint(x.fields[name]) }))
	r := x.record("ops", words, headers...)
	var p spec.Problem
	if r.Code >= 400 {
		json.Unmarshal(r.Body.Bytes(), &p)
	}
	return r.Header(), fmt.Sprint(p.Code), r.Code == 400 && strings.Contains(r.Body.String(), headers[len(headers)-2])
}

func (x *headerTrial) takes(name string) bool { return slices.Contains(x.route.Headers.Request, name) }

// try requires the error that shows a header's effect if the route lists the header, and otherwise a refusal.
func (x *headerTrial) try(listedAs, name, value string, effects ...string) {
	x.t.Helper()
	before := x.tree()
	_, code, refused := x.with(name, value)
	if (x.takes(listedAs) && !slices.Contains(effects, code)) || (!x.takes(listedAs) && !refused) || x.tree() != before {
		x.t.Errorf("with %s: error %q, refused %t", name, code, refused)
	}
}

func (x *headerTrial) read() {
	x.trySession()
	if !x.takes("minZxid") && ignoreLevel.MatchString(x.route.Path) {
		return
	}
	x.try("minZxid", "Coord-Min-Zxid", "99999", "future_zxid")
	if h, code, _ := x.with("Coord-Consistency", "eventual"); h.Get("Coord-Consistency") != "eventual" {
		x.t.Errorf("an eventual read has the level %q and the error %q", h.Get("Coord-Consistency"), code)
	}
}

func (x *headerTrial) trySession() {
	if !x.takes("inSession") {
		return
	}
	_, code, _ := x.with("Coord-Session", x.sessions["ops"].ID.String(), "Coord-Session-Secret", "AAAAAAAAAAAAAAAAAAAAAA")
	if code != "unauthenticated" {
		x.t.Errorf("with a wrong secret: error %q", code)
	}
}

func (x *headerTrial) write() {
	x.trySession()
	if strings.HasSuffix(x.route.Path, "/keepalive") { // see ignoresWriteHeaders
		return
	}
	x.try("fencingToken", "Coord-Fencing-Token", "other=1", "stale_token")
	x.try("ifTag", "If-Match", `"99999.7"`, "bad_version")

	h, first, refused := x.with("Idempotency-Key", "k")
	ignores := slices.Contains(ignoreKey, x.route.ID)
	switch {
	case refused && ignores:
		x.t.Error("the key is refused, although the route is to ignore it")
	case refused:
	case !ignores && (!x.route.Headers.HasKey() || h.Get("Coord-Idempotency-Window") == ""):
		x.t.Errorf("the key is neither used nor refused: error %q", first)
	default:
		before := x.tree()
		again, code, _ := x.with("Idempotency-Key", "k")
		ended := code == "session_expired" && x.route.Method == http.MethodDelete // its secret can no longer be checked
		if x.tree() != before || (!ignores && !ended && (code != first || again.Get("Coord-Zxid") != h.Get("Coord-Zxid"))) {
			x.t.Errorf("the retry has an effect or another response: error %q at %s, then %q at %s",
				first, h.Get("Coord-Zxid"), code, again.Get("Coord-Zxid"))
		}
	}
}

// A retry of a break or a transfer gets the first result, whoever holds the lock or leads by then.
func TestForceWithKey(t *testing.T) {
	f := newFixture(t)
	heldFor := regexp.MustCompile(`"held_for":"[^"]*"`)
	force := func(key string) string {
		r := f.send("DELETE", "/v1/locks/x?force", "", "Idempotency-Key: "+key)
		if r.StatusCode != 200 {
			return r.code()
		}
		return heldFor.ReplaceAllString(string(r.body), "")
	}
	force("early")
	f.must("POST", "/v1/locks/x?owner=stuck&shared&metadata=why&ttl=5m", "")
	first := force("k")
	if !strings.Contains(first, `"owner":"stuck"`) || force("k") != first {
		t.Errorf("on the free lock: %s\nthen %s", first, force("k"))
	}
	f.must("POST", "/v1/locks/x?owner=next&ttl=5m", "")
	if again, early := force("k"), force("early"); again != first || early != "not_holder" {
		t.Errorf("with the next holder: %s and %s", again, early)
	}
	if r := f.must("GET", "/v1/locks/x", ""); !strings.Contains(string(r.body), `"holders":[{"owner":"next"`) {
		t.Errorf("a retry has broken the next holder: %s", r.body)
	}

	transfer := func(key string) string {
		return f.send("POST", "/v1/elections/e/transfer?to=b", "", "Idempotency-Key: "+key).code()
	}
	// campaign returns when the candidate is in the wait queue, or leads.
	campaign := func(name string) {
		r, err := http.Post("http://"+f.addr+"/v1/elections/e?hold&ttl=5m&candidate="+name, "", nil)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { r.Body.Close() })
	}
	transfer("before")
	f.must("POST", "/v1/elections/e?ttl=5m&candidate=a", "")
	campaign("b")
	if moved, idle := transfer("moved"), transfer("idle"); moved+idle != "" {
		t.Fatal(moved, idle)
	}
	campaign("c")
	f.must("POST", "/v1/elections/e/transfer?to=c", "")
	campaign("b")
	got := []string{transfer("before"), transfer("moved"), transfer("idle")}
	if !slices.Equal(got, []string{"not_leader_candidate", "", ""}) {
		t.Errorf("the retries got %q", got)
	}
	if r := f.must("GET", "/v1/nodes/elections/e?children&data", ""); !strings.Contains(string(r.body), `\"owner\":\"c\"`) {
		t.Errorf("a retry has removed the later leader: %s", r.body)
	}
}

// A retry may arrive through a proxy that encodes its path in another way.
func TestKeyAndEncoding(t *testing.T) {
	f := newFixture(t)
	for first, retry := range map[string]string{
		"/v1/queues/a%2Cb/items":       "/v1/queues/a,b/items",
		"/v1/nodes/%C3%A4?sequence=n-": "/v1/nodes/%c3%a4?sequence=n-",
	} {
		f.must("PUT", "/v1/nodes/%C3%A4", "")
		key := "Idempotency-Key: " + first
		if a, b := f.must("POST", first, "x", key), f.send("POST", retry, "x", key); string(a.body) != string(b.body) {
			t.Errorf("%s gets %s, and its retry as %s gets %s", first, a.body, retry, b.body)
		}
	}
	if r := f.send("POST", "/v1/queues/a%252Cb/items", "x", "Idempotency-Key: /v1/queues/a%2Cb/items"); r.code() != "key_mismatch" {
		t.Errorf("the key of another queue gets %s; want key_mismatch", r.body)
	}
}
