package api

import (
	"encoding/json"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// jsonConn is a client that uses JSON.
type jsonConn struct {
	t  testing.TB
	ws *websocket.Conn
}

// said is a message from the server, with the fields that these tests need.
type said struct {
	ID       int
	OK       *struct{ Session, Secret, Token, Term, Lock string }
	Error    *struct{ Code, Detail string }
	Progress *struct{ Position int }
	Lock     *struct{ Name, Token, Lost string }
	Election *struct{ Lost string }
	Goaway   *struct{ Reason string }
}

func (f *fixture) dialJSON(hello string) (*jsonConn, said) {
	f.t.Helper()
	c := &jsonConn{f.t, f.dial(wsJSON)}
	c.send(hello)
	return c, c.next()
}

func (c *jsonConn) send(messages ...string) {
	c.t.Helper()
	for _, m := range messages {
		if err := c.ws.WriteMessage(websocket.TextMessage, []byte(m)); err != nil {
			c.t.Fatal(err)
		}
	}
}

func (c *jsonConn) read() (s said, err error) {
	c.ws.SetReadDeadline(time.Now().Add(wsPatience))
	_, p, err := c.ws.ReadMessage()
	if err == nil {
		err = json.Unmarshal(p, &s)
	}
	return s, err
}

func (c *jsonConn) next() said {
	c.t.Helper()
	s, err := c.read()
	if err != nil {
		c.t.Fatal(err)
	}
	return s
}

// ask sends a request and returns its response. It skips progress messages.
func (c *jsonConn) ask(message string) said {
	c.t.Helper()
	c.send(message)
	for {
		if s := c.next(); s.Progress == nil {
			return s
		}
	}
}

const sessionHello = `{"id":1,"op":"hello","session":{"ttl":"2m"}}`

// TestWebSocketWaiterDies: if the connection of a waiter breaks, the waiter leaves the wait queue at once, and the next
// one moves up. Locks that the connection held stay with the session.
func TestWebSocketWaiterDies(t *testing.T) {
	f := newFixture(t)
	a, _ := f.dialJSON(sessionHello)
	if g := a.ask(`{"id":2,"op":"lock","name":"x","owner":"a"}`); g.OK == nil {
		t.Fatalf("got %+v", g)
	}
	b, _ := f.dialJSON(sessionHello)
	b.send(`{"id":2,"op":"lock","name":"x","owner":"b"}`)
	b.next()
	c, _ := f.dialJSON(sessionHello)
	c.send(`{"id":2,"op":"lock","name":"x","owner":"c"}`)
	if p := c.next(); p.Progress == nil || p.Progress.Position != 2 {
		t.Fatalf("got %+v", p)
	}
	b.ws.NetConn().(*net.TCPConn).SetLinger(0) // like when its process is killed
	b.ws.NetConn().Close()
	if p := c.next(); p.Progress == nil || p.Progress.Position != 1 {
		t.Errorf("got %+v", p)
	}
	a.ws.Close()
	f.idle(1)
	if r := f.must("GET", "/v1/locks/x", ""); !strings.Contains(string(r.body), `"owner":"a"`) || strings.Contains(string(r.body), `"owner":"b"`) {
		t.Errorf("got %s", r.body)
	}
}

// TestWebSocketLockLimits: the errors of a wait that has ended, and the maximum number of lock requests on a
// connection.
func TestWebSocketLockLimits(t *testing.T) {
	testenv.Long(t)
	f := newFixture(t)
	a, _ := f.dialJSON(sessionHello)
	b, _ := f.dialJSON(sessionHello)
	a.ask(`{"id":2,"op":"lock","name":"x"}`)
	if e := b.ask(`{"id":2,"op":"lock","name":"x","wait":"1ms"}`); e.Error == nil || e.Error.Code != "lock_held" {
		t.Errorf("got %+v", e)
	}
	for i := range 128 - 1 {
		if g := a.ask(fmt.Sprintf(`{"id":3,"op":"lock","name":"l%d"}`, i)); g.OK == nil {
			t.Fatalf("lock %d: %+v", i, g.Error)
		}
	}
	if e := a.ask(`{"id":3,"op":"lock","name":"more"}`); e.Error == nil || e.Error.Code != "overloaded" {
		t.Errorf("got %+v", e)
	}
	if r := a.ask(`{"id":3,"op":"unlock","name":"l0"}`); r.Error != nil {
		t.Errorf("got %+v", r.Error)
	}
	if r := a.ask(`{"id":3,"op":"lock","name":"l0"}`); r.Error != nil {
		t.Errorf("got %+v", r.Error)
	}
	if r := a.ask(`{"id":3,"op":"get","path":"/locks"}`); r.Error != nil {
		t.Errorf("got %+v", r)
	}
	a.ask(`{"id":3,"op":"bye"}`)
	if g := b.ask(`{"id":3,"op":"lock","name":"x"}`); g.OK == nil {
		t.Errorf("got %+v", g)
	}
	b.ws.Close()
	f.idle(0)
	if n := f.s.frontend.Polls.Usage().Used; n != 0 {
		t.Errorf("%d lock requests are left", n)
	}
}

// TestWebSocketLockDrain: when the server stops, waits end, but locks are still held, and the client can continue on
// another member.
func TestWebSocketLockDrain(t *testing.T) {
	f := newFixture(t)
	a, _ := f.dialJSON(sessionHello)
	a.ask(`{"id":2,"op":"lock","name":"x"}`)
	b, _ := f.dialJSON(sessionHello)
	b.send(`{"id":2,"op":"lock","name":"x"}`)
	b.next()
	f.s.StartDraining()
	drained, asked := false, false
	for !drained || !asked {
		switch s := b.next(); {
		case s.Goaway != nil:
			asked = true
		case s.Error != nil && s.Error.Code == "draining":
			drained = true
		default:
			t.Fatalf("got %+v", s)
		}
	}
	if s := a.next(); s.Goaway == nil {
		t.Errorf("got %+v", s)
	}
	if s := a.ask(`{"id":3,"op":"unlock","name":"x"}`); s.OK == nil {
		t.Errorf("got %+v", s)
	}
}

// TestWebSocketTakesUp: if a member crashed before it could remove a waiter from the wait queue, the waiter is removed
// when the session is resumed.
func TestWebSocketTakesUp(t *testing.T) {
	f := newFixture(t)
	a, _ := f.dialJSON(sessionHello)
	a.ask(`{"id":2,"op":"lock","name":"x","owner":"a"}`)
	b, w := f.dialJSON(sessionHello)
	b.ws.Close()
	f.idle(1)
	var id op.SessionID
	if err := id.UnmarshalText([]byte(w.OK.Session)); err != nil {
		t.Fatal(err)
	}
	f.m.Do(t.Context(), &op.Request{Session: id, Op: &op.Create{ // left behind by a member that has crashed
		Path: "/locks/x/_c_00000000-0000-4000-8000-000000000000-lock-", Data: []byte(`{"owner":"b"}`), Kind: op.Ephemeral, Sequence: true,
	}})
	c, _ := f.dialJSON(fmt.Sprintf(`{"id":1,"op":"hello","session":{"resume":%q,"secret":%q}}`, w.OK.Session, w.OK.Secret))
	c.send(`{"id":2,"op":"lock","name":"x","owner":"b"}`)
	if p := c.next(); p.Progress == nil || p.Progress.Position != 1 {
		t.Errorf("got %+v", p)
	}
	a.ask(`{"id":3,"op":"unlock","name":"x"}`)
	if g := c.next(); g.OK == nil || g.OK.Lock != "x" {
		t.Errorf("got %+v", g)
	}
}

// TestWebSocketBearer: credentials can be sent as a subprotocol.
func TestWebSocketBearer(t *testing.T) {
	f := newFixture(t)
	f.m.Do(t.Context(), &op.Request{Op: &op.Create{
		Path: "/mine", Data: []byte("x"), ACL: []op.ACL{{Perms: op.AllPerm, Scheme: "digest", ID: frontend.Digest("ann", "a")}},
	}})
	for protocol, want := range map[string]string{wsJSON: "denied", wsJSON + ", coord.bearer.YW5uOmE": ""} {
		c := &jsonConn{t, f.dial(protocol)}
		c.send(`{"id":1,"op":"hello"}`)
		c.next()
		code := ""
		if s := c.ask(`{"id":2,"op":"get","path":"/mine"}`); s.Error != nil {
			code = s.Error.Code
		}
		if code != want {
			t.Errorf("%s: %q", protocol, code)
		}
	}
}

// oddNames are unusual names of locks and elections. Those that are valid must work like any other.
var oddNames = []struct {
	name string
	ok   bool
}{
	{"nightly", true}, {"at-least", true}, {"t-0000000001", true}, {"with space", true}, {"ünïcödé", true}, {"锁", true},
	{"%2F", true}, {"?wait=1", true}, {"#", true}, {"&", true}, {`"`, true}, {`\`, true}, {"..x", true}, {"-", true},
	{"lock-0000000001", true}, {"__lock__", true}, {"{}", true}, {"renew", true}, {"e\u0301", true},
	{"", false}, {"/", false}, {"..", false}, {".", false}, {"a/b", false}, {"//", false}, {"/a/", false}, {"\x00", false},
	{"a\nb", false}, {"\x7f", false}, {"\u0085", false}, {"\ufffe", false}, {"🔒", false}, {strings.Repeat("x", op.MaxPathBytes), false},
	{strings.Repeat("/a", 600), false},
}

// TestOddNames: the same names are valid over HTTP, over WebSocket and in Go. For the others, the error is bad_path or
// bad_request, and nothing changes.
func TestOddNames(t *testing.T) {
	f := newFixture(t)
	c, _ := f.dialJSON(sessionHello)
	for _, n := range oddNames {
		if _, err := recipe.Dir(recipe.LocksDir, n.name); (err == nil) != n.ok {
			t.Errorf("%.40q in Go: %v", n.name, err)
		}
		quoted, _ := json.Marshal(n.name)
		for _, verb := range []string{"lock", "campaign"} {
			s := c.ask(fmt.Sprintf(`{"id":2,"op":%q,"name":%s}`, verb, quoted))
			switch {
			case n.ok && s.OK == nil:
				t.Errorf("%s %.40q over a connection: %+v", verb, n.name, s.Error)
			case !n.ok && (s.Error == nil || s.Error.Code != "bad_request"):
				t.Errorf("%s %.40q over a connection: %+v", verb, n.name, s)
			}
		}
		if n.ok {
			c.ask(fmt.Sprintf(`{"id":2,"op":"unlock","name":%s}`, quoted))
			c.ask(fmt.Sprintf(`{"id":2,"op":"resign","name":%s}`, quoted))
		}
		if len(n.name) < op.MaxPathBytes { // otherwise the request exceeds the limit for HTTP headers
			f.tryOddName(n.name, n.ok)
		}
	}
	locks := f.must("GET", "/v1/locks", "")
	if strings.Contains(string(locks.body), `"holders":[{`) {
		t.Errorf("a lock is left: %.200s", locks.body)
	}
}

// TestPathAsName: a lock or an election that is shared with ZooKeeper's clients can be anywhere.
func TestPathAsName(t *testing.T) {
	f := newFixture(t)
	f.tryOddName("/app/db", true)
	f.must("POST", "/v1/elections/%2Fapp%2Fleader?scheme=kazoo&candidate=ann", "")
	if r := f.must("GET", "/v1/nodes/app/leader?children", ""); !strings.Contains(string(r.body), "__lock__") {
		t.Errorf("the candidates: %s", r.body)
	}
	if r := f.must("GET", "/v1/elections/%2Fapp%2Fleader", ""); !strings.Contains(string(r.body), `"candidate":"ann"`) {
		t.Errorf("the election: %s", r.body)
	}
}

// tryOddName acquires and releases a lock over HTTP.
func (f *fixture) tryOddName(name string, ok bool) {
	f.t.Helper()
	target := "/v1/locks/" + escapeAll(name)
	if len(name) > 1000 {
		target = "/v1/locks/" + name
	}
	r := f.handshake("POST " + target + "?ttl=10s")
	switch {
	case !ok && (r.StatusCode < 400 || r.StatusCode >= 500):
		f.t.Errorf("%.40q over HTTP: %s", name, r.Status)
	case !ok:
		return
	case r.StatusCode != 201:
		f.t.Errorf("%.40q over HTTP: %s\n%s", name, r.Status, r.body)
		return
	}
	var g struct{ Session, Secret string }
	json.Unmarshal(r.body, &g)
	r = f.handshake("DELETE " + target + "\nCoord-Session: " + g.Session + "\nCoord-Session-Secret: " + g.Secret)
	if r.StatusCode != 200 {
		f.t.Errorf("release %.40q over HTTP: %s\n%s", name, r.Status, r.body)
	}
}

// escapeAll escapes every byte, so that none has a special meaning in a URL.
func escapeAll(s string) string {
	var b strings.Builder
	for i := range len(s) {
		fmt.Fprintf(&b, "%%%02X", s[i])
	}
	return b.String()
}

// TestWebSocketHolderDenied: a leader that may no longer watch its election is told to stop.
func TestWebSocketHolderDenied(t *testing.T) {
	f := newClosed(t)
	f.administer(&op.SetRule{Path: "/elections", ACL: only("shop")}, &op.SetRule{Path: "/history", ACL: only("shop")})
	c, _ := f.dialJSON(`{"id":1,"op":"hello","session":{"ttl":"5m"},"credentials":"` + tokenOf("shop") + `"}`)
	if s := c.ask(`{"id":2,"op":"campaign","name":"x"}`); s.OK == nil {
		t.Fatalf("campaign: %+v; want the leadership", s.Error)
	}
	f.administer(&op.SetRule{Path: "/elections", ACL: only("eve")})
	if s := c.next(); s.Election == nil || s.Election.Lost != "denied" {
		t.Errorf("after the change of the rule: %+v; want lost: denied", s)
	}
}
