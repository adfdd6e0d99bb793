package api

import (
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/op"
)

const preferProgress = "Prefer: wait=86400, coord-progress"

// quickSigns makes a member send the event alive three times a second.
func quickSigns(c *Config) {
	c.Limits.WriteTimeout = time.Second
	c.Limits.PollMax = time.Second
}

// TestProgress: a wait with signs of progress outlasts max-poll, and ends with its grant.
func TestProgress(t *testing.T) {
	for _, c := range []struct{ path, query, event string }{
		{"/v1/locks/x", "?owner=b", "acquired"},
		{"/v1/locks/x", "?owner=b&wait=1h", "acquired"},
		{"/v1/elections/x", "?candidate=b", "elected"},
	} {
		t.Run(c.path+c.query, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, quickSigns)
			first := f.follow(t, c.path+"?hold")
			first.begins(c.event)

			waiter := f.follow(t, c.path+c.query+"\n"+preferProgress)
			for range 5 {
				waiter.alive()
			}
			first.conn.Close()
			waiter.begins(c.event)
			waiter.want("EOF")

			// Unlike a hold, the grant belongs to its lease.
			waiter.conn.Close()
			if r := f.send("POST", c.path+"?wait=1ms", ""); r.code() != "lock_held" {
				t.Errorf("the next request got %s, want lock_held", r.body)
			}
		})
	}
}

// TestProgressOnlyIfPreferred: a program that expects no stream would take 200 for a grant.
func TestProgressOnlyIfPreferred(t *testing.T) {
	t.Parallel()
	f := newFixture(t, quickSigns)
	if r := f.send("POST", "/v1/locks/x", "", preferProgress); r.StatusCode != 201 {
		t.Errorf("a free lock got %s, want 201", r.Status)
	}

	r := f.send("POST", "/v1/locks/x", "", "Accept: application/x-ndjson", "Prefer: wait=86400")
	if r.StatusCode != 409 {
		t.Errorf("a wait without the preference got %s %s, want 409", r.Status, r.body)
	}

	// For a hold, alive would confirm a grant.
	held := f.follow(t, "/v1/locks/x?hold&wait=1s\n"+preferProgress)
	for _, want := range []string{`"event":"waiting"`, `"event":"failed"`} {
		if line := held.line(); !strings.Contains(line, want) {
			t.Errorf("a waiting hold got %s, want %s", line, want)
		}
	}
}

// TestProgressFails: the last event has the whole problem of an ordinary response.
func TestProgressFails(t *testing.T) {
	for name, c := range map[string]struct {
		query string
		cause func(*fixture)
		want  []string
	}{
		"the wait is over": {"?wait=3s", func(*fixture) {}, []string{`"status":409`, `"holder":{`}},
		"the member stops": {
			"", func(f *fixture) { f.s.StartDraining() },
			[]string{`"status":503`, `"code":"draining"`, `"retry_after":`},
		},
		"the token is revoked": {
			"", func(f *fixture) { f.administer(&op.RemoveToken{Account: "shop", Name: "a"}) },
			[]string{`"status":401`, `"code":"unauthenticated"`},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newClosed(t, quickSigns)
			f.administer(&op.SetRule{Path: "/locks", ACL: only("shop")})
			f.must("POST", "/v1/locks/x?ttl=10m", "", as("shop"))
			waiter := f.follow(t, "/v1/locks/x"+c.query+"\n"+preferProgress+"\n"+as("shop"))
			waiter.alive()

			c.cause(f)
			last := waiter.line()
			for last == aliveLine {
				last = waiter.line()
			}
			for _, want := range append(c.want, `"event":"failed"`, `"instance":"urn:`) {
				if !strings.Contains(last, want) {
					t.Errorf("the last event is %s, want %s in it", last, want)
				}
			}
			waiter.want("EOF")
		})
	}
}

const aliveLine = `{"event":"alive"}` + "\n"

func (h *holder) alive() {
	h.t.Helper()
	if got := h.line(); got != aliveLine {
		h.t.Fatalf("got %q, want %q", got, aliveLine)
	}
}

func (h *holder) line() string {
	h.t.Helper()
	line, err := h.events().ReadString('\n')
	if err != nil {
		h.t.Fatal(err)
	}
	return line
}
