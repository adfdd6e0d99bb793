package zkmove

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coord-kv/coord/op"
)

func TestMisfits(t *testing.T) {
	const sasl = "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider"
	for _, c := range []struct {
		config  string
		options Successor // besides zk-listen :2181
		want    string
	}{
		{"clientPort=2181", nil, ""},
		{"", Successor{"zk-listen": ""}, "no ZooKeeper port"},
		{"clientPort=2182", nil, `set it to ":2182"`},
		{"clientPort=2181", Successor{"zk-listen": "127.0.0.1:2181"}, `set it to ":2181"`},
		{"clientPort=2181", Successor{"zk-listen": "10.0.0.1:2181"}, ""},
		{"clientPort=2181\nclientPortAddress=127.0.0.1", Successor{"zk-listen": "127.0.0.1:2181"}, ""},
		{"clientPort=2181\nclientPortAddress=10.0.0.1", Successor{"zk-listen": "[::]:2181"}, ""},
		{"clientPort=2181\nclientPortAddress=10.0.0.1", Successor{"zk-listen": "10.0.0.2:2181"}, "10.0.0.1:2181"},
		{"server.1=a:1:2;2181\nserver.2=b:1:2;2183", nil, `":2183"`},
		{"server.1=a:1:2;2183\nserver.2=b:1:2:participant;0.0.0.0:2181", nil, ""},
		{"secureClientPort=2281", nil, "zk-tls-listen is not set"},
		{"secureClientPort=2281", Successor{"zk-listen": "", "zk-tls-listen": ":2281"}, ""},
		{"sessionRequireClientSASLAuth=true", nil, "set zk-require-auth"},
		{"sessionRequireClientSASLAuth=true", Successor{"zk-require-auth": "true"}, ""},
		{"enforce.auth.enabled=true\nenforce.auth.schemes=sasl,x509", Successor{"zk-require-auth": "false"}, "set zk-require-auth"},
		{"enforce.auth.enabled=true\nenforce.auth.schemes=digest", nil, ""},
		{"", Successor{"admin-token-file": "admin.token"}, "admin-token-file would close"},
		{"", Successor{"zk-session-max": "19m"}, "set zk-session-max to 20m0s"},
		{sasl, nil, "turns on SASL"},
		{sasl + "\nkerberos.removeHostFromPrincipal=true", Successor{"zk-sasl-users": "users"}, ""},
		{"kerberos.removeRealmFromPrincipal=true", Successor{"zk-keytab": "k"}, "zk-kerberos-remove-realm"},
		{"", Successor{"zk-keytab": "k", "zk-kerberos-remove-host": "true"}, ""},
		{"security.auth_to_local=RULE:[1:$1]", Successor{"zk-keytab": "k"}, "zk-kerberos-rules"},
	} {
		s := configuredSample(t, c.config)
		must(0, os.WriteFile(filepath.Join(filepath.Dir(s.Snapshots), "myid"), []byte("2"), 0o600))
		options := Successor{"zk-listen": ":2181", "zk-kerberos-rules": "DEFAULT", "zk-session-max": "20m"}
		maps.Copy(options, c.options)
		_, r, err := Import(t.Context(), s.Dirs, Options{Running: true, Successor: options})
		if got := findings(r, CannotServe); (err == nil) != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("Import with %q and %v: %v, %s; want %q", c.config, c.options, err, got, c.want)
		}
	}
}

func TestSASLNamesNeedALogin(t *testing.T) {
	for keytab, want := range map[string]string{"": "couldn't serve", "keytab": ""} {
		_, _, err := Import(t.Context(), withACL(op.ACL{Perms: op.Read, Scheme: "sasl", ID: "ann"}), Options{Successor: Successor{"zk-keytab": keytab}})
		expectError(t, err, want)
	}
}

func TestObserversAreListed(t *testing.T) {
	_, r, err := Import(t.Context(), configuredSample(t, trialCfg).Dirs, Options{})
	if got := findings(r, Differs); err != nil || !strings.Contains(got, "[server.4=d:1:2:observer;2181]") {
		t.Errorf("Import: %v, %s; want only server 4 as an observer", err, got)
	}
}

// Fenced files lack what coord has acknowledged since it opened.
func TestImportRefusesAFence(t *testing.T) {
	s := configuredSample(t)
	must(0, placeFence(s.Logs, 5))
	if _, _, err := Import(t.Context(), s.Dirs, Options{}); err == nil || !strings.Contains(err.Error(), "coord may have later writes") {
		t.Errorf("Import: %v, want a refusal because of the fence", err)
	}
	if _, _, err := Import(t.Context(), s.Dirs, Options{IgnoreFence: true}); err != nil {
		t.Errorf("Import with IgnoreFence: %v", err)
	}
}
