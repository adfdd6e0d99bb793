package api

import (
	"encoding/json"
	"testing"
)

func TestConsoleLabelsShards(t *testing.T) {
	f := newFixture(t)
	var s struct{ ID, Secret string }
	json.Unmarshal(f.must("POST", "/v1/sessions", `{"ttl":"10m"}`).body, &s)
	session := []string{"Coord-Session: " + s.ID, "Coord-Session-Secret: " + s.Secret}
	f.must("PUT", "/v1/nodes/shards/orders?parents", `{"recipe":"shards","count":2}`)
	f.must("PUT", "/v1/nodes/shards/orders/workers/w1?parents&ephemeral", "", session...)
	f.must("PUT", "/v1/nodes/shards/own/workers/w1?parents&ephemeral", "", session...)
	f.must("POST", "/v1/elections/%2Fshards%2Forders%2Fowners%2F1?candidate=w1", "", session...)

	c := f.dialConsole()
	for _, want := range []string{
		`"name":"/shards/orders","label":"Owns shard 1 of"`,
		`"name":"/shards/orders","label":"Worker w1 of"`,
		`"name":"/shards/own/workers/w1","label":"Node"`,
	} {
		c.has("", "session?name="+s.ID, want)
	}
}
