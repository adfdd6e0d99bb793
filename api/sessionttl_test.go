package api

import (
	"strings"
	"testing"
)

func TestTTLAboveSessionMaxIsRefused(t *testing.T) {
	f := newFixture(t)
	lease := f.leaseOf()
	id := strings.TrimPrefix(lease[0], "Coord-Session: ")
	const want = "ttl: 72h is above the limit session_max (24h); ask for 24h or less and send keep-alives, " +
		"or have an administrator raise the limit with `coord limits session_max=72h`"
	before := f.must("GET", "/v1/nodes/", "").Header.Get("Coord-Zxid")
	for _, r := range []struct {
		method, target, body string
		headers              []string
	}{
		{method: "POST", target: "/v1/locks/a?ttl=72h"},
		{method: "POST", target: "/v1/locks/a?ttl=72h&limit=2&wait=1s"},
		{method: "POST", target: "/v1/elections/a?ttl=72h&candidate=a"},
		{method: "POST", target: "/v1/once/a?ttl=72h&every=24h"},
		{method: "POST", target: "/v1/barriers/a/enter?ttl=72h&count=1"},
		{method: "POST", target: "/v1/queues/a/receive?ttl=72h"},
		{method: "PUT", target: "/v1/groups/a/members/a?ttl=72h"},
		{method: "PUT", target: "/v1/services/a/instances/a", body: `{"address":"10.0.0.1","port":80,"ttl":"72h"}`},
		{method: "POST", target: "/v1/sessions", body: `{"ttl":"72h"}`},
		{method: "POST", target: "/v1/leases", body: `{"ttl":"72h"}`},
		{method: "POST", target: "/v1/leases", body: `{"ttl":"72h","name":"worker:1"}`},
		{method: "PATCH", target: "/v1/sessions/" + id, body: `{"ttl":"72h"}`, headers: lease},
		{method: "PATCH", target: "/v1/leases/" + id, body: `{"ttl":"72h"}`, headers: lease},
	} {
		if got := f.send(r.method, r.target, r.body, r.headers...); got.code() != "bad_request" || !strings.Contains(string(got.body), want) {
			t.Errorf("%s %s %s: got %s %s, want %q", r.method, r.target, r.body, got.Status, got.body, want)
		}
	}
	if after := f.must("GET", "/v1/nodes/", "").Header.Get("Coord-Zxid"); after != before {
		t.Errorf("the refused requests have moved the zxid from %s to %s", before, after)
	}

	if got := f.send("POST", "/v1/locks/a?ttl=8760h", ""); got.code() != "bad_request" || strings.Contains(string(got.body), "coord limits") {
		t.Errorf("a ttl above the highest session_max: got %s %s, want a refusal without the advice to raise the limit", got.Status, got.body)
	}
	f.must("PUT", "/v1/cluster/limits", `{"session_max":"72h"}`)
	if got := f.must("POST", "/v1/locks/a?ttl=72h", ""); !strings.Contains(string(got.body), `"expires_in":"72h0m0s"`) {
		t.Errorf("after the limit was raised: got %s, want a lock for 72h", got.body)
	}
}

func TestSmallSessionMaxLowersDefaultAndRenewedTTLs(t *testing.T) {
	f := newFixture(t)
	const lenient = "Prefer: handling=lenient"
	library := f.must("POST", "/v1/leases", `{"ttl":"1h","secret":"AAAAAAAAAAAAAAAAAAAAAA"}`).Header.Get("Location")
	f.must("PUT", "/v1/cluster/limits", `{"session_max":"14s"}`)
	f.must("PATCH", library, `{"ttl":"1h"}`, "Coord-Session-Secret: AAAAAAAAAAAAAAAAAAAAAA", lenient)

	for _, r := range [][]string{
		{"/v1/locks/a", ""},
		{"/v1/sessions", `{}`},
		{"/v1/sessions", `{"ttl":"15s"}`},
		{"/v1/sessions", `{"ttl":"1m"}`, lenient},
		{"/v1/leases", `{"ttl":"2m"}`, lenient},
	} {
		if got := f.must("POST", r[0], r[1], r[2:]...); !strings.Contains(string(got.body), `"14s"`) {
			t.Errorf("POST %s %s: got %s, want the timeout 14s", r[0], r[1], got.body)
		}
	}
	if got := f.follow(t, "/v1/locks/b?hold&ttl=72h").next(); !strings.HasPrefix(got, "acquired") {
		t.Errorf("a lock with hold and a ttl of 72h: got %q, want acquired", got)
	}
}
