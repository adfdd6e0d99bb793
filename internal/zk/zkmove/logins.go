package zkmove

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/zk/kerberos"
)

// reportLogins translates the settings of zoo.cfg that decide who gets in, and under which name. ZooKeeper puts "zookeeper." before
// these keys itself, so a key that already begins with it has no effect.
func (d Dirs) reportLogins(r *Report) {
	values := d.options()
	option := func(line string) {
		r.add(Access, "for the logins that zoo.cfg sets up, give each member these options; look for more such settings among ZooKeeper's -D flags", line)
	}
	quoted := func(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" } // for YAML

	if hasSASLProvider(values) {
		r.add(Access, "zoo.cfg turns on SASL: open the JAAS file that ZooKeeper's flag -Djava.security.auth.login.config names; "+
			"from its section Server, give coord the keyTab as zk-keytab, or the passwords in zk-sasl-users")
	}
	var superUsers []string
	for key, value := range values {
		if (key == "superUser" || strings.HasPrefix(key, "superUser.")) && value != "" {
			superUsers = append(superUsers, "sasl:"+value)
		}
	}
	for _, name := range superUsers {
		if len(superUsers) == 1 {
			option("super: " + quoted(name))
		} else {
			r.add(Access, "the option super takes one name, so grant admin to these super users in the rule of /", fmt.Sprintf("%.200q", name))
		}
	}

	// ZooKeeper accepts no other spelling of true for these two.
	if values["kerberos.removeHostFromPrincipal"] == "true" {
		option("zk-kerberos-remove-host: true")
	}
	if values["kerberos.removeRealmFromPrincipal"] == "true" {
		option("zk-kerberos-remove-realm: true")
	}
	if text := values["security.auth_to_local"]; text != "" {
		rules, err := kerberos.ParseRules(text)
		if err != nil {
			r.addf(Access, "security.auth_to_local %v; rewrite it for zk-kerberos-rules", err)
		} else {
			option("zk-kerberos-rules: " + quoted(rules.String()))
		}
	}

	switch required, verified := d.requiresLogin(); {
	case verified:
		option("zk-require-auth: true")
	case required:
		r.add(Access, "zoo.cfg requires a login, but zk-require-auth would refuse the clients that have no token, certificate or SASL name; admit them with rules")
	}
}

// requiresLogin reports whether ZooKeeper refuses clients that don't log in, and whether it also
// verifies each login. Anybody passes with a scheme such as digest or ip.
func (d Dirs) requiresLogin() (required, verified bool) {
	if d.enabled("sessionRequireClientSASLAuth") {
		return true, true
	}
	schemes := strings.Fields(strings.ReplaceAll(d.options()["enforce.auth.schemes"], ",", " "))
	unverified := slices.ContainsFunc(schemes, func(s string) bool { return s != "sasl" && s != "x509" })
	required = d.enabled("enforce.auth.enabled")
	return required, required && !unverified
}

func hasSASLProvider(values map[string]string) bool {
	for key, value := range values {
		if strings.HasPrefix(key, "authProvider.") && strings.HasSuffix(value, ".SASLAuthenticationProvider") {
			return true
		}
	}
	return false
}
