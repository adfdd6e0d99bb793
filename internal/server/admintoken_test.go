package server

import (
	"log/slog"
	"testing"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/condition"
	"github.com/coord-kv/coord/internal/server/config"
	"github.com/coord-kv/coord/op"
)

// A member that serves without rules has passed over admin-token-file. That is a condition until there is a rule.
func TestIgnoredAdminToken(t *testing.T) {
	options, state := config.New(), fsm.New()
	options.AdminTokenFile = "admin.token"
	member := &fakeMember{}
	next := &nextStart{conditions: condition.NewList(slog.New(slog.DiscardHandler)), running: options, member: member}
	expect := func(what string, want bool) {
		t.Helper()
		member.access = state.View().Access()
		next.check(t.Context())
		got := false
		for _, c := range next.conditions.Current() {
			got = got || (c.Kind == condition.Option && c.Subject == "admin-token-file")
		}
		if got != want {
			t.Errorf("%s: the conditions are %+v; want one about admin-token-file: %v", what, next.conditions.Current(), want)
		}
	}
	expect("before the member serves", false)
	member.status.Ready = true
	expect("without rules", true)
	for _, o := range []op.Op{&op.SetLevel{Level: fsm.MaxLevel}, &op.SetRule{Path: "/", ACL: []op.ACL{{Perms: op.AllPerm, Scheme: "x509", ID: "CN=ops"}}}} {
		state.Apply(&op.Batch{Requests: []*op.Request{{Op: o, Auth: []op.Identity{op.Super}}}})
	}
	expect("with a rule", false)
}
