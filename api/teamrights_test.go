package api

import (
	"strings"
	"testing"

	"github.com/coord-kv/coord/api/console"
	"github.com/coord-kv/coord/op"
)

// TestWhereTeamDiffers has the rows of "Where a team differs from an administrator" in
// docs/reference/access.md.
func TestWhereTeamDiffers(t *testing.T) {
	f := newClosed(t)
	for _, node := range []string{"/queues/jobs", "/barriers/gate"} {
		f.administer(&op.SetRule{Path: node, ACL: teamRights})
		f.must("PUT", "/v1"+node, "", as("shop"))
		f.administer(&op.SetQuota{Path: node, Quota: teamQuota})
	}
	f.must("PUT", "/v1/queues/other", "", as("ops"))
	f.must("POST", "/v1/leases", `{"ttl":"1m"}`, as("eve"))
	session := f.must("POST", "/v1/sessions", "{}", as("shop")).Header.Get("Location")

	for _, row := range []struct{ method, target, body, want string }{
		{"GET", "/v1/queues", "", `["jobs"],"hidden":1`},
		{"GET", "/v1/leases", "", `[],"hidden":1`},
		{"DELETE", session, "", "denied"},
		{"PUT", "/v1/nodes/queues/jobs?acl", `{"acl":[{"scheme":"world","id":"anyone","perms":"cdrwa"}]}`, "denied"},
		{"PUT", "/v1/nodes/queues/jobs?quota", `{"hard_count":1000}`, "denied"},
		{"DELETE", "/v1/queues/jobs", "", "denied"},
		{"DELETE", "/v1/barriers/gate", "", "denied"},
	} {
		team := string(f.send(row.method, row.target, row.body, as("shop")).body)
		admin := string(f.must(row.method, row.target, row.body, as("ops")).body)
		if !strings.Contains(team, row.want) || strings.Contains(admin, row.want) {
			t.Errorf("%s %s: only the team should get %s; it got %s, and the administrator %s", row.method, row.target, row.want, team, admin)
		}
	}
}

// TestRefusalIsStored: a retry doesn't act on a later state, also if the caller can't read the
// root.
func TestRefusalIsStored(t *testing.T) {
	f := newClosed(t)
	f.administer(&op.SetRule{Path: "/counters/n", ACL: teamRights})
	refused := func(account string) {
		t.Helper()
		r := f.send("POST", "/v1/counters/n?add=2&max=1", "", as(account), "Idempotency-Key: k")
		if r.code() != "precondition_failed" {
			t.Errorf("%s got %s, want precondition_failed", account, r.body)
		}
	}

	refused("ops")
	refused("shop")
	f.must("PUT", "/v1/counters/n?value=-5", "", as("shop"))
	refused("ops")
	refused("shop")
}

// TestTeamSeesItsZooKeeperSession: such a session gets its account only after it was opened.
func TestTeamSeesItsZooKeeperSession(t *testing.T) {
	f := newShared(t)
	id := f.m.Do(t.Context(), &op.Request{Op: &op.OpenSession{Secret: op.Hash{1}, ZooKeeper: true}}).Session.ID
	f.m.Do(t.Context(), &op.Request{Session: id, Auth: []op.Identity{{Scheme: "user", ID: "shop"}}, Op: &op.SetTimeout{Session: id}})

	for _, target := range []string{
		"/v1/sessions", "/v1/sessions/" + id.String(), console.ViewsPath + "sessions", console.ViewsPath + "session?name=" + id.String(),
	} {
		for account, want := range map[string]bool{"shop": true, "eve": false} {
			r := f.send("GET", target, "", as(account))
			if sees := r.StatusCode == 200 && strings.Contains(string(r.body), id.String()); sees != want {
				t.Errorf("GET %s as %s: got %s; want the session: %t", target, account, r.body, want)
			}
		}
	}
}
