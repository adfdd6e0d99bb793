// Package certs reads and creates the TLS certificates of members and clients.
//
// A directory has three PEM files, named as in a Kubernetes Secret. A [Store] has the files of a member and reloads
// them. [ClientFiles] has those of a command. [Prepare] is the certificate authority behind `coord tls init`.
//
// A member's certificate proves its name, not its address: it is valid for [MemberHost] of the name.
//
// Limitations: certificates are checked only when a connection is opened. There are no revocation lists.
package certs

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"strings"

	"github.com/coord-kv/coord/internal/base/userfile"
)

// The files of a directory.
const (
	CAFile    = "ca.crt"  // the trusted CAs
	CertFile  = "tls.crt" // the certificate, followed by any intermediate CAs
	KeyFile   = "tls.key"
	CAKeyFile = "ca.key" // only in the directory of the CA
)

const (
	memberDomain = ".member.coord"
	maxFile      = 4 << 20
)

// MemberHost returns the DNS name that the certificate of a member must have. The name is never resolved.
func MemberHost(member string) string { return member + memberDomain }

// readPEM returns the text of a PEM file, also of one that an editor has saved.
func readPEM(file string) (string, error) {
	raw, err := userfile.Read(file, maxFile)
	if err != nil {
		return "", fmt.Errorf("couldn't read %s: %w", file, userfile.WithoutPath(err))
	}
	if len(raw) == 0 {
		return "", fmt.Errorf("%s is empty", file)
	}
	text, err := userfile.Text(raw)
	if err != nil {
		return "", fmt.Errorf("%s isn't in PEM format: %w", file, err)
	}
	if !strings.Contains(text, "-----BEGIN ") {
		return "", fmt.Errorf("%s isn't in PEM format: it has no -----BEGIN line", file)
	}
	// Pasted text may be indented, and concatenated files may lack a line end between them.
	lines := strings.Split(strings.ReplaceAll(text, "-----BEGIN ", "\n-----BEGIN "), "\n")
	for i := range lines {
		lines[i] = strings.TrimSpace(lines[i])
	}
	return strings.Join(lines, "\n"), nil
}

// ReadCertificates returns all certificates of a file, at least one. Unlike the standard library, it doesn't skip a
// damaged certificate: a half-written file would silently remove a CA.
func ReadCertificates(file string) (all []*x509.Certificate, err error) {
	text, err := readPEM(file)
	if err != nil {
		return nil, err
	}
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%s has an invalid certificate: %w", file, err)
		}
		all = append(all, c)
	}
	switch {
	case len(all) < strings.Count(text, "-----BEGIN CERTIFICATE-"):
		return nil, fmt.Errorf("%s has an incomplete certificate", file)
	case len(all) == 0:
		return nil, fmt.Errorf("%s has no certificate", file)
	}
	return all, nil
}

// withKey returns a chain of certificates with the private key of the first one.
func withKey(keyFile string, chain ...*x509.Certificate) (tls.Certificate, error) {
	key, err := readPEM(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	if strings.Contains(key, "BEGIN ENCRYPTED") || strings.Contains(key, ",ENCRYPTED") {
		return tls.Certificate{}, fmt.Errorf("%s is encrypted: remove the passphrase with openssl pkey", keyFile)
	}
	pair, err := tls.X509KeyPair(encode(chain...), []byte(key))
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("%s isn't the key of the certificate: %w", keyFile, err)
	}
	return pair, nil
}

func encode(all ...*x509.Certificate) (text []byte) {
	for _, c := range all {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return text
}

func poolOf(all []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range all {
		pool.AddCert(c)
	}
	return pool
}
