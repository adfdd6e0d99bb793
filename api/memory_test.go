package api

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/coord-kv/coord/internal/base/memnet"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/limits/budget"
	"github.com/coord-kv/coord/test/testenv"
)

// dialUnbuffered returns a connection on which the server's writes wait until they are read.
func (f *fixture) dialUnbuffered() net.Conn {
	f.t.Helper()
	ln := memnet.Listen(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	go f.s.Serve(f.t.Context(), ln)
	conn, err := ln.Dial()
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { conn.Close() })
	return conn
}

// stall sends a request and reads one byte, which leaves the server in its first write. resume
// reads the header of the response.
func (f *fixture) stall(target, accept string) (resume func() (*http.Response, error)) {
	f.t.Helper()
	conn := f.dialUnbuffered()
	fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: localhost\r\nAccept: %s\r\nConnection: keep-alive\r\n\r\n", target, accept)

	first := make([]byte, 1)
	if _, err := io.ReadFull(conn, first); err != nil {
		f.t.Fatalf("GET %s: %v", target, err)
	}

	return func() (*http.Response, error) {
		return http.ReadResponse(bufio.NewReader(io.MultiReader(bytes.NewReader(first), conn)), nil)
	}
}

// begin sends a request, and returns the response before its body is read.
func (f *fixture) begin(target, accept string) *http.Response {
	f.t.Helper()
	resume := f.stall(target, accept)
	r, err := resume()
	if err != nil || r.StatusCode != http.StatusOK {
		f.t.Fatalf("GET %s: %v, %v", target, r, err)
	}
	return r
}

// TestSlowReadersOfOldStates: a slow response ends early only if memory is short, and much has changed since it began.
func TestSlowReadersOfOldStates(t *testing.T) {
	testenv.Long(t)
	value := strings.Repeat("v", 500_000)
	for target, accept := range map[string]string{
		"/v1/export/app":               "*/*",
		"/v1/nodes/app/a":              "application/json",
		"/v1/nodes/app/a?raw":          "*/*",
		"/v1/watch/app/a?initial=true": "text/event-stream",
	} {
		for _, test := range []struct{ tight, changed bool }{{true, false}, {false, true}, {true, true}} {
			f := newFixture(t)
			f.s.frontend.OldStates.Limit = 100_000
			f.must("PUT", "/v1/nodes/app/a?parents", value)
			resume := f.stall(target, accept)
			if test.changed {
				f.must("PUT", "/v1/nodes/app/a", "new")
			}
			if test.tight {
				f.s.frontend.SetPressure(budget.Tight)
			}

			r, err := resume()
			if err == nil {
				_, err = io.CopyN(io.Discard, r.Body, int64(len(value)))
			}
			if want := test.tight && test.changed; (err != nil) != want {
				t.Errorf("GET %s with %+v: reading got %v, want an early end: %t", target, test, err, want)
			}
		}
	}
}

// TestSlowInitialState: the same holds for a WebSocket watch, whose path counts too.
func TestSlowInitialState(t *testing.T) {
	testenv.Long(t)
	dir := "/" + strings.Repeat("d", 5000)
	for _, tight := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			ln := newPipes()
			f := newFixtureOn(t, ln)
			f.connect = ln.dial
			f.s.frontend.OldStates.Limit = 100_000
			for i := range 8 {
				f.must("PUT", fmt.Sprintf("/v1/nodes%s/%d?parents", dir, i), strings.Repeat("v", 1_000_000))
			}

			conn, err := wsOver(f.dialUnbuffered(), wsJSON)
			if err != nil {
				t.Fatal(err)
			}
			f.converse(conn, `{"id":1,"op":"hello"}`)
			f.converse(conn, `{"id":2,"op":"watch","recursive":true,"initial":true,"path":"`+dir+`"}`)
			synctest.Wait() // until the server is stuck in the first page
			if used := f.s.frontend.Memory.Usage().Used; used < 2*int64(len(dir))+frontend.ConnBytes {
				t.Errorf("a connection and a watch with a path of %d bytes count as %d", len(dir), used)
			}

			f.must("PUT", "/v1/nodes"+dir+"/7", "new")
			if tight {
				f.s.frontend.SetPressure(budget.Tight)
			}
			synctest.Wait() // the server closes the connection in the background

			for page := []byte(nil); err == nil && !bytes.Contains(page, []byte(dir+"/7")); {
				_, page, err = conn.ReadMessage()
			}
			if (err != nil) != tight {
				t.Errorf("with tight = %t, reading the initial state got %v", tight, err)
			}
		})
	}
}

// TestReadersShareValue: slow readers of one value leave room for their neighbour, who still gets the newest value.
func TestReadersShareValue(t *testing.T) {
	f := newFixture(t, func(c *Config) { c.Limits.AnswerBytes = 500_000 })
	old, next := strings.Repeat("a", 200_000), strings.Repeat("b", 200_000)
	f.must("PUT", "/v1/nodes/map", old)
	var slow []*http.Response
	for range 10 {
		slow = append(slow, f.begin("/v1/nodes/map", "application/json"), f.begin("/v1/nodes/map?raw", "*/*"))
	}
	if used := f.s.frontend.Answers.Usage().Used; used < 200_000 || used > 201_000 {
		t.Errorf("20 readers of 200,000 bytes count as %d, want one copy", used)
	}
	f.must("PUT", "/v1/nodes/map", next)
	if r := f.must("GET", "/v1/nodes/map", ""); !bytes.Contains(r.body, []byte(next)) {
		t.Errorf("the neighbour got %.50s, want the new value", r.body)
	}
	for _, r := range slow {
		if body, err := io.ReadAll(r.Body); err != nil || !bytes.Contains(body, []byte(old)) {
			t.Errorf("a slow reader got %.50s and %v, want the old value", body, err)
		}
	}
}

// TestStreamsCountInBytes: a stream counts with its connection and its path.
func TestStreamsCountInBytes(t *testing.T) {
	f := newFixture(t)
	f.begin("/v1/watch/"+strings.Repeat("a", 10_000), "text/event-stream")
	if used := f.s.frontend.Memory.Usage().Used; used < 60_000 || used > 70_000 {
		t.Errorf("a stream with a path of 10,000 bytes counts as %d, want 60,000 to 70,000", used)
	}
}

// TestRefusedPollLeavesRoom: a client whose long poll is refused doesn't keep its connection, which a health check may need.
func TestRefusedPollLeavesRoom(t *testing.T) {
	f := newFixture(t)
	defer fillUp(f.s.frontend.Polls)()
	conn := f.dialUnbuffered()
	fmt.Fprint(conn, "GET /v1/watch/a HTTP/1.1\r\nHost: localhost\r\n\r\n")
	r, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil || r.Header.Get("Retry-After") == "" || !r.Close {
		t.Errorf("got %+v and %v, want a refusal that closes the connection", r, err)
	}
}
