package certid

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/coord-kv/coord/op"
)

// issue returns the names of a certificate. Each group is NAME=VALUE, or several of these with "|" between them.
func issue(t *testing.T, c x509.Certificate, groups ...string) Names {
	t.Helper()
	var name pkix.RDNSequence
	for _, group := range groups {
		var set pkix.RelativeDistinguishedNameSET
		for a := range strings.SplitSeq(group, "|") {
			keyword, value, _ := strings.Cut(a, "=")
			oid, _ := oidOf(keyword)
			var id asn1.ObjectIdentifier
			for part := range strings.SplitSeq(oid, ".") {
				n, _ := strconv.Atoi(part)
				id = append(id, n)
			}
			set = append(set, pkix.AttributeTypeAndValue{Type: id, Value: value})
		}
		name = append(name, set)
	}
	c.RawSubject, _ = asn1.Marshal(name)
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	der, err := x509.CreateCertificate(rand.Reader, &c, &c, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return Of(parsed)
}

func TestSpellings(t *testing.T) {
	n := issue(t, x509.Certificate{}, "DC=com", "DC=example", "O=Müller, Inc.", "OU=ops|OU=sales", "title=Dr", "serialNumber=7",
		`CN=ann "a/b"`, "emailAddress=ann@example.com")
	const id = `emailAddress=ann@example.com,CN=ann \"a/b\",SERIALNUMBER=7,title=Dr,OU=sales+OU=ops,O=Müller\, Inc.,DC=example,DC=com`
	const old = `SERIALNUMBER=7,CN=ann \"a/b\",OU=ops+OU=sales,O=Müller\, Inc.,1.2.840.113549.1.9.1=#0c0f616e6e406578616d706c652e636f6d,` +
		`2.5.4.12=#13024472,0.9.2342.19200300.100.1.25=#13076578616d706c65,0.9.2342.19200300.100.1.25=#1303636f6d`
	if n.ID != id || n.Old != old || n.Partial {
		t.Errorf("%+v", n)
	}
	for _, text := range []string{
		id,
		// openssl
		`subject=emailAddress=ann@example.com,CN=ann \"a/b\",serialNumber=7,title=Dr,OU=sales+OU=ops,O=M\C3\BCller\, Inc.,DC=example,DC=com`,
		`DC = com, DC = example, O = "M\C3\BCller, Inc.", OU = ops + OU = sales, title = Dr, serialNumber = 7, CN = ann \"a/b\", emailAddress = ann@example.com`,
		`DC=com, DC=example, O="M\C3\BCller, Inc.", OU=ops + OU=sales, title=Dr, serialNumber=7, CN=ann \"a/b\", emailAddress=ann@example.com`,
		`subject= /DC=com/DC=example/O=M\xC3\xBCller, Inc./OU=ops+OU=sales/title=Dr/serialNumber=7/CN=ann "a\/b"/emailAddress=ann@example.com`,
		// Java
		`1.2.840.113549.1.9.1=#160f616e6e406578616d706c652e636f6d,CN=ann \"a/b\",2.5.4.5=#130137,2.5.4.12=#0c024472,OU=ops+OU=sales,O=Müller\, Inc.,DC=example,DC=com`,
		`OID.1.2.840.113549.1.9.1=ann@example.com, CN="ann \"a/b\"", OID.2.5.4.5=7, OID.2.5.4.12=Dr, OU=ops + OU=sales, O="Müller, Inc.", OID.0.9.2342.19200300.100.1.25=example, OID.0.9.2342.19200300.100.1.25=com`,
		`EMAILADDRESS=ann@example.com, CN="ann \"a/b\"", SERIALNUMBER=7, T=Dr, OU=ops + OU=sales, O="Müller, Inc.", DC=example, DC=com`,
	} {
		if got, ok := Parse(text); !ok || got.ID != id {
			t.Errorf("%s: %+v", text, got)
		}
	}
}

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"cn=ann": "CN=ann", `CN=\ a\ ,O=b `: `CN=\ a\ ,O=b`, "CN=spiffe://a/b": "CN=spiffe://a/b", "1.2.3=#160161,CN=b": "1.2.3=a,CN=b",
		"subject=CN=ann, O=b": "O=b,CN=ann", "CN=ann, O=b": "CN=ann,O=b",
		"CN=a,2.5.4.12=#13024472": "CN=a,2.5.4.12=#13024472", "OU=a+OU=b": "OU=a+OU=b", // old texts

		"dns:Web.Example.com": "DNS:web.example.com", "URI:spiffe://a/B": "URI:spiffe://a/B", "spiffe://a/b": "URI:spiffe://a/b",

		"": "", "ann": "", "CN=a,": "", "XY=a": "", `CN="a`: "", `CN="a"b`: "", "CN=#zz": "", `CN=\ff`: "", "DNS:": "", "URI:a": "",
	} {
		if got, ok := Parse(text); got.ID != want || ok != (want != "") {
			t.Errorf("%q: %q, %t; want %q", text, got.ID, ok, want)
		}
	}
}

func TestIdentities(t *testing.T) {
	mesh := x509.Certificate{URIs: []*url.URL{{Scheme: "spiffe", Host: "a", Path: "/web"}}, DNSNames: []string{"Web"}}
	for _, test := range []struct {
		names Names
		want  string // the own identities and the aliases
	}{
		{issue(t, x509.Certificate{}, "O=x", "CN=a"), "[CN=a,O=x] []"},
		{issue(t, x509.Certificate{}, "CN=a", "O=x"), "[O=x,CN=a] [CN=a,O=x]"},
		{issue(t, x509.Certificate{}, "CN=1", "CN=a"), "[CN=a,CN=1] []"},
		{issue(t, x509.Certificate{}, "serialNumber=1", "serialNumber=2"), "[SERIALNUMBER=2,SERIALNUMBER=1] []"},
		{issue(t, x509.Certificate{}, "CN=a,O=x"), `[CN=a\,O=x] []`},
		{issue(t, mesh, "CN=a"), "[CN=a] [URI:spiffe://a/web DNS:web]"},
		{issue(t, mesh), "[URI:spiffe://a/web] [DNS:web]"},
		{issue(t, x509.Certificate{}), "[] []"},
	} {
		got := strings.NewReplacer("{x509 ", "", "}", "").Replace(fmt.Sprint(test.names.Identities()))
		if got != test.want {
			t.Errorf("%+v: %s; want %s", test.names, got, test.want)
		}
	}
}

// FuzzParse: storing a text again doesn't change it.
func FuzzParse(f *testing.F) {
	for _, text := range []string{`/O=a /CN=\x23b`, `O = "a,b" + CN = c`, "2.5.4.12=#13024472", "uri:a:b"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if n, ok := Parse(text); ok && len(n.ID) <= maxSubjectBytes {
			if again, ok := Parse(n.ID); !ok || again.ID != n.ID {
				t.Errorf("%q becomes %q, and then %q", text, n.ID, again.ID)
			}
		}
	})
}

// TestJavaText: a text of Java's comes back from its identity. test/zookeeper compares such texts with Java itself.
func TestJavaText(t *testing.T) {
	for _, text := range []string{
		"CN=ann,O=Example", "O=Example,CN=ann", "UID=eve,DC=com", "OU=x+CN=a long name", "DNS:web", "URI:spiffe://a/b",
		"2.5.4.5=#130137,1.2.840.113549.1.9.1=#1603614062,CN=bob", "2.5.4.12=#0c024472,CN=bob", `CN=\#a\=b\+\"c\"\#,O=\ \ Müller\, Inc.\ `,
	} {
		stored := Translate([]op.ACL{{Scheme: Scheme, ID: text}})
		if got := ForJava(stored)[0].ID; got != text {
			t.Errorf("%s is stored as %s, and comes back as %s", text, stored[0].ID, got)
		}
	}
}
