package servers

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The realms of a KDC. The principals of OtherRealm can get tickets for the services of Realm.
const (
	Realm      = "COORD.TEST"
	OtherRealm = "OTHER.TEST"
)

// KDC is a Kerberos server on loopback. It and its clients use none of the machine's configuration.
type KDC struct {
	Config string // the krb5.conf for clients
	dir    string
	t      testing.TB
}

const krb5Config = `[libdefaults]
default_realm = ` + Realm + `
dns_lookup_kdc = false
dns_lookup_realm = false
dns_canonicalize_hostname = false
qualify_shortname = ""
rdns = false
udp_preference_limit = 1
[domain_realm]
127.0.0.1 = ` + Realm + `
[realms]
`

// StartKDC starts MIT's KDC, or skips the test if that isn't installed.
func StartKDC(t testing.TB) *KDC {
	t.Helper()
	for _, program := range []string{"krb5kdc", "kadmin.local"} {
		if _, err := os.Stat("/usr/sbin/" + program); err != nil {
			t.Skipf("%s is missing; .ci/zookeeper installs Debian's krb5-kdc and krb5-admin-server", program)
		}
	}
	c := newCluster(t, Options{}, "kdc")
	m := c.Members[0]
	k := &KDC{filepath.Join(m.Dir, "krb5.conf"), m.Dir, t}
	client, server := krb5Config, fmt.Sprintf("[kdcdefaults]\nkdc_listen = \"\"\nkdc_tcp_listen = %s\n[logging]\nkdc = STDERR\n[realms]\n", m.Addr)
	for _, realm := range []string{Realm, OtherRealm} {
		client += fmt.Sprintf("%s = {\nkdc = %s\n}\n", realm, m.Addr)
		server += fmt.Sprintf("%s = {\ndatabase_name = %s/%[1]s\nkey_stash_file = %[2]s/%[1]s.stash\n}\n", realm, k.dir)
	}
	must(t, os.Mkdir(k.dir, 0o700))
	must(t, os.WriteFile(k.Config, []byte(client), 0o600))
	must(t, os.WriteFile(filepath.Join(k.dir, "kdc.conf"), []byte(server), 0o600))
	for _, realm := range []string{Realm, OtherRealm} {
		k.run("kdb5_util", "-r", realm, "create", "-s", "-P", "test")
		k.run("kadmin.local", "-r", realm, "addprinc", "-pw", "trust", "krbtgt/"+Realm+"@"+OtherRealm)
	}
	m.Args = k.command("krb5kdc", "-n", "-r", Realm, "-r", OtherRealm)
	m.ready = func() bool {
		conn, err := net.Dial("tcp", m.Addr)
		return err == nil && conn.Close() == nil
	}
	c.Start()
	return k
}

func (k *KDC) command(program string, args ...string) []string {
	return append([]string{
		"env", "KRB5_CONFIG=" + k.Config, "KRB5_KDC_PROFILE=" + k.dir + "/kdc.conf", "KRB5CCNAME=MEMORY:", "KRB5RCACHETYPE=none", "/usr/sbin/" + program,
	}, args...)
}

func (k *KDC) run(program string, args ...string) {
	k.t.Helper()
	all := k.command(program, args...)
	if out, err := exec.Command(all[0], all[1:]...).CombinedOutput(); err != nil {
		k.t.Fatalf("%s %s: %v\n%s", program, args, err, out)
	}
}

// Add creates a principal, and returns its keytab.
func (k *KDC) Add(principal string) (keytab string) {
	k.t.Helper()
	_, realm, _ := strings.Cut(principal, "@")
	k.run("kadmin.local", "-r", realm, "addprinc", "-randkey", principal)
	keytab = filepath.Join(k.dir, strings.ReplaceAll(principal, "/", "_")+".keytab")
	k.NewKey(principal, keytab)
	return keytab
}

// NewKey changes the key of a principal, and adds the new one to a keytab.
func (k *KDC) NewKey(principal, keytab string) {
	k.t.Helper()
	_, realm, _ := strings.Cut(principal, "@")
	k.run("kadmin.local", "-r", realm, "ktadd", "-k", keytab, principal)
}
