package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
)

// The systems coord-tls and coord-rules show what security costs.

const benchRules = 1000

// useTLS creates a certificate for a member, from a CA that all members share, and returns the member's options.
func (s *service) useTLS(binary, dir, name string) (options []string, err error) {
	dir = filepath.Join(filepath.Dir(dir), "certs")
	if out, err := exec.Command(binary, "tls", "init", dir, "--member", name+"=127.0.0.1").CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%w: %s", err, out)
	}
	ca, err := os.ReadFile(filepath.Join(dir, "ca.crt"))
	s.tls = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "localhost"}
	s.tls.RootCAs.AppendCertsFromPEM(ca)
	return []string{"--tls-dir", filepath.Join(dir, name)}, err
}

func (s *service) scheme(plain string) string {
	if s.tls != nil {
		return plain + "s://"
	}
	return plain + "://"
}

// secure adds TLS to a connection if the system has it. The handshake happens here, so that it isn't measured.
func (s *service) secure(c net.Conn) (net.Conn, error) {
	if s.tls == nil {
		return c, nil
	}
	secured := tls.Client(c, s.tls)
	return secured, secured.Handshake()
}

// shareToken gives the clients of all members the token that setRules has created at the leader.
func (s *server) shareToken() {
	for _, m := range s.members {
		if x, ok := m.(*service); ok {
			x.token = s.system.(*service).token
		}
	}
}

// setRules closes the cluster. The load has an account that only the rule of the root names, which is the longest search.
func (s *service) setRules() error {
	if s.variant != "coord-rules" || s.token != "" {
		return nil
	}
	ctx, token := context.Background(), spec.NewToken()
	c, err := coord.New(coord.WithEndpoints("unix:" + s.socket()))
	if err != nil {
		return err
	}
	defer c.Close()
	account := spec.AccountName{Account: "bench"}
	_, _, err = coord.Ask(ctx, c, spec.PutAccount, &spec.AccountSettings{AccountName: account})
	if err == nil {
		_, _, err = coord.Ask(ctx, c, spec.PutToken, &spec.TokenSettings{AccountName: account, Name: "a", Token: token})
	}
	rule := spec.RuleSettings{
		Path: "/",
		ACL:  spec.ACL{{Scheme: "x509", ID: "CN=ops", Perms: "a"}, {Scheme: "user", ID: "bench", Perms: "cdrw"}},
	}
	for i := 0; i < benchRules && err == nil; i++ {
		_, _, err = coord.Ask(ctx, c, spec.PutRule, &rule)
		rule.Path = fmt.Sprint("/apps/", i)
	}
	if err == nil {
		s.token = token
	}
	return err
}
