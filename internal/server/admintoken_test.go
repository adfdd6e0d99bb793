package server

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/server/config"
	"github.com/coord-kv/coord/op"
)

// If the rules are removed while a member with admin-token-file runs, a condition announces what
// its next start will do.
func TestAdminTokenWithoutRules(t *testing.T) {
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

// check-config finds a token file that a new cluster would wait for. Other members don't read it.
func TestCheckAdminTokenFile(t *testing.T) {
	t.Chdir(t.TempDir())
	writeFiles(t, map[string][]byte{"text": []byte("secret"), "token": []byte(spec.NewToken() + "\r\n"), "used/wal-0000000000000001.log": nil})
	for _, c := range []struct {
		file, dir string
		joins     bool
		want      string
	}{
		{"missing", "new", false, "missing"}, {"text", "new", false, "only a token"}, {"token", "new", false, ""},
		{"missing", "used", false, ""}, {"missing", "new", true, ""},
	} {
		o := config.New()
		o.AdminTokenFile, o.DataDir = c.file, c.dir
		o.CreateCluster = !c.joins
		if err := Check(o)["admin-token-file"]; (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: Check finds %v", c, err)
		}
	}
}
