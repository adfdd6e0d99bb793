package cli

import (
	"strings"
	"testing"
)

// TestRulesNameLosers runs its rows in order. Each line of want is part of one warning.
func TestRulesNameLosers(t *testing.T) {
	closeCluster(t)
	outputOf(t, "accounts add prom")

	for _, row := range []struct{ line, want string }{
		{"set /services shop=write prom=read ops=read", ""},
		{"set /services/shop- --prefix shop=write",
			`"prom" loses the permission to read /services/shop- (prefix): the rule of /services gave prom=read`},
		{"set /services/shop- --prefix shop=write", ""},
		{"set /services/shop-eu- --prefix shop=read prom=read", `"shop" loses the permission to write, create and delete /`},
		{"rm /services/shop-eu- --prefix", `"prom" loses the permission to read /services/shop-eu- (prefix)`},
		{"set /services/shop-web prom=read", "the rule of /services/shop- (prefix) gave shop=write"},
		{"rm /services/shop- --prefix", ""},

		{"set /queues/a- prom=read", ""},
		{"set /queues/a- --prefix shop=read", ""},
		{"rm /queues/a- --prefix", `"shop" loses`},

		{"set /app shop=read prom=read", ""},
		{"set /app anyone=read", ""},
		{"set /app shop=read prom=read", `"anyone" loses`},
		{"rm /app", "shop=read\nprom=read"},

		{"set /net ip:10.0.0.0/16=read ip:10.1.0.1=read x509:CN=a=read", ""},
		{"set /net ip:10.0.0.0/8=read x509:/CN=a=read", ""},
		{"set /net ip:10.0.0.0/16=read x509:CN=a=read", `"ip:10.0.0.0/8" loses`},

		{"set /services/a_b- --prefix anyone=write", "no service can match"},
		{"set /services/Web anyone=write", "no service can match"},
		{"set /queues/a_b- --prefix shop=write", ""},

		{"set / shop=admin ops=write", `"ops" loses the permission to administer /:`},
	} {
		got := succeed(t, "", words("rules "+row.line+" -q")...)
		warnings, want := strings.Split(strings.TrimSpace(got.err), "\n"), strings.Split(row.want, "\n")
		ok := got.out == "" && len(warnings) == len(want) && (got.err == "") == (row.want == "")
		for i := range want {
			ok = ok && strings.Contains(warnings[i], want[i])
		}
		if !ok {
			t.Errorf("rules %s -q: got %s, want the warnings %q", row.line, got.show(), row.want)
		}
	}
}

// TestRightsStayOutOfOutput: scripts parse the standard output of these commands.
func TestRightsStayOutOfOutput(t *testing.T) {
	ops, shop := closeCluster(t)
	idle := outputOf(t, "accounts add idle")
	outputOf(t, "rules set /queues/shop- --prefix shop=read")

	for _, row := range []struct{ token, line, out, notes string }{
		{ops, "rules ls -o raw", "/\n/queues/shop-\n", "/queues/shop- is a prefix rule: set or remove it with --prefix\n"},
		{shop, "whoami", "world:anyone\nuser:shop\nip:127.0.0.1\n", "you may read /queues/shop- (prefix)\n"},
		{idle, "whoami", "world:anyone\nuser:idle\nip:127.0.0.1\n", "no rule gives you a permission\n"},
	} {
		t.Setenv("COORD_TOKEN", row.token)
		if got := succeed(t, "", words(row.line)...); got.out != row.out || !strings.HasPrefix(got.err, row.notes) {
			t.Errorf("%s: got %s, want %q with the notes %q", row.line, got.show(), row.out, row.notes)
		}
	}
}
