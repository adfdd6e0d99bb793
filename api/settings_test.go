package api

import (
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/protocol/stateversion"
	"github.com/coord-kv/coord/op"
)

// wantAfter sends a request, and checks that its response contains a text.
func (f *fixture) wantAfter(method, target, body, want string, headers ...string) {
	f.t.Helper()
	if got := string(f.send(method, target, body, headers...).body); !strings.Contains(got, want) {
		f.t.Errorf("%s %s %s: the response lacks %s: %s", method, target, body, want, got)
	}
}

func TestPutKeepsLimitsOfQueue(t *testing.T) {
	f := newFixture(t)
	f.must("PUT", "/v1/queues/jobs?max_items=7&max_attempts=50", "")
	f.wantAfter("PUT", "/v1/queues/jobs?retry_delay=5s", "", `"max_items":7,"max_bytes":67108864,"max_attempts":50,"retry_delay":"5s"}`)
	f.wantAfter("PUT", "/v1/queues/jobs?max_bytes=9", "", `"max_items":7,"max_bytes":9,"max_attempts":50,"retry_delay":"5s"}`)
	f.wantAfter("PUT", "/v1/queues/jobs?max_attempts=5&retry_delay=1s", "", `"max_items":7,"max_bytes":9}`)
}

func TestPutKeepsRateOfAccount(t *testing.T) {
	for _, version := range []uint32{stateversion.KeptSettings - 1, stateversion.KeptSettings} {
		f := newClosed(t)
		f.administer(&op.SetLevel{Level: version})
		for _, step := range [][2]string{{"", `"rate":0`}, {"?rate=9", `"rate":9`}, {"", `"rate":9`}, {"?rate=0", `"rate":0`}} {
			f.wantAfter("PUT", "/v1/accounts/new"+step[0], "", step[1], as("ops"))
			f.wantAfter("GET", "/v1/accounts/new", "", step[1], as("ops"))
		}
	}
}

func TestPutKeepsFieldsOfInstance(t *testing.T) {
	f := newFixture(t)
	const target = "/v1/services/web/instances/a"
	f.must("POST", "/v1/sessions", `{"secret":"AAAAAAAAAAAAAAAAAAAAAA"}`)
	put := func(fields, want string) {
		t.Helper()
		f.wantAfter("PUT", target, `{"address":"h","port":1`+fields+`}`, want, "Coord-Session: s-1", "Coord-Session-Secret: AAAAAAAAAAAAAAAAAAAAAA")
	}
	put(`,"tags":["a"],"meta":{"k":"v"},"status":"warning","reason":"slow"`, `"status":"warning"`)
	put(`,"tags":["b"]`, `"tags":["b"],"meta":{"k":"v"},"status":"warning","reason":"slow"`)

	// An override must not become the instance's own status.
	f.must("PATCH", target, `{"status":"critical"}`)
	put(`,"meta":{}`, `"tags":["b"],"meta":{},"status":"critical"`)
	f.wantAfter("PATCH", target, `{"status":"passing"}`, `"status":"warning","reason":"slow"`)

	put(`,"tags":[],"status":"passing"`, `"tags":[],"meta":{},"status":"passing","since"`)
}

func TestReplaceDropsNoParameter(t *testing.T) {
	f := newFixture(t)
	f.administer(&op.SetLevel{Level: stateversion.CreateMatch})
	f.must("PUT", "/v1/nodes/a", "old")
	for _, field := range []string{`"kind":"ttl","ttl":"1h"`, `"kind":"container"`, `"acl":[{"scheme":"world","id":"anyone","perms":"r"}]`} {
		f.wantAfter("POST", "/v1/txn", `{"ops":[{"op":"create","path":"/a","replace":true,`+field+`}]}`, "/a exists with another kind")
	}
	f.must("POST", "/v1/txn", `{"ops":[{"op":"create","path":"/a","replace":true}]}`)
}

func TestConsoleMarksEventWithoutItsValue(t *testing.T) {
	f := newFixture(t)
	f.must("PUT", "/v1/nodes/a", "1")
	f.must("PUT", "/v1/nodes/a", "")
	body := f.dialConsole().ask("", "GET /ui/views/events?name=/&since=0").Body
	if !strings.Contains(body, `"changed","path":"/a"}`) || !strings.Contains(body, `"created","path":"/a","omitted":true}`) {
		t.Errorf("want only the first event marked as omitted: %s", body)
	}
}
