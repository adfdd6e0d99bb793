package api

import (
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/op"
)

func prefixRule(prefix, account string) op.Op {
	return &op.SetRule{Path: rulekey.OfPrefix(prefix), ACL: only(account)}
}

// newTeams returns a cluster in which shop and eve have the prefixes of their names in /config.
func newTeams(t *testing.T) *fixture {
	f := newClosed(t)
	f.administer(prefixRule("/config/shop-", "shop"), prefixRule("/config/eve-", "eve"))
	return f
}

func TestPrefixRuleRoutes(t *testing.T) {
	const acl = `"acl":[{"scheme":"user","id":"shop","perms":"r"}]`
	w := &world{fixture: newClosed(t)}
	expect := func(request, want string) {
		t.Helper()
		if _, body := w.ask("ops", request); !strings.Contains(body, want) {
			t.Errorf("%s = %s, want %s", request, body, want)
		}
	}

	expect("PUT /v1/rules/queues/shop-%01 {"+acl+"}", "bad_path")
	expect("PUT /v1/rules/?prefix {"+acl+"}", "must end in a hyphen")
	expect("PUT /v1/rules/queues/shop-?prefix {"+acl+"}", `"prefix":true`)

	// A path and a prefix with the same text have separate rules.
	expect("PUT /v1/rules/queues/shop- {"+acl+"}", acl+"}")
	expect("DELETE /v1/rules/queues/shop-?prefix=false", `"deleted":true`)
	expect("DELETE /v1/rules/queues/shop-", "has only a prefix rule")
	expect("GET /v1/rules/queues/shop-a?for=shop", `"rule":{"path":"/queues/shop-",`+acl+`,"prefix":true}`)
	expect("DELETE /v1/rules/queues/shop-?prefix", `"deleted":true`)
	expect("GET /v1/rules/queues/shop-a?for=shop", `"perms":""`)
}

// A watch above a team's names ends if a prefix rule takes all from it, or shows it more.
func TestWatchObeysPrefixRules(t *testing.T) {
	for name, c := range map[string]struct {
		change op.Op
		want   string
	}{
		"lost":      {&op.RemoveRule{Path: rulekey.OfPrefix("/config/shop-")}, "denied"},
		"gained":    {prefixRule("/config/eve-shared-", "shop"), "history_gone"},
		"part lost": {prefixRule("/config/shop-eu-", "eve"), "/config/shop-web"},
		"unchanged": {prefixRule("/config/shop-eu-", "shop"), "/config/shop-eu-web"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newTeams(t)
			conn := f.dialAs("shop")
			if got := f.converse(conn, `{"id":2,"op":"watch","path":"/config","recursive":true}`); strings.Contains(got, "error") {
				t.Fatal(got)
			}

			f.administer(c.change)
			for _, name := range []string{"eve-web", "shop-eu-web", "shop-web"} {
				f.administer(&op.Create{Path: "/config/" + name, Parents: true})
			}
			if got := f.converse(conn, ""); !strings.Contains(got, c.want) || strings.Contains(got, "eve-") {
				t.Errorf("the watch got %s, want %s", got, c.want)
			}
		})
	}
}

func TestConsoleWithPrefixRules(t *testing.T) {
	f := newTeams(t)
	for _, name := range []string{"eve-a", "shop-a", "shop-b", "shop-closed", "shop-d", "shopping"} {
		f.administer(&op.Create{Path: "/config/" + name + "/needle", Parents: true})
	}
	f.administer(&op.SetRule{Path: "/config/shop-closed", ACL: only("ops")})

	c := f.dialConsole()
	c.has("shop", "places", `"rows":[{"path":"/config/shop-","perms":"cdrwa","prefix":true}]`)
	c.has("shop", "children?name=/config", `"rows":[{"name":"shop-a"`)
	c.has("shop", "children?name=/config&from=shop-b&limit=1", `"next":"shop-d"`)
	c.has("eve", "find?filter=needle", `"name":"/config/eve-a/needle"`)
	c.has("eve", "find?filter=shop", `"rows":[]`)
	c.want(403, "shop", "GET /ui/views/children?name=/queues")
}
