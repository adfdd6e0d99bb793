package certs

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// ClientFiles names the files of a client. All fields are optional.
type ClientFiles struct {
	Dir  string // has the files that aren't named below; only ca.crt must exist
	CA   string // default: the CAs of the system
	Cert string
	Key  string // default: the key is in the file of the certificate
}

// Resolved returns the same files, with those of Dir named one by one.
func (f ClientFiles) Resolved() ClientFiles {
	if f.Dir == "" {
		return f
	}

	f.CA = cmp.Or(f.CA, filepath.Join(f.Dir, CAFile))
	cert := filepath.Join(f.Dir, CertFile)
	if _, err := os.Stat(cert); f.Cert == "" && !errors.Is(err, fs.ErrNotExist) {
		f.Cert, f.Key = cert, cmp.Or(f.Key, filepath.Join(f.Dir, KeyFile))
	}
	f.Dir = ""
	return f
}

// Config returns the configuration of the client. Each connection reads the certificate again, because a command may
// run for longer than one certificate is valid.
func (f ClientFiles) Config() (*tls.Config, error) {
	f = f.Resolved()
	c := &tls.Config{}
	if f.CA != "" {
		cas, err := ReadCertificates(f.CA)
		if err != nil {
			return nil, err
		}
		c.RootCAs = poolOf(cas)
	}
	switch {
	case f.Cert != "":
		if _, err := f.certificate(nil); err != nil {
			return nil, err
		}
		c.GetClientCertificate = f.certificate
	case f.Key != "":
		return nil, fmt.Errorf("the key %s needs a certificate", f.Key)
	}
	return c, nil
}

func (f ClientFiles) certificate(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
	chain, err := ReadCertificates(f.Cert)
	if err != nil {
		return nil, err
	}
	if end := chain[0].NotAfter; time.Now().After(end) {
		return nil, fmt.Errorf("%s expired on %s", f.Cert, end.Format(time.DateOnly))
	}
	pair, err := withKey(cmp.Or(f.Key, f.Cert), chain...)
	if err != nil {
		return nil, err
	}
	// With TLS 1.3, the member's refusal would arrive after the request was sent, and leave its outcome unknown.
	if request != nil {
		if err := request.SupportsCertificate(&pair); err != nil {
			return nil, &tls.CertificateVerificationError{Err: fmt.Errorf("the member doesn't accept %s: %w", f.Cert, err)}
		}
	}
	return &pair, nil
}
