package api

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// holder is a request with ?hold, and its events.
type holder struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
}

// follow sends a request and returns it with its response still coming.
func (f *fixture) follow(t *testing.T, target string) *holder { return f.followed(t, "POST", target) }

func (f *fixture) followed(t *testing.T, method, target string) *holder {
	t.Helper()
	conn, err := net.Dial("tcp", f.addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	io.WriteString(conn, onWire(method+" "+target))
	return &holder{t: t, conn: conn}
}

// events returns the body of the response.
func (h *holder) events() *bufio.Reader {
	h.t.Helper()
	h.conn.SetReadDeadline(time.Now().Add(wsPatience))
	if h.in == nil {
		resp, err := http.ReadResponse(bufio.NewReader(h.conn), nil)
		if err != nil {
			h.t.Fatal(err)
		}
		if resp.StatusCode != 200 || resp.Header.Get("Content-Type") != "application/x-ndjson" {
			h.t.Fatalf("%s %s", resp.Status, resp.Header.Get("Content-Type"))
		}
		h.in = bufio.NewReader(resp.Body)
	}
	return h.in
}

// next returns the next event other than alive, as "event token position reason".
func (h *holder) next() string {
	h.t.Helper()
	for {
		line, err := h.events().ReadBytes('\n')
		if err != nil {
			return err.Error()
		}
		var e struct {
			Event, Token, Term, Reason string
			Position                   int
			Problem                    struct{ Code string }
		}
		if err := json.Unmarshal(line, &e); err != nil {
			h.t.Fatalf("%v: %s", err, line)
		}
		if e.Event != "alive" {
			words := []string{e.Event, e.Token, e.Term, e.Reason, e.Problem.Code}
			if e.Position > 0 {
				words = append(words, fmt.Sprint(e.Position))
			}
			return strings.Join(strings.Fields(strings.Join(words, " ")), " ")
		}
	}
}

func (h *holder) want(event string) {
	h.t.Helper()
	if got := h.next(); got != event {
		h.t.Fatalf("got %q, not %q", got, event)
	}
}

// begins expects this event, with any token.
func (h *holder) begins(event string) {
	h.t.Helper()
	if got := h.next(); !strings.HasPrefix(got, event+" ") {
		h.t.Fatalf("got %q, not %s with a token", got, event)
	}
}

// until polls a lock or election until the response contains the text.
func (f *fixture) until(t *testing.T, target, text string) {
	t.Helper()
	var r *response
	for end := time.Now().Add(wsPatience); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		r = f.send("GET", target, "")
		if strings.Contains(string(r.body), text) {
			return
		}
	}
	t.Fatalf("%s never had %s, but %s", target, text, r.body)
}

// TestHold: a client holds a lock, or waits for it, until its connection ends.
func TestHold(t *testing.T) {
	f := newFixture(t)
	a := f.follow(t, "/v1/locks/x?hold&owner=a")
	a.want("acquired 2")
	b := f.follow(t, "/v1/locks/x?hold&owner=b")
	b.want("waiting 1")
	c := f.follow(t, "/v1/locks/x?hold&owner=c")
	c.want("waiting 2")
	d := f.follow(t, "/v1/locks/x?owner=d&wait=10m")
	f.until(t, "/v1/locks/x", `"owner":"d"`)
	b.conn.Close() // as when its process is killed
	c.want("waiting 1")
	a.conn.Close()
	if got := c.next(); !strings.HasPrefix(got, "acquired ") {
		t.Fatalf("c: %s", got)
	}
	f.until(t, "/v1/locks/x", `"released":"released"`)
	d.conn.Close()
	f.until(t, "/v1/locks/x", `"waiters":[]`)
	f.must("DELETE", "/v1/locks/x?force", "")
	c.want("lost broken")
	c.want("EOF")
	f.until(t, "/v1/sessions", `"sessions":[]`) // the lease of d is closed only after d has left the line
}

// acquires reads events until the lock is acquired.
func (h *holder) acquires() {
	h.t.Helper()
	for {
		switch got := h.next(); {
		case strings.HasPrefix(got, "acquired "):
			return
		case !strings.HasPrefix(got, "waiting "):
			h.t.Fatalf("got %q", got)
		}
	}
}

// TestHoldWithDelay: the end of a connection starts the lock delay. The same owner can reclaim the lock ahead of waiters, and a
// release causes no delay.
func TestHoldWithDelay(t *testing.T) {
	f := newFixture(t)
	a := f.follow(t, "/v1/locks/x?hold&owner=a&delay=1h")
	a.acquires()
	b := f.follow(t, "/v1/locks/x?hold&owner=b")
	b.want("waiting 1")
	a.conn.Close()
	f.until(t, "/v1/locks/x", `"delayed":{"owner":"a"`)
	again := f.follow(t, "/v1/locks/x?hold&owner=a&delay=1h")
	again.acquires()
	f.until(t, "/v1/locks/x", `"holders":[{"owner":"a"`)
	f.must("DELETE", "/v1/locks/x?force", "")
	again.want("lost broken")
	b.acquires()
}

// TestHoldEnds: the events that a client gets when its grant or its wait ends.
func TestHoldEnds(t *testing.T) {
	f := newFixture(t)
	a := f.follow(t, "/v1/locks/x?hold&owner=a")
	a.want("acquired 2")
	b := f.follow(t, "/v1/locks/x?hold&wait=1ms")
	b.want("waiting 1")
	b.want("failed lock_held")
	b.want("EOF")
	f.must("DELETE", "/v1/sessions/s-1", "")
	a.want("lost session_expired")
	c := f.follow(t, "/v1/locks/y?hold")
	if got := c.next(); !strings.HasPrefix(got, "acquired ") {
		t.Fatal(got)
	}
	w := f.follow(t, "/v1/locks/y?hold")
	w.want("waiting 1")
	f.s.StartDraining()
	c.want("lost draining")
	w.want("failed draining")
	if r := f.send("POST", "/v1/locks/z?wait=1s", ""); r.code() != "draining" {
		t.Errorf("while draining: %s", r.body)
	}
}

// TestWaitEndsWithSession: a session that ends while waiting gets an error, at once.
func TestWaitEndsWithSession(t *testing.T) {
	f := newFixture(t)
	f.follow(t, "/v1/locks/x?hold").want("acquired 2")
	w := f.follow(t, "/v1/locks/x?hold")
	w.want("waiting 1")
	f.must("DELETE", "/v1/sessions/s-3", "")
	w.want("failed session_expired")
	f.until(t, "/v1/locks/x", `"waiters":[]`)
}

// TestHoldKeepsAlive: holding or waiting keeps the session alive.
func TestHoldKeepsAlive(t *testing.T) {
	testenv.Long(t)
	f := newFixture(t)
	a := f.follow(t, "/v1/locks/x?hold&ttl=4s")
	a.want("acquired 2")
	a.in.ReadBytes('\n') // alive
	f.must("GET", "/v1/sessions/s-1", "")
}

// TestHoldElection: an election is held the same way.
func TestHoldElection(t *testing.T) {
	f := newFixture(t)
	a := f.follow(t, "/v1/elections/boss?hold&candidate=a&ttl=10m") // also its grace period, in real time
	a.want("elected 3")
	b := f.follow(t, "/v1/elections/boss?hold&candidate=b")
	b.want("waiting 1")
	c := f.follow(t, "/v1/elections/boss?hold&candidate=c")
	c.want("waiting 2")
	f.must("POST", "/v1/elections/boss/transfer?to=c", "")
	a.want("lost broken")
	c.want("waiting 1")
	b.want("waiting 2")
	f.until(t, "/v1/elections/boss", `"resigning":true`)
	a.conn.Close()
	c.begins("elected")
	f.until(t, "/v1/elections/boss", `"candidate":"c"`)
	c.conn.Close()
	if got := b.next(); !strings.HasPrefix(got, "elected ") {
		t.Fatalf("b: %s", got)
	}
	done, since := make(chan *response), f.term()
	go func() { done <- f.send("GET", "/v1/elections/boss?wait=10m&since="+since, "") }()
	b.conn.Close()
	if r := <-done; !strings.Contains(string(r.body), `"leader":null`) {
		t.Errorf("observed %s", r.body)
	}
}

// term returns the present term of the election boss.
func (f *fixture) term() string {
	var e struct{ Leader struct{ Term string } }
	json.Unmarshal(f.must("GET", "/v1/elections/boss", "").body, &e)
	return e.Leader.Term
}

// TestDeniedHoldStays: after "lost" with the reason denied, the term stays while its leader stops.
func TestDeniedHoldStays(t *testing.T) {
	f := newClosed(t)
	f.administer(&op.SetRule{Path: "/elections", ACL: only("shop")})
	h := f.follow(t, "/v1/elections/x?hold&candidate=a&ttl=10m\n"+as("shop"))
	h.begins("elected")

	f.administer(&op.SetRule{Path: "/elections", ACL: only("eve")})
	h.want("lost denied")
	h.want("EOF")
	if r := f.send("GET", "/v1/elections/x", "", as("eve")); r.code() != "" || !strings.Contains(string(r.body), `"leader":{`) {
		t.Errorf("another client got %s, want the same leader", r.body)
	}
}

// TestHolderWithoutRightsNoticesLoss: the holder of a lock watches only for the deletion of its
// node, which needs no permission.
func TestHolderWithoutRightsNoticesLoss(t *testing.T) {
	f := newClosed(t)
	f.administer(&op.SetRule{Path: "/locks", ACL: only("shop")})
	h := f.follow(t, "/v1/locks/x?hold&owner=a&ttl=10m\n"+as("shop"))
	h.acquires()

	f.administer(&op.SetRule{Path: "/locks", ACL: only("eve")})
	if r := f.send("POST", "/v1/locks/x", "", as("eve")); r.code() != "lock_held" {
		t.Errorf("another client got %s, want lock_held", r.body)
	}

	f.administer(&op.Delete{Path: "/locks/x", If: op.Always, Recursive: true})
	h.want("lost denied")
}
