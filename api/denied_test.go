package api

import (
	"fmt"
	"strings"
	"testing"

	"github.com/coord-kv/coord/op"
)

// newShared returns a server on which shop may write to /app and /queues/jobs, and eve may read them.
func newShared(t *testing.T) *fixture {
	f := newClosed(t)
	for _, path := range []string{"/app", "/queues/jobs", "/sealed/shop"} {
		f.administer(&op.SetRule{Path: path, ACL: teamRights})
	}
	f.administer(
		&op.SetRule{Path: "/queues/jobs/closed", ACL: only("ops")},
		&op.SetRule{Path: "/app/dir/hidden", ACL: only("ops")},
		&op.SetRule{Path: "/inbox", ACL: []op.ACL{{Perms: op.Make, Scheme: "user", ID: "eve"}}},
		&op.Create{Path: "/app/dir/hidden", Parents: true},
		&op.Create{Path: "/app/private", ACL: only("ops")},
		&op.Create{Path: "/sealed", ACL: only("ops")},
	)
	return f
}

func TestDeniedNamesAccountAndRight(t *testing.T) {
	f := newShared(t)
	const openACL = `{"acl":[{"scheme":"world","id":"anyone","perms":"cdrwa"}]}`

	for _, row := range []struct{ account, request, want string }{
		{"eve", "POST /v1/locks/a", "read or write on /locks/a;"},
		{"eve", "POST /v1/locks/%2Fapp%2Fa", "read on /app/a, but not write"},
		{"eve", "POST /v1/queues/jobs/items", "read on /queues/jobs, but not write"},
		{"eve", "GET /v1/nodes/queues/jobs/closed", "read or write on /queues/jobs/closed;"},
		{"eve", "PUT /v1/nodes/app/key", "read on /app/key, but not write"},
		{"eve", "GET /v1/nodes/inbox", "create on /inbox, but not read"},
		{"eve", "GET /v1/nodes/app/private", "the ACL of /app/private doesn't let the account eve read"},
		{"eve", "GET /v1/watch/other", "read or write on /other;"},
		{"eve", "GET /v1/rules", "only administrators"},
		{"eve", "PUT /v1/nodes/app?acl " + openACL, "ACL of /app needs admin"},
		{"shop", `PUT /v1/nodes/app?quota {"hard_count":9}`, "needs admin"},
		{"shop", "DELETE /v1/nodes/app/dir?recursive", "a node below it"},
		{"shop", "PUT /v1/nodes/sealed/shop", "the ACL of /sealed doesn't grant create"},
		{"shop", "DELETE /v1/nodes/sealed/shop", "the ACL of /sealed doesn't grant delete"},
		{"shop", `POST /v1/txn {"ops":[{"op":"create","path":"/app/a"},{"op":"create","path":"/b"}]}`, "write on /b;"},
		{"shop", `POST /v1/txn {"ops":[{"op":"create","path":"/app/a"},{"op":"create","path":"/sealed/shop"}]}`, "grant create"},
		{"eve", `{"id":2,"op":"lock","name":"a"}`, "read or write on /locks/a;"},
		{"eve", `{"id":2,"op":"get","path":"/waiting/queues/a"}`, "read or write on /queues/a;"},
		{"eve", `{"id":2,"op":"create","path":"/app/key"}`, "read on /app/key, but not write"},
		{"eve", `{"id":2,"op":"watch","path":"/other"}`, "read or write on /other;"},
		{"shop", `{"id":2,"op":"create","path":"/sealed/shop"}`, "grant create"},
	} {
		var got string
		if method, rest, ok := strings.Cut(row.request, " "); ok {
			target, body, _ := strings.Cut(rest, " ")
			got = string(f.send(method, target, body, as(row.account)).body)
		} else {
			conn := f.dial(wsJSON, "Authorization", "Bearer "+tokenOf(row.account))
			f.converse(conn, `{"id":1,"op":"hello","session":{}}`)
			got = f.converse(conn, row.request)
		}

		if !strings.Contains(got, row.want) || !strings.Contains(got, "the account "+row.account) {
			t.Errorf("%s: got %s, want the account %s and %q", row.request, got, row.account, row.want)
		}
		if strings.Contains(got, "hidden") || strings.Contains(got, "/v1/nodes") {
			t.Errorf("%s: got %s, want neither a hidden node nor a URL that may fail too", row.request, got)
		}
	}
}

// TestDeniedRevealsNothing: the text is the same after others have got a node, an ACL and a rule.
func TestDeniedRevealsNothing(t *testing.T) {
	f := newShared(t)
	for _, path := range []string{"/other/key", "/queues/other/items"} {
		detail := func() string {
			_, rest, _ := strings.Cut(string(f.send("GET", "/v1/nodes"+path, "", as("eve")).body), `"detail":"`)
			return rest[:strings.IndexByte(rest, '"')]
		}

		before := detail()
		f.administer(&op.Create{Path: path, Parents: true, ACL: only("shop")}, &op.SetRule{Path: path, ACL: only("shop")})
		if after := detail(); after != before {
			t.Errorf("GET %s: got %q, want %q as before", path, after, before)
		}
	}
}

func TestWhoamiShowsOwnRights(t *testing.T) {
	f := newShared(t)
	for header, want := range map[string]string{
		as("shop"):    `[{"path":"/app","perms":"cdrw"},{"path":"/queues/jobs","perms":"cdrw"},{"path":"/sealed/shop","perms":"cdrw"}]`,
		as("ops"):     `[{"path":"/","perms":"cdrwa"}]`,
		"Accept: */*": `[]`,
	} {
		if got := string(f.must("GET", "/v1/whoami", "", header).body); !strings.Contains(got, `"rights":`+want) {
			t.Errorf("whoami: got %s, want the rights %s", got, want)
		}
	}
}

func TestWhoamiIsBounded(t *testing.T) {
	f := newClosed(t)
	for i := range 1001 {
		f.administer(&op.SetRule{Path: fmt.Sprintf("/%04d", i), ACL: append(only("shop"), op.OpenACL...)})
	}

	got := string(f.must("GET", "/v1/whoami", "", as("shop")).body)
	if want := `{"path":"/0999","perms":"cdrwa"}],"more_rights":true`; !strings.Contains(got, want) {
		t.Errorf("whoami ends in %s, want %s", got[len(got)-100:], want)
	}
}

func TestDeniedEndsWatch(t *testing.T) {
	f := newShared(t)
	conn := f.dialAs("shop")
	f.converse(conn, `{"id":2,"op":"watch","path":"/app"}`)
	f.administer(&op.RemoveRule{Path: "/app"})

	var got string
	for !strings.Contains(got, "denied") {
		got = f.converse(conn, "")
	}
	if want := "read /app (the caller is the account shop)"; !strings.Contains(got, want) {
		t.Errorf("the watch ended with %s, want %q", got, want)
	}
}
