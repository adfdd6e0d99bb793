package cli

import (
	"errors"
	"strings"
	"testing"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/op"
)

// TestConfigKeyIsNotProtectedAlone: whether the rule or the configuration comes last, the refusal
// names the way that works.
func TestConfigKeyIsNotProtectedAlone(t *testing.T) {
	playUndo(t, `
		config set pay key=SECRET
		acls set /config/pay/key ip:127.0.0.1:cdrwa -y => protect /config/pay as a whole.*exit 2
		set /config/plain/key SECRET -p
		acls set /config/plain/key ip:127.0.0.1:cdrwa -y
		config set plain other=1 => /config/plain/key can't have its own rule.*exit 2
		acls set /config/plain ip:127.0.0.1:cdrwa -y
		config set plain other=1`)
}

func TestConfigKeyOnOtherRoutes(t *testing.T) {
	endpoint := startMember(t)
	const file = ".history: ''\nkey: {data: x, acl: 'ip:127.0.0.1:cdrwa'}\n"
	r := execute(t.Context(), file, "-e", endpoint, "import", "/config/new", "-", "-y")
	if r.code == 0 || !strings.Contains(r.err, "protect /config/new as a whole") {
		t.Errorf("import of a key with an ACL: exit code %d, %s; want a refusal with the way that works", r.code, r.err)
	}

	client, err := coord.Dial(t.Context(), coord.WithEndpoints(endpoint))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	acl := []op.ACL{{Perms: op.AllPerm, Scheme: "ip", ID: "127.0.0.1"}}
	_, err = client.Conn().Do(t.Context(), &op.Txn{Then: []op.Op{
		&op.Create{Path: "/config/new/.history", Parents: true}, &op.Create{Path: "/config/new/key", ACL: acl},
	}})
	if !errors.Is(err, &op.Error{Code: op.InvalidConfig}) || !strings.Contains(err.Error(), "protect /config/new as a whole") {
		t.Errorf("transaction that creates a key with an ACL: %v; want a refusal with the way that works", err)
	}
}

func TestWatchHasNoPatterns(t *testing.T) {
	for _, line := range []string{"watch /app/*", "watch /app/*/url -R", "config watch shop db.*", "groups watch web-*", "elections watch *"} {
		if r := execute(t.Context(), "", strings.Fields(line)...); r.code != 2 || !strings.Contains(r.err, "* is no wildcard") {
			t.Errorf("coord %s: exit code %d, %s; want a usage error about the *", line, r.code, r.err)
		}
	}
}

func TestInvalidCheckIsNotQuoted(t *testing.T) {
	for _, check := range []string{"http://u:SECRET/x@web/", "tcp://u:SECRET@db:1", "u:SECRET@web", "ftp://web/?key=SECRET"} {
		r := execute(t.Context(), "", "services", "register", "web", "--port", "80", "--check", check)
		if r.code != 2 || strings.Contains(r.err, "SECRET") {
			t.Errorf("--check %s: exit code %d, %s; want a usage error without the secret", check, r.code, r.err)
		}
	}
}
