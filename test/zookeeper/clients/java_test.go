package clients

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
	"github.com/coord-kv/coord/test/zookeeper/servers"
)

// java returns the beginning of a command that runs one of the classes, with Curator, and with the parts of Netty that TLS
// needs. It ends with -cp and the class path.
func java(classes string) []string {
	path := []string{classes}
	for _, jar := range []string{"curator-client", "curator-framework", "curator-recipes", "guava", "netty-codec", "netty-resolver", "netty-transport-native-unix-common"} {
		path = append(path, "/usr/share/java/"+jar+".jar")
	}
	return servers.Java(path...)
}

// compileJava compiles the programs of testdata, and returns the directory of their classes.
func compileJava(t *testing.T) string {
	classes := t.TempDir()
	sources, _ := filepath.Glob("testdata/*.java")
	run(t, slices.Concat(java(classes), []string{"com.sun.tools.javac.Main", "-proc:none", "-d", classes}, sources)...)
	return classes
}

func testCurator(t *testing.T, classes string) {
	runChecks(t, append(java(classes), "Recipes", start(t, nil, nil).Connect())...)
}

func write(t *testing.T, dir, name, text string) (path string) {
	path = filepath.Join(dir, name)
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

const digestLogin = "org.apache.zookeeper.server.auth.DigestLoginModule required"

// withSASL returns the options of servers that have one user for DIGEST-MD5.
func withSASL(t *testing.T, user, password string) (coord, zooKeeper *servers.Options) {
	dir := t.TempDir()
	jaas := write(t, dir, "jaas.conf", fmt.Sprintf("Server { %s user_%s=%q; };", digestLogin, user, password))
	return &servers.Options{Flags: []string{"--zk-sasl-users", write(t, dir, "users.yaml", user+": "+password+"\n")}},
		&servers.Options{
			Config: []string{"authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider"},
			Flags:  []string{"-Djava.security.auth.login.config=" + jaas},
		}
}

func attribute(value any, oid ...int) pkix.AttributeTypeAndValue {
	return pkix.AttributeTypeAndValue{Type: oid, Value: value}
}

func ia5(s string) asn1.RawValue { return asn1.RawValue{Tag: asn1.TagIA5String, Bytes: []byte(s)} }

func cn(s string) pkix.AttributeTypeAndValue { return attribute(s, 2, 5, 4, 3) }

// subjects are those of the clients. Java, Go and openssl print most of them differently.
var subjects = map[string]pkix.RDNSequence{
	"usual":    {{attribute("DE", 2, 5, 4, 6)}, {attribute("Example", 2, 5, 4, 10)}, {attribute("Shop", 2, 5, 4, 11)}, {cn("kafka-1")}},
	"reversed": {{cn("ann")}, {attribute("Example", 2, 5, 4, 10)}},
	"email":    {{cn("bob")}, {attribute(ia5("bob@example.com"), 1, 2, 840, 113549, 1, 9, 1)}, {attribute("7", 2, 5, 4, 5)}},
	"ldap":     {{attribute(ia5("com"), 0, 9, 2342, 19200300, 100, 1, 25)}, {attribute("eve", 0, 9, 2342, 19200300, 100, 1, 1)}},
	"escapes":  {{attribute(" Müller, Inc. ", 2, 5, 4, 10)}, {cn(`#a=b+"c";<d>\#`)}},
	"group":    {{cn("a long name"), attribute("x", 2, 5, 4, 11)}},
}

// certificates writes the files of coord and of ZooKeeper into a new directory, and a file NAME.client for each subject.
func certificates(t *testing.T) (dir string) {
	dir = t.TempDir()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader) // of all
	must(t, err)
	keyBytes, err := x509.MarshalPKCS8PrivateKey(key)
	must(t, err)
	ca := &x509.Certificate{Subject: pkix.Name{CommonName: "CA"}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	issue := func(c *x509.Certificate) string {
		c.NotBefore, c.NotAfter = time.Now().Add(-time.Hour), time.Now().AddDate(1, 0, 0)
		der, err := x509.CreateCertificate(rand.Reader, c, ca, key.Public(), key)
		must(t, err)
		return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	}
	private := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyBytes}))
	write(t, dir, "ca.crt", issue(ca))
	server := issue(&x509.Certificate{
		Subject: pkix.Name{CommonName: "server"}, DNSNames: []string{"localhost", "coord1.member.coord"}, IPAddresses: []net.IP{{127, 0, 0, 1}},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	})
	write(t, dir, "server.pem", server+private)
	write(t, dir, "tls.crt", server)
	write(t, dir, "tls.key", private)
	for name, subject := range subjects {
		raw, err := asn1.Marshal(subject)
		must(t, err)
		write(t, dir, name+".client", issue(&x509.Certificate{RawSubject: raw})+private)
	}
	return dir
}

func testSecure(t *testing.T, classes string) {
	dir, port := certificates(t), testenv.FreePort(t)
	secure := fmt.Sprint("127.0.0.1:", port)
	coord, zooKeeper := withSASL(t, "ann", "secret")
	coord.Flags = append(coord.Flags, "--tls-dir", dir, "--zk-tls-listen", secure)
	zooKeeper.Config = append(zooKeeper.Config, fmt.Sprint("secureClientPort=", port), "secureClientPortAddress=127.0.0.1",
		"serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory", "ssl.hostnameVerification=false",
		"ssl.keyStore.location="+dir+"/server.pem", "ssl.trustStore.location="+dir+"/ca.crt", "ssl.trustStore.type=PEM")
	jvm := java(classes)
	zooKeeper.Flags = append(zooKeeper.Flags, jvm[len(jvm)-2:]...)
	coord.Stopped, zooKeeper.Stopped = true, true // Cluster.Start would ask coord without TLS
	m := start(t, coord, zooKeeper).Members[0]
	m.Start()
	connect(t, m.Addr, nil) // waits
	jaas := write(t, dir, "client.conf", fmt.Sprintf(`Right { %[1]s username="ann" password="secret"; };
Wrong { %[1]s username="ann" password="guess"; };`, digestLogin))
	runChecks(t, append(jvm, "-Djava.security.auth.login.config="+jaas, "Secure", m.Addr, secure, dir)...)
}

// shellSteps are commands of zkCli.sh, and patterns of what they print.
var shellSteps = [][2]string{
	{"create /a hello", "Created /a"},
	{"create -s /a/n- x", "Created /a/n-0000000000"},
	{"create -e /a/e", "Created /a/e"},
	{"create -c /a/c", "Created /a/c"},
	{"create -t 3600000 /a/t", "Created /a/t"},
	{"create /a", "Node already exists: /a"},
	{"ls /a", `\[c, e, n-0000000000, t\]`},
	{"set -s -v 0 /a world", "dataVersion = 1"},
	{"set -v 0 /a late", "version No is not valid"},
	{"get -s /a", "(?s)world\ncZxid.*?numChildren = 4"},
	{"ls -R /a", "/a/c\n/a/e\n"},
	{"getEphemerals /a", `\[/a/e\]`},
	{"getAllChildrenNumber /a", `(?m)^4$`},
	{"sync /a", "Sync is OK"},
	{"delete /a", "Node not empty: /a"},
	{"create /b x digest:ann:x:r", "Created /b"},
	{"get /b", "Insufficient permission"},
	{"addauth digest ann:secret\nwhoami", "digest: ann"},
	{"setAcl /a auth::cdrwa\ngetAcl /a", "'digest,'ann:.*\n: cdrwa"},
	{"addWatch /w\nremovewatches /w -a\nremovewatches /w -a", "No such watcher"},
	{"deleteall /a\nstat /a", "Node does not exist: /a"},
}

func testShell(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), servers.Slowest)
	defer cancel()
	cmd := command(ctx, "/usr/share/zookeeper/bin/zkCli.sh", "-timeout", "40000", "-server", start(t, nil, nil).Connect())
	cmd.Env = append(os.Environ(), "CLIENT_JVMFLAGS=-XX:TieredStopAtLevel=1 -XX:+UseSerialGC")
	cmd.WaitDelay = servers.Slowest
	input := ""
	for _, step := range shellSteps {
		input += step[0] + "\n"
	}
	cmd.Stdin = strings.NewReader(input + "quit\n")
	out, _ := cmd.CombinedOutput() // the exit code is that of the last command
	passed, rest := 0, string(out)
	for _, step := range shellSteps {
		if at := regexp.MustCompile(step[1]).FindStringIndex(rest); at != nil {
			passed, rest = passed+1, rest[at[1]:]
		} else {
			t.Errorf("%q didn't print %q", step[0], step[1])
		}
	}
	t.Logf("%d of %d passed on %s", passed, len(shellSteps), *on)
	if t.Failed() {
		t.Log(string(out))
	}
}
