package zkmove

import (
	"strings"
	"testing"
)

// TestLoginSettings: the report has coord's options for the settings that ZooKeeper obeys, even if no ACL has a SASL name.
func TestLoginSettings(t *testing.T) {
	for _, c := range []struct{ config, want, not string }{
		{"authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider", "-Djava.security.auth.login.config", "these options"},
		{"kerberos.removeHostFromPrincipal=true\nkerberos.removeRealmFromPrincipal=true", "[zk-kerberos-remove-host: true zk-kerberos-remove-realm: true]", ""},
		{"kerberos.removeHostFromPrincipal=True\nzookeeper.superUser=ann", "", "zoo.cfg"},
		{`security.auth_to_local=RULE:[1:$1@$0](o'b@A\\.B)s/@.*//\nDEFAULT`, `[zk-kerberos-rules: 'RULE:[1:$1@$0](o''b@A\.B)s/@.*// DEFAULT']`, ""},
		{"security.auth_to_local=RULE:[1:$1]s/(?=a)//", "auth_to_local has the invalid rule", "these options"},
		{"superUser=ann\nsuperUsers=bob", "[super: 'sasl:ann']", "bob"},
		{"superUser.1=ann\nsuperUser.2=bob", `rule of / ["sasl:ann" "sasl:bob"]`, "super: "},
		{"sessionRequireClientSASLAuth=True", "[zk-require-auth: true]", ""},
		{"enforce.auth.enabled=true\nenforce.auth.schemes=sasl, x509", "[zk-require-auth: true]", ""},
		{"enforce.auth.enabled=true\nenforce.auth.schemes=sasl,digest", "would refuse", "zk-require-auth: true"},
		{"enforce.auth.schemes=sasl", "", "zk-require-auth"},
	} {
		_, r, err := Import(t.Context(), configuredSample(t, c.config).Dirs, Options{Running: true})
		if err != nil {
			t.Fatal(err)
		}
		got := findings(r, Access)
		if !strings.Contains(got, c.want) || (c.not != "" && strings.Contains(got, c.not)) {
			t.Errorf("%s: got %s", c.config, got)
		}
	}
}
