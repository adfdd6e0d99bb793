package clients

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/test/zookeeper/servers"
)

const service = "zookeeper/127.0.0.1@" + servers.Realm

// principals are the clients, by their section in the JAAS file.
var principals = map[string]string{"alice": "alice@" + servers.Realm, "hbase": "hbase/h1@" + servers.Realm, "foreign": "alice@" + servers.OtherRealm}

// realm is a KDC with the service and the clients.
//
// The clients' programs take the command "use PATH". It writes an ephemeral node that only the client may use, and responds with
// the name in its ACL, or with an error. The Java program first needs "open SECTION SERVERS", which gets new tickets.
type realm struct {
	*servers.KDC
	keytabs map[string]string // by principal
	jvm     []string          // options for Java
	classes string
}

func newRealm(t *testing.T) *realm {
	r := &realm{KDC: servers.StartKDC(t), keytabs: map[string]string{}, classes: compileJava(t)}
	jaas := ""
	add := func(section, principal string) {
		r.keytabs[principal] = r.Add(principal)
		jaas += fmt.Sprintf("%s { com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true keyTab=%q principal=%q; };\n",
			section, r.keytabs[principal], principal)
	}
	add("Server", service)
	for section, principal := range principals {
		add(section, principal)
	}
	r.jvm = []string{"-Djava.security.krb5.conf=" + r.Config, "-Djava.security.auth.login.config=" + write(t, t.TempDir(), "jaas.conf", jaas)}
	return r
}

func (r *realm) java(t *testing.T) *process {
	return spawn(t, slices.Concat(java(r.classes), r.jvm, []string{"-Dzookeeper.server.principal=" + service, "Kerberos"})...)
}

func (r *realm) kazoo(t *testing.T, principal, connect string) *process {
	return spawn(t, "env", "KRB5_CONFIG="+r.Config, "KRB5_CLIENT_KTNAME="+r.keytabs[principal], "KRB5CCNAME=FILE:"+t.TempDir()+"/tickets",
		"/usr/bin/python3", "testdata/kerberized.py", connect)
}

func TestKerberos(t *testing.T) {
	r := newRealm(t)
	t.Run("names", r.testNames)
	t.Run("cluster", r.testCluster) // last, because it changes the service's key
}

// testNames compares the names that ZooKeeper and coord give the principals.
func (r *realm) testNames(t *testing.T) {
	const rules = `RULE:[1:$1@$0](.*@OTHER\.TEST)s/(.*)@.*/$1_guest/ RULE:[2:$1-$2](hbase-.{1,3})s/h/x/g DEFAULT`
	client := r.java(t)
	for _, test := range []struct {
		zooKeeper, coord []string
		want             map[string]string
	}{
		{nil, nil, principals},
		{
			[]string{"kerberos.removeHostFromPrincipal=true", "kerberos.removeRealmFromPrincipal=true"},
			[]string{"--zk-kerberos-remove-host", "--zk-kerberos-remove-realm"},
			map[string]string{"alice": "alice", "hbase": "hbase", "foreign": principals["foreign"]},
		},
		{
			[]string{"kerberos.removeRealmFromPrincipal=true", "security.auth_to_local=" + strings.ReplaceAll(rules, `\`, `\\`)},
			[]string{"--zk-kerberos-remove-realm", "--zk-kerberos-rules", rules},
			map[string]string{"alice": "alice", "hbase": "xbase-x1/h1", "foreign": "alice_guest"},
		},
	} {
		config := append(test.zooKeeper, "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider")
		for _, c := range []*servers.Cluster{
			servers.ZooKeeper(t, servers.Options{Config: config, Flags: r.jvm}),
			servers.Coord(t, servers.Options{Flags: append(test.coord, "--zk-keytab", r.keytabs[service])}),
		} {
			t.Log(c.Members[0].Name, test.coord)
			for section, want := range test.want {
				client.send("open", section, c.Connect()).send("use", "/"+section).expect(want)
			}
			c.Members[0].Kill()
		}
	}
}

// testCluster has rules that name no address. Both clients keep their sessions while the key changes and each member is killed.
func (r *realm) testCluster(t *testing.T) {
	keytab := r.keytabs[service]
	alice := principals["alice"]
	hbase := principals["hbase"]
	c := servers.Coord(t, servers.Options{Members: 3, Flags: []string{"--zk-keytab", keytab, "--super", "sasl:" + hbase}})
	admin := func(m *servers.Member, args ...string) []string {
		return append([]string{servers.Binary(t), "-e", "unix:" + m.Dir + "/admin.sock", "--timeout", "3m"}, args...)
	}
	first := c.Members[0]
	run(t, admin(first, "create", "/app")...)
	run(t, admin(first, "rules", "set", "/", "x509:CN=ops=admin")...)
	run(t, admin(first, "rules", "set", "/app", "sasl:"+alice+"=admin")...)

	java := r.java(t).send("open", "alice", c.Connect())
	kazoo := r.kazoo(t, alice, c.Connect())
	later := r.java(t)
	useBoth := func() {
		t.Helper()
		java.send("use", "/app/java").expect(alice)
		kazoo.send("use", "/app/kazoo").expect(alice)
	}
	useBoth()
	later.send("open", "foreign", c.Connect()).send("use", "/app/foreign").expect("NOAUTH")
	later.send("open", "hbase", c.Connect()).send("use", "/super").expect(hbase)

	// The KDC has a new key, which the members get late.
	old, err := os.ReadFile(keytab)
	must(t, err)
	next := write(t, t.TempDir(), "next.keytab", string(old))
	r.NewKey(service, next)
	later.send("open", "alice", first.Addr).send("use", "/app/early").expect("AUTHFAILED")
	servers.Until(t, "the log has the cause", func() bool { return strings.Contains(first.Log(), "reason=kerberos_key") })
	if out, _ := command(t.Context(), admin(first, "doctor")...).CombinedOutput(); !strings.Contains(string(out), "has key version 3, but the keytab has only [2]") {
		t.Errorf("coord doctor doesn't report the keytab:\n%s", out)
	}
	must(t, os.Rename(next, keytab))
	later.send("open", "alice", first.Addr).send("use", "/app/new-java").expect(alice)
	r.kazoo(t, alice, c.Connect()).send("use", "/app/new-kazoo").expect(alice)

	for _, m := range c.Members {
		m.Kill()
		useBoth()
		c.Start()
	}
}
