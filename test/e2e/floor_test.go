package e2e

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

// These tests open data whose meaning changes when it rises to the floor. The operator has had no
// day in which to prepare for that.

// startOnOldData starts one member on an archive in the folder of a release. With -write-old-data,
// that release first writes the archive.
func startOnOldData(t *testing.T, version, archive string, prepare, write func(*process)) (*cluster, *process) {
	archive = filepath.Join("testdata", version, archive)
	if *writeOldData == version {
		r := releases[slices.IndexFunc(releases, func(r release) bool { return r.version == version })]
		p := (&cluster{t: t, env: steady, program: r.build(t), prepare: prepare}).startMembers(t, 1).members[0]
		pollUntil(t, "the state version", func() bool { return p.status(t).StateLevel == r.stateVersion })
		write(p)
		p.kill()
		if err := pack(p.dir, archive); err != nil {
			t.Fatal(err)
		}
	}

	c := &cluster{t: t, env: steady, prepare: prepare}
	p := c.add(t)
	p.dir = unpack(t, archive)
	t.Cleanup(c.stop)
	c.start(p)
	c.waitReady(p)
	return c, p
}

// TestOldDataAboveMaxData: state version 5 counted a long name once, but it takes memory twice. So
// data that was below max-data is now above it.
func TestOldDataAboveMaxData(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	const dirs, each = 4, 500
	name := func(dir, i int) string { return fmt.Sprintf("/v1/nodes/%d/%01000d", dir, i) }
	limit := func(p *process) { p.flags = []string{"--max-data", "3MiB"} }
	c, p := startOnOldData(t, "0.5", "nearly-full.tar.gz", limit, func(p *process) {
		for i := range dirs * each {
			p.must(t, "PUT", name(i/each, i%each)+"?parents", "value", nil)
		}
	})
	expectNodes := func(first int) {
		t.Helper()
		for i := first * each; i < dirs*each; i++ {
			if text, _ := p.must(t, "GET", name(i/each, i%each)+"?raw", "", nil); text != "value" {
				t.Fatalf("node %d has the value %q", i, text)
			}
		}
	}

	expectNodes(0)
	pollUntil(t, "the limit to apply", func() bool {
		text, _ := p.must(t, "GET", "/v1/cluster", "", nil)
		return strings.Contains(text, "writes are refused")
	})
	expectOutput(t, 5, "--max-data", nil, binary, "set", "/new", "x", "-e", p.http)
	p.admin(t, "backup", filepath.Join(t.TempDir(), "backup"))
	p.admin(t, "accounts", "add", "ops")
	p.admin(t, "rules", "set", "/", "ops=admin", "anyone=write")

	restart := func(maxData string) {
		p.terminate()
		p.flags = []string{"--max-data", maxData}
		c.start(p)
		c.waitReady(p)
	}
	restart("16MiB")
	p.must(t, "PUT", "/v1/nodes/more-memory", "x", nil)

	restart("3MiB")
	p.admin(t, "rm", "--recursive", "-y", "/0")
	p.admin(t, "rm", "--recursive", "-y", "/1")
	p.must(t, "PUT", "/v1/nodes/less-data", "x", nil)
	expectNodes(2)
}

// TestOldDataWithPartialSubject: state version 2 knew a certificate with two common names only by
// the last one. A rule or ACL with that text now matches nothing, and the admin socket repairs it.
func TestOldDataWithPartialSubject(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	const partial, whole = "x509:CN=ops", "x509:CN=ops,CN=staff"
	ca := newCA(t)
	operator := clientWithCommonNames(t, ca, "staff", "ops")
	secure := func(p *process) {
		p.flags = []string{"--tls-dir", filepath.Join(ca, p.name)}
		p.https = operator
	}
	_, p := startOnOldData(t, "0.2", "partial-subject.tar.gz", secure, func(p *process) {
		p.must(t, "PUT", "/v1/nodes/private?acl=auth::cdrwa", "secret", nil)
		expectOutput(t, 0, "", nil, p.program, "rules", "set", "/", partial+"=admin", "-e", "unix:"+p.dir+"/admin.sock")
		p.must(t, "PUT", "/v1/nodes/shared", "value", nil)
	})
	expectRead := func(path string, want int, value string) {
		t.Helper()
		if code, text, _ := p.do(t.Context(), "GET", "/v1/nodes"+path+"?raw", "", nil); code != want || !strings.Contains(text, value) {
			t.Errorf("GET %s with the certificate: %d %s; want %d and %q", path, code, text, want, value)
		}
	}

	expectRead("/shared", http.StatusForbidden, "denied")
	if rules := p.admin(t, "rules", "ls"); !strings.Contains(rules, partial) {
		t.Errorf("the rule of %s is lost:\n%s", partial, rules)
	}
	if me, _ := p.must(t, "GET", "/v1/whoami", "", nil); !strings.Contains(me, strings.TrimPrefix(whole, "x509:")) {
		t.Errorf("whoami doesn't show the whole subject %s: %s", whole, me)
	}

	p.admin(t, "rules", "set", "/", whole+"=admin")
	expectRead("/shared", http.StatusOK, "value")
	p.admin(t, "acls", "set", "/private", whole+":cdrwa")
	expectRead("/private", http.StatusOK, "secret")
}

// clientWithCommonNames returns a client whose certificate is from the authority in dir.
func clientWithCommonNames(t *testing.T, dir string, names ...string) *http.Client {
	t.Helper()
	ca := orPanic(tls.LoadX509KeyPair(filepath.Join(dir, "ca.crt"), filepath.Join(dir, "ca.key")))
	ops := orPanic(tls.LoadX509KeyPair(filepath.Join(dir, "ops", "tls.crt"), filepath.Join(dir, "ops", "tls.key")))

	var subject pkix.RDNSequence
	for _, name := range names {
		subject = append(subject, pkix.RelativeDistinguishedNameSET{{Type: asn1.ObjectIdentifier{2, 5, 4, 3}, Value: name}})
	}
	template := *ops.Leaf
	template.RawSubject = orPanic(asn1.Marshal(subject))
	signed := orPanic(x509.CreateCertificate(rand.Reader, &template, ca.Leaf, ops.Leaf.PublicKey, ca.PrivateKey))

	config := clientConfig(dir)
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return &tls.Certificate{Certificate: [][]byte{signed}, PrivateKey: ops.PrivateKey}, nil
	}
	return httpsClient(config)
}
