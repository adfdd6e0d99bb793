package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// reloadInterval is the time between two checks of the files. Polling works with every way to replace a file, also with
// the symbolic links that Kubernetes swaps.
const reloadInterval = time.Minute

// Store has the latest valid files of a member's directory. It is safe for concurrent use.
type Store struct {
	dir, member string
	log         *slog.Logger
	reloading   sync.Mutex
	current     atomic.Pointer[bundle]
	version     atomic.Uint64
}

// bundle is the verified content of a directory. It is immutable.
type bundle struct {
	chain   []*x509.Certificate
	pair    tls.Certificate
	cas     *x509.CertPool
	expires time.Time
	path    []*x509.Certificate // from the certificate to a CA; the one that stays valid longest
}

// Open reads the directory of a member. It fails if a member with the same CAs would refuse the certificate.
func Open(dir, member string, log *slog.Logger) (*Store, error) {
	b, err := load(dir, member)
	if err != nil {
		return nil, err
	}
	s := &Store{dir: dir, member: member, log: log}
	s.use(b)
	return s, nil
}

// Run reloads the files every minute until ctx ends.
func (s *Store) Run(ctx context.Context) {
	for tick := time.Tick(reloadInterval); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
			s.Reload()
		}
	}
}

// Reload reads the files again, for new connections. If they are invalid, it keeps the previous ones, and Open would say why.
func (s *Store) Reload() {
	s.reloading.Lock()
	defer s.reloading.Unlock()
	b, err := load(s.dir, s.member)
	if err != nil {
		return
	}
	if old := s.current.Load(); !b.cas.Equal(old.cas) || !slices.EqualFunc(b.chain, old.chain, (*x509.Certificate).Equal) {
		s.use(b)
	}
}

// Version returns a number that grows whenever other files are loaded.
func (s *Store) Version() uint64 { return s.version.Load() }

func (s *Store) use(b *bundle) {
	s.current.Store(b)
	s.version.Add(1)
	s.log.Info("loaded the TLS files", "dir", s.dir, "serial", b.chain[0].SerialNumber.Text(16), "expires", b.expires)
}

// Expires returns when the certificate expires, or its CA if that is earlier.
func (s *Store) Expires() time.Time { return s.current.Load().expires }

// Chain returns the certificate and the CAs that verify it. The caller must not change them.
func (s *Store) Chain() []*x509.Certificate { return s.current.Load().path }

// Covers reports whether the certificate is valid for a host name.
func (s *Store) Covers(host string) bool {
	return s.current.Load().chain[0].VerifyHostname(host) == nil
}

// cipherSuites are those of TLS 1.2 with forward secrecy and authenticated encryption. Go's default also has CBC with SHA-1.
var cipherSuites = []uint16{
	tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
	tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
	tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
}

// HTTPS returns the configuration of the client port. Each connection gets the latest files.
func (s *Store) HTTPS() *tls.Config {
	return s.forClients(func(c *tls.Config) {
		c.NextProtos = []string{"h2", "http/1.1"} // net/http sets them only in the outer configuration
	})
}

// ZooKeeper returns the configuration of the ZooKeeper port. It also trusts the client certificates of further CAs, which count
// on no other port.
func (s *Store) ZooKeeper(needCertificate bool, further func() []*x509.Certificate) *tls.Config {
	return s.forClients(func(c *tls.Config) {
		c.ClientCAs = c.ClientCAs.Clone()
		if needCertificate {
			c.ClientAuth = tls.RequireAndVerifyClientCert
		}
		for _, ca := range further() {
			c.ClientCAs.AddCert(ca)
		}
	})
}

func (s *Store) forClients(adjust func(*tls.Config)) *tls.Config {
	return &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		c := s.Peer()
		c.MinVersion = tls.VersionTLS12
		c.ClientAuth = tls.VerifyClientCertIfGiven
		c.CipherSuites = cipherSuites
		adjust(c)
		return c, nil
	}}
}

// Peer returns a new configuration for one connection between members, in either direction. The caller must check the
// name of the other member.
func (s *Store) Peer() *tls.Config {
	b := s.current.Load()
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{b.pair},
		RootCAs: b.cas, ClientCAs: b.cas, ClientAuth: tls.RequireAndVerifyClientCert,

		SessionTicketsDisabled: true, // every connection is verified with the current files
	}
}

func load(dir, member string) (*bundle, error) {
	cas, err := ReadCertificates(filepath.Join(dir, CAFile))
	if err != nil {
		return nil, err
	}
	b, file := &bundle{cas: poolOf(cas)}, filepath.Join(dir, CertFile)
	if b.chain, err = ReadCertificates(file); err != nil {
		return nil, err
	}
	if b.pair, err = withKey(filepath.Join(dir, KeyFile), b.chain...); err != nil {
		return nil, err
	}
	if err := VerifyMember(b.chain[0], member); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	for _, usage := range memberUsages { // one at a time, because Verify accepts any usage of a list
		chains, err := b.chain[0].Verify(x509.VerifyOptions{
			Roots: b.cas, Intermediates: poolOf(b.chain[1:]), KeyUsages: []x509.ExtKeyUsage{usage},
		})
		if e, ok := errors.AsType[x509.CertificateInvalidError](err); ok && e.Reason == x509.IncompatibleUsage {
			return nil, fmt.Errorf("%s must have both key usages, server auth and client auth", file)
		}
		if err != nil {
			return nil, fmt.Errorf("couldn't verify %s with %s: %w", file, CAFile, err)
		}
		b.path = slices.MaxFunc(chains, func(x, y []*x509.Certificate) int { return expiry(x).Compare(expiry(y)) })
		b.expires = expiry(b.path)
	}
	return b, nil
}

var memberUsages = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}

// VerifyMember returns an error unless a certificate has the name of the member. It doesn't check the signature.
func VerifyMember(c *x509.Certificate, member string) error {
	if c.VerifyHostname(MemberHost(member)) != nil {
		return fmt.Errorf("the certificate isn't valid for member %q: it needs the DNS name %q, but has %q", member, MemberHost(member), c.DNSNames)
	}
	return nil
}

// expiry returns the time after which a chain has an expired certificate.
func expiry(chain []*x509.Certificate) time.Time {
	return slices.MinFunc(chain, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }).NotAfter
}
