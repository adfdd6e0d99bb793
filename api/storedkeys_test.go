package api

import (
	"encoding/json"
	"regexp"
	"testing"

	"github.com/coord-kv/coord/op"
)

// Up to state version 7, a release was stored under the client's key, without the hash that now
// separates it from other requests.
func TestStoredReleaseSparesLaterGrant(t *testing.T) {
	f := newFixture(t)
	var lease struct{ ID, Secret string }
	json.Unmarshal(f.must("POST", "/v1/leases", `{"ttl":"10m"}`).body, &lease)
	owner := []string{"Coord-Session: " + lease.ID, "Coord-Session-Secret: " + lease.Secret}
	keyed := append([]string{"Idempotency-Key: k"}, owner...)

	f.must("POST", "/v1/locks/x", "", owner...)
	f.m.tell(func() {
		f.m.edit = func(r *op.Request) {
			if r.Key != nil {
				r.Key.Key = regexp.MustCompile(` [0-9a-f]+/`).ReplaceAllString(r.Key.Key, "/")
			}
		}
	})
	f.must("DELETE", "/v1/locks/x", "", keyed...)
	f.m.tell(func() { f.m.edit = nil })

	f.must("POST", "/v1/locks/x", "", owner...)
	if r := f.send("DELETE", "/v1/locks/x", "", keyed...); r.code() != "not_holder" {
		t.Errorf("the repeated release got %s, want not_holder", r.body)
	}
}
