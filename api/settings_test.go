package api

import (
	"encoding/json"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/schema/stateversion"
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

// The lower version is that of a cluster with members of release 0.11.
func TestPutKeepsRateOfAccount(t *testing.T) {
	for _, version := range []uint32{stateversion.KeptSettings - 1, stateversion.KeptSettings} {
		f := newClosed(t, func(c *Config) { c.Backend.(*member).start(version) })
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

// TestWriteToDifferentNode: a write fails if the node isn't as the request describes it.
func TestWriteToDifferentNode(t *testing.T) {
	replace := func(path, fields string) string {
		return `{"ops":[{"op":"create","replace":true,"path":"` + path + `",` + fields + `}]}`
	}
	tests := []struct{ method, url, body, want string }{
		{"POST", "/v1/txn", replace("/plain", `"kind":"ttl","ttl":"1h"`), "node_exists"},
		{"POST", "/v1/txn", replace("/plain", `"kind":"ephemeral"`), "node_exists"},
		{"POST", "/v1/txn", replace("/plain", `"kind":"container"`), "node_exists"},
		{"POST", "/v1/txn", replace("/beat", `"kind":"ttl","ttl":"2h"`), "node_exists"},
		{"POST", "/v1/txn", replace("/own", `"kind":"ephemeral"`), ""},

		{"POST", "/v1/txn", `{"checks":[{"path":"/fixed","if_match":"999.0"}]}`, "bad_version"},
		{"POST", "/v1/txn", `{"checks":[{"path":"/fixed","version":null,"if_match":"","absent":false}]}`, ""},

		{"PUT", "/v1/nodes/beat?ttl=1h", "", ""},
		{"PUT", "/v1/nodes/beat?ttl=2h", "", "node_exists"},
		{"PUT", "/v1/nodes/beat?acl=world:anyone:cdrwa", "", ""},
		{"PUT", "/v1/nodes/beat?acl=world:anyone:rw", "", "node_exists"},
		{"PUT", "/v1/nodes/plain?container", "", "node_exists"},
		{"PUT", "/v1/nodes/own?ephemeral", "", ""},
		{"PUT", "/v1/nodes/groups/g/other?ephemeral", "", "node_exists"},
	}

	f := newFixture(t)
	lease := f.leaseOf()
	for _, node := range []string{"plain", "fixed", "beat?ttl=1h", "own?ephemeral"} {
		f.must("PUT", "/v1/nodes/"+node, "", lease...)
	}
	f.must("PUT", "/v1/groups/g/members/other", "")

	for _, test := range tests {
		w := httptest.NewRecorder()
		r := httptest.NewRequest(test.method, "http://localhost"+test.url, strings.NewReader(test.body))
		for _, line := range lease {
			name, value, _ := strings.Cut(line, ": ")
			r.Header.Set(name, value)
		}
		f.s.Handler().ServeHTTP(w, r) // f.send would refuse what the OpenAPI document doesn't allow

		var got struct{ Code, Hint string }
		json.Unmarshal(w.Body.Bytes(), &got)
		if got.Code != test.want || (test.want == "node_exists" && !strings.Contains(got.Hint, "keeps its kind")) {
			t.Errorf("%s %s %s gets %s; want the error %q", test.method, test.url, test.body, w.Body, test.want)
		}
	}
}
