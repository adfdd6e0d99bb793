package certs

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

const (
	caYears     = 10
	certYears   = 2
	renewBefore = 90 * 24 * time.Hour
	clockSkew   = time.Hour // a new certificate is valid on machines whose clocks are this far behind
)

// Plan has the changes that bring the directory of a CA up to date.
type Plan struct {
	Files   map[string][]byte // to write, by path
	Results []Result          // the CA first
}

// Result describes one certificate of a Plan.
type Result struct {
	Path    string
	Kind    string // CA, member or client
	Action  string // created, renewed or kept
	Expires time.Time
	Hosts   []string
}

// Prepare returns the plan for a directory with a CA, and a directory below it for each subject. The plan creates what
// is missing, and renews what expires within 90 days, also for subjects of earlier runs. Prepare writes nothing.
func Prepare(dir string, subjects []Subject, now time.Time) (*Plan, error) {
	a := &authority{Files: map[string][]byte{}, dir: dir, now: now}
	if err := a.open(); err != nil {
		return nil, err
	}
	subjects, err := a.withExisting(subjects)
	if err != nil {
		return nil, err
	}
	if len(subjects) == 0 {
		return nil, fmt.Errorf("%s has no certificates to renew: name a member or a client", dir)
	}
	if err := checkNames(subjects); err != nil {
		return nil, err
	}
	for _, s := range subjects {
		if err := a.update(s); err != nil {
			return nil, err
		}
	}
	return &a.Plan, nil
}

// authority is a CA that adds its files to a Plan.
type authority struct {
	Plan
	dir     string
	now     time.Time
	cert    *x509.Certificate
	key     crypto.Signer
	trusted []*x509.Certificate // the content of ca.crt, which includes cert
}

// open reads, creates or renews the CA. A renewal keeps name and key, so the issued certificates stay valid.
func (a *authority) open() (err error) {
	certFile, keyFile := filepath.Join(a.dir, CAFile), filepath.Join(a.dir, CAKeyFile)
	action := "kept"
	switch {
	case missing(certFile) && missing(keyFile):
		action = "created"
		a.cert = &x509.Certificate{
			Subject: pkix.Name{CommonName: "coord CA " + rand.Text()[:8]}, // distinguishes two CAs in one file
			IsCA:    true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
		}
		a.trusted = []*x509.Certificate{a.cert}
		a.key, err = a.newKey(keyFile)
	case missing(keyFile):
		err = fmt.Errorf("%s is missing: put it back, or use another directory for a new CA", keyFile)
	default:
		if err = a.read(certFile, keyFile); err == nil && a.due(a.cert) {
			action = "renewed"
		}
	}
	if err != nil {
		return err
	}
	if action != "kept" {
		i := slices.Index(a.trusted, a.cert)
		if a.cert, err = a.sign(*a.cert, a.key, caYears); err != nil {
			return err
		}
		a.trusted[i] = a.cert
		a.Files[certFile] = encode(a.trusted...)
	}
	a.Results = append(a.Results, Result{Path: certFile, Kind: "CA", Action: action, Expires: a.cert.NotAfter})
	return nil
}

// read finds the trusted CA to which the key belongs.
func (a *authority) read(certFile, keyFile string) (err error) {
	if a.trusted, err = ReadCertificates(certFile); err != nil {
		return err
	}
	for _, c := range a.trusted {
		pair, mismatch := withKey(keyFile, c)
		if err = mismatch; err == nil {
			a.cert, a.key = c, pair.PrivateKey.(crypto.Signer)
			break
		}
	}
	return err
}

// withExisting adds the subjects that already have a certificate of this CA.
func (a *authority) withExisting(subjects []Subject) ([]Subject, error) {
	entries, err := os.ReadDir(a.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	all := slices.Clone(subjects)
	for _, e := range entries {
		file := filepath.Join(a.dir, e.Name(), CertFile)
		if !e.IsDir() || missing(file) || slices.ContainsFunc(subjects, func(s Subject) bool { return s.Name == e.Name() }) {
			continue
		}
		chain, err := ReadCertificates(file)
		if err != nil {
			return nil, err
		}
		if s := subjectOf(chain[0]); s.Name == e.Name() && chain[0].CheckSignatureFrom(a.cert) == nil {
			all = append(all, s)
		}
	}
	return all, nil
}

// update plans the directory of one subject.
func (a *authority) update(s Subject) error {
	r := Result{Path: filepath.Join(a.dir, s.Name), Kind: "client", Action: "created"}
	if s.Member {
		r.Kind = "member"
	}
	certFile, keyFile := filepath.Join(r.Path, CertFile), filepath.Join(r.Path, KeyFile)
	if !missing(certFile) {
		chain, err := ReadCertificates(certFile)
		if err != nil {
			return err
		}
		old := subjectOf(chain[0])
		if old.Name != s.Name || old.Member != s.Member || chain[0].CheckSignatureFrom(a.cert) != nil {
			return fmt.Errorf("%s isn't a certificate of this CA for the %s %s: remove it, or use another name", certFile, r.Kind, s.Name)
		}
		if len(s.Hosts) == 0 {
			s.Hosts = old.Hosts
		}
		r.Action, r.Expires = "kept", chain[0].NotAfter
		if _, err := withKey(keyFile, chain...); err != nil || a.due(chain[0]) || !slices.Equal(old.allHosts(), s.allHosts()) {
			r.Action = "renewed"
		}
	}
	if r.Action != "kept" {
		key, err := a.newKey(keyFile)
		if err != nil {
			return err
		}
		cert, err := a.sign(*s.template(), key, certYears)
		if err != nil {
			return err
		}
		a.Files[certFile], r.Expires = encode(cert), cert.NotAfter
	}
	a.Files[filepath.Join(r.Path, CAFile)], r.Hosts = encode(a.trusted...), s.allHosts()
	a.Results = append(a.Results, r)
	return nil
}

func (a *authority) due(c *x509.Certificate) bool { return c.NotAfter.Sub(a.now) < renewBefore }

func (a *authority) newKey(file string) (crypto.Signer, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	a.Files[file] = pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
	return key, err
}

// sign issues a certificate for a key, with a random serial number.
func (a *authority) sign(c x509.Certificate, key crypto.Signer, years int) (*x509.Certificate, error) {
	c.SerialNumber = nil
	c.NotBefore = a.now.Add(-clockSkew)
	c.NotAfter = a.now.AddDate(years, 0, 0)
	der, err := x509.CreateCertificate(rand.Reader, &c, a.cert, key.Public(), a.key)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}

func missing(file string) bool {
	_, err := os.Stat(file)
	return errors.Is(err, fs.ErrNotExist)
}
