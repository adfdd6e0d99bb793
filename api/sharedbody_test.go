package api

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/op"
)

// stalledClient is a client at an address of its own, which takes no response until resume is closed.
type stalledClient struct {
	*httptest.ResponseRecorder
	resume chan struct{}
}

func (c *stalledClient) Write(b []byte) (int, error) {
	if len(b) >= frontend.LargeAnswer {
		<-c.resume
	}
	return c.ResponseRecorder.Write(b)
}

// askFrom begins a GET request from the address 10.0.0.host, and returns when it can't go on.
func askFrom(b *bubble, host int, target, accept string) *stalledClient {
	c := &stalledClient{httptest.NewRecorder(), make(chan struct{})}
	r := httptest.NewRequestWithContext(b.Context(), http.MethodGet, "http://localhost"+target, nil)
	r.RemoteAddr = fmt.Sprintf("10.0.0.%d:1", host)
	r.Header.Set("Accept", accept)
	go b.s.Handler().ServeHTTP(c, r)
	synctest.Wait()
	return c
}

func (c *stalledClient) finish() string {
	close(c.resume)
	synctest.Wait()
	body, _ := io.ReadAll(c.Body)
	return string(body)
}

func largeService(b *bubble) {
	for i := range 100 {
		b.write(set(fmt.Sprint("/services/web/i", i), `{"address":"10.1.1.1","port":80,"status":"passing","meta":{"m":"`+strings.Repeat("m", 1000)+`"}}`))
	}
}

// TestWokenRequestsShareResponse: clients at different addresses get one copy, and only a client that still reads it pays for it.
func TestWokenRequestsShareResponse(t *testing.T) {
	for _, test := range []struct{ target, accept string }{
		{"/v1/services/web?since=SINCE", "*/*"},
		{"/v1/nodes/services/web?children&data", "*/*"},
		{"/v1/watch/services/web/i0?since=SINCE", "*/*"},
		{"/v1/watch/services/web/i0?since=SINCE", "text/event-stream"},
	} {
		inBubble(t, Limits{}, func(b *bubble) {
			largeService(b)
			target := strings.Replace(test.target, "SINCE", fmt.Sprintf("%d", b.m.machine.Zxid()), 1)
			var clients []*stalledClient
			for host := range 10 {
				clients = append(clients, askFrom(b, host, target, test.accept))
			}
			b.write(set("/services/web/i0", strings.Repeat("x", frontend.LargeAnswer)))
			time.Sleep(2 * pollInterval) // in virtual time; two clients may share a slot of the pacer by chance
			synctest.Wait()
			answers := b.s.frontend.Answers
			used := answers.Usage().Used
			for i, c := range clients {
				if now := answers.Usage(); now.Used != used || now.Largest != used {
					t.Errorf("%s: after %d clients, the pool has %+v, want %d bytes for one client", target, i, now, used)
				}
				if got := int64(len(c.finish())); got < frontend.LargeAnswer || used > got || used < got-100 {
					t.Errorf("%s: client %d got %d bytes, and all clients counted as %d; want one copy", target, i, got, used)
				}
			}
			if left := answers.Usage().Used; left != 0 {
				t.Errorf("%s: %d bytes count for nobody", target, left)
			}
		})
	}
}

// TestSharedResponseKeepsRights: while a response is being sent, others get what their own rights, parameters and state allow.
func TestSharedResponseKeepsRights(t *testing.T) {
	inBubble(t, Limits{}, func(b *bubble) {
		largeService(b)
		first := []op.ACL{{Perms: op.Read, Scheme: "ip", ID: "10.0.0.1"}}
		b.write(&op.Create{Path: "/services/web/secret", Data: []byte(`{"address":"10.9.9.9","port":80,"status":"critical"}`), ACL: first})
		slow := askFrom(b, 1, "/v1/services/web", "*/*")
		sees := func(host int, target string) bool {
			return strings.Contains(askFrom(b, host, target, "*/*").finish(), "10.9.9.9")
		}
		if !sees(1, "/v1/services/web") || sees(2, "/v1/services/web") || sees(1, "/v1/services/web?passing") {
			t.Error("only the address in the ACL must see the critical instance, and only without ?passing")
		}
		b.write(set("/services/web/new", `{"address":"10.8.8.8","port":80,"status":"passing"}`))
		if got := askFrom(b, 1, "/v1/services/web", "*/*").finish(); !strings.Contains(got, "10.8.8.8") {
			t.Error("a request after a change got the list from before")
		}
		slow.finish()
	})
}

// TestLargeBuildsTakeTurns: a large response waits for a turn, and returns it before it is sent. A small one needs none.
func TestLargeBuildsTakeTurns(t *testing.T) {
	inBubble(t, Limits{}, func(b *bubble) {
		largeService(b)
		for range cap(b.s.builds) {
			b.s.builds <- struct{}{}
		}
		if got := askFrom(b, 1, "/v1/services/web/instances/i0", "*/*").finish(); got == "" {
			t.Error("a small response has waited for a turn")
		}
		var clients []*stalledClient
		for _, target := range []string{"/v1/services/web", "/v1/services/web?passing", "/v1/watch/services?recursive&initial", "/v1/nodes/services?depth=0"} {
			clients = append(clients, askFrom(b, 1, target, "*/*"))
		}
		if used := b.s.frontend.Answers.Usage().Used; used != 0 {
			t.Errorf("%d bytes were built without a turn", used)
		}
		<-b.s.builds
		synctest.Wait()
		if used := b.s.frontend.Answers.Usage().Used; used < 4*100_000 {
			t.Errorf("with one turn and stalled clients, %d bytes were built, want all four responses", used)
		}
		for _, c := range clients {
			c.finish()
		}
	})
}
