package certs

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/base/lazy"
)

// Subject is a member or a client that needs a certificate.
type Subject struct {
	Name   string
	Member bool
	Hosts  []string // host names and IP addresses at which clients reach a member; none keeps the current ones
}

var dnsName = lazy.Regexp(`^[\w-]+(\.[\w-]+)*$`)

// ParseMember parses NAME or NAME=HOST,HOST. It ignores ports, which certificates don't have.
func ParseMember(text string) (Subject, error) {
	name, hosts, _ := strings.Cut(text, "=")
	s := Subject{Name: strings.TrimSpace(name), Member: true}
	if strings.Contains(hosts, "=") {
		return s, fmt.Errorf("%q has several members: repeat the flag for each member", text)
	}
	for given := range strings.FieldsSeq(strings.ReplaceAll(hosts, ",", " ")) {
		host := given
		if h, _, err := net.SplitHostPort(host); err == nil && !strings.Contains(host, "/") {
			host = h
		}
		host = strings.ToLower(strings.TrimSuffix(strings.Trim(host, "[]"), "."))
		switch ip := net.ParseIP(host); {
		case ip != nil:
			host = ip.String()
		case !dnsName().MatchString(strings.TrimPrefix(host, "*.")):
			return s, fmt.Errorf("%q isn't a host name or an IP address", given)
		case strings.HasSuffix(host, memberDomain) && !strings.EqualFold(host, MemberHost(s.Name)):
			return s, fmt.Errorf("the name %s would let %s act as another member", host, s.Name)
		}
		s.Hosts = append(s.Hosts, host)
	}
	return s, nil
}

// checkNames returns an error unless each name is unique, and can be both a directory and a part of a DNS name.
func checkNames(all []Subject) error {
	seen := map[string]bool{}
	for _, s := range all {
		name := strings.ToLower(s.Name)
		switch {
		case len(name) > 63 || !dnsName().MatchString(name):
			return fmt.Errorf("%q isn't a valid name: use 1 to 63 letters, digits, '-' and '_', with single dots between them", s.Name)
		case name == CAFile || name == CAKeyFile:
			return fmt.Errorf("the name %s is reserved for a file of the CA", s.Name)
		case seen[name]:
			return fmt.Errorf("the name %s is used twice; certificates ignore case", s.Name)
		}
		seen[name] = true
	}
	return nil
}

// subjectOf returns the subject for which a certificate was issued.
func subjectOf(c *x509.Certificate) Subject {
	s := Subject{Name: c.Subject.CommonName, Member: slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageServerAuth), Hosts: slices.Clone(c.DNSNames)}
	for _, ip := range c.IPAddresses {
		s.Hosts = append(s.Hosts, ip.String())
	}
	return s
}

// allHosts returns the sorted hosts of the certificate. A client has none, so that it can't act as a server.
func (s Subject) allHosts() []string {
	if !s.Member {
		return nil
	}
	all := append([]string{strings.ToLower(MemberHost(s.Name)), "localhost", "127.0.0.1", "::1"}, s.Hosts...)
	slices.Sort(all)
	return slices.Compact(all)
}

func (s Subject) template() *x509.Certificate {
	c := &x509.Certificate{
		Subject: pkix.Name{CommonName: s.Name}, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if s.Member {
		c.ExtKeyUsage = memberUsages
	}
	for _, host := range s.allHosts() {
		if ip := net.ParseIP(host); ip != nil {
			c.IPAddresses = append(c.IPAddresses, ip)
		} else {
			c.DNSNames = append(c.DNSNames, host)
		}
	}
	return c
}
