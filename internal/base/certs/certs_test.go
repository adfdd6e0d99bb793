package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

var (
	quiet = slog.New(slog.DiscardHandler)
	n1    = Subject{Name: "n1", Member: true, Hosts: []string{"db1.example.com", "10.0.0.1"}}
	ops   = Subject{Name: "ops"}
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func write(file string, text []byte) {
	must(0, os.MkdirAll(filepath.Dir(file), 0o700))
	must(0, os.WriteFile(file, text, 0o600))
}

// apply carries out a plan, and returns its actions.
func apply(dir string, now time.Time, subjects ...Subject) string {
	plan := must(Prepare(dir, subjects, now))
	for file, text := range plan.Files {
		write(file, text)
	}
	var actions []string
	for _, r := range plan.Results {
		actions = append(actions, r.Action)
	}
	return strings.Join(actions, " ")
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}

func TestRenewal(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	began := now.AddDate(-2, 0, 89)
	step := func(want string, at time.Time, subjects ...Subject) {
		t.Helper()
		if got := apply(dir, at, subjects...); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	step("created created created", began.AddDate(0, 0, -2), n1, ops)
	step("kept kept kept", now.AddDate(0, 0, -6), Subject{Name: "n1", Member: true})
	step("kept renewed renewed", now)
	step("kept kept kept", now, n1) // so the renewal has kept the hosts
	step("kept renewed kept", now, Subject{Name: "n1", Member: true, Hosts: []string{"new.example.com"}})
	if s := must(Open(dir+"/n1", "n1", quiet)); !s.Covers("new.example.com") || s.Covers("db1.example.com") {
		t.Error("the hosts weren't replaced")
	}
	os.Remove(dir + "/ops/tls.key")
	step("kept created kept renewed", now, Subject{Name: "app"})
}

// TestCARenewal: the expiry of the CA counts, and members with the old and the renewed CA accept each other.
func TestCARenewal(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	apply(dir, now.AddDate(-10, 0, 20), n1)
	apply(dir, now.AddDate(-1, 0, 0))
	old, s := must(ReadCertificates(dir + "/ca.crt"))[0], must(Open(dir+"/n1", "n1", quiet))
	if !s.Expires().Equal(old.NotAfter) {
		t.Errorf("the files expire at %v, but the CA at %v", s.Expires(), old.NotAfter)
	}
	if got := apply(dir, now, Subject{Name: "n2", Member: true}); got != "renewed created kept" {
		t.Error(got)
	}
	s.Reload()
	if !s.Expires().After(old.NotAfter) {
		t.Error("the renewed CA isn't in use")
	}
	write(dir+"/n2/ca.crt", encode(old))
	must(Open(dir+"/n2", "n2", quiet))
}

func TestPrepareRefuses(t *testing.T) {
	dir := t.TempDir()
	apply(dir, time.Now(), n1)
	for name, want := range map[string]string{
		"": "valid name", "..": "valid name", "a/b": "valid name", "ca.key": "reserved", "N1": "used twice", "n1": "for the client n1",
	} {
		_, err := Prepare(dir, []Subject{{Name: name}}, time.Now())
		wantError(t, err, want)
	}
	os.Remove(dir + "/ca.key")
	_, err := Prepare(dir, nil, time.Now())
	wantError(t, err, "ca.key is missing")
	os.Remove(dir + "/ca.crt")
	_, err = Prepare(dir, []Subject{n1}, time.Now())
	wantError(t, err, "isn't a certificate of this CA")
}

func TestParseMember(t *testing.T) {
	s := must(ParseMember(" n1 = DB.Example.com., 10.0.0.1:7070,[0::2]:7070,*.svc,"))
	if s.Name != "n1" || !slices.Equal(s.Hosts, []string{"db.example.com", "10.0.0.1", "::2", "*.svc"}) {
		t.Errorf("got %+v", s)
	}
	for text, want := range map[string]string{
		"n1=a,n2=b": "several members", "n1=https://a": "isn't a host name", "n1=*.member.coord": "another member",
	} {
		_, err := ParseMember(text)
		wantError(t, err, want)
	}
}

// TestFiles: a member accepts files as editors save them. It names the fault of other files, and keeps its valid ones.
func TestFiles(t *testing.T) {
	dir, other := t.TempDir(), t.TempDir()
	apply(dir, time.Now(), n1, ops)
	apply(other, time.Now(), n1)
	read := func(file string) []byte { return must(os.ReadFile(file)) }
	ca, otherCA := read(dir+"/ca.crt"), read(other+"/ca.crt")
	s := must(Open(dir+"/n1", "n1", quiet))
	reissued := func(change func(*x509.Certificate)) []byte {
		a, c := &authority{dir: dir, now: time.Now()}, *s.current.Load().chain[0]
		must(0, a.open())
		change(&c)
		return encode(&x509.Certificate{Raw: must(x509.CreateCertificate(nil, &c, a.cert, c.PublicKey, a.key))})
	}
	for _, test := range []struct {
		file string
		text []byte
		want string
	}{
		{CAFile, append([]byte("\uFEFF"), bytes.ReplaceAll(ca, []byte("\n"), []byte("\r\n  "))...), ""},
		{CAFile, slices.Concat(bytes.TrimSpace(otherCA), ca), ""},
		{CAFile, slices.Concat(ca, otherCA[:200]), "incomplete certificate"},
		{CAFile, otherCA, "unknown authority"},
		{CAFile, nil, "ca.crt is empty"},
		{CertFile, s.current.Load().chain[0].Raw, "PEM format"},
		{CertFile, read(dir + "/n1/tls.key"), "has no certificate"},
		{CertFile, reissued(func(c *x509.Certificate) { c.ExtKeyUsage = memberUsages[:1] }), "both key usages"},
		{CertFile, reissued(func(c *x509.Certificate) { c.DNSNames = []string{"n2.member.coord"} }), `needs the DNS name "n1.member.coord"`},
		{CertFile, reissued(func(c *x509.Certificate) { c.NotAfter = c.NotBefore }), "expired"},
		{KeyFile, read(dir + "/ops/tls.key"), "isn't the key"},
		{KeyFile, []byte("-----BEGIN ENCRYPTED PRIVATE KEY-----"), "passphrase"},
	} {
		file := filepath.Join(dir, "n1", test.file)
		valid, before := read(file), s.current.Load()
		write(file, test.text)
		_, err := Open(dir+"/n1", "n1", quiet)
		if test.want != "" {
			wantError(t, err, test.want)
			s.Reload()
			if s.current.Load() != before {
				t.Errorf("%s: the invalid files are in use", test.want)
			}
		} else if err != nil {
			t.Error(err)
		}
		write(file, valid)
	}
}

func TestReloadEveryMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		apply(dir, time.Now(), n1)
		s := must(Open(dir+"/n1", "n1", quiet))
		go s.Run(t.Context())
		for _, host := range []string{"a", "b"} {
			apply(dir, time.Now(), Subject{Name: "n1", Member: true, Hosts: []string{host}})
			time.Sleep(time.Minute) // simulated time
			synctest.Wait()
			if !s.Covers(host) {
				t.Errorf("the certificate for %s wasn't loaded", host)
			}
		}
	})
}

func TestCipherSuites(t *testing.T) {
	dir := t.TempDir()
	apply(dir, time.Now(), n1)
	server := must(Open(dir+"/n1", "n1", quiet)).HTTPS()
	for suite, want := range map[uint16]bool{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256: true, tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA: false} {
		client := must(ClientFiles{CA: filepath.Join(dir, CAFile)}.Config())
		client.ServerName = "localhost"
		client.MaxVersion = tls.VersionTLS12
		client.CipherSuites = []uint16{suite}
		here, there := net.Pipe()
		go tls.Server(there, server).Handshake()
		if err := tls.Client(here, client).Handshake(); (err == nil) != want {
			t.Errorf("%s: %v", tls.CipherSuiteName(suite), err)
		}
		here.Close()
	}
}

func TestClientFiles(t *testing.T) {
	dir := t.TempDir()
	apply(dir, time.Now().AddDate(-3, 0, 0), ops)
	if c := must(ClientFiles{Dir: dir}.Config()); c.RootCAs == nil || c.GetClientCertificate != nil {
		t.Error("a directory with only a CA must verify members and present nothing")
	}
	_, err := ClientFiles{Dir: dir + "/ops"}.Config()
	wantError(t, err, "expired on")
	_, err = ClientFiles{Key: dir + "/ops/tls.key"}.Config()
	wantError(t, err, "needs a certificate")

	apply(dir, time.Now().AddDate(-2, 0, 30), Subject{Name: "app"})
	c := must(ClientFiles{Dir: dir + "/app"}.Config())
	old := must(c.GetClientCertificate(nil))
	apply(dir, time.Now())
	if must(c.GetClientCertificate(nil)).Leaf.Equal(old.Leaf) {
		t.Error("a running client doesn't use its renewed certificate")
	}
}
