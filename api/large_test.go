package api

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// TestEventsKeepData: events with more data than one response has come in several, each with its data.
func TestEventsKeepData(t *testing.T) {
	testenv.Long(t)
	const n, size = 10, 1 << 20
	f := newFixture(t)
	for i := range n {
		f.m.Do(t.Context(), &op.Request{Op: &op.Create{Path: fmt.Sprint("/a/", i), Parents: true, Data: []byte(strings.Repeat("x", size))}})
	}
	check := func(how string, next func() []spec.Event) {
		t.Helper()
		for i := 0; i < n; {
			events := next()
			if len(events) == 0 || len(events) > n/2 {
				t.Fatalf("%s: a response has %d events; want 1 to %d", how, len(events), n/2)
			}
			for _, e := range events {
				if e.Path == "/a" {
					continue
				}
				if want := fmt.Sprint("/a/", i); e.Path != want || e.Data == nil {
					t.Fatalf("%s: an event of %s, with data: %t; want %s with data", how, e.Path, e.Data != nil, want)
				}
				i++
			}
		}
	}
	var poll spec.Events
	check("long poll", func() []spec.Event {
		body := f.must("GET", fmt.Sprintf("/v1/watch/a?wait=0s&since=%d", poll.Next), "").body
		poll = spec.Events{}
		json.Unmarshal(body, &poll)
		return poll.Events
	})
	c, _ := f.dialJSON(`{"id":1,"op":"hello"}`)
	c.ask(`{"id":2,"op":"watch","path":"/a","since":"0"}`)
	check("WebSocket", func() []spec.Event {
		var message spec.Events
		if err := c.ws.ReadJSON(&message); err != nil {
			t.Fatal(err)
		}
		return message.Events
	})
}

// TestPollHasLatestValues: a client that has fallen behind needs no read for each node.
func TestPollHasLatestValues(t *testing.T) {
	f := newFixture(t)
	large := strings.Repeat("x", 1<<20)
	for _, name := range []string{"large", "gone", "again", "again"} {
		f.must("PUT", "/v1/nodes/a/"+name+"?parents", "old")
	}
	f.must("PUT", "/v1/nodes/a/large", large)
	f.must("DELETE", "/v1/nodes/a/gone", "")
	f.must("PUT", "/v1/nodes/a/again", "new")

	latestUpTo := func(room int) (got []string) {
		v, _, err := f.m.View(t.Context(), op.ReadOptions{Level: op.Linearizable})
		if err != nil {
			t.Fatal(err)
		}
		events := []frame.Event{{Event: op.Event{Type: op.Changed, Path: "/filler"}, HasData: true, Data: make([]byte, handler.AnswerData-room)}}
		for _, name := range []string{"large", "gone", "again", "again"} {
			events = append(events, frame.Event{Event: op.Event{Type: op.Changed, Path: "/a/" + name}})
		}
		for _, e := range handler.LatestChanges(v, nil, events) {
			got = append(got, fmt.Sprintf("%s %s %.3s", e.Type, e.Path, e.Data))
		}
		return got
	}
	want := []string{"changed /a/again new", "deleted /a/gone ", "changed /a/large xxx"}
	for room, n := range map[int]int{2 << 20: 3, 1 << 10: 2, 0: 0} {
		if got := latestUpTo(room); !slices.Equal(got, want[:n]) {
			t.Errorf("with room for %d bytes, the latest changes are %q; want %q", room, got, want[:n])
		}
	}
}

// TestStreamKeepsData is TestEventsKeepData for an event stream.
func TestStreamKeepsData(t *testing.T) {
	inBubble(t, Limits{}, func(b *bubble) {
		for i := range 6 {
			b.write(set(fmt.Sprint("/", i), strings.Repeat("x", 1<<20)))
		}
		c := b.events("/v1/watch/?since=0")
		defer c.conn.Close()
		for i := range 6 {
			if m := c.message(); !strings.Contains(m, fmt.Sprintf(`"path":"/%d"`, i)) || len(m) < 1<<20 {
				t.Errorf("message %d has %d bytes: %.200s; want the event of /%[1]d with its data", i, len(m), m)
			}
		}
	})
}

// TestLargeValueStaysOutOfLog: a value above data_bytes is refused without a zxid.
func TestLargeValueStaysOutOfLog(t *testing.T) {
	f := newFixture(t)
	value := strings.Repeat("x", 1<<20+1)
	before := f.must("PUT", "/v1/nodes/a", "").Header.Get("Coord-Zxid")
	const want = "the value has 1048577 bytes, and the limit data_bytes is 1048576"
	for _, request := range []string{"PUT /v1/nodes/a", "POST /v1/queues/q/items"} {
		method, target, _ := strings.Cut(request, " ")
		if r := f.send(method, target, value); !strings.Contains(string(r.body), want) {
			t.Errorf("%s: %s; want %q", request, r.body, want)
		}
	}
	c, _ := f.dialJSON(`{"id":1,"op":"hello"}`)
	if s := c.ask(`{"id":2,"op":"set","path":"/a","data":"` + value + `"}`); s.Error == nil || s.Error.Code != "too_large" {
		t.Errorf("set over WebSocket: %+v; want too_large", s)
	}
	if after := f.must("GET", "/v1/nodes/a", "").Header.Get("Coord-Zxid"); after != before {
		t.Errorf("the zxid has risen from %s to %s; want no entry in the log", before, after)
	}
}

// TestLongLockName: the session that is made for a request names the lock in its metadata, which has a limit.
func TestLongLockName(t *testing.T) {
	const want = "the new session's metadata"
	if r := newFixture(t).send("POST", "/v1/locks/"+strings.Repeat("n", 5000), ""); !strings.Contains(string(r.body), want) {
		t.Errorf("a lock with a name of 5,000 bytes: %.300s; want %q", r.body, want)
	}
}

// TestLargeHeader: the refusal is a problem document.
func TestLargeHeader(t *testing.T) {
	f := newFixture(t)
	f.must("GET", "/v1/nodes/", "", "Cookie: "+strings.Repeat("x", 16<<10))
	r := f.send("GET", "/v1/nodes/", "", "Cookie: "+strings.Repeat("x", 20<<10))
	if r.StatusCode != 431 || r.code() != "too_large" || !strings.Contains(string(r.body), "max-header-size") {
		t.Errorf("a cookie of 20 KiB: %d %s; want 431, too_large and the option", r.StatusCode, r.body)
	}
}

// TestLongHeadersCount: a long header takes its client's memory for bodies until its connection ends, also with TLS.
func TestLongHeadersCount(t *testing.T) {
	f := newFixture(t)
	cert, roots := selfSigned(t)
	secure, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go f.s.ServeTLS(t.Context(), secure, &tls.Config{Certificates: []tls.Certificate{cert}})
	used := func() int64 { return f.s.frontend.Bodies.Usage().Used }
	for _, dial := range []func() (net.Conn, error){
		func() (net.Conn, error) { return net.Dial("tcp", f.addr) },
		func() (net.Conn, error) { return tls.Dial("tcp", secure.Addr().String(), &tls.Config{RootCAs: roots}) },
	} {
		conn, err := dial()
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(conn, "GET /v1/nodes/"+strings.Repeat("x", 200<<10))
		eventually(t, "the unfinished header counts", func() bool { return used() > 150<<10 })
		conn.Close()
		eventually(t, "its memory is free", func() bool { return used() == 0 })
	}
}

// TestOriginalPath: the header restores what a proxy has decoded, and nothing else.
func TestOriginalPath(t *testing.T) {
	f := newFixture(t)
	f.must("POST", "/v1/locks/%2Fa%2Fb?owner=ann", "")
	for arrived, want := range map[string]string{
		"/v1/locks/%2Fa%2Fb": `"owner":"ann"`, "/v1/locks/a/b": `"owner":"ann"`, "/v1/locks//a/b": `"owner":"ann"`, "/v1/locks/a": "bad_request",
	} {
		if r := f.send("GET", arrived, "", spec.PathHeader+": /v1/locks/%2Fa%2Fb"); !strings.Contains(string(r.body), want) {
			t.Errorf("GET %s: %s; want %s", arrived, r.body, want)
		}
	}
}
