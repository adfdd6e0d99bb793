package api

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/coord-kv/coord/op"
)

// holder returns a function that sends requests with a certificate that has these common names and the DNS name web. It fails
// the test unless the response contains want.
func (f *fixture) holder(commonNames ...string) func(method, target, body, want string) {
	c := &x509.Certificate{DNSNames: []string{"web"}}
	for _, name := range commonNames {
		c.Subject.Names = append(c.Subject.Names, pkix.AttributeTypeAndValue{Type: []int{2, 5, 4, 3}, Value: name})
	}
	return f.holderOf(c)
}

// holderOf is holder for any certificate.
func (f *fixture) holderOf(c *x509.Certificate) func(method, target, body, want string) {
	return func(method, target, body, want string) {
		f.t.Helper()
		w, r := httptest.NewRecorder(), httptest.NewRequest(method, "https://localhost"+target, strings.NewReader(body))
		r.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{c}, VerifiedChains: [][]*x509.Certificate{{c}}}
		f.s.Handler().ServeHTTP(w, r)
		if !strings.Contains(w.Body.String(), want) {
			f.t.Errorf("%.60s: %s %s: want %s: %s", fmt.Sprint(c.Subject.Names), method, target, want, w.Body)
		}
	}
}

func (f *fixture) grant(path, certificate string) *response {
	return f.send("PUT", "/v1/rules"+path, `{"acl":[{"scheme":"x509","id":"`+certificate+`","perms":"cdrwa"}]}`, as("ops"))
}

// TestPartialSubject: a text that drops a part of a subject matches nobody.
func TestPartialSubject(t *testing.T) {
	f := newClosed(t)
	one, two := f.holder("1", "ann"), f.holder("2", "ann")
	f.grant("/old", "CN=ann")
	f.grant("/new", "/CN=1/CN=ann")
	f.grant("/open", "dns:WEB")
	f.administer(&op.Create{Path: "/old"})
	one("GET", "/v1/whoami", "", `"principal":"x509:CN=ann,CN=1"`)
	one("PUT", "/v1/nodes/open?acl=auth::r", "", `"stat"`)

	one("GET", "/v1/nodes/old", "", `"denied"`)
	one("PUT", "/v1/nodes/new", "", `"stat"`)
	two("GET", "/v1/nodes/new", "", `"denied"`)
	one("GET", "/v1/nodes/open", "", `"stat"`)
	two("GET", "/v1/nodes/open", "", `"denied"`)
	if r := f.must("GET", "/v1/rules/new?for=x509:/CN=1/CN=ann", "", as("ops")); !strings.Contains(string(r.body), `"perms":"cdrwa"}`+"\n") {
		t.Errorf("%s", r.body)
	}
	if r := f.grant("/typo", "ann"); r.code() != "invalid_acl" {
		t.Errorf("a rule that can't match: %s", r.body)
	}
}

// TestStoredOldSubject: rules and ACLs that release 0.2 has stored have the parts of a subject in
// a fixed order.
func TestStoredOldSubject(t *testing.T) {
	f := newClosed(t)
	stored := []op.ACL{{Perms: op.AllPerm, Scheme: "x509", ID: "CN=ann,O=shop"}}
	f.administer(&op.SetRule{Path: "/a", ACL: stored}, &op.Create{Path: "/a/b", ACL: stored, Parents: true})

	ann := f.holderOf(&x509.Certificate{Subject: pkix.Name{Names: []pkix.AttributeTypeAndValue{
		{Type: []int{2, 5, 4, 3}, Value: "ann"}, {Type: []int{2, 5, 4, 10}, Value: "shop"},
	}}})
	ann("GET", "/v1/whoami", "", `"principal":"x509:O=shop,CN=ann"`)
	ann("GET", "/v1/nodes/a/b", "", `"stat"`)
	f.holder("ann")("GET", "/v1/nodes/a/b", "", `"denied"`)
}

// TestSharedName: certificates with one DNS name share the rules for that name, but neither "auth" nor their sessions.
func TestSharedName(t *testing.T) {
	f := newClosed(t)
	f.grant("/web", "DNS:web")
	long := strings.Repeat("x", op.MaxLabel)
	one, two := f.holder(long+"1"), f.holder(long+"2")
	one("PUT", "/v1/nodes/web/a?parents&acl=auth::r", "", `"stat"`)
	one("GET", "/v1/nodes/web/a", "", `"stat"`)
	two("GET", "/v1/nodes/web/a", "", `"denied"`)
	one("POST", "/v1/txn", `{"ops":[{"op":"create","path":"/web/b","acl":[{"scheme":"x509","id":"CN = `+long+`2","perms":"r"}]}]}`, `"results"`)
	two("GET", "/v1/nodes/web/b", "", `"stat"`)
	one("POST", "/v1/sessions", `{"identity":"web-1"}`, `"secret"`)
	two("POST", "/v1/sessions", `{"identity":"web-1"}`, `"denied"`)
}
