package kube

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"time"
)

// authority signs all certificates, whatever issuer they name.
type authority struct {
	key  *ecdsa.PrivateKey
	cert *x509.Certificate
}

func newAuthority() *authority {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	cert := &x509.Certificate{
		Subject: pkix.Name{CommonName: "local CA"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(10, 0, 0),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	return &authority{key, must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, cert, cert, key.Public(), key))))}
}

// issue returns the files of a Secret.
func (a *authority) issue(name string, hosts, addresses []string) map[string][]byte {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	cert := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, DNSNames: hosts, NotBefore: a.cert.NotBefore, NotAfter: time.Now().AddDate(0, 0, 90),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for _, ip := range addresses {
		cert.IPAddresses = append(cert.IPAddresses, net.ParseIP(ip))
	}
	return a.files(must(x509.CreateCertificate(rand.Reader, cert, a.cert, key.Public(), a.key)), key)
}

func (a *authority) files(cert []byte, key *ecdsa.PrivateKey) map[string][]byte {
	return map[string][]byte{
		"ca.crt":  pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.cert.Raw}),
		"tls.crt": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}),
		"tls.key": pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: must(x509.MarshalECPrivateKey(key))}),
	}
}

// issueCertificates creates the missing Secrets of all Certificates. It renews none.
func (c *cluster) issueCertificates() {
	for _, cert := range c.list("/apis/cert-manager.io/v1/certificates") {
		if cert.Status.Conditions != nil {
			continue
		}
		m, spec := cert.Metadata, cert.Spec
		files := c.ca.issue(spec.CommonName, spec.DNSNames, spec.IPAddresses)
		if spec.IsCA {
			files = c.ca.files(c.ca.cert.Raw, c.ca.key)
		}
		c.request("POST", "/api/v1/namespaces/"+m.Namespace+"/secrets", fields{"metadata": fields{"name": spec.SecretName}, "data": files})
		if c.get(m.Namespace, "secrets", spec.SecretName).Metadata.Name != "" {
			c.request("PATCH", "/apis/cert-manager.io/v1/namespaces/"+m.Namespace+"/certificates/"+m.Name,
				fields{"status": fields{"conditions": []fields{{"type": "Ready", "status": "True"}}}})
		}
	}
}
