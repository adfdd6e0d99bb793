package api

import (
	"encoding/json"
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

// A member of release 0.7 marks the lease of a registration only by its name.
func TestLeaseOfOldRegistration(t *testing.T) {
	const instance = "/v1/services/web/instances/a"
	f, lease := leaseAtVersion7(t, "web/a")
	f.must("PUT", instance, `{"address":"10.0.0.1","port":1,"ttl":"10m"}`)

	if r := f.send("PATCH", instance, `{"status":"critical"}`, lease...); r.code() != "not_holder" {
		t.Errorf("the report of the earlier run got %s, want not_holder", r.body)
	}
}
