package api

import (
	"encoding/json"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/coord-kv/coord/op"
)

// Tests of what must hold while the state has version 7, and when that version rises.

// leaseAtVersion7 returns a server whose state has version 7, and the headers of a lease.
func leaseAtVersion7(t *testing.T, name string) (*fixture, []string) {
	f := newFixture(t)
	f.administer(&op.SetLevel{Level: 7})

	var lease struct{ ID, Secret string }
	json.Unmarshal(f.must("POST", "/v1/leases", `{"ttl":"10m","name":"`+name+`"}`).body, &lease)
	return f, []string{"Coord-Session: " + lease.ID, "Coord-Session-Secret: " + lease.Secret}
}

func TestReleaseRepeatedAfterUpgrade(t *testing.T) {
	f, lease := leaseAtVersion7(t, "")
	keyed := append([]string{"Idempotency-Key: k"}, lease...)
	f.must("POST", "/v1/locks/x", "", lease...)
	f.must("DELETE", "/v1/locks/x", "", keyed...)
	f.must("POST", "/v1/locks/x", "", lease...)

	f.administer(&op.SetLevel{Level: 8})
	if r := f.send("DELETE", "/v1/locks/x", "", keyed...); r.code() != "not_holder" {
		t.Errorf("the repeated release got %s, want not_holder", r.body)
	}
}

func TestReleaseWithUsedKeyAtVersion7(t *testing.T) {
	f, lease := leaseAtVersion7(t, "")
	keyed := append([]string{"Idempotency-Key: k"}, lease...)
	f.must("POST", "/v1/locks/x", "", lease...)
	f.must("POST", "/v1/queues/mails/items", "invoice", keyed...)

	f.must("DELETE", "/v1/locks/x", "", keyed...)
	f.must("POST", "/v1/locks/x", "")
}

// At state version 7, the lease of a registration may be marked only by its name.
func TestLeaseOfOldRegistration(t *testing.T) {
	const instance = "/v1/services/web/instances/a"
	f, lease := leaseAtVersion7(t, "web/a")
	f.must("PUT", instance, `{"address":"10.0.0.1","port":1,"ttl":"10m"}`)

	if r := f.send("PATCH", instance, `{"status":"critical"}`, lease...); r.code() != "not_holder" {
		t.Errorf("the report of the earlier run got %s, want not_holder", r.body)
	}
}

func TestGuardsByStateVersion(t *testing.T) {
	replace := func(path, fields string) string {
		return `{"ops":[{"op":"create","replace":true,"path":"` + path + `",` + fields + `}]}`
	}
	tests := []struct{ method, url, body, at7, at8 string }{
		{"POST", "/v1/txn", replace("/plain", `"kind":"ttl","ttl":"1h"`), "node_exists", "node_exists"},
		{"POST", "/v1/txn", replace("/plain", `"kind":"ephemeral"`), "node_exists", "node_exists"},
		{"POST", "/v1/txn", replace("/plain", `"kind":"container"`), "node_exists", "node_exists"},
		{"POST", "/v1/txn", replace("/beat", `"kind":"ttl","ttl":"2h"`), "node_exists", "node_exists"},
		{"POST", "/v1/txn", replace("/own", `"kind":"ephemeral"`), "", ""},

		{"POST", "/v1/txn", `{"checks":[{"path":"/fixed","if_match":"999.0"}]}`, "", "bad_version"},
		{"POST", "/v1/txn", `{"checks":[{"path":"/fixed","version":null,"if_match":"","absent":false}]}`, "", ""},

		{"PUT", "/v1/nodes/beat?ttl=1h", "", "", ""},
		{"PUT", "/v1/nodes/beat?ttl=2h", "", "node_exists", "node_exists"},
		{"PUT", "/v1/nodes/beat?acl=world:anyone:cdrwa", "", "", ""},
		{"PUT", "/v1/nodes/beat?acl=world:anyone:rw", "", "node_exists", "node_exists"},
		{"PUT", "/v1/nodes/plain?container", "", "node_exists", "node_exists"},
		{"PUT", "/v1/nodes/own?ephemeral", "", "", ""},
		{"PUT", "/v1/nodes/groups/g/other?ephemeral", "", "node_exists", "node_exists"},
	}

	f, lease := leaseAtVersion7(t, "")
	for _, node := range []string{"plain", "fixed", "beat?ttl=1h", "own?ephemeral"} {
		f.must("PUT", "/v1/nodes/"+node, "", lease...)
	}
	f.must("PUT", "/v1/groups/g/members/other", "")

	for _, level := range []uint32{7, 8} {
		f.administer(&op.SetLevel{Level: level})
		for _, test := range tests {
			want := map[uint32]string{7: test.at7, 8: test.at8}[level]
			w := httptest.NewRecorder()
			r := httptest.NewRequest(test.method, "http://localhost"+test.url, strings.NewReader(test.body))
			for _, line := range lease {
				name, value, _ := strings.Cut(line, ": ")
				r.Header.Set(name, value)
			}
			f.s.Handler().ServeHTTP(w, r) // f.send would refuse what the OpenAPI document doesn't allow

			var got struct{ Code, Hint string }
			json.Unmarshal(w.Body.Bytes(), &got)
			if got.Code != want || (want == "node_exists" && !strings.Contains(got.Hint, "keeps its kind")) {
				t.Errorf("at version %d, %s %s %s gets %s; want the error %q", level, test.method, test.url, test.body, w.Body, want)
			}
		}
	}
}
